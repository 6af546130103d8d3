#!/usr/bin/python3
"""Debian's Prometheus and the gateway scrape the same targets, and must leave the same series in a site.

    MILLRACE_BIN=build/release/bin tests/clients/scrape.py

    node exporter, a fixed page <--+-- Prometheus --remote write--> database "theirs"
                                   '-- millrace-gateway ----------> database "ours"

Prints a table; the exit code is 0 only if the series are equal, and for the fixed page also the values.
"""
import http.server
import pathlib
import subprocess
import sys
import tempfile
import threading
from typing import Any

from harness import ROOT, Cluster, Node, output_of, reserve_ports, wait_until
from harness.modbus import Gateway
from harness.rules import api
from prometheus import prometheus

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


def compare(site: Cluster, targets: dict[str, str], port: int) -> bool:
    node, labels = site.nodes[0], {"machine": "m"}
    version = output_of("dpkg-query", "-Wf", "${source:Upstream-Version}", "prometheus")
    theirs = [{"job_name": job, "scrape_interval": "2s", "static_configs": [{"targets": [address], "labels": labels}],
               "metric_relabel_configs": [{"source_labels": ["__name__"], "regex": "go_d.*", "action": "drop"}]}
              for job, address in targets.items()]
    ours = [{"job": job, "every": "2s", "targets": [address], "labels": labels, "drop": "go_d.*", "database": "ours"}
            for job, address in targets.items()]
    url = f"http://127.0.0.1:{node.http}/prometheus/theirs/api/v1/write"
    equal = True
    with prometheus(site.dir / "prometheus", port, scrape_configs=theirs,
                    remote_write=[{"url": url, "queue_config": {"batch_send_deadline": "1s"}}]), \
            Gateway(site.dir / "gateway.yaml", {"site": {"nodes": site.natives()}, "scrape": ours}):
        print(f"| target | Prometheus {version} | gateway | series that differ |\n|---|---|---|---|")
        for job in targets:
            for database in ("theirs", "ours"):
                wait_until(lambda: node.get(f"/api/v1/query?db={database}&query=count_over_time(up%7Bjob=%22{job}%22%7D"
                                            "[1h])>2", node.http)[1].count("value"), f"{database} lacks {job}")
            expected, found = (series_of(node, name, job, not version.startswith("2.")) for name in ("theirs", "ours"))
            different = expected.items() ^ found.items()
            print(f"| {job} | {len(expected)} | {len(found)} | {list(different)[:6] or 'none'} |", flush=True)
            equal &= not different
    return equal


def main() -> int:
    subprocess.run([ROOT / "tests/support/install_deps.sh", "prometheus"], check=True, stdout=sys.stderr)
    ports = reserve_ports(3)
    page = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page)
    threading.Thread(target=page.serve_forever, daemon=True).start()
    targets = {"node": f"127.0.0.1:{ports}", "page": f"127.0.0.1:{page.server_port}", "down": f"127.0.0.1:{ports + 1}"}
    # The other collectors list what comes and goes during a test, such as mounts and network devices.
    collectors = [f"--collector.{name}" for name in ("disable-defaults", "cpu", "meminfo", "netstat", "stat", "uname",
                                                     "vmstat", "loadavg", "sockstat", "os", "time", "diskstats")]
    with tempfile.TemporaryDirectory() as folder, Cluster(pathlib.Path(folder), nodes=1) as site, subprocess.Popen(
            ["prometheus-node-exporter", f"--web.listen-address={targets['node']}", "--log.level=error",
             *collectors]) as exporter:
        try:
            return 0 if compare(site.start(), targets, ports + 2) else 1
        finally:
            exporter.terminate()


if __name__ == "__main__":
    sys.exit(main())
