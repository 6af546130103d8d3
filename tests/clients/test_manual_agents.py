"""The manual's configurations for agents, on a managed site whose nodes stop and hang in turn.

HAProxy and Prometheus are Debian's. Telegraf and the Collector are imitated: they take the URL and the login from the
manual, and repeat a request that has failed. The examples change only in their
addresses and paths.
"""
import base64
import contextlib
import gzip
import json
import re
import ssl
import time
import tomllib
import urllib.parse
import urllib.request

import pytest
import yaml

from harness import ROOT, TIMEOUT, wait_until
from harness.managed import ManagedSite
from .prometheus import prometheus
from .tools import HOST, daemon, require


class Plant:
    """A site behind the manual's HAProxy."""

    def __init__(self, site, port):
        self.site, self.port, self.prometheus = site, port, port + 1
        self.token = site.new_token("agent", "reader,writer")
        self.tls = ssl.create_default_context(cafile=site.ca)
        self.sent = 0
        (site.dir / "millrace.token").write_text(self.token)

    def example(self, page, language):
        text = re.search(rf"(?ms)^```{language}\n(.*?)^```", (ROOT / "docs" / page).read_text())[1]
        for node in self.site.nodes:
            text = text.replace(f"10.0.0.{node.number}:7401", f"{HOST}:{node.http}")
        text = text.replace("plant-7.example.com:7401", f"localhost:{self.port}")
        text = text.replace("bind :7401", f"bind {HOST}:{self.port}")
        text = re.sub(r"/etc/\w+/plant-7.crt", str(self.site.ca), text).replace("/etc/prometheus", str(self.site.dir))
        return re.sub(r"\$\{[\w:]*TOKEN\}", self.token, text)

    def request(self, url, body=None, headers=None):
        def attempt():
            with contextlib.suppress(OSError), urllib.request.urlopen(
                    urllib.request.Request(url, body, headers or {}), timeout=TIMEOUT, context=self.tls) as response:
                return [response.read()]

        return wait_until(attempt, url)[0]

    def query(self, base, expression, **parameters):
        said = self.request(f"{base}/api/v1/query?{urllib.parse.urlencode({'query': expression, **parameters})}",
                            headers={"Authorization": f"Bearer {self.token}"})
        return json.loads(said)["data"]["result"]

    def in_site(self, database, expression, **parameters):
        return self.query(f"https://localhost:{self.port}/prometheus/{database}", expression, **parameters)

    def in_prometheus(self, expression, **parameters):
        return self.query(f"http://{HOST}:{self.prometheus}", expression, **parameters)

    def send_with_telegraf_and_collector(self):
        self.sent += 1
        stamp = (1_700_000_000 + self.sent) * 10**9
        output, = tomllib.loads(self.example("write/line-protocol.md", "toml"))["outputs"]["influxdb_v2"]
        url, = output["urls"]
        self.request(f"{url}/api/v2/write?bucket={output['bucket']}&org={output['organization']}",
                     gzip.compress(f"telegraf value={self.sent} {stamp}\n".encode()),
                     {"Content-Encoding": "gzip", "Authorization": f"Token {output['token']}"})
        exporter = yaml.safe_load(self.example("write/opentelemetry.md", "yaml"))["exporters"]["otlp_http"]
        metric = {"name": "collector", "gauge": {"dataPoints": [{"timeUnixNano": str(stamp), "asDouble": self.sent}]}}
        self.request(exporter["endpoint"] + "/v1/metrics",
                     json.dumps({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]}).encode(),
                     {"Content-Type": "application/json", **exporter["headers"]})

    def expect_that_all_agents_deliver(self):
        since = time.time()
        for _ in self.site.nodes:
            self.send_with_telegraf_and_collector()
        wait_until(lambda: self.in_site("metrics", f"timestamp(up) > {since}"), "Prometheus delivers nothing")


@pytest.fixture
def site(tmp_path):
    require("agents", "haproxy", "prometheus")
    with ManagedSite(tmp_path, shards=1) as managed:
        yield managed


@pytest.fixture
def plant(site, port):
    site.found()
    site.join()
    site.join()
    for database in "plant", "metrics":
        site.admin("query", f"CREATE DATABASE {database}")
    made = Plant(site, port)
    (site.dir / "haproxy.cfg").write_text(made.example("operate/one-address.md", "haproxy"))
    config = {**yaml.safe_load(made.example("write/prometheus.md", "yaml")),
              **yaml.safe_load(made.example("reference/metrics.md", "yaml")),
              "rule_files": [str(ROOT / "ansible/roles/observe/files/alerts.yml")],
              "global": {"scrape_interval": "2s", "external_labels": {"monitor": "example"}}}
    with daemon("haproxy", "-q", "-f", site.dir / "haproxy.cfg"):
        with prometheus(site.dir / "prometheus", made.prometheus, **config):
            yield made


def test_each_data_source_of_grafana_reaches_a_managed_site(site):
    """Grafana is imitated. It expands the files, trusts only that CA, and uses basic authentication."""
    node = site.found()
    for database in "default", "monitoring":
        site.admin("write", "--db", database, data=f"{database} value=7")
    (site.dir / "plant-7.token").write_text(site.admin("token", "add", "grafana", "--role", "reader"))
    (site.dir / "plant-7.crt").write_text(site.admin("ca", "show"))
    text = re.search(r"(?ms)^```yaml\n(.*?)^```", (ROOT / "docs/query/grafana.md").read_text())[1]
    found = []
    for source in yaml.safe_load(text.replace("plant-7.example.com:7401", f"{HOST}:{node.http}"))["datasources"]:
        secrets = {key: (site.dir / re.fullmatch(r"\$__file\{/etc/grafana/(.*)\}", value)[1]).read_text().strip()
                   for key, value in source["secureJsonData"].items()}
        login = (f"{source['basicAuthUser']}:{secrets['basicAuthPassword']}" if source.get("basicAuth")
                 else f"{source['user']}:{secrets['password']}")
        path, form = ((f"/query?db={source['jsonData']['dbName']}", b"q=SHOW+MEASUREMENTS")
                      if source["type"] == "influxdb" else ("/api/v1/series", b'match[]={__name__=~".%2B"}'))
        request = urllib.request.Request(source["url"] + path, form,
                                         {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()})
        assert source["jsonData"]["tlsAuthWithCACert"]
        with urllib.request.urlopen(request, timeout=TIMEOUT,
                                    context=ssl.create_default_context(cadata=secrets["tlsCACert"])) as response:
            found += re.findall(r'"(default|monitoring)"', response.read().decode())
    assert found == ["default", "default", "monitoring"]


def samples(result):
    return {series["metric"].get("node"): series["values"] for series in result}


def test_no_value_is_missing_or_doubled_after_nodes_have_stopped_and_hung(plant):
    first, second, third = plant.site.nodes
    wait_until(lambda: {each["metric"]["node"] for each in plant.in_prometheus("millrace_disk_free_bytes")} ==
               {"node1", "node2", "node3"}, "the scrape job does not reach and name all nodes")
    plant.expect_that_all_agents_deliver()
    assert plant.in_prometheus("count(up)")[0]["value"][1] == "3", "remote read doubles its own series"

    for node in first, second:
        node.freeze()
        plant.expect_that_all_agents_deliver()
        node.thaw()
    assert third.stop() == 0
    plant.expect_that_all_agents_deliver()
    end = time.time() - 5
    wait_until(lambda: samples(plant.in_site("metrics", "up[1h]", time=end)) ==
               samples(plant.in_prometheus("up[1h]", time=end)), "the site differs from Prometheus's own storage")
    for name in "telegraf", "collector":
        assert samples(plant.in_site("plant", f"{name}[1h]", time=1_700_001_000)) == {
            None: [[1_700_000_000 + number, str(number)] for number in range(1, plant.sent + 1)]}

    plant.request(f"https://localhost:{plant.port}/write?db=metrics&precision=s",
                  b"older,monitor=example value=7 1700000000", {"Authorization": f"Bearer {plant.token}"})
    assert plant.in_prometheus("older", time=1_700_000_001)[0]["value"][1] == "7"
