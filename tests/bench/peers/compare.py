"""Millrace beside Debian's victoria-metrics and influxdb; prints a table.

The same lines go to each over HTTP. In every round the servers take turns, each fresh and alone, so that none takes
another's cores and all meet the same machine. Figures are medians of the rounds.

Loads come from millrace-loadgen. Two more sets are stored, for bytes a value on disk and for the times of queries:
sensors (four fields every 10 s: two decimals, one decimal, a counter, a state) and the cpu-only case of the Time Series
Benchmark Suite. Millrace and influxdb acknowledge what is synced, victoria-metrics from memory.
"""
import argparse
import json
import os
import pathlib
import random
import statistics
import sys
import time
from typing import Iterator

from .servers import (Database, InfluxDB, Node, Question, Site, Summary, VictoriaMetrics, errors_of, fresh, median_ms,
                      print_table, short)

SECOND = 1_000_000_000
START = 1_700_000_000 * SECOND
REPEATS = 5
SERVERS: list[type[Database]] = [Site, Node, VictoriaMetrics, InfluxDB]
# Series are few, so that each server knows them after the warm-up.
LOADS = {
    "single": ("one line a post, 64 connections", "--connections 64 --series 1000"),
    "sensors": ("one field, 1000 lines a post", "--connections 4 --batch 1000 --series 10000"),
    "rows": ("ten fields", "--connections 4 --batch 1000 --series 1000"),
    "tsbs": ("ten tags, ten integers", "--connections 4 --batch 1000 --series 1000"),
    "late": ("one field, one row in ten late", "--connections 4 --batch 1000 --fields 1 --series 10000"),
    "new-series": ("new series", "--connections 4 --batch 1000 --fields 1 --series 100000000"),
}


# ---- Data ----------------------------------------------------------------------------------------

def sensors(rows: int) -> Iterator[str]:
    """200 devices that report every 10 s, a few ms early or late."""
    chance = random.Random(7)
    devices = 200
    temperature = [20 + chance.random() * 5 for _ in range(devices)]
    counter = [0] * devices
    for step in range(rows // devices):
        for device in range(devices):
            temperature[device] += chance.gauss(0, 0.05)
            counter[device] += 290 + chance.randrange(121)
            at = START + step * 10 * SECOND + chance.randrange(-5, 6) * 1_000_000
            yield (f"sensors,device=d{device},site=s{device % 8} temperature="
                   f"{temperature[device]:.2f},humidity={40 + step % 50 / 10:.1f},"
                   f"count={counter[device]}i,state={step // 60 % 2}i {at}\n")


def tsbs(rows: int) -> Iterator[str]:
    """100 hosts that report ten integers every 10 s."""
    chance = random.Random(8)
    hosts = 100
    names = ["user", "system", "idle", "nice", "iowait", "irq", "softirq", "steal", "guest",
             "guest_nice"]
    values = [[chance.randrange(101) for _ in names] for _ in range(hosts)]
    tags = [f"cpu,arch=x64,datacenter=eu-west-1{'abc'[host % 3]},hostname=host_{host},os=Debian12,"
            f"rack={host % 20},region=eu-west-1,service={host % 10},service_environment=test,"
            f"service_version=1,team=SF" for host in range(hosts)]
    for step in range(rows // hosts):
        for host in range(hosts):
            row = values[host]
            for i in range(len(names)):
                row[i] = min(100, max(0, row[i] + chance.randrange(-1, 2)))
            fields = ",".join(f"usage_{name}={value}i" for name, value in zip(names, row))
            yield f"{tags[host]} {fields} {START + step * 10 * SECOND}\n"


# Lines and number of series.
STORED = {"stored-sensors": (sensors, 200), "stored-tsbs": (tsbs, 100)}
QUESTIONS = {
    "stored-sensors": {"one device, hourly mean": Question("sensors", "temperature", "mean", "1h", ("device", "d7")),
                       "all devices, hourly mean": Question("sensors", "temperature", "mean", "1h", None),
                       "all devices, daily max": Question("sensors", "count", "max", "1d", None)},
    "stored-tsbs": {"one host, hourly max": Question("cpu", "usage_user", "max", "1h", ("hostname", "host_7")),
                    "all hosts, hourly max": Question("cpu", "usage_user", "max", "1h", None)},
}


# ---- Runs ----------------------------------------------------------------------------------------

def store_and_ask(server: Database, name: str, rows: int) -> Summary:
    make, series = STORED[name]
    with open(server.directory / "lines.txt", "w") as file:
        file.writelines(make(rows))
    result = server.load(f"--protocol http --duration 600 --workload replay {file.name}")
    if result["errors"]:
        raise RuntimeError(f"{server.name} has not taken all of {name}: {result['errors']}")
    result.update(bytes_per_value=server.bytes_a_value(result["acknowledged_points"]), query_ms={})
    for title, question in QUESTIONS[name].items():
        times = []
        for _ in range(REPEATS):
            started = time.monotonic()
            if server.query(question, START // SECOND, START // SECOND + rows // series * 10) < 1:
                raise RuntimeError(f'{server.name}: no result of "{title}"')
            times.append((time.monotonic() - started) * 1e3)
        result["query_ms"][title] = statistics.median(times)
    return result


def measure(kind: type[Database], name: str, arguments: argparse.Namespace) -> Summary:
    if name in STORED:
        with fresh(kind, arguments.bin, "storage: {seal_bytes: 512KiB}") as server:
            return store_and_ask(server, name, arguments.rows)
    warmup = 0 if name == "new-series" else arguments.seconds / 2
    with fresh(kind, arguments.bin) as server:
        return server.load(f"--protocol http --workload {name} {LOADS[name][1]} --warmup {warmup} "
                           f"--duration {arguments.seconds}")


def rows_of(name: str, results: list[Summary]) -> Iterator[list[str]]:
    columns = [[run for run in results if (run["data"], run["server"]) == (name, kind.name)] for kind in SERVERS]
    if name in LOADS:
        yield [f"{LOADS[name][0]}: points/s; P99",
               *(f"{short(statistics.median(run['acknowledged_points_per_s'] for run in runs))}; "
                 f"{median_ms(runs, 'p99')}{errors_of(runs)}" for runs in columns)]
        return
    name_shown = name.replace("-", " ")
    yield [f"{name_shown}: bytes a value",
           *(short(statistics.median(run["bytes_per_value"] for run in runs)) for runs in columns)]
    for title in QUESTIONS[name]:
        yield [f"{name_shown}: {title}",
               *(f"{statistics.median(run['query_ms'][title] for run in runs):.0f} ms" for runs in columns)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with Millrace's programs", type=pathlib.Path)
    parser.add_argument("--only", nargs="+", choices=[*LOADS, *STORED], default=[*LOADS, *STORED], help="these sets")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=6, help="of each load, after half as many of warm-up")
    parser.add_argument("--rows", type=int, default=1_000_000, help="of each stored set")
    parser.add_argument("--json", type=pathlib.Path, help="file for the figures of every run")
    arguments = parser.parse_args()

    results: list[Summary] = []
    load = os.getloadavg()[0]
    for name in arguments.only:
        for number in range(arguments.rounds):
            for kind in SERVERS[::-1 if number % 2 else 1]:
                results.append(dict(measure(kind, name, arguments), data=name, server=kind.name))
                print(f"{name}, round {number + 1}, {kind.name}: {short(results[-1]['acknowledged_points_per_s'])} "
                      f"points/s; generator {results[-1]['loadgen_share']:.0%}", file=sys.stderr)
                if arguments.json:
                    arguments.json.write_text(json.dumps(results, indent=2) + "\n")
    print_table(["over HTTP", *(kind.name for kind in SERVERS)],
                [row for name in arguments.only for row in rows_of(name, results)])
    print(f"{time.strftime('%F')}, {results[0]['cores']} cores, medians of {arguments.rounds} rounds; load average "
          f"{load:.1f} before, at most {max(run['load_average'] for run in results):.1f}.\n"
          "victoria-metrics acknowledges before any sync. Millrace's queries include the start of its command.")


if __name__ == "__main__":
    main()
