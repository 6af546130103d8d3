"""What a row costs the workers of a node as they become more: perf stat on their threads, and the node's counters.

One node of its own with 8 shards. Each worker brings its share of clients, as on a larger machine. With --same-load
they share the clients of one, so that their blocks get smaller. Time on a core counts, not time on the clock, so there
may be more workers than cores. Workers that waited for each other's locks would show as switches.
"""
import argparse
import os
import pathlib
import re
import statistics
import subprocess

from .probes import threads_of
from .servers import Node, ask, fresh, print_table, short

LOADS = {  # Flags, and the last one's value for each worker.
    "native": ("--connections", 1),
    "lines": ("--protocol http --batch 5000 --connections", 8),
    "messages": ("--protocol messages --in-flight 500 --batch 100 --connections", 32),
}


class Wide(Node):
    shards = 8


def counters(node: Node) -> list[int]:
    text = ask(node.admin, "/metrics").decode()
    return [int(re.findall(rf"^millrace_{name} (\d+)", text, re.MULTILINE)[0])
            for name in ("commit_seconds_count", "log_syncs_total")]


def measure(programs: pathlib.Path, flags: str, workers: int) -> list[float]:
    with fresh(Wide, programs, f"workers: {workers}") as node:
        node.load(flags)  # Now the series are known.
        threads = [thread for thread, name in threads_of(node.processes[0].pid).items() if name.startswith("worker-")]
        before = counters(node)
        # The echo tells that perf counts, and the end of the input ends it.
        with subprocess.Popen(["perf", "stat", "-x,", "-e", "task-clock,context-switches,instructions", "--no-inherit",
                               "-t", ",".join(map(str, sorted(threads)[:workers])), "--", "sh", "-c", "echo; cat"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              env=dict(os.environ, LC_ALL="C")) as perf:
            assert perf.stdout
            perf.stdout.readline()
            run = node.load(flags)
            said = perf.communicate()[1]
        blocks, syncs = (now - then for then, now in zip(before, counters(node)))
    counts = {name: float(count) for count, name in re.findall(r"^([\d.]+),\w*,([\w-]+)", said, re.MULTILINE)}
    if "task-clock" not in counts:
        raise RuntimeError(f"perf stat counts nothing:\n{said}")
    rows = run["acknowledged_rows_per_s"] * run["seconds"]
    return [counts["task-clock"] * 1e6 / rows, counts.get("instructions", 0) / rows,
            counts["context-switches"] * 1e3 / rows, rows / blocks, rows / syncs, run["acknowledged_rows_per_s"],
            run["load_average"]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with Millrace's programs", type=pathlib.Path)
    parser.add_argument("--only", nargs="+", choices=list(LOADS), default=list(LOADS), help="these loads")
    parser.add_argument("--workers", nargs="+", type=int, default=[1, 2, 4, 8])
    parser.add_argument("--rounds", type=int, default=3, help="the table has their medians")
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--same-load", action="store_true", help="no more clients for more workers")
    arguments = parser.parse_args()

    table = []
    for name in arguments.only:
        flags, share = LOADS[name]
        flags = f"--workload sensors --series 10000 --warmup 0 --duration {arguments.seconds} {flags}"
        rounds = [[measure(arguments.bin, f"{flags} {share * (1 if arguments.same_load else workers)}", workers)
                   for workers in arguments.workers] for _ in range(arguments.rounds)]
        for workers, runs in zip(arguments.workers, zip(*rounds)):
            medians: list[float] = [statistics.median(column) for column in zip(*runs)]
            table.append([name, str(workers), *(short(median) if median else "-" for median in medians)])
    print_table(["load", "workers", "ns a row", "instructions a row", "switches in 1000 rows", "rows a block",
                 "rows a sync", "rows/s", "load average"], table)


if __name__ == "__main__":
    main()
