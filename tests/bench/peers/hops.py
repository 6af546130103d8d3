"""Draws where the time of one commit goes, hop by hop: three nodes of its own, one message under way. Takes root.

The way goes over the follower that has the entry on its disk first. The leader writes its own log meanwhile. A hop's
time is its mean over the middle half of the commits, so that the hops add up. Watching costs time too: the first line
tells how much.
"""
import argparse
import collections
import contextlib
import pathlib
import statistics
from typing import Callable, NamedTuple, Optional, Sequence

from .floors import LOADS
from .probes import Watch, places, threads_of
from .servers import Site, fresh

LOG_WRITER = ("log_taken", "log_written", "log_synced")
HOPS = ("node: the row becomes a block", "to the leader, which admits it", "to a follower", "its log writer wakes",
        "it writes", "it syncs", "its worker wakes", "the leader's own log is not done", "to the leader, which applies",
        "back to the node", "to the client, and its next row")
US_A_MARK = 4


class Pass(NamedTuple):
    time_ns: int
    node: int
    probe: str


def follow(passes: list[Pass], node: int, *probes: str) -> list[int]:
    """When the node passed these probes, one after the other. Empty: it did not get through."""
    times: list[int] = []
    for one in passes:
        if (one.node, one.probe) == (node, probes[len(times)]):
            times.append(one.time_ns)
            if len(times) == len(probes):
                return times
    return []


def hops_of(passes: list[Pass]) -> Optional[list[float]]:
    """Microseconds for HOPS, of the passes from one row to the next. None: they are mixed with another commit's."""
    commits = [one for one in passes if one.probe == "block_committed"]
    if len(commits) != 1:
        return None
    logs = {node: follow(passes, node, "log_queued", *LOG_WRITER, "log_collected") for node in range(Site.nodes)}
    leader = logs.pop(commits[0].node)
    origin = follow(passes, passes[0].node, "block_sent", "rows_answered")
    followers = [log for log in logs.values() if log and leader and log[0] > leader[0]]
    if not origin or not followers:
        return None
    first = min(followers, key=lambda log: log[-1])
    times = [passes[0].time_ns, origin[0], leader[0], *first, max(first[-1], leader[-1]), commits[0].time_ns, origin[1],
             passes[-1].time_ns]
    return [(end - begin) / 1e3 for begin, end in zip(times, times[1:])] if times == sorted(times) else None


def watch(stack: contextlib.ExitStack, program: pathlib.Path,
          threads: dict[int, tuple[int, list[tuple[str, int]]]]) -> Callable[[], list[Pass]]:
    """Trace threads, each given with its node and its probes. The result collects their passes in order of time."""
    watches = [(node, Watch(stack, program, probes, thread)) for thread, (node, probes) in threads.items()]
    return lambda: sorted(Pass(time_ns, node, probe) for node, one in watches for time_ns, probe in one.passes())


def list_passes(passes: list[Pass]) -> None:
    for one in passes:
        print(f"{(one.time_ns - passes[0].time_ns) / 1e3:7.0f} {' ' * 18 * one.node}{one.probe}")


def draw(title: str, names: Sequence[str], samples: list[list[float]]) -> None:
    middle = sorted(samples, key=sum)[len(samples) // 4:len(samples) - len(samples) // 4]
    print(f"\n{title}, {statistics.mean(sum(hops) for hops in middle):.0f} us")
    for hop, times in zip(names, zip(*middle)):
        mean = statistics.mean(times)
        print(f"  {hop:33}{mean:5.0f} {'#' * min(70, round(mean / US_A_MARK))}".rstrip())


def sleeps(threads: list[int]) -> int:
    return sum(int(pathlib.Path(f"/proc/{thread}/status").read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])
               for thread in threads)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with Millrace's programs", type=pathlib.Path)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--passes", type=int, default=0, help="also list so many passes from the middle of the run")
    arguments = parser.parse_args()
    program, flags = arguments.bin / "millraced", f"{LOADS['alone'].flags} --warmup 0 --duration {arguments.seconds}"
    probes = places(program)
    if not probes:
        parser.error(f"{program} has no probes")

    with fresh(Site, arguments.bin) as site, contextlib.ExitStack() as stack:
        unwatched = site.load(flags)
        threads = {thread: (node, [p for p in probes if (p[0] in LOG_WRITER) == (name == "log")])
                   for node, process in enumerate(site.processes)
                   for thread, name in threads_of(process.pid).items() if name in ("log", "worker-0")}
        collect = watch(stack, program, threads)
        slept = sleeps(list(threads))
        watched = site.load(flags)
        slept = sleeps(list(threads)) - slept
        passes = collect()

    rows = [at for at, one in enumerate(passes) if one.probe == "rows_taken"]
    counts = collections.Counter(one.probe for one in passes[rows[0]:rows[-1]])
    print(f"P50 {unwatched['latency_us']['p50']:.0f} us, watched {watched['latency_us']['p50']:.0f} us; "
          f"load average {watched['load_average']:.1f}\n"
          f"a commit, all nodes: {counts['turn_ends'] / len(rows):.1f} turns, {slept / len(rows):.1f} wake-ups, "
          f"{counts['link_sends'] / len(rows):.1f} writes to links, {counts['log_synced'] / len(rows):.1f} syncs")
    ways = collections.defaultdict(list)
    for begin, end in zip(rows, rows[1:]):
        if hops := hops_of(passes[begin:end + 1]):
            leads = follow(passes[begin:end], passes[begin].node, "block_committed")
            ways["the client's node leads" if leads else "another node leads"].append(hops)
    for title, commits in sorted(ways.items()):
        draw(f"{title}: {len(commits)} commits", HOPS, commits)
    list_passes(passes[rows[len(rows) // 2]:][:arguments.passes])


if __name__ == "__main__":
    main()
