"""What more nodes and more shards cost: bench_scale BIN [--only nodes|shards] [--before BIN]

nodes    Sites of 3, 6 and 12 nodes with 12 shards take the same 2 million points/s. Prints the mean and the largest CPU
         time, disk writes and stored bytes of a node. The rounds follow each other on one site, so stored bytes add up.
shards   Three nodes at full speed with 4 and with 12 shards, by turns. With --before, also 4 shards on another build.

Every node has one worker.
"""
import argparse
import contextlib
import statistics
import tempfile
import time
from typing import Any, Iterator

from harness import Cluster, must
from peers.figures import Figures, add_json_option
from peers.usage import usage_of

LOADS = {
    "native": ("--series", "10000"),
    "http, 10,000 lines": ("--series", "10000", "--protocol", "http", "--connections", "4"),
    "http, 1,000 lines": ("--series", "10000", "--protocol", "http", "--connections", "4", "--batch", "1000"),
}


@contextlib.contextmanager
def site(programs: str, nodes: int, shards: int) -> Iterator[Any]:
    with tempfile.TemporaryDirectory(prefix="millrace-scale.") as directory, \
            Cluster(directory, shards=shards, workers=1, programs=programs) as cluster:
        cluster.start()
        for _ in range(nodes - 3):
            cluster.add_node(wait=False)
        if nodes > 3:
            must(cluster.run("cluster", "wait"))
        time.sleep(4)  # Until the preferred leaders have taken over.
        yield cluster


def stored_bytes(node: Any) -> int:
    status = node.status()
    return sum(shard["segment_bytes"] + shard["head_bytes"]
               for shard, placed in zip(status["shards"], status["site"]["shards"]) if node.number in placed["voters"])


def measure_load(cluster: Any, seconds: int, figures: Figures) -> None:
    before = [usage_of(node.process.pid) for node in cluster.nodes]
    summary = cluster.load("--series", "10000", "--rate", "200000", "--duration", seconds, "--json", "-").summary()
    used = [usage_of(node.process.pid).since(earlier) for node, earlier in zip(cluster.nodes, before)]
    columns = {"CPU s": [usage.cpu_seconds for usage in used],
               "MB written": [usage.written_bytes / 1e6 for usage in used],
               "MB stored": [stored_bytes(node) / 1e6 for node in cluster.nodes]}
    row, p50_ms = f"{len(cluster.nodes)} nodes", summary["latency_us"]["p50"] / 1e3
    print(f"{row:>8}, {summary['acknowledged_points'] / 1e6:.0f} M points, P50 {p50_ms:.1f} ms;",
          "; ".join(f"{name} {statistics.mean(values):.2f} (most {max(values):.2f})"
                    for name, values in columns.items()), flush=True)
    figures.add(row, "points", summary["acknowledged_points"])
    figures.add(row, "P50 ms", p50_ms)
    for name, values in columns.items():
        figures.add(row, name, statistics.mean(values))


def compare_nodes(programs: str, seconds: int, rounds: int) -> Figures:
    figures = Figures()
    for nodes in (3, 6, 12):
        with site(programs, nodes, 12) as cluster:
            for _ in range(rounds):
                measure_load(cluster, seconds, figures)
    return figures


def compare_shards(builds: dict[str, tuple[str, int]], rounds: int) -> None:
    for load, arguments in LOADS.items():
        rates: dict[str, list[float]] = {name: [] for name in builds}
        for _ in range(rounds):
            for name, (programs, shards) in builds.items():
                with site(programs, 3, shards) as cluster:
                    summary = cluster.load(*arguments, "--warmup", "1", "--duration", "3", "--json", "-").summary()
                rates[name].append(summary["acknowledged_points_per_s"] / 1e6)
        for name, values in rates.items():
            print(f"{load}, {name}: median {statistics.median(values):.1f} M points/s of",
                  ", ".join(f"{value:.1f}" for value in values), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=str(__doc__).splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--only", choices=("nodes", "shards"))
    parser.add_argument("--before", help="directory with the programs of another build")
    parser.add_argument("--seconds", type=int, default=10, help="of each load in `nodes`")
    parser.add_argument("--rounds", type=int, default=3)
    add_json_option(parser)
    arguments = parser.parse_args()
    builds = {"4 shards": (arguments.bin, 4), "12 shards": (arguments.bin, 12)}
    if arguments.before:
        builds["4 shards, before"] = (arguments.before, 4)
    if arguments.only != "shards":
        compare_nodes(arguments.bin, arguments.seconds, arguments.rounds).save(arguments.json)
    if arguments.only != "nodes":
        compare_shards(builds, arguments.rounds)


if __name__ == "__main__":
    main()
