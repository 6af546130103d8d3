"""Print how the CPU time of each query grows with ten times the data. Exits with 1 if one exceeds 13 times.

The speed of a shared machine changes by half within seconds. So a node of each scale runs at the same time, they take
turns, and the median of the rounds is shown. The small node repeats its query for as long as the large one took.
"""
import argparse
import contextlib
import math
import pathlib
import re
import statistics
import sys
import tempfile

from .loads import GROWTH_LOADS, Load, Query
from .servers import Millrace, Request, Server

GROWTH_MAX = 13
ROUND_SECONDS = 0.03  # Of CPU time. A short query is repeated for so long.
SLOW_SECONDS = 0.3  # A slower query gets fewer rounds.


def cpu_seconds(server: Server, request: Request, least: float) -> float:
    """Repeat a request for at least so much CPU time, and return its mean."""
    server.reconnect()
    count, before = 0, server.cpu_seconds()
    while count == 0 or server.cpu_seconds() - before < least:
        server.send(request)
        count += 1
    return (server.cpu_seconds() - before) / count


def compare(small: Server, large: Server, queries: tuple[Query, Query], rounds: int) -> tuple[float, float, float]:
    """Return the CPU seconds at each scale, and their ratio. The first run of a query only fills the caches."""
    requests = small.required_request(queries[0]), large.required_request(queries[1])
    cpu_seconds(small, requests[0], 0)
    is_slow = cpu_seconds(large, requests[1], 0) > SLOW_SECONDS
    times = []
    for _ in range(math.ceil(rounds / 2) if is_slow else rounds):
        longer = cpu_seconds(large, requests[1], ROUND_SECONDS)
        times.append((cpu_seconds(small, requests[0], max(longer, ROUND_SECONDS)), longer))
    return (statistics.median(shorter for shorter, _ in times), statistics.median(longer for _, longer in times),
            statistics.median(longer / shorter for shorter, longer in times))


def start(stack: contextlib.ExitStack, programs: pathlib.Path, folder: pathlib.Path, load: Load) -> Server:
    server = stack.enter_context(Millrace(programs, folder))
    if not (folder / "loaded").exists():
        server.write(load)
        (folder / "loaded").touch()
    server.settle()
    return server


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=pathlib.Path, help="the folder of millraced")
    parser.add_argument("--loads", nargs="+", choices=GROWTH_LOADS, default=list(GROWTH_LOADS))
    parser.add_argument("--only", default="", help="a regular expression for the names of queries")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--keep", type=pathlib.Path, help="as for run.py")
    options = parser.parse_args()
    worst = 0.0
    print("| Load | Query | Scale 1, ms | Scale 10, ms | Growth |\n" + "|---" * 5 + "|")
    for name in options.loads:
        loads = {scale: GROWTH_LOADS[name](scale) for scale in (1, 10)}
        with contextlib.ExitStack() as stack:
            root = (options.keep or pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))).resolve()
            small, large = (start(stack, options.programs, root / f"{name}-{scale}-{Millrace.name}", load)
                            for scale, load in loads.items())
            for queries in zip(loads[1].queries, loads[10].queries):
                if re.search(options.only, queries[0].name):
                    shorter, longer, growth = compare(small, large, queries, options.rounds)
                    worst = max(worst, growth)
                    print(f"| {name} | {queries[0].name} | {shorter * 1000:.2f} | {longer * 1000:.2f} | {growth:.1f} |",
                          flush=True)
    print(f"\nThe largest growth is {worst:.1f}, and the limit {GROWTH_MAX}.")
    sys.exit(worst > GROWTH_MAX)


if __name__ == "__main__":
    main()
