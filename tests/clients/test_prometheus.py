"""Debian's Prometheus writes to a site on loopback while leaders are killed, and reads it back.

    target <--each second-- writer --remote write--> site <--remote read-- reader, which has no samples of its own
                                                          <--/federate---- federator

The writer's own storage is the reference. No sample may differ by a bit. SCRAPE_SECONDS sets the duration.
"""
import collections
import contextlib
import http.server
import itertools
import json
import math
import os
import time
import types
import urllib.parse
from typing import Any

import pytest

from harness import Cluster, prometheus_wire as wire, wait_until
from .prometheus import BASE, figure, prometheus
from .tools import serving

pytestmark = [pytest.mark.default_election_timeout, pytest.mark.sweep]
SECONDS = int(os.environ.get("SCRAPE_SECONDS", 60))
KILL_EVERY_S = 10
EXPRESSIONS = ['sum by (table) (rate(parts_7_total[20s]))', 'comes_and_goes', 'odd{text=~"(?s).üd.*"}',
               'max_over_time(wave{Hall!="1"}[5s])', 'count({job="target"})', 'special']
Found = collections.Counter[tuple[wire.Labels, int, int]]


class Target(http.server.BaseHTTPRequestHandler):
    scrapes = itertools.count()

    def do_GET(self) -> None:
        n = next(self.scrapes)
        lines = [f'parts_{i // 4}_total{{table="{i % 4}"}} {n * i}' for i in range(400)]
        lines += [f'wave{{Hall="{i}"}} {math.sin(n / (i + 1))}' for i in range(50)]
        lines += [f'comes_and_goes{{id="{i}"}} {n}' for i in range(50) if n // (i + 1) % 2]
        # No -0: Prometheus itself sends it as 0.
        lines += [f'special {("NaN", "+Inf", "-Inf", "0", "5e-324")[n % 5]}', f'new_{n // 5} {n}',
                  f'odd{{text="Süd, \\"a=b\\"\\n\\\\",long="{"x" * 1000}"}} {n}']
        self.send_response(200)
        with contextlib.suppress(ConnectionError):  # On a busy machine a scrape can time out.
            self.end_headers()
            self.wfile.write("\n".join(lines).encode() + b"\n")

    def log_message(self, *_: Any) -> None:
        pass


def job(name: str, port: int, seconds: int, **more: Any) -> list[dict[str, Any]]:
    return [{"job_name": name, "scrape_interval": f"{seconds}s", "static_configs": [{"targets": [f"127.0.0.1:{port}"]}],
             **more}]


def read(port: int, end: int, base: str = "", streamed: bool = False) -> Found:
    message = wire.read_message([[("job", "=", "target")]], streamed, 0, end * 1000)
    (result,) = wire.results(wire.send(port, base + "/api/v1/read", wire.pack(message)))
    return collections.Counter((labels, *sample) for labels, samples in result for sample in samples)


def evaluate(port: int, expression: str, start: int, end: int) -> Any:
    form = urllib.parse.urlencode({"query": expression, "start": start, "end": end, "step": 1})
    response = json.loads(wire.send(port, "/api/v1/query_range?" + form).body)
    assert response["data"]["result"], response
    return response


def kill_leaders(site: Cluster, end: int) -> list[int]:
    killed: list[int] = []
    while time.time() + KILL_EVERY_S < end:
        time.sleep(KILL_EVERY_S - 2)
        node = site.wait_leader(len(killed) % 4)
        node.kill()
        killed.append(node.number)
        time.sleep(2)
        node.start()
        site.wait_ready()
    return killed


@pytest.fixture(scope="module")
def trial(make_shared_cluster, port, stack):
    """The servers after the kills, and as `truth` the samples that the writer has stored from `start` to `end`."""
    site = make_shared_cluster(settings="storage: {seal_bytes: 128KiB}\n").start()
    target = stack.enter_context(serving(http.server.HTTPServer(("127.0.0.1", 0), Target)))
    writer, reader, federator = range(port, port + 3)
    urls = [f"http://127.0.0.1:{node.http}{BASE}/api/v1" for node in site.nodes]
    stack.enter_context(prometheus(
        site.dir / "writer", writer, scrape_configs=job("target", target, 1),
        remote_write=[{"url": urls[0] + "/write", "queue_config": {"max_shards": 1}}]))
    stack.enter_context(prometheus(
        site.dir / "reader", reader, remote_read=[{"url": urls[1] + "/read", "read_recent": True}]))
    stack.enter_context(prometheus(site.dir / "federator", federator, scrape_configs=job(
        "site", site.nodes[2].http, 7, metrics_path=BASE + "/federate", honor_labels=True,
        params={"match[]": ['{job="target"}', "wave"]})))
    start = int(time.time())
    end = start + SECONDS
    killed = kill_leaders(site, end)
    # With one shard the writer sends in order.
    wait_until(lambda: figure(writer, "queue_highest_sent_timestamp_seconds") > end + 1, "the writer lags")
    print(f"{SECONDS} s, kills by node: {dict(collections.Counter(killed))}; the writer repeated "
          f"{figure(writer, 'samples_retried_total'):.0f} samples, "
          f"gave up {figure(writer, 'samples_failed_total'):.0f}")
    truth = read(writer, end)
    assert any(value == wire.STALE for _, _, value in truth) and set(truth.values()) == {1}
    return types.SimpleNamespace(nodes=site.nodes, writer=writer, reader=reader, federator=federator, start=start,
                                 end=end, truth=truth)


def test_remote_read_returns_each_sample_once(trial):
    for way, found in [("the writer's own chunks", read(trial.writer, trial.end, streamed=True)),
                       ("through the reader", read(trial.reader, trial.end)),
                       ("node 1, samples", read(trial.nodes[0].http, trial.end, BASE)),
                       ("node 3, chunks", read(trial.nodes[2].http, trial.end, BASE, True))]:
        assert not trial.truth - found, f"{way}: samples are missing"
        assert not found - trial.truth, f"{way}: samples are doubled or foreign"


def test_federation_has_samples_of_each_steady_series(trial):
    found = read(trial.federator, trial.end)
    gone = {labels for labels, _, value in trial.truth
            if value == wire.STALE or labels[0][1].startswith(("new_", "comes_"))}
    assert {labels for labels, _, _ in trial.truth} - gone <= {labels for labels, _, _ in found}
    assert not found - trial.truth, "samples are doubled or foreign"


def test_reader_evaluates_promql_like_the_writer(trial):
    for text in EXPRESSIONS:
        expected, found = (evaluate(port, text, trial.start, trial.end) for port in (trial.writer, trial.reader))
        assert found == expected, text
