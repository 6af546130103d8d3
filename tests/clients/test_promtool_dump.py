"""Debian's Prometheus scrapes a target on loopback, and writes to one database. The dump of its snapshot is imported
into another one, which must then have the same samples, and give the same results as Prometheus itself."""
import http.server
import itertools
import json
import subprocess
import time
import urllib.parse

import pytest

from harness import TIMEOUT, must, prometheus_wire as wire, wait_until
from .prometheus import figure, prometheus
from .tools import serving

pytestmark = [pytest.mark.default_election_timeout, pytest.mark.sweep]
SCRAPES = 16
EXPRESSIONS = ["up", "parts_total", "sum(max_over_time(comes_and_goes[3s]))", "idle", "bound", "odd",
               'count({job="target"})']


class Target(http.server.BaseHTTPRequestHandler):
    scrapes = itertools.count()

    def do_GET(self) -> None:
        n = next(self.scrapes)
        lines = [f"parts_total {n * 1000000}", 'idle{quantile="0.5"} NaN', f'bound{{le="1"}} {"+-"[n % 2]}Inf',
                 'odd{text="Süd, \\"a=b\\"\\n\\\\\t\u00a0\x01}"} 5e-324']
        lines += [f'comes_and_goes{{id="{i}"}} {n}' for i in range(4) if n // (i + 1) % 2]
        self.send_response(500 if n in (6, 7, 8) else 200)
        self.end_headers()
        self.wfile.write("\n".join(lines).encode() + b"\n")

    def log_message(self, *_) -> None:
        pass


def samples(port, base, end):
    message = wire.read_message([[("job", "=", "target")]], False, 0, end * 1000)
    return sorted(*wire.results(wire.send(port, base + "/api/v1/read", wire.pack(message))))


def evaluate(port, base, expression, end):
    form = urllib.parse.urlencode({"query": expression, "start": end - SCRAPES, "end": end, "step": 1})
    found = json.loads(wire.send(port, base + "/api/v1/query_range?" + form).body)["data"]["result"]
    return sorted((sorted(each["metric"].items()), [(at, repr(float(value))) for at, value in each["values"]])
                  for each in found)


def test_a_dump_gives_the_samples_of_remote_write(make_cluster, port):
    site = make_cluster(nodes=1).start()
    folder, node = site.dir / "prometheus", site.nodes[0].http
    with serving(http.server.HTTPServer(("127.0.0.1", 0), Target)) as target, prometheus(
            folder, port, remote_write=[{"url": f"http://127.0.0.1:{node}/prometheus/sent/api/v1/write",
                                         "queue_config": {"max_shards": 1, "batch_send_deadline": "1s"}}],
            scrape_configs=[{"job_name": "target", "scrape_interval": "1s",
                             "static_configs": [{"targets": [f"127.0.0.1:{target}"]}]}]):
        wait_until(lambda: any(len(each) >= SCRAPES for _, each in samples(port, "", 2**32)), "too few scrapes")
        end = int(time.time())
        wait_until(lambda: figure(port, "queue_highest_sent_timestamp_seconds") > end + 1, "Prometheus lags")
        name = json.loads(wire.send(port, "/api/v1/admin/tsdb/snapshot", b"").body)["data"]["name"]
        snapshot = folder / "data/snapshots" / name
        (snapshot / "wal").mkdir()
        with open(folder / "dump", "w") as dump:
            subprocess.run(["promtool", "tsdb", "dump", snapshot], stdout=dump, check=True, timeout=TIMEOUT)
        truth = samples(port, "", end)
        assert any(value == wire.STALE for _, each in truth for _, value in each)
        for database in "dumped", "sent":
            must(site.run("import", "--db", database, folder / "dump"))
            assert samples(node, f"/prometheus/{database}", end) == truth, database
        for text in EXPRESSIONS:
            assert evaluate(node, "/prometheus/dumped", text, end) == evaluate(port, "", text, end) != [], text
