"""Debian's Prometheus and the gateway scrape the same targets, and must leave the same series in a site.

    node exporter, a fixed page <--+-- Prometheus --remote write--> database "theirs"
                                   '-- millrace-gateway ----------> database "ours"

For the fixed page, the values must be equal too.
"""
import http.server
from typing import Any

import pytest

from harness import Node, output_of, wait_until
from harness.modbus import Gateway
from harness.rules import api
from .prometheus import exporter, prometheus
from .tools import serving

pytestmark = pytest.mark.sweep
PAGE = r'''# A comment
# HELP h Text with \\ and \n
# TYPE h histogram
h_bucket{le="0.50"} 1
h_bucket{le="1"} 2
h_bucket{le="1e6"} 3
h_bucket{le="+Inf"} 4
h_count 4
# TYPE s summary
s{quantile="0"} NaN
clash{job="a",instance="b",exported_job="c",machine=""} +1.5E3
odd { text = "Süd, \"a=b\"\n\\\t" , } -Inf
twice 1
twice 1
go_dropped 1

tiny	5e-324
'''.encode()
# The other collectors list what comes and goes during a test, such as mounts and network devices.
COLLECTORS = "cpu meminfo netstat stat uname vmstat loadavg sockstat os time diskstats".split()
VARYING = ("scrape_duration_seconds", "scrape_series_added")


class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.end_headers()
        self.wfile.write(PAGE)

    def log_message(self, *_: Any) -> None:
        pass


def series_of(node: Node, database: str, job: str, as_text: bool) -> dict[frozenset[tuple[str, Any]], str]:
    """Without `as_text`, bounds are compared as numbers, since Prometheus 2 does not normalize them."""
    def label(name: str, value: str) -> tuple[str, Any]:
        return name, float(value) if name in ("le", "quantile") and not as_text else value

    return {frozenset(label(*pair) for pair in one["metric"].items()):
            one["value"][1] if job != "node" and one["metric"]["__name__"] not in VARYING else ""
            for one in api(node, "query", db=database, query=f'{{job="{job}"}}')["result"]}


@pytest.fixture(scope="module")
def node(make_shared_cluster, port, stack):
    """A node to which both scrapers are writing."""
    stack.enter_context(exporter(port, COLLECTORS))
    page = stack.enter_context(serving(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page)))
    targets = {"node": f"127.0.0.1:{port}", "page": f"127.0.0.1:{page}", "down": f"127.0.0.1:{port + 1}"}
    site = make_shared_cluster(nodes=1).start()
    node, labels = site.nodes[0], {"machine": "m"}
    theirs = [{"job_name": job, "scrape_interval": "2s", "static_configs": [{"targets": [address], "labels": labels}],
               "metric_relabel_configs": [{"source_labels": ["__name__"], "regex": "go_d.*", "action": "drop"}]}
              for job, address in targets.items()]
    ours = [{"job": job, "every": "2s", "targets": [address], "labels": labels, "drop": "go_d.*", "database": "ours"}
            for job, address in targets.items()]
    url = f"http://127.0.0.1:{node.http}/prometheus/theirs/api/v1/write"
    with prometheus(site.dir / "prometheus", port + 2, scrape_configs=theirs,
                    remote_write=[{"url": url, "queue_config": {"batch_send_deadline": "1s"}}]), \
            Gateway(site.dir / "gateway.yaml", {"site": {"nodes": site.natives()}, "scrape": ours}):
        yield node


@pytest.mark.parametrize("job", ["node", "page", "down"])
def test_gateway_stores_the_series_of_prometheus(node, job):
    version = output_of("dpkg-query", "-Wf", "${source:Upstream-Version}", "prometheus")
    for database in ("theirs", "ours"):
        wait_until(lambda: node.get(f"/api/v1/query?db={database}&query=count_over_time(up%7Bjob=%22{job}%22%7D"
                                    "[1h])>2", node.http)[1].count("value"), f"{database} lacks {job}")
    expected, found = (series_of(node, name, job, not version.startswith("2.")) for name in ("theirs", "ours"))
    assert found == expected
