"""What twenty panels cost writers: bench_panels BIN [--rounds N] [--seconds S] [--json FILE]

Three nodes hold an hour of 200 hosts. Writers run at full speed, then at a steady rate: alone, beside
panels that refresh each second, and beside panels without pause. These take turns in each round, and
medians are shown. Four panels read the table that is being written. The clients run on this machine too.
"""
import argparse
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import statistics
import tempfile
import threading
import time
import urllib.parse
from typing import Any

from harness import Cluster

HOUR = "FROM hosts WHERE time > now() - 1h"
PANELS = [panel for i in range(4) for panel in (
    f"SELECT mean(load) {HOUR} AND rack = 'r{i}' GROUP BY time(1m), host",
    f"SELECT non_negative_derivative(max(sent), 1s) {HOUR} AND host = 'h{i}' GROUP BY time(10s)",
    f"SELECT max(load) {HOUR} GROUP BY time(1m), rack",
    f"SELECT last(load) {HOUR} GROUP BY host" if i % 2 else f"SELECT * {HOUR} ORDER BY time DESC LIMIT 100",
    f"SELECT mean(usage_user) FROM cpu WHERE hostname = 'host_{i}' AND time > now() - 5s GROUP BY time(1s)")]
WARMUP_S = 2
REFRESH_S = {"none": None, "each second": 1.0, "without pause": 0.0}


def fill(node: Any) -> None:
    now, rng = int(time.time()), random.Random(1)
    lines = "".join(f"hosts,host=h{host},rack=r{host % 10} load={rng.uniform(0, 100):.1f},sent={at * host}i "
                    f"{now - 3600 + at}\n" for at in range(0, 3600, 10) for host in range(200))
    assert node.post("/write?db=default&precision=s", lines.encode())[0] == 204


def panel(port: int, q: str, refresh_s: float, stop: threading.Event) -> list[float]:
    """The seconds that each answer took, after the warm-up."""
    times, warm = [], time.monotonic() + WARMUP_S
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        while True:
            start = time.monotonic()
            connection.request("GET", "/query?db=default&epoch=ms&q=" + urllib.parse.quote(q))
            body = connection.getresponse().read()
            assert b'"error"' not in body and (b'"values"' in body or HOUR not in q), (q, body[-300:])
            end = time.monotonic()
            if end > warm:
                times.append(end - start)
            if stop.wait(max(0.0, start + refresh_s - end)):
                return times


def cpu_ns(site: Any) -> tuple[int, int]:
    """Of the threads for queries, and of all threads of the nodes."""
    threads = [((task / "comm").read_text().strip(), int((task / "schedstat").read_text().split()[0]))
               for node in site.nodes for task in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir()]
    return sum(ns for name, ns in threads if name in ("scans", "queries", "express")), sum(ns for _, ns in threads)


def run(site: Any, seconds: int, rate: int, refresh_s: float | None) -> dict[str, float]:
    stop = threading.Event()
    load = site.load("--workload", "tsbs", "--series", "4000", "--warmup", str(WARMUP_S), "--duration", str(seconds),
                     "--rate", str(rate), "--batch", "1000" if rate else "10000", "--json", "-")
    with concurrent.futures.ThreadPoolExecutor(len(PANELS)) as pool:
        panels = [pool.submit(panel, site.nodes[i % 3].http, q, refresh_s, stop)
                  for i, q in enumerate(PANELS) if refresh_s is not None]
        try:
            time.sleep(WARMUP_S)
            before = cpu_ns(site)
            output, _ = load.communicate(timeout=seconds + 60)
            queries, whole = (now - then for now, then in zip(cpu_ns(site), before))
        finally:
            stop.set()
            load.kill()
    assert load.returncode == 0, output
    result = json.loads(output[output.index("\n{"):])
    times = [taken for one in panels for taken in one.result()]
    return {"mpoints_per_s": result["acknowledged_points_per_s"] / 1e6,
            "p50_ms": result["latency_us"]["p50"] / 1e3,
            "p99_ms": result["latency_us"]["p99"] / 1e3, "panels_per_s": len(times) / seconds,
            "panel_ms": statistics.mean(times or [0]) * 1000, "cpu_percent": 100 * queries / whole}


def measure(site: Any, rounds: int, seconds: int, rate: int) -> dict[str, dict[str, float]]:
    names = list(REFRESH_S)
    runs: dict[str, list[dict[str, float]]] = {name: [] for name in names}
    for number in range(rounds):
        for name in names[number % 3:] + names[:number % 3]:
            runs[name].append(run(site, seconds, rate, REFRESH_S[name]))
    medians = {name: {key: statistics.median(one[key] for one in some) for key in some[0]}
               for name, some in runs.items()}
    for name, row in medians.items():
        print(f"| {f'{rate} rows/s' if rate else 'full speed'} | {name} | "
              f"{row['mpoints_per_s'] / medians['none']['mpoints_per_s']:.0%} | "
              + " | ".join(f"{figure:.2f}" for figure in row.values()) + " |", flush=True)
    return medians


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--rates", type=int, nargs="+", default=[0, 200000], help="rows/s; 0: full speed")
    parser.add_argument("--json", help="file for the figures")
    arguments = parser.parse_args()

    result: dict[str, Any] = {"bench": "panels"}
    print("| writers | panels | of the rate | M points/s | P50 ms | P99 ms | answers/s | ms an answer | % of CPU |")
    print("|---" * 9 + "|")
    for rate in arguments.rates:
        with tempfile.TemporaryDirectory(prefix="millrace-panels.") as directory:
            with contextlib.closing(Cluster(directory, workers=1, programs=arguments.bin)) as site:
                site.start()
                fill(site.nodes[0])
                result[f"rate_{rate}"] = measure(site, arguments.rounds, arguments.seconds, rate)
    result["load_average"] = os.getloadavg()[0]
    print(f"load average {result['load_average']:.1f}")
    if arguments.json:
        pathlib.Path(arguments.json).write_text(json.dumps(result, indent=2) + "\n")


if __name__ == "__main__":
    main()
