"""Rows in order through python3-influxdb: bench_rows BIN [SHAPE...] [--limit MIB] [--nodes N] [--scale X]

For each shape a new site gets the rows. Small questions are timed, best of 20. Then all rows are read in chunks, and
each is checked. "cpu" is the time of all nodes together; "peak" the most resident memory that one has ever had.

Exit code 1: a row is missing, doubled or out of order.
"""
import argparse
import contextlib
import importlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any

from harness import Cluster

START = 1_500_000_000
# Series, times, seconds between them, and how many more tags and fields than one.
SHAPES = {"long": (4000, 2500, 1, 0), "wide": (4000, 252, 10, 9), "ties": (1_000_000, 1, 1, 0),
          "years": (10, 3000, 86400, 0)}


def write(site: Any, series: int, times: int, step: int, more: int) -> None:
    tags = "".join(f",tag{i}=value{i}" for i in range(more))
    fields = "".join(f",f{i}={i}#" for i in range(more))
    for first in range(0, series, 4000):
        lines = "".join(f"t,host=h{i:07}{tags} n={i}i{fields} @\n" for i in range(first, min(first + 4000, series)))
        for at in range(times):
            body = lines.replace("@", str(START + at * step)).replace("#", str(at * at % 97)).encode()
            while (status := site.nodes[0].post("/write?db=d&precision=s", body)[0]) == 503:
                time.sleep(0.05)
            assert status == 204, status


def cpu_s(site: Any) -> float:
    stats = [pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split() for node in site.nodes]
    return sum(int(stat[13]) + int(stat[14]) for stat in stats) / os.sysconf("SC_CLK_TCK")


def peak_mib(site: Any) -> int:
    return max(int(pathlib.Path(f"/proc/{node.process.pid}/status").read_text().split("VmHWM:")[1].split()[0])
               for node in site.nodes) >> 10


def time_small(site: Any, q: str) -> None:
    best = float("inf")
    for _ in range(20):
        start = time.monotonic()
        body = site.nodes[0].post("/query?db=d&epoch=ms", f"q={q}".encode())[1]
        best = min(best, time.monotonic() - start)
        assert "values" in str(body), body
    print(f"  {best * 1000:8.1f} ms  {q}", flush=True)


def read_all(site: Any, series: int, times: int, step: int, grouped: bool) -> None:
    client = importlib.import_module("influxdb").InfluxDBClient(port=site.nodes[0].http, host="127.0.0.1", database="d")
    q = "SELECT n FROM t GROUP BY host" if grouped else "SELECT * FROM t"
    count, start, cpu = 0, time.monotonic(), cpu_s(site)
    # The client takes time by the square of the size of a chunk.
    for chunk in client.query(q, epoch="s", chunked=True, chunk_size=100):
        for part in chunk.raw["series"]:
            column = part["columns"].index("n")
            for row in part["values"]:
                at, n = (row[0] - START) // step, row[column]
                assert count == (n * times + at if grouped else at * series + n), (count, row)
                count += 1
    assert count == series * times, count
    print(f"  {time.monotonic() - start:8.1f} s   {q}: {count} rows, cpu {cpu_s(site) - cpu:.1f} s, "
          f"peak {peak_mib(site)} MiB", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin")
    parser.add_argument("shapes", nargs="*", default=list(SHAPES))
    parser.add_argument("--limit", type=int, default=64)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1, help="of the number of series")
    options = parser.parse_args()
    if subprocess.run([sys.executable, "-c", "import influxdb"]).returncode != 0:
        subprocess.run(["sudo"] * (os.getuid() != 0) + ["apt-get", "install", "-y", "python3-influxdb"], check=True)
    for shape in options.shapes:
        series, times, step, more = SHAPES[shape]
        series = max(1, int(series * options.scale))
        with tempfile.TemporaryDirectory() as folder, contextlib.closing(
                Cluster(folder, nodes=options.nodes, settings=f"memory: {{limit: {options.limit}MiB}}\n",
                        programs=options.bin)) as site:
            site.start()
            write(site, series, times, step, more)
            print(f"{shape}: {series} series at {times} times, peak {peak_mib(site)} MiB")
            time_small(site, "SELECT * FROM t ORDER BY time DESC LIMIT 100")
            time_small(site, f"SELECT * FROM t WHERE host = 'h0000000' AND time > {START + (times - 1) * step - 3600}s")
            for grouped in (False, True):
                read_all(site, series, times, step, grouped)


if __name__ == "__main__":
    main()
