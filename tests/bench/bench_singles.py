"""What single rows cost in queries, memory and seals, depending on what else a node holds; prints a table.

  fresh    nothing
  years    ten years of daily segments, from bench.years in BIN
  series   a million series in the table of the single rows; every 200th row adds one
  mixed    a post of 50,000 rows to another table after every 1000 single rows

One node with four shards gets rows from 200 devices, one row a request. After every 1000 rows, one device's last day
is queried. Bytes are those that the kernel counts for seals, manifests, catalogs and merges, without the log.
Concurrent rows may share a block, so bytes a day are given for the worst case, in which each row is a block.
"""
import argparse
import contextlib
import http.client
import json
import pathlib
import random
import re
import statistics
import subprocess
import tempfile
import time
import urllib.parse
from typing import Any

from harness import Cluster, total, wait_until

DEVICES, CONNECTIONS, SHARDS, DAY = 200, 8, 4, 86400
WRITE = "/write?db=plant&precision=s"
CASES = ("fresh", "years", "series", "mixed")


def receive(connection: http.client.HTTPConnection) -> bytes:
    response = connection.getresponse()
    text = response.read()
    assert response.status < 300, text
    return text


def prepare(cluster: Any, case: str, now: int) -> None:
    """Fill a stopped node. Its seals are small meanwhile, so that little stays in memory."""
    node = cluster.nodes[0]
    node.start("--set", "storage.seal_bytes=64KiB")
    cluster.wait_ready()
    for first in range(0, 1_000_000 if case == "series" else 50_000, 50_000):
        node.write(WRITE, "".join(f"t,id=s{number} v=1 {now}\n" for number in range(first, first + 50_000)))
    wait_until(lambda: all(0 < shard["rows"] and shard["head_bytes"] < 65536 for shard in node.status()["shards"]),
               "the shards do not seal")
    assert node.stop() == 0
    for shard in node.dir.glob("shard-*") if case == "years" else ():
        subprocess.run([cluster.bin / "bench.years", shard, "3650"], check=True)


def background_usage(node: Any) -> list[float]:
    """Sealed segments, bytes of manifests, and the bytes and CPU nanoseconds of the threads that seal and merge."""
    tasks = sorted(pathlib.Path(f"/proc/{node.process.pid}/task").iterdir(), key=lambda task: int(task.name))
    # Depending on the version of libuv, the threads of its pool inherit the name of the worker, which comes first.
    threads = [task for task in tasks if "worker" in (task / "comm").read_text()][1:]
    threads += [task for task in tasks if (task / "comm").read_text() == "compactor\n"]
    return [node.metric("millrace_segment_sealed_total"), node.metric("millrace_storage_manifest_bytes_total"),
            sum(int((task / "io").read_text().split("\nwrite_bytes:")[1].split()[0]) for task in threads),
            sum(int((task / "schedstat").read_text().split()[0]) for task in threads)]


def query_ms(connection: http.client.HTTPConnection, start: int, rows: int) -> float:
    """The median of five queries. A wrong count fails the program."""
    path = "/query?" + urllib.parse.urlencode({"db": "plant", "q": (
        f"SELECT count(v) FROM t WHERE id = 'd7' AND time >= {start}s AND time < {start + DAY}s GROUP BY time(5m)")})
    times = []
    for _ in range(5):
        began = time.perf_counter()
        connection.request("GET", path)
        text = receive(connection)
        times.append(time.perf_counter() - began)
        assert sum(count for _, count in json.loads(text)["results"][0]["series"][0]["values"]) == rows // DEVICES
    return statistics.median(times) * 1e3


def send_thousand(connections: list[http.client.HTTPConnection], case: str, start: int, first: int) -> None:
    for wave in range(first, first + 1000, len(connections)):
        for row, connection in enumerate(connections, wave):
            line = f"t,id=d{row % DEVICES} v={random.randrange(1000) / 10} {start + row // DEVICES}"
            if case == "series" and row % 200 == 0:
                line += f"\nt,id=new{row} v=1 {start}"
            connection.request("POST", WRITE, line.encode())
        for connection in connections:
            receive(connection)
    if case == "mixed":
        connections[0].request("POST", WRITE, "".join(
            f"bulk,id=b{row % 500} v={row % 97} {start + first // 10 + row // 500}\n" for row in range(50_000)))
        receive(connections[0])


def measure(cluster: Any, case: str, rows: int, start: int) -> list[str]:
    """The first fifth of the rows is a warm-up."""
    node, times, blocks, segments = cluster.nodes[0], [], [], []
    process = pathlib.Path(f"/proc/{node.process.pid}")
    warm = rows // 5000 * 1000
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.http)))
                       for _ in range(CONNECTIONS)]
        for first in range(0, warm, 1000):
            send_thousand(connections, case, start, first)
        (process / "clear_refs").write_text("5")
        before = background_usage(node)
        applied = total(cluster, "applied")[0]
        for first in range(warm, rows, 1000):
            send_thousand(connections, case, start, first)
            times.append(query_ms(connections[0], start, first + 1000))
            blocks.append(sum(shard["applied"] - shard["sealed"] for shard in node.status()["shards"]))
            segments.append(total(cluster, "segments")[0])
    seals, manifests, written, cpu_ns = (now - then for now, then in zip(background_usage(node), before))
    applied = total(cluster, "applied")[0] - applied
    peak_kib = int(re.findall(r"VmHWM:\s*(\d+)", (process / "status").read_text())[0])
    return [case, f"{statistics.median(times):.2f}", f"{max(times):.2f}", str(max(blocks)), str(peak_kib >> 10),
            f"{min(segments)} to {max(segments)}", f"{seals:.0f}",
            *(f"{amount / seals:.1f}" if seals else "" for amount in (written / 1e3, manifests / 1e3, cpu_ns / 1e6)),
            f"{written / applied * DEVICES * DAY / 1e6:.0f}"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--only", nargs="+", choices=CASES, default=CASES, help="these cases")
    parser.add_argument("--rows", type=int, default=200_000, help="single rows in each case")
    parser.add_argument("--settings", default="", help="YAML for the node")
    arguments = parser.parse_args()

    print("| case | query, median ms | slowest, ms | most head blocks | peak MiB | segments | sealed segments "
          "| KB each | of manifests | CPU ms each | MB a day at 200 blocks/s |\n" + "|---" * 11 + "|")
    for case in arguments.only:
        start = int(time.time()) // DAY * DAY
        with tempfile.TemporaryDirectory(prefix="millrace-singles.") as directory, contextlib.closing(Cluster(
                directory, 1, SHARDS, 1, f"{arguments.settings}\n", arguments.bin)) as cluster:
            if case in ("years", "series"):
                prepare(cluster, case, start - 1)
            cluster.start()
            print(f"| {' | '.join(measure(cluster, case, arguments.rows, start))} |", flush=True)


if __name__ == "__main__":
    main()
