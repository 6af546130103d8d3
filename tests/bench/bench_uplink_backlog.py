"""How long live rows wait behind 72 hours of backlog, over 1 Mbit/s with a round trip of 600 ms and `every: 1s`.

The backlog has 200 series of five random walks at 1 Hz: 259.2 million values. The same series go on live, a tenth of
them every 100 ms. A row's delay runs from just before its write at the site until a query at the center shows it.
The first 15 s are left out.

After --seconds the link loses its limit and delay, so that the rest arrives quickly; with --all it stays as it is until
the backlog is sent, which takes over 20 minutes. `millrace uplink verify` then has to find both ends equal.
"""
import concurrent.futures
import contextlib
import http.client
import json
import threading
import time
import urllib.parse

from harness import TIMEOUT
from harness.link import Link
from harness.uplink import Center, Site
from peers.figures import Figures, add_json_option
from uplink_runs import FIELDS, S, SERIES, Walks, applied_rows, ends, parser_of, verify

RATE, DELAY_S = 125_000, 0.3
GROUPS = 10
START_S = 15  # For the lease, the connection and the measurement of the link's rate.


class Live:
    """Writes groups of rows, each with the time of its write, and notes when they appear at the center."""

    def __init__(self, site: Site, walks: Walks) -> None:
        self.site, self.walks = site, walks
        self.waiting: dict[int, float] = {}  # time.monotonic() of each write, by its timestamp in ms.
        self.delays: list[tuple[float, float]] = []  # That time, and the seconds until the rows appeared.
        self.stop = threading.Event()
        self.rows, self.started = 0, time.monotonic()

    def write(self) -> None:
        tick = int(time.time() * GROUPS)
        while not self.stop.wait(max(0, (tick := tick + 1) / GROUPS - time.time())):
            lines = self.walks.lines(tick // GROUPS, tick * S // GROUPS).splitlines()[tick % GROUPS::GROUPS]
            self.waiting[tick * 1000 // GROUPS] = time.monotonic()
            self.site.cluster.nodes[0].write(f"/write?db={self.site.database}", "\n".join(lines))
            self.rows += len(lines)

    def watch(self, center: Center) -> None:
        node = center.cluster.nodes[0]
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", node.http, context=node.context)) as server:
            while not self.stop.is_set() or self.waiting:
                time.sleep(0.05)
                if not (waiting := self.waiting.copy()):
                    continue
                assert time.monotonic() - min(waiting.values()) < TIMEOUT, self.site.status()
                text = (f"SELECT count(a) FROM walk WHERE time >= {min(waiting)}ms AND time <= {max(waiting)}ms "
                        f"GROUP BY time({1000 // GROUPS}ms)")
                server.request("GET", "/query?" + urllib.parse.urlencode(dict(db=center.database, epoch="ms", q=text)))
                for series in json.load(server.getresponse()).get("results", [{}])[0].get("series", []):
                    for at_ms, count in series["values"]:
                        if count == SERIES // GROUPS and at_ms in waiting:
                            if not self.delays:  # Rows from before the connection are part of the backlog.
                                for earlier in filter(at_ms.__gt__, waiting):
                                    del self.waiting[earlier]
                            self.delays.append((waiting[at_ms], time.monotonic() - self.waiting.pop(at_ms)))


def main() -> None:
    parser = parser_of(__doc__)
    parser.add_argument("--hours", type=float, default=72)
    parser.add_argument("--seconds", type=float, default=70)
    parser.add_argument("--all", action="store_true")
    add_json_option(parser)
    options = parser.parse_args()
    walks, seconds = Walks(), int(options.hours * 3600)
    with ends(options.bin) as (near, center), Link(center.ports(), RATE, DELAY_S) as link:
        site = Site(near, center)
        walks.load(site, int(time.time()) - seconds, seconds)
        live = Live(site, walks)
        with site.gateway(to=link.address, every="1s") as gateway, concurrent.futures.ThreadPoolExecutor() as pool:
            threads = [pool.submit(live.write), pool.submit(live.watch, center)]
            try:
                time.sleep(START_S)
                began, sent, backlog = time.monotonic(), link.up, applied_rows(center) - live.rows
                while (applied_rows(center) - live.rows < seconds * SERIES if options.all
                       else time.monotonic() - began < options.seconds) and not any(each.done() for each in threads):
                    time.sleep(1)
                took, sent = time.monotonic() - began, link.up - sent
                backlog = (applied_rows(center) - live.rows - backlog) * len(FIELDS)
            finally:
                live.stop.set()
            for thread in threads:
                thread.result()
            report(live, began, seconds * SERIES * len(FIELDS), backlog / took, sent / took).save(options.json)
            link.bytes_per_second = link.delay = 0
            verify(site, gateway)
            print(f"{'sent twice':32}{100 * applied_rows(center) / applied_rows(site) - 100:12.2f} %")


def report(live: Live, began: float, values: int, values_per_second: float, bytes_per_second: float) -> Figures:
    delays = sorted(delay for at, delay in live.delays if at >= began)
    print(f"{'backlog':32}{values:12,} values")
    print(f"{'live delay, median':32}{delays[len(delays) // 2]:12.2f} s")
    print(f"{'live delay, P99':32}{delays[len(delays) * 99 // 100]:12.2f} s (target: under 3)")
    print(f"{'live delay, longest':32}{delays[-1]:12.2f} s")
    print(f"{'first live rows after the start':32}{sum(live.delays[0]) - live.started:12.2f} s")
    print(f"{'link used':32}{100 * bytes_per_second / RATE:12.1f} % (target: 80)")
    print(f"{'backlog sent':32}{values_per_second:12,.0f} values/s")
    print(f"{'all of it, at that rate':32}{values / max(values_per_second, 1) / 60:12.1f} min", flush=True)
    figures = Figures()
    figures.add("live delay, s", "P50", delays[len(delays) // 2])
    figures.add("live delay, s", "P99", delays[len(delays) * 99 // 100])
    figures.add("link", "% used", 100 * bytes_per_second / RATE)
    figures.add("link", "values/s of the backlog", values_per_second)
    return figures


if __name__ == "__main__":
    main()
