#!/usr/bin/python3
"""Debian's Prometheus scrapes node exporters and writes to a site. Then both evaluate promql_expressions.txt.

    MILLRACE_BIN=build/release/bin tests/clients/promql.py

Each expression runs as a range query and as an instant query. One of two exporters stops within the range, so its
series go stale. The exit code is 0 only if all results have the same series and timestamps, and values within 1e-9.

Prometheus 2 differs from 3 for a sample on the left end of a window, and for a counter that starts inside one. So the
steps avoid the timestamps of all samples, and no window reaches back to the first scrape. It also keeps the metric
name under atan2, so that operator is compared on sums.
"""
import contextlib
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any, Iterator

from harness import ROOT, Cluster, reserve_ports, wait_until
from harness.promql_cases import difference, query, result_of
from prometheus import BASE, figure, prometheus

WINDOW_S, RANGE_S, TOLERANCE = 45, 20, 1e-9
COLLECTORS = "cpu diskstats filefd filesystem loadavg meminfo netdev netstat sockstat stat time uname vmstat".split()


@contextlib.contextmanager
def exporter(port: int) -> Iterator[None]:
    with subprocess.Popen(["prometheus-node-exporter", f"--web.listen-address=127.0.0.1:{port}", "--log.level=error",
                           "--collector.disable-defaults", *(f"--collector.{name}" for name in COLLECTORS)]) as process:
        try:
            yield
        finally:
            process.kill()


def job(name: str, **ports: int) -> dict[str, Any]:
    return {"job_name": name, "scrape_interval": "1s", "static_configs": [
        {"targets": [f"127.0.0.1:{port}"], "labels": {"instance": instance}} for instance, port in ports.items()]}


def scraped(port: int, seconds: int) -> bool:
    """Whether the three targets have been up for that long."""
    return bool(query(port, "", f"count(up offset {seconds}s == 1) == 3")["data"]["result"])


def off_the_samples(port: int, seconds: int) -> float:
    taken = {ms % 1000 for _, points in result_of(query(port, "", "up[1h]")["data"]) for ms, _ in points}
    return seconds + min(set(range(1, 1000)) - taken) / 1000


def compare(reference: int, port: int, expression: str, **form: float) -> tuple[int, str]:
    """The number of values, and the first difference."""
    responses = query(reference, "", expression, **form), query(port, BASE, expression, **form)
    if any("error" in each for each in responses):
        return 0, f"errors: {[each.get('error') for each in responses]}"
    expected, found = (sorted(result_of(each["data"])) for each in responses)
    return sum(len(points) for _, points in expected), difference(expected, found, TOLERANCE)


def trial(stack: contextlib.ExitStack) -> bool:
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
    site = stack.enter_context(Cluster(folder / "site", settings="storage: {seal_bytes: 256KiB}\n")).start()
    reference = reserve_ports(3)
    stack.enter_context(exporter(reference + 1))
    with exporter(reference + 2):
        stack.enter_context(prometheus(
            folder / "prometheus", reference,
            scrape_configs=[job("node", first=reference + 1, second=reference + 2), job("prometheus", own=reference)],
            remote_write=[{"url": f"http://127.0.0.1:{site.nodes[0].http}{BASE}/api/v1/write",
                           "queue_config": {"max_shards": 1, "batch_send_deadline": "1s"}}]))
        wait_until(lambda: scraped(reference, 1), "Prometheus does not reach its targets")
        time.sleep(WINDOW_S + RANGE_S / 2)
    stopped = int(time.time())
    time.sleep(RANGE_S / 2)
    # With one shard, Prometheus sends in order. One expression looks 2 s ahead.
    wait_until(lambda: figure(reference, "queue_highest_sent_timestamp_seconds") > stopped + RANGE_S / 2 + 5,
               "remote write lags")
    end = off_the_samples(reference, stopped + RANGE_S // 2)
    lines = pathlib.Path(__file__).with_name("promql_expressions.txt").read_text().splitlines()
    expressions = [line for line in lines if line and not line.startswith("#")]
    equal = empty = values = 0
    for number, expression in enumerate(expressions):
        port = site.nodes[number % len(site.nodes)].http
        steps = compare(reference, port, expression, start=end - RANGE_S, end=end, step=2)
        instant = compare(reference, port, expression, time=end - 3)
        count, reason = steps[0] + instant[0], steps[1] or instant[1]
        equal, empty, values = equal + (not reason), empty + (count == 0), values + count
        if reason or count == 0:
            print(f"{expression}\n    {reason or 'has no result on this machine'}")
    print(f"{equal} of {len(expressions)} expressions are equal, with {values} values; {empty} have no result")
    return equal == len(expressions)


def main() -> int:
    subprocess.run([ROOT / "tests/support/install_deps.sh", "prometheus"], check=True, stdout=sys.stderr)
    with contextlib.ExitStack() as stack:
        good = trial(stack)
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
