"""Whether a site stays flat while 200 devices post a line a second and twenty panels refresh; prints a table.

The site first imports six hours of the same devices, so that each panel reads as many rows at the start as at the end.
Every panel refreshes every five seconds on a connection of its own. A line of the table covers one interval, with the
figures of the most expensive node. At the end, the site must have exactly the rows that it acknowledged.
"""
import argparse
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import time
import urllib.parse

from .devices import DEVICES, line_of, percentile_ms, run_devices
from .servers import BudgetSite, Site, ask, fresh, print_table, short, timed_get
from .usage import memory_mib, usage_of

IMPORTED_SECONDS = 6 * 3600
REFRESH_SECONDS = 5
ONE_DEVICE = [f"SELECT mean(v) FROM live WHERE id = 'd{device}' AND time > now() - {span} GROUP BY time({window})"
              for device in (7, 42, 99, 123, 180) for span, window in (("5m", "1s"), ("1h", "10s"), ("6h", "1m"))]
ALL_DEVICES = ["SELECT last(v) FROM live GROUP BY id",
               "SELECT mean(v) FROM live WHERE time > now() - 5m GROUP BY time(10s), id",
               "SELECT max(v) FROM live WHERE time > now() - 1h GROUP BY time(1m)",
               "SELECT mean(v) FROM live WHERE time > now() - 6h GROUP BY time(30m), id",
               "SHOW TAG VALUES FROM live WITH KEY = id"]


def path_of(query: str) -> str:
    return "/query?" + urllib.parse.urlencode({"db": "default", "epoch": "ms", "q": query})


def import_past(site: Site) -> None:
    chance, tenths, now = random.Random(2), [200] * DEVICES, int(time.time())
    for minute in range(now - IMPORTED_SECONDS, now, 60):
        lines = []
        for second in range(minute, minute + 60):
            tenths = [value + step for value, step in zip(tenths, chance.choices((-2, -1, 0, 1, 2), k=DEVICES))]
            lines += [f"{line_of(device, value)} {second}" for device, value in enumerate(tenths)]
        site.wait_for(lambda: ask(site.port, "/write?db=default&precision=s", "\n".join(lines).encode()))


def refresh(port: int, query: str, start: float, seconds: int, latencies: list[float]) -> None:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        for second in range(0, seconds, REFRESH_SECONDS):
            time.sleep(max(0, start + second - time.monotonic()))
            latency, body = timed_get(connection, path_of(query))
            if b'"values"' not in body:
                raise RuntimeError(f"{query}: {body[:300]!r}")
            latencies.append(latency)


def interval(site: Site, seconds: float, latencies: dict[str, list[float]]) -> dict[str, str]:
    before = [usage_of(process.pid) for process in site.processes]
    counts = {title: len(times) for title, times in latencies.items()}
    time.sleep(seconds)
    usages = [usage_of(process.pid).since(earlier) for process, earlier in zip(site.processes, before)]
    figures = {"memory, MiB": max(memory_mib(process.pid) for process in site.processes),
               "files": max(sum(len(files) for _, _, files in os.walk(data)) for data in site.data_directories()),
               "MiB without segments": site.mib_without_segments(),
               "GB a day": max(used.gb_per_day() for used in usages),
               "CPU, %": max(100 * used.cpu_seconds / used.seconds for used in usages),
               "load average": os.getloadavg()[1]}
    return {**{f"{title}: P50, P99 in ms": ", ".join(short(percentile_ms(times[counts[title]:], percent))
                                                     for percent in (50, 99)) for title, times in latencies.items()},
            **{title: short(figure) for title, figure in figures.items()}}


def check_rows(site: Site, expected: int) -> None:
    response = json.loads(ask(site.port, path_of("SELECT count(v) FROM live")))
    found = response["results"][0]["series"][0]["values"][0][1]
    if found != expected:
        raise RuntimeError(f"the site has {found} rows, but acknowledged {expected}")
    print(f"The site has all {expected:,} rows that it acknowledged.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=pathlib.Path, help="directory with Millrace's programs")
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--intervals", type=int, default=6, help="lines of the table")
    parser.add_argument("--budget", action="store_true", help="set a write budget of 5 GB a day, with an empty bucket")
    arguments = parser.parse_args()
    seconds, queries = int(arguments.minutes * 60), ONE_DEVICE + ALL_DEVICES
    latencies: dict[str, list[float]] = {"posts": [], "one device": [], "all devices": []}

    with fresh(BudgetSite if arguments.budget else Site, arguments.bin) as site:
        import_past(site)
        with concurrent.futures.ThreadPoolExecutor(1 + len(queries)) as pool:
            start = time.monotonic()
            clients = [pool.submit(run_devices, site.port, seconds, latencies["posts"])]
            clients += [pool.submit(refresh, site.port, query, start + REFRESH_SECONDS * number / len(queries), seconds,
                                    latencies["one device" if query in ONE_DEVICE else "all devices"])
                        for number, query in enumerate(queries)]
            lines = [interval(site, seconds / arguments.intervals, latencies) for _ in range(arguments.intervals)]
        print_table(["until minute", *lines[0]], [[f"{arguments.minutes * number / len(lines):g}", *line.values()]
                                                  for number, line in enumerate(lines, 1)])
        for client in clients:
            client.result()
        check_rows(site, IMPORTED_SECONDS * DEVICES + len(latencies["posts"]))


if __name__ == "__main__":
    main()
