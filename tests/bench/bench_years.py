"""Ten years of days in ten databases, at 1024 descriptors: bench_years BIN [--days N] [--memory SIZE]

One node with four shards gets 146,000 segments of one row each (600 MB of disk), from bench.years in BIN.
It is timed while it starts, answers, idles, seals, scrubs and drops. A wrong answer fails the program.
"""
import argparse
import contextlib
import os
import pathlib
import random
import re
import subprocess
import tempfile
import time
from typing import Any, Iterator

from harness import Cluster

SHARDS, DATABASES = 4, 10


@contextlib.contextmanager
def step(node: Any, what: str) -> Iterator[None]:
    start, cpu_s = time.monotonic(), node.status()["cpu_s"] if node.is_up() else 0
    yield
    seconds = time.monotonic() - start
    proc = pathlib.Path(f"/proc/{node.process.pid}")
    peak, now = (int(kib) >> 10 for kib in re.findall(r"Vm(?:HWM|RSS):\s*(\d+)", (proc / "status").read_text()))
    print(f"{what:28} {seconds:6.2f} s, CPU {node.status()['cpu_s'] - cpu_s:5.2f} s, {now:4} MiB, "
          f"peak {peak:4} MiB, {len(os.listdir(proc / 'fd')):4} descriptors", flush=True)


def seal_today(cluster: Any) -> None:
    """Rows of all databases in all shards, and more until those are sealed."""
    node = cluster.nodes[0]

    def write(database: int, size: int) -> None:
        text = "".join(f'm,k={k} old=0i,s="{random.randbytes(size).hex()}"\n' for k in range(64))
        answer = node.post(f"/write?db=db{database}", text.encode())
        assert answer[0] == 204, answer

    for database in range(DATABASES):
        write(database, 1)
    written = cluster.wait_equal()
    while any(now["sealed"] < then["applied"] for now, then in zip(node.status()["shards"], written)):
        write(0, 4000)
        time.sleep(0.2)


def old_rows(cluster: Any, database: int, *more: str) -> int:
    result = cluster.run("query", "--db", f"db{database}", "--table", "m", "--field", "old", "--agg", "sum",
                         "--format", "csv", *more)
    assert result.returncode == 0, result.stderr
    return int(result.stdout.split()[-1].split(",")[-1])


def measure(cluster: Any, days: int) -> None:
    node = cluster.nodes[0]
    with step(node, "start"), open(node.log, "ab") as log:
        node.process = subprocess.Popen(
            ["prlimit", "--nofile=1024", node.bin / "millraced", "--config", node.config], stderr=log)
        cluster.wait_ready()
    with step(node, "query of a week"):
        assert old_rows(cluster, 0, "--from", "-7d") == 7 * SHARDS - SHARDS
    with step(node, "query of all years"):
        assert old_rows(cluster, 0) == days * SHARDS
    with step(node, "the same in each database"):
        assert all(old_rows(cluster, database) == days * SHARDS for database in range(DATABASES))
    with step(node, "idle"):
        time.sleep(5)
    with step(node, "write and seal"):
        seal_today(cluster)
    print(sum(shard["segments"] for shard in node.status()["shards"]), "segments")
    for command in ("db list", "scrub", "db drop db9"):
        with step(node, command):
            result = cluster.run(*command.split(), timeout=900)
            assert result.returncode == 0, result
    assert node.status()["scrub"]["found"] == 0, node.tail()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--days", type=int, default=3650)
    parser.add_argument("--memory", default="256MiB", help="memory.limit")
    arguments = parser.parse_args()

    with tempfile.TemporaryDirectory(prefix="millrace-years.") as directory:
        cluster = Cluster(directory, nodes=1, shards=SHARDS, workers=2,
                          settings=f"storage: {{seal_bytes: 64KiB}}\nmemory: {{limit: {arguments.memory}}}\n",
                          programs=arguments.bin)
        try:
            cluster.start()
            seal_today(cluster)
            assert cluster.nodes[0].stop() == 0
            for shard in cluster.nodes[0].dir.glob("shard-*"):
                subprocess.run([cluster.bin / "bench.years", shard, str(arguments.days)], check=True)
            os.sync()
            measure(cluster, arguments.days)
        finally:
            cluster.close()
    print(f"load average {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
