"""What an idle uplink costs in a day, and how closely a busy one keeps to `bytes_per_second`.

Three uplinks with TLS run at once, over links with a round trip of 600 ms. One is idle; its traffic is extrapolated
from whole periods between pings. The others have a cap, and a backlog for about a minute. Their rates are taken over
every window of 10 s; the lowest leaves out the first 15 s and the last 5 % of the bytes.
"""
import bisect
import contextlib
import itertools
import time

from harness import wait_until
from harness.link import Link
from harness.uplink import Site
from uplink_runs import Walks, ends, parser_of, verify, wait_drained

CAPS = (10_000, 100_000)
BYTES_PER_SECOND_OF_ROWS = 500
WINDOW_S = 10
HEADER_BYTES = 3 * 52  # IPv4 and TCP, for a ping, its response and the last acknowledgment.


def report_cap(cap: int, history: list[tuple[float, int]]) -> None:
    times, sums = [at for at, _ in history], [0, *itertools.accumulate(size for _, size in history)]
    rates = [(at, (sums[bisect.bisect_left(times, at + WINDOW_S)] - sums[i]) / WINDOW_S) for i, at in enumerate(times)]
    end = times[bisect.bisect_left(sums, 0.95 * sums[-1]) - 1]
    lowest = min(rate for at, rate in rates if times[0] + 15 < at < end - WINDOW_S)
    print(f"cap of {cap:7,} bytes/s {100 * lowest / cap:12.1f} to {100 * max(rate for _, rate in rates) / cap:.1f} % "
          "of it in 10 s (target: at most 105)")


def next_ping(link: Link) -> tuple[float, int]:
    """When it was sent, and all bytes up to its response."""
    down = link.down
    wait_until(lambda: link.down > down, "the uplink sends no ping", pause_max=0.5)
    return link.history[-1][0], link.up + link.down


def main() -> None:
    parser = parser_of(__doc__)
    parser.add_argument("--pings", type=int, default=1, help="the periods to measure, of 55 s each")
    options = parser.parse_args()
    walks = Walks()
    with ends(options.bin) as (near, center), contextlib.ExitStack() as stack:
        sites = [Site(near, center, f"ship-{cap}", f"plant{cap}") for cap in (0, *CAPS)]
        links = [stack.enter_context(Link(center.ports(), delay=0.3, keep_history=True)) for _ in sites]
        for site, link, cap in zip(sites, links, (0, *CAPS)):
            seconds = 60 * cap // BYTES_PER_SECOND_OF_ROWS + 1
            walks.load(site, int(time.time()) - 60 - seconds, seconds)
            stack.enter_context(site.gateway(to=link.address, every="1s", bytes_per_second=cap or None))
        wait_drained(sites[0])
        time.sleep(5)
        began, before = next_ping(links[0])
        while (pings := sum(at > began for at, _ in links[0].history)) < options.pings:
            next_ping(links[0])
        time.sleep(1)
        days, size = (links[0].history[-1][0] - began) / 86400, links[0].up + links[0].down - before
        print(f"idle: {size} bytes in {days * 86400:.0f} s, which is {size / days / 1e6:.2f} MB a day, or "
              f"{(size + pings * HEADER_BYTES) / days / 1e6:.2f} MB with TCP/IP headers (target: under 1)")
        for site in sites:
            verify(site, site.gateway(2))
        for cap, link in zip(CAPS, links[1:]):
            report_cap(cap, link.history)


if __name__ == "__main__":
    main()
