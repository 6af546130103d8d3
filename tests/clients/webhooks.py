#!/usr/bin/python3
"""A site's webhooks reach ntfy and Node-RED, and their standard body is compared with that of Debian's Alertmanager.

    MILLRACE_BIN=build/release/bin tests/clients/webhooks.py [--npm]

ntfy comes from conda-forge, if `micromamba` is on the PATH. With --npm, Node-RED comes from npm, into build/clients.
"""
import argparse
import contextlib
import json
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from typing import Any, Iterator

from harness import ROOT, Cluster, must, output_of, release_ports, reserve_ports, wait_until
from harness.webhooks import Hook, put

NTFY, NPM = ROOT / "build/ntfy/bin/ntfy", ROOT / "build/clients"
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

    with subprocess.Popen([str(word) for word in command], stdout=sys.stderr) as process:
        try:
            wait_until(listens, f"{command[0]} does not start")
            yield
        finally:
            process.terminate()


def get(url: str) -> list[Any]:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=10) as response:
        return [json.loads(line) for line in response]


@contextlib.contextmanager
def alertmanager(node: Any, folder: pathlib.Path, port: int) -> Iterator[None]:
    with Hook() as theirs, Hook() as ours:
        (folder / "route.yml").write_text(ROUTE % theirs.url)
        with server(port, "prometheus-alertmanager", f"--config.file={folder}/route.yml", "--log.level=warn",
                    f"--storage.path={folder}/state", f"--web.listen-address=127.0.0.1:{port}",
                    "--cluster.listen-address=", "--web.external-url=http://localhost"):
            must(node.run("config", "set", f"alertmanager.urls=http://127.0.0.1:{port}"))
            put(node, "webhooks/same", {"url": ours.url})
            yield
            wait_until(lambda: len(theirs.accepted) == len(ours.accepted) == 2, "a message is missing")
    assert ours.messages() == theirs.messages(), (ours.messages(), theirs.messages())
    print("Alertmanager: the firing and the resolved message are equal to its own")


@contextlib.contextmanager
def ntfy(node: Any, folder: pathlib.Path, port: int) -> Iterator[None]:
    example = re.findall(r"cat > phone.yml <<'END'\n(.*?)END", (ROOT / "docs/query/webhooks.md").read_text(), re.S)[0]
    url = f"http://127.0.0.1:{port}"
    (folder / "ntfy.yml").write_text(f"listen-http: 127.0.0.1:{port}\nlog-level: warn\n")
    with server(port, NTFY, "serve", "--config", folder / "ntfy.yml"):
        put(node, "webhooks/phone", example.replace("http://127.0.0.1:8080", url))
        put(node, "webhooks/json", {"url": url, "json": {"topic": "json", "priority": 5, "title": "{{ $labels.id }}",
                                                         "message": "{{ $annotations.summary }}"}})
        put(node, "webhooks/header", {"url": f"{url}/header", "headers": {"Title": "{{ $annotations.summary }}"},
                                      "body": "x", "send_resolved": False})
        yield
        wait_until(lambda: len(get(f"{url}/plant-alarms,json,header/json?poll=1")) == 5, "a message is missing")
        found = {topic: [(each["title"], each["message"], each.get("priority"))
                         for each in get(f"{url}/{topic}/json?poll=1")] for topic in ("plant-alarms", "json", "header")}
    assert found == {"plant-alarms": [("OvenHot is firing", SUMMARY, 4), ("OvenHot is resolved", SUMMARY, 2)],
                     "json": [(OVEN, SUMMARY, 5)] * 2, "header": [(SUMMARY.replace("\n", " "), "x", None)]}, found
    print("ntfy: the manual's example, a JSON body and a header arrive as written")


@contextlib.contextmanager
def node_red(node: Any, folder: pathlib.Path, port: int) -> Iterator[None]:
    out = folder / "red.jsonl"
    flow: list[dict[str, Any]] = [
        {"id": "in", "type": "http in", "url": "/alarm", "method": "post", "wires": [["save"]]},
        {"id": "save", "type": "file", "filename": str(out), "filenameType": "str", "appendNewline": True,
         "overwriteFile": "false", "wires": [["out"]]},
        {"id": "out", "type": "http response"}]
    (folder / "flows.json").write_text(json.dumps([{"id": "f", "type": "tab"}, *(dict(each, z="f") for each in flow)]))
    with server(port, NPM / "node_modules/.bin/node-red", "--userDir", folder, "--port", port, "-D", "uiHost=127.0.0.1",
                "-D", "logging.console.level=error", "-D", "telemetry.enabled=false", folder / "flows.json"):
        put(node, "webhooks/red", {"url": f"http://127.0.0.1:{port}/alarm"})
        yield
        wait_until(lambda: out.exists() and out.read_text().count("\n") == 2, "a message is missing")
    alerts = [json.loads(line)["alerts"][0] for line in out.read_text().splitlines()]
    assert [(each["status"], each["annotations"]["summary"]) for each in alerts] == [("firing", SUMMARY),
                                                                                     ("resolved", SUMMARY)], alerts
    print("Node-RED: both messages arrive as objects")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--npm", action="store_true", help="Node-RED too; needs Node.js and npm")
    with_npm = parser.parse_args().npm
    subprocess.run([ROOT / "tests/support/install_deps.sh", "webhooks"], check=True, stdout=sys.stderr)
    if with_npm:
        output_of("npm", "install", "--ignore-scripts", "--prefix", NPM, "node-red@4")
    if not NTFY.exists():
        print("ntfy: skipped, since micromamba is not on the PATH")
    receivers = [alertmanager] + [ntfy] * NTFY.exists() + [node_red] * with_npm
    port = reserve_ports(len(receivers))
    settings = "rules: {external_labels: site=north, external_url: 'http://localhost'}\n"
    with tempfile.TemporaryDirectory() as name, Cluster(f"{name}/site", nodes=1, settings=settings) as site:
        node = site.start().nodes[0]
        put(node, "rules/ovens.yml", RULES)
        with contextlib.ExitStack() as stack:
            for at, receiver in enumerate(receivers):
                stack.enter_context(receiver(node, pathlib.Path(name), port + at))
            for temp in 300, 20:
                node.write("/write", "oven,id=%s temp=%d %d" % (OVEN.replace(" ", "\\ "), temp, time.time_ns()))
                time.sleep(3)  # Alertmanager drops an alert that ends before it was sent.
    release_ports(port)


if __name__ == "__main__":
    main()
