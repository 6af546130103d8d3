"""What each site costs a center of three nodes: CPU, memory, connections and disk writes.

Each simulated site is a database of one source node, with its own uplink, TLS connection and bound client. It has 200
series of five random walks at 1 Hz. The gateways start one after the other, so that their rounds do not coincide. The
figures are the mean of the center's nodes, over an idle stretch without sites and one with them. At the end, the center
must have each site's rows.
"""
import concurrent.futures
import contextlib
import json
import statistics
import threading
import time

from harness import wait_until
from harness.uplink import Center, Site
from peers.usage import usage_of
from uplink_runs import FIELDS, SERIES, Walks, applied_rows, ends, parser_of, verify

GATEWAYS_MAX = 50  # More sites share them.


def observe(center: Center, seconds: float) -> dict[str, float]:
    nodes = center.cluster.nodes
    before = [usage_of(node.process.pid) for node in nodes]
    time.sleep(seconds)
    used = [usage_of(node.process.pid).since(earlier) for node, earlier in zip(nodes, before)]
    statuses = [node.status() for node in nodes]
    return {"CPU, % of a core": statistics.mean(100 * each.cpu_seconds / each.seconds for each in used),
            "memory, MiB": statistics.mean(status["memory_anon_bytes"] / 2**20 for status in statuses),
            "  of it unsealed rows": statistics.mean(sum(shard["head_bytes"] for shard in status["shards"]) / 2**20
                                                     for status in statuses),
            "connections": statistics.mean(status["connections"] for status in statuses),
            "disk writes, GB a day": statistics.mean(each.gb_per_day() for each in used)}


def feed(sites: list[Site], walks: Walks, stop: threading.Event) -> int:
    """Write each site's rows until `stop`; returns for how many seconds."""
    first = second = int(time.time())
    while not stop.wait(max(0, second - time.time())):
        lines = walks.lines(second)
        for site in sites:
            site.cluster.nodes[0].write(f"/write?db={site.database}", lines)
        second += 1
    return second - first


def counts(center: Center) -> list[int]:
    """The rows of each site."""
    response = json.loads(center.cluster.nodes[0].post(
        f"/query?db={center.database}", b"q=SELECT count(a) FROM walk GROUP BY site")[1])
    return [series["values"][0][1] for series in response.get("results", [{}])[0].get("series", [])]


def main() -> None:
    parser = parser_of(__doc__)
    parser.add_argument("--sites", type=int, default=50, help="they share one source node, which limits their number")
    parser.add_argument("--series", type=int, default=SERIES)
    parser.add_argument("--every", type=int, default=10, help="seconds")
    parser.add_argument("--seconds", type=float, default=60)
    options = parser.parse_args()
    walks, stop = Walks(options.series), threading.Event()
    with ends(options.bin, "limits: {connections: 4096}\n", center_nodes=3) as (near, center), \
            concurrent.futures.ThreadPoolExecutor(8) as pool, contextlib.ExitStack() as stack:
        sites = list(pool.map(lambda n: Site(near, center, f"ship-{n}", f"plant{n}"), range(options.sites)))
        for site in sites:
            site.keys["every"] = f"{options.every}s"
        idle = observe(center, 5)
        feeding = pool.submit(feed, sites, walks, stop)
        stack.callback(stop.set)
        for number, site in enumerate(sites[:GATEWAYS_MAX]):
            more = [{**other.keys, "name": other.name} for other in sites[number::GATEWAYS_MAX][1:]]
            stack.enter_context(site.gateway(more=more))
            time.sleep(options.every / min(len(sites), GATEWAYS_MAX))
        wait_until(lambda: len(counts(center)) == len(sites), lambda: counts(center), pause_max=1)
        time.sleep(options.every)
        busy = observe(center, options.seconds)
        stop.set()
        seconds = feeding.result()
        wait_until(lambda: counts(center) == [seconds * options.series] * len(sites), lambda: counts(center),
                   pause_max=1)
        verify(sites[0], sites[0].gateway(2))
        twice = 100 * applied_rows(center) / (seconds * options.series * len(sites)) - 100
        print(f"{len(sites)} sites of {options.series * len(FIELDS)} values/s, every {options.every} s; "
              f"{twice:.2f} % sent twice")
        assert twice < 5 or len(sites) > 64, "the source's seals ignore the positions of some uplinks"
    print(f"{'one node of three':24}{'no sites':>12}{'all sites':>12}{'each site':>12}")
    for name, value in busy.items():
        print(f"{name:24}{idle[name]:12.2f}{value:12.2f}{(value - idle[name]) / len(sites):12.3f}")


if __name__ == "__main__":
    main()
