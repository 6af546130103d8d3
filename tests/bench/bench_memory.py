"""Loads within memory.limit: bench_memory BIN [LOAD...] [--seconds N] [--limit MIB] [--nodes N] [--json FILE]

Each load runs twice, on a new site: with the machine's memory, and with the limit on node 1. Beside it a steady writer
sends 2,000 rows a second, and reads them back. At the end node 1 is killed, and replays its log within the same limit.

The limit is a control group of version 1 where one can be made, and the node has to find it by itself. Elsewhere it is
the setting, and the peak of resident memory has to stay below it. Runs may go side by side. The oldest rows of a load
are dropped beyond --disk, so its rows are lost if the shards have applied fewer than were acknowledged.

Exit code 1: a node ended, exceeded its limit, or lost rows. Rates are only reported. Short runs flatter the node
without a limit, which ends with more rows unsealed.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any, Iterator, Optional

from harness import Cluster

# The limit in MiB, and options of the load generator.
LOADS = {
    "full": (256, "--connections 4"),
    "http": (256, "--connections 4 --protocol http"),
    "wide": (256, "--connections 4 --fields 250 --series 10000 --batch 1000"),
    "series": (256, "--connections 4 --series 2000000 --workload tsbs"),
    "queries": (256, "--rate 200000"),
    "crowd": (256, "--connections 64 --protocol http --fields 50 --batch 5000"),
    "small": (64, "--series 10000 --batch 1000"),
}
STEADY = "--db steady --rate 2000 --batch 200 --series 100 --connections 1 --verify"
READ = "--db read --workload tsbs --series 2000 --rate 500000 --duration 4"
# Of 2 million rows: many of them, all of them, which is refused, and two aggregates.
QUERIES = ["--limit 40000", "", "--agg mean --group-by hostname", "--agg max --every 1ms"]
READERS = 16


@contextlib.contextmanager
def control_group(mib: int) -> Iterator[Optional[pathlib.Path]]:
    group = pathlib.Path(f"/sys/fs/cgroup/memory/millrace-bench-{os.getpid()}")
    with contextlib.suppress(OSError):
        if mib and (group.parent / "memory.limit_in_bytes").exists():
            group.mkdir()
    if not group.exists():
        yield None
        return
    try:
        (group / "memory.limit_in_bytes").write_text(str(mib << 20))
        yield group
    finally:
        group.rmdir()


def start(node: Any, mib: int, group: Optional[pathlib.Path]) -> None:
    if group is None:
        node.start(*(["--set", f"memory.limit={mib}MiB"] if mib else []))
        return
    with open(node.log, "ab") as log:
        node.process = subprocess.Popen(["sh", "-c", 'echo $$ > "$0" && exec "$@"', group / "cgroup.procs",
                                         node.bin / "millraced", "--config", node.config], stdout=log, stderr=log)


def memory_mib(node: Any, what: str) -> int:
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text() if node.is_up() else ""
    assert what in status, f"the node has ended\n{node.tail()}"
    return int(status.split(what + ":")[1].split()[0]) >> 10


def ask(cluster: Any, query: str, until: float) -> list[bool]:
    """Whether each query was answered."""
    node, answered = cluster.nodes[0], []
    while time.monotonic() < until and node.is_up():
        command = f"query --node 127.0.0.1:{node.native} --db read --table cpu --format csv {query}"
        answered.append(subprocess.call([node.bin / "millrace", *command.split()], stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL) == 0)
    return answered


def write(cluster: Any, load: str, seconds: int) -> dict[str, Any]:
    node, own = cluster.nodes[0], 0
    writers = {name: cluster.load(*options.split(), "--duration", str(seconds), "--json", cluster.dir / name)
               for name, options in (("load", LOADS[load][1]), ("steady", STEADY))}
    with concurrent.futures.ThreadPoolExecutor(READERS) as pool:
        readers = [pool.submit(ask, cluster, QUERIES[i % len(QUERIES)], time.monotonic() + seconds)
                   for i in range(READERS if load == "queries" else 0)]
        try:
            while any(writer.poll() is None for writer in writers.values()):
                own = max(own, memory_mib(node, "RssAnon"))
                time.sleep(0.05)
        finally:
            for writer in writers.values():
                writer.kill()
    said = [writer.communicate()[0] for writer in writers.values()]
    main, steady = (json.loads((cluster.dir / name).read_text()) for name in writers)
    assert "verify" in steady, said
    answered = [good for reader in readers for good in reader.result()]
    return {"own_mib": own, "peak_mib": memory_mib(node, "VmHWM"), "rows_per_s": main["acknowledged_rows_per_s"],
            "rows_per_cpu_s": main["acknowledged_points"] / main["fields"] / node.status()["cpu_s"],
            "steady_rows_per_s": steady["acknowledged_rows_per_s"], "errors": main["errors"],
            "acknowledged": sum(run["acknowledged_points"] // run["fields"] for run in (main, steady)),
            "lost": steady["verify"]["lost"], "answered": sum(answered), "asked": len(answered)}


def applied_rows(cluster: Any) -> int:
    cluster.wait_ready()
    return sum(shard["rows"] for shard in cluster.wait_equal())


def run(arguments: argparse.Namespace, load: str, mib: int, seconds: int) -> dict[str, Any]:
    with tempfile.TemporaryDirectory(prefix="millrace-memory.") as directory, control_group(mib) as group:
        cluster = Cluster(directory, nodes=arguments.nodes, settings="log: {bytes_max: 1GiB}\n", programs=arguments.bin)
        node = cluster.nodes[0]
        try:
            start(node, mib, group)
            for other in cluster.nodes[1:]:
                other.start()
            cluster.wait_ready()
            cluster.run("db", "create", "default", "--retention-bytes", arguments.disk).check_returncode()
            if load == "queries":
                cluster.load(*READ.split()).communicate()
            before = applied_rows(cluster)
            result = write(cluster, load, seconds)
            node.kill()
            start(node, mib, group)
            result["lost"] += max(0, before + result["acknowledged"] - applied_rows(cluster))
            result["replay_mib"] = memory_mib(node, "VmHWM")
            result["series"] = sum(shard["series"] for shard in node.status()["shards"])
            result["was_short"] = "memory is low" in node.log.read_text()
        finally:
            cluster.close()
    # A control group does not count pages of libraries that others have read first.
    within = group is not None or not mib or max(result["peak_mib"], result["replay_mib"]) <= mib
    result.update(load=load, limit_mib=mib, control_group=group is not None, good=within and not result["lost"])
    print("{load:8}{0:>16}: peak {peak_mib} MiB ({own_mib} its own{1}), replay {replay_mib}; {rows_per_s:.0f} rows/s, "
          "{rows_per_cpu_s:.0f} a CPU second, steady {steady_rows_per_s:.0f}; {series} series; {answered} of {asked} "
          "queries; lost {lost}".format(f"{'group' if group else 'limit'} {mib} MiB" if mib else "no limit",
                                        ", was short" if result["was_short"] else "", **result), flush=True)
    return result


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("loads", nargs="*", help=f"of {', '.join(LOADS)} (default: all)")
    parser.add_argument("--seconds", type=int, default=600)
    parser.add_argument("--free-seconds", type=int, help="for the run without a limit; 0: none (default: --seconds)")
    parser.add_argument("--limit", type=int, help="MiB (default: 256; 64 for small)")
    parser.add_argument("--nodes", type=int, default=1, help="all but the first have no limit")
    parser.add_argument("--disk", default="512MiB", help="segments of the load that each node keeps")
    parser.add_argument("--json", help="file for the figures")
    arguments = parser.parse_args()
    if set(arguments.loads) - set(LOADS):
        parser.error(f"the loads are {', '.join(LOADS)}")
    results = []
    for load in arguments.loads or LOADS:
        results.append(run(arguments, load, arguments.limit or LOADS[load][0], arguments.seconds))
        if arguments.free_seconds != 0:
            results.append(run(arguments, load, 0, arguments.free_seconds or arguments.seconds))
            print("{:24}: {:.0%} of the rate, {:.0%} by CPU seconds, steady {:.0%}; load average {:.1f}".format(
                load, *(results[-2][what] / results[-1][what]
                        for what in ("rows_per_s", "rows_per_cpu_s", "steady_rows_per_s")), os.getloadavg()[0]))
    if arguments.json:
        pathlib.Path(arguments.json).write_text(json.dumps(results, indent=2) + "\n")
    return 0 if all(result["good"] for result in results) else 1


if __name__ == "__main__":
    sys.exit(main())
