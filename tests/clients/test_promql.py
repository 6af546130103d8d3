"""Debian's Prometheus scrapes node exporters and writes to a site. Then both evaluate promql_expressions.txt.

Each expression runs as a range query and as an instant query. One of two exporters stops within the range, so its
series go stale. All results must have the same series and timestamps, and values within 1e-9.

Prometheus 2 differs from 3 for a sample on the left end of a window, and for a counter that starts inside one. So the
steps avoid the timestamps of all samples, and no window reaches back to the first scrape. It also keeps the metric
name under atan2, so that operator is compared on sums.
"""
import pathlib
import time
from typing import Any

import pytest

from harness import wait_until
from harness.promql_cases import difference, query, result_of
from .prometheus import BASE, exporter, figure, prometheus

pytestmark = [pytest.mark.default_election_timeout, pytest.mark.sweep]
WINDOW_S, RANGE_S, TOLERANCE = 45, 20, 1e-9
COLLECTORS = "cpu diskstats filefd filesystem loadavg meminfo netdev netstat sockstat stat time uname vmstat".split()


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


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(settings="storage: {seal_bytes: 256KiB}\n").start()


@pytest.fixture(scope="module")
def end(site, port, stack):
    """The end of a range that both the site and the Prometheus at `port` have."""
    stack.enter_context(exporter(port + 1, COLLECTORS))
    with exporter(port + 2, COLLECTORS):
        stack.enter_context(prometheus(
            site.dir / "prometheus", port,
            scrape_configs=[job("node", first=port + 1, second=port + 2), job("prometheus", own=port)],
            remote_write=[{"url": f"http://127.0.0.1:{site.nodes[0].http}{BASE}/api/v1/write",
                           "queue_config": {"max_shards": 1, "batch_send_deadline": "1s"}}]))
        wait_until(lambda: scraped(port, 1), "Prometheus does not reach its targets")
        time.sleep(WINDOW_S + RANGE_S / 2)
    stopped = int(time.time())
    time.sleep(RANGE_S / 2)
    # With one shard, Prometheus sends in order. One expression looks 2 s ahead.
    wait_until(lambda: figure(port, "queue_highest_sent_timestamp_seconds") > stopped + RANGE_S / 2 + 5,
               "remote write lags")
    return off_the_samples(port, stopped + RANGE_S // 2)


def test_expressions_have_the_results_of_prometheus(site, port, end):
    lines = pathlib.Path(__file__).with_name("promql_expressions.txt").read_text().splitlines()
    expressions = [line for line in lines if line and not line.startswith("#")]
    differences, values = {}, 0
    for number, expression in enumerate(expressions):
        ours = site.nodes[number % len(site.nodes)].http
        steps = compare(port, ours, expression, start=end - RANGE_S, end=end, step=2)
        instant = compare(port, ours, expression, time=end - 3)
        values += (count := steps[0] + instant[0])
        if reason := steps[1] or instant[1]:
            differences[expression] = reason
        elif count == 0:
            print(f"{expression} has no result on this machine")
    print(f"{len(expressions)} expressions have {values} values")
    assert differences == {} and values > 0
