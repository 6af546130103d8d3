"""A site's webhooks reach ntfy and Node-RED, and their standard body equals that of Debian's Alertmanager."""
import contextlib
import json
import re
import socket
import time
import urllib.request
from typing import Any, Iterator

import pytest

from harness import ROOT, Cluster, must, wait_until
from harness.managed import ManagedSite, strict_context
from harness.tls import Pki
from harness.webhooks import Hook, put
from .tools import daemon, node_modules, require

pytestmark = pytest.mark.sweep
NTFY = ROOT / "build/ntfy/bin/ntfy"
OVEN = 'Süd "泵"'
SUMMARY = f"Oven {OVEN}\nis hot"
RULES = {"groups": [{"name": "ovens", "interval": "200ms", "rules": [
    {"alert": "OvenHot", "expr": "oven_temp > 250", "annotations": {"summary": "Oven {{ $labels.id }}\nis hot"}}]}]}
ROUTE = """route: {receiver: same, group_by: ['...'], group_wait: 0s, group_interval: 1s}
receivers: [{name: same, webhook_configs: [{url: "%s"}]}]
"""


@contextlib.contextmanager
def server(port: int, *command: Any) -> Iterator[None]:
    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with daemon(*command):
        wait_until(listens, f"{command[0]} does not start")
        yield


def get(url: str) -> list[Any]:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=10) as response:
        return [json.loads(line) for line in response]


@pytest.fixture
def node(tmp_path):
    settings = "rules: {external_labels: site=north, external_url: 'http://localhost'}\n"
    with Cluster(tmp_path / "site", nodes=1, settings=settings) as site:
        put(site.start().nodes[0], "rules/ovens.yml", RULES)
        yield site.nodes[0]


def fire_and_resolve(node, has_fired):
    """Alertmanager drops an alert that ends before it was sent, so the oven stays hot until `has_fired` is true."""
    series = "oven,id=" + OVEN.replace(" ", "\\ ")
    node.write("/write", f"{series} temp=300 {time.time_ns()}")
    wait_until(has_fired, "the alert does not arrive")
    node.write("/write", f"{series} temp=20 {time.time_ns()}")


def test_messages_equal_those_of_alertmanager(node, tmp_path, port):
    require("webhooks", "prometheus-alertmanager")
    with Hook() as theirs, Hook() as ours:
        (tmp_path / "route.yml").write_text(ROUTE % theirs.url)
        with server(port, "prometheus-alertmanager", f"--config.file={tmp_path}/route.yml", "--log.level=warn",
                    f"--storage.path={tmp_path}/state", f"--web.listen-address=127.0.0.1:{port}",
                    "--cluster.listen-address=", "--web.external-url=http://localhost"):
            must(node.run("config", "set", f"alertmanager.urls=http://127.0.0.1:{port}"))
            put(node, "webhooks/same", {"url": ours.url})
            fire_and_resolve(node, lambda: theirs.accepted and ours.accepted)
            wait_until(lambda: len(theirs.accepted) == len(ours.accepted) == 2, "a message is missing")
    assert ours.messages() == theirs.messages(), (ours.messages(), theirs.messages())


def test_ntfy_gets_the_example_a_json_body_and_a_header(node, tmp_path, port):
    require("webhooks", NTFY)
    example = re.findall(r"cat > phone.yml <<'END'\n(.*?)END", (ROOT / "docs/query/rules.md").read_text(), re.S)[0]
    url = f"http://127.0.0.1:{port}"
    (tmp_path / "ntfy.yml").write_text(f"listen-http: 127.0.0.1:{port}\nlog-level: warn\n")
    with server(port, NTFY, "serve", "--config", tmp_path / "ntfy.yml"):
        put(node, "webhooks/phone", example.replace("http://127.0.0.1:8080", url))
        put(node, "webhooks/json", {"url": url, "json": {"topic": "json", "priority": 5, "title": "{{ $labels.id }}",
                                                         "message": "{{ $annotations.summary }}"}})
        put(node, "webhooks/header", {"url": f"{url}/header", "headers": {"Title": "{{ $annotations.summary }}"},
                                      "body": "x", "send_resolved": False})
        fire_and_resolve(node, lambda: len(get(f"{url}/plant-alarms,json,header/json?poll=1")) == 3)
        wait_until(lambda: len(get(f"{url}/plant-alarms,json,header/json?poll=1")) == 5, "a message is missing")
        found = {topic: [(each["title"], each["message"], each.get("priority"))
                         for each in get(f"{url}/{topic}/json?poll=1")] for topic in ("plant-alarms", "json", "header")}
    assert found == {"plant-alarms": [("OvenHot is firing", SUMMARY, 4), ("OvenHot is resolved", SUMMARY, 2)],
                     "json": [(OVEN, SUMMARY, 5)] * 2, "header": [(SUMMARY.replace("\n", " "), "x", None)]}, found


def test_ntfy_with_https_gets_the_name_of_an_alarm_in_any_script(tmp_path, port):
    """The webhook is that of the web UI, which trusts the system's CAs and puts the name into a header."""
    require("webhooks", NTFY)
    name, pki = "Kühlhaus Süd – 温度 🔥", Pki(tmp_path / "pki")
    pki.node(1)
    (tmp_path / "ntfy.yml").write_text(json.dumps({
        "listen-http": f"127.0.0.1:{port}", "listen-https": f"127.0.0.1:{port + 1}", "log-level": "warn",
        "cert-file": str(pki.path("node1.crt")), "key-file": str(pki.path("node1.key"))}))
    with server(port + 1, NTFY, "serve", "--config", tmp_path / "ntfy.yml"), \
            ManagedSite(tmp_path / "site", shards=1) as site:
        node = site.found(environment={"SSL_CERT_FILE": str(pki.path("ca.crt"))})
        node.context = strict_context(site.ca.read_text())
        headers = {"X-Requested-With": "millrace", "Authorization": "Token " + site.new_token("root")}
        site.admin("write", "-", "--db", "plant", data="oven temp=300\n")
        for path, body in {
                "webhooks?name=phone": {"url": f"https://127.0.0.1:{port + 1}/alarms", "format": "ntfy"},
                "alarms?id=a": {"name": name, "database": "plant", "table": "oven", "field": "temp",
                                "condition": "above", "limit": 250}}.items():
            assert node.post(f"/page/{path}&base=0", json.dumps(body).encode(), headers)[0] == 200
        message, = wait_until(lambda: get(f"http://127.0.0.1:{port}/alarms/json?poll=1"), node.tail)
    assert (message["title"], message["message"]) == (f"plant: {name} is firing", "temp of oven is 300, above 250.")


def test_npm_node_red_gets_objects(node, tmp_path, port):
    program = node_modules("node-red", "node-red@5.0.12") / ".bin/node-red"
    out = tmp_path / "red.jsonl"
    flow: list[dict[str, Any]] = [
        {"id": "in", "type": "http in", "url": "/alarm", "method": "post", "wires": [["save"]]},
        {"id": "save", "type": "file", "filename": str(out), "filenameType": "str", "appendNewline": True,
         "overwriteFile": "false", "wires": [["out"]]},
        {"id": "out", "type": "http response"}]
    (tmp_path / "flows.json").write_text(
        json.dumps([{"id": "f", "type": "tab"}, *(dict(each, z="f") for each in flow)]))
    with server(port, program, "--userDir", tmp_path, "--port", port, "-D", "uiHost=127.0.0.1",
                "-D", "logging.console.level=error", "-D", "telemetry.enabled=false", tmp_path / "flows.json"):
        put(node, "webhooks/red", {"url": f"http://127.0.0.1:{port}/alarm"})
        fire_and_resolve(node, out.exists)
        wait_until(lambda: out.exists() and out.read_text().count("\n") == 2, "a message is missing")
    alerts = [json.loads(line)["alerts"][0] for line in out.read_text().splitlines()]
    assert [(each["status"], each["annotations"]["summary"]) for each in alerts] == [("firing", SUMMARY),
                                                                                     ("resolved", SUMMARY)], alerts
