"""What deletes by tags cost among many series: bench_drop BIN [SERIES]

One node, one shard, one worker, a row for each series, in random order. For each statement: the CPU time of the worker
and of all threads, and the most CPU time that the worker took between two answers to /ping.
"""
import concurrent.futures
import pathlib
import random
import sys
import tempfile
import time
import urllib.parse
import urllib.request

from harness import Cluster
from harness.influxql import write

COUNT = "SELECT count(v) FROM m"
PAIRS = " OR ".join(f"(host = 'host-{i * 11:07}' AND rack != 'r1')" for i in range(200))
STATEMENTS = ["DROP SERIES WHERE host = 'not sealed yet'", COUNT, "DROP SERIES WHERE host = 'host-0000007'", COUNT,
              "DROP SERIES WHERE host =~ /[02468]$/", COUNT, COUNT + " WHERE host = 'host-0000009'",
              "DROP SERIES WHERE " + PAIRS, COUNT, "DROP MEASUREMENT m"]


def cpu_ms(pid: int, name: str = "") -> float:
    return sum(int((task / "schedstat").read_text().split()[0]) for task in pathlib.Path(f"/proc/{pid}/task").iterdir()
               if name in (task / "comm").read_text()) / 1e6


def measure(pid: int, url: str, statement: str) -> None:
    body = urllib.parse.urlencode({"db": "d", "q": statement}).encode()
    marks, before = [cpu_ms(pid, "work")], cpu_ms(pid)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answer = pool.submit(lambda: urllib.request.urlopen(url + "/query", body).read())
        while not answer.done() or len(marks) == 1:
            time.sleep(0.002)
            urllib.request.urlopen(url + "/ping").close()
            marks.append(cpu_ms(pid, "work"))
    assert b"error" not in answer.result(), answer.result()
    time.sleep(1)  # For its seal.
    held = max(b - a for a, b in zip(marks, marks[1:]))
    print(f"{statement:52.52}{marks[-1] - marks[0]:10.0f}{cpu_ms(pid) - before:10.0f}{held:10.0f}", flush=True)


def main() -> None:
    hosts = list(range(int(sys.argv[2]) if len(sys.argv) > 2 else 120_000))
    random.Random(1).shuffle(hosts)
    with tempfile.TemporaryDirectory() as folder:
        site = Cluster(pathlib.Path(folder), nodes=1, shards=1, workers=1, programs=sys.argv[1])
        try:
            site.start()
            node = site.nodes[0]
            for at in range(0, len(hosts), 20_000):
                write(node.http, "d", [f"m,host=host-{i:07},rack=r{i % 100} v=1 1" for i in hosts[at:at + 20_000]])
            print(f"{'ms':52}{'worker':>10}{'all':>10}{'held':>10}")
            for statement in STATEMENTS:
                measure(node.process.pid, f"http://127.0.0.1:{node.http}", statement)
        finally:
            site.close()


if __name__ == "__main__":
    main()
