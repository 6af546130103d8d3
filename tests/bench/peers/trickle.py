"""What a quiet site costs a node: first idle, then while 200 devices each post one line a second; prints a table.

In every round the servers take turns, each fresh and alone. A site's figures are those of its most expensive node. The
sites with a write budget have no burst, so their bucket is always empty. Millrace and influxdb acknowledge what is
synced, victoria-metrics from memory.

A new node fills its first log files with zeros, in a few bursts that dominate the mean of a short run. The writes of
the median second leave those bursts out, so they are close to the rate of a node that has run for long.
"""
import argparse
import concurrent.futures
import pathlib
import statistics
import time

from .devices import percentile_ms, run_devices
from .figures import Figures, add_json_option
from .servers import BudgetSite, Database, InfluxDB, Site, VictoriaMetrics, fresh, print_table, short
from .usage import Usage, usage_of

SETTLE_SECONDS = 3
IDLE_SECONDS = 4


class TightBudgetSite(BudgetSite):
    name = "Millrace, 2 GB a day"
    budget = "2GB"


SERVERS: dict[str, type[Database]] = {"site": Site, "budget": BudgetSite, "tight": TightBudgetSite,
                                      "victoria-metrics": VictoriaMetrics, "influxdb": InfluxDB}


def sample_usage(server: Database, seconds: int) -> list[list[Usage]]:
    """For each process, its usage now and after every second."""
    samples = [[usage_of(process.pid)] for process in server.processes]
    for _ in range(seconds):
        time.sleep(1)
        for process, own in zip(server.processes, samples):
            own.append(usage_of(process.pid))
    return samples


def totals(samples: list[list[Usage]]) -> list[Usage]:
    return [own[-1].since(own[0]) for own in samples]


def median_gb_per_day(samples: list[Usage]) -> float:
    return statistics.median(later.since(earlier).gb_per_day() for earlier, later in zip(samples, samples[1:]))


def measure_idle(server: Database) -> dict[str, float]:
    time.sleep(SETTLE_SECONDS)
    return {"fresh data directory, MiB": server.mib_without_segments(),
            "wake-ups a second, idle": max(used.wake_ups / used.seconds
                                           for used in totals(sample_usage(server, IDLE_SECONDS)))}


def measure_posts(server: Database, warmup: int, seconds: int) -> dict[str, float]:
    latencies: list[float] = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        devices = pool.submit(run_devices, server.port, warmup + seconds, latencies)
        time.sleep(warmup)
        skipped = len(latencies)
        samples = sample_usage(server, seconds)
        devices.result()
    return {"written, GB a day": max(used.gb_per_day() for used in totals(samples)),
            "written in the median second, GB a day": max(map(median_gb_per_day, samples)),
            "CPU, % of a core": max(100 * used.cpu_seconds / used.seconds for used in totals(samples)),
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
    add_json_option(parser)
    arguments = parser.parse_args()

    figures = Figures()
    for _ in range(arguments.rounds):
        for name in arguments.only:
            with fresh(SERVERS[name], arguments.bin) as server:
                idle = measure_idle(server)
                for title, value in (idle | measure_posts(server, arguments.warmup, arguments.seconds)).items():
                    figures.add(title, server.name, value)
    print_table(["each round", *(SERVERS[name].name for name in arguments.only)],
                [[title, *(", ".join(map(short, rounds)) for rounds in columns.values())]
                 for title, columns in figures.rows.items()])
    figures.save(arguments.json)


if __name__ == "__main__":
    main()
