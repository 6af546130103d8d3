"""Charts the latency of a dashboard panel by hop: three nodes of its own, one query in flight. Requires root.

The panel is one sensor's day, over HTTP. The chart follows the scan that ends last. As in hops.py, the time of a hop is
its mean over the middle half of the queries, and the first line shows how much the tracing itself costs.
"""
import argparse
import collections
import contextlib
import http.client
import pathlib
import statistics
from typing import Optional

from .history import DAY, END, HISTORY, SENSORS, STEP
from .hops import Pass, draw, list_passes, sleeps, watch
from .probes import places, threads_of
from .servers import Site, ask, fresh, timed_get

STEPS, SCANS = {"step_begins", "step_ends"}, {"scan_begins", "scan_ends"}
PROBES = {"queries": STEPS | SCANS, "express": STEPS | SCANS,
          "worker-0": STEPS | SCANS | {"query_taken", "query_fans_out", "shard_queried", "shard_responds",
                                       "part_received", "piece_ready", "link_sends", "turn_ends"}}
HOPS = ("node: parses and plans", "to the shard's leader", "its scan begins", "it scans", "it responds",
        "the last part reaches the node", "the node merges the parts", "it writes the response",
        "to the client, and its next query")


def hops_of(passes: list[Pass]) -> Optional[list[float]]:
    """Microseconds for HOPS, from the passes between one query and the next. None: they show no single path."""
    def times_of(probe: str, node: int) -> list[int]:
        return [one.time_ns for one in passes if (one.probe, one.node) == (probe, node)]

    origin = passes[0].node
    try:
        leader = [one.node for one in passes if one.probe == "scan_ends"][-1]
        received = times_of("part_received", origin)[-1]
        times = [passes[0].time_ns, times_of("query_fans_out", origin)[0], times_of("shard_queried", leader)[0],
                 *(times_of(probe, leader)[-1] for probe in ("scan_begins", "scan_ends", "shard_responds")), received,
                 [time_ns for time_ns in times_of("step_begins", origin) if time_ns > received][0],
                 times_of("piece_ready", origin)[0], passes[-1].time_ns]
    except IndexError:
        return None
    return [(end - begin) / 1e3 for begin, end in zip(times, times[1:])] if times == sorted(times) else None


def median_us(site: Site, queries: int) -> float:
    """The sensors take turns, so that both local and remote shards have the series."""
    paths = [HISTORY["one sensor, a day"]._replace(value=f"s{i % SENSORS}").path(site) for i in range(queries)]
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.port, timeout=60)) as connection:
        return statistics.median(timed_get(connection, path)[0] for path in paths) * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with Millrace's programs", type=pathlib.Path)
    parser.add_argument("--queries", type=int, default=2000)
    parser.add_argument("--passes", type=int, default=0, help="also list so many passes from the middle of the run")
    arguments = parser.parse_args()
    program = arguments.bin / "millraced"
    probes = places(program)
    if "query_taken" not in dict(probes):
        parser.error(f"{program} has no probes for queries")

    with fresh(Site, arguments.bin) as site, contextlib.ExitStack() as stack:
        day = "".join(f"t,id=s{sensor} v={20 + (at // STEP + sensor) % 50 / 10} {at}\n"
                      for at in range(END - DAY, END, STEP) for sensor in range(SENSORS))
        site.wait_for(lambda: ask(site.port, "/write?db=default&precision=s", day.encode()))
        unwatched = median_us(site, arguments.queries)
        threads = {thread: (node, [probe for probe in probes if probe[0] in PROBES[name]])
                   for node, process in enumerate(site.processes)
                   for thread, name in threads_of(process.pid).items() if name in PROBES}
        collect = watch(stack, program, threads)
        slept = sleeps(list(threads))
        watched = median_us(site, arguments.queries)
        slept = sleeps(list(threads)) - slept
        passes = collect()

    starts = [at for at, one in enumerate(passes) if one.probe == "query_taken"]
    counts = collections.Counter(one.probe for one in passes[starts[0]:starts[-1]])
    print(f"P50 {unwatched:.0f} us, watched {watched:.0f} us\n"
          f"a query, all nodes: {counts['turn_ends'] / len(starts):.1f} turns, {slept / len(starts):.1f} wake-ups, "
          f"{counts['link_sends'] / len(starts):.1f} writes to links, {counts['scan_ends'] / len(starts):.1f} scans")
    ways = collections.defaultdict(list)
    for begin, end in zip(starts, starts[1:]):
        if hops := hops_of(passes[begin:end + 1]):
            is_local = all(one.node == passes[begin].node for one in passes[begin:end] if one.probe == "scan_ends")
            ways["the client's node scans" if is_local else "another node scans"].append(hops)
    for title, queries in sorted(ways.items()):
        draw(f"{title}: {len(queries)} queries", HOPS, queries)
    list_passes(passes[starts[len(starts) // 2]:][:arguments.passes])


if __name__ == "__main__":
    main()
