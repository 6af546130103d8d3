#!/usr/bin/env python3
"""What a quiet site costs a node: first idle, then while 200 devices each post one line a second; prints a table.

In every round the servers take turns, each fresh and alone. A site's figures are those of its most expensive node. The
sites with a write budget have no burst, so their bucket is always empty. Millrace and influxdb acknowledge what is
synced, victoria-metrics from memory.
"""
import argparse
import concurrent.futures
import pathlib
import time

from devices import percentile_ms, run_devices
from servers import BudgetSite, Database, InfluxDB, Site, VictoriaMetrics, fresh, print_table, short
from usage import Usage, usage_of

SETTLE_SECONDS = 3
IDLE_SECONDS = 4


class TightBudgetSite(BudgetSite):
    name = "Millrace, 2 GB a day"
    budget = "2GB"


SERVERS: dict[str, type[Database]] = {"site": Site, "budget": BudgetSite, "tight": TightBudgetSite,
                                      "victoria-metrics": VictoriaMetrics, "influxdb": InfluxDB}


def usage_during(server: Database, seconds: float) -> list[Usage]:
    before = [usage_of(process.pid) for process in server.processes]
    time.sleep(seconds)
    return [usage_of(process.pid).since(earlier) for process, earlier in zip(server.processes, before)]


def measure(server: Database, warmup: int, seconds: int) -> dict[str, float]:
    time.sleep(SETTLE_SECONDS)
    figures = {"fresh data directory, MiB": server.mib_without_segments(),
               "wake-ups a second, idle": max(used.wake_ups / used.seconds
                                              for used in usage_during(server, IDLE_SECONDS))}
    latencies: list[float] = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        devices = pool.submit(run_devices, server.port, warmup + seconds, latencies)
        time.sleep(warmup)
        skipped = len(latencies)
        usages = usage_during(server, seconds)
        devices.result()
    return figures | {"written, GB a day": max(used.gb_per_day() for used in usages),
                      "CPU, % of a core": max(100 * used.cpu_seconds / used.seconds for used in usages),
                      "P50, ms": percentile_ms(latencies[skipped:], 50),
                      "P99, ms": percentile_ms(latencies[skipped:], 99),
                      "data directory without segments, MiB": server.mib_without_segments()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=pathlib.Path, help="directory with Millrace's programs")
    parser.add_argument("--only", nargs="+", choices=SERVERS, default=list(SERVERS), help="these servers")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--warmup", type=int, default=5, help="seconds of posts before the measurement")
    parser.add_argument("--seconds", type=int, default=20, help="of the measurement")
    arguments = parser.parse_args()

    runs: dict[str, list[dict[str, float]]] = {name: [] for name in arguments.only}
    for _ in range(arguments.rounds):
        for name in arguments.only:
            with fresh(SERVERS[name], arguments.bin) as server:
                runs[name].append(measure(server, arguments.warmup, arguments.seconds))
    print_table(["each round", *(SERVERS[name].name for name in runs)],
                [[title, *(", ".join(short(run[title]) for run in rounds) for rounds in runs.values())]
                 for title in runs[arguments.only[0]][0]])


if __name__ == "__main__":
    main()
