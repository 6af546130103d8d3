"""The hosts of the soak test, and what an operator types on them by the manual.

    controller   devices, servers and the receiver of alerts      s1n4   the office, with the server for BI tools
    s1n1..s1n3   a node and a gateway each                        s2n1   the center, in another network
"""
import concurrent.futures
import contextlib
import functools
import http.client
import json
import pathlib
import re
import ssl
import subprocess
import urllib.request
from typing import Any, Iterator, NamedTuple

from harness import TIMEOUT, wait_until
from harness.opcua import nanoseconds
from harness.releases import PREVIOUS
from lab import NETWORK, Lab
from releases import TODAY
from test_setup import file, install

from . import packages

NODES, OFFICE, CENTER = ("s1n1", "s1n2", "s1n3"), "s1n4", "s2n1"
CONTROLLER = f"{NETWORK}.1.1"
NODE, GATEWAY = "millraced", "millrace-gateway"
NAME, DATABASE, UPLINK = "plant-7", "plant", "hq"
PATIENCE = 3 * TIMEOUT  # For one command or one recovery, also on an overloaded machine.


class Row(NamedTuple):
    time: int
    tags: dict[str, str]
    fields: dict[str, Any]


class Site:
    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        lab.up([1], len(NODES) + 1)
        lab.up([2], 1)
        self.addresses = lab.addresses()
        self.tokens: dict[str, str] = {}

    # ---- Commands and files ----

    def attempt(self, host: str, command: str, data: str = "") -> "subprocess.CompletedProcess[str]":
        return subprocess.run(["ssh", "-F", self.lab.folder / "ssh_config", host, command], input=data, text=True,
                              capture_output=True, timeout=2 * PATIENCE, check=False)

    def run(self, host: str, command: str, data: str = "") -> str:
        done = self.attempt(host, command, data)
        assert done.returncode == 0, f"{host}$ {command}: {done.returncode}\n{done.stdout[-2000:]}{done.stderr}"
        return done.stdout

    def retry(self, host: str, command: str) -> None:
        attempts = []

        def succeeds() -> bool:
            attempts.append(self.attempt(host, command))
            return attempts[-1].returncode == 0

        wait_until(succeeds, lambda: attempts[-1], PATIENCE, pause_max=3)

    def admin(self, command: str, data: str = "", host: str = NODES[0]) -> str:
        return self.run(host, f"sudo millrace {command}", data)

    def file(self, host: str, path: str) -> pathlib.Path:
        return pathlib.Path(file(self.lab, host, path))

    def install(self, host: str, version: str, *names: str) -> None:
        install(self.lab, host, *(packages.find(name, version) for name in names), bundles=packages.FOLDER)

    # ---- Setting up and upgrading ----

    def create(self) -> None:
        """The site runs the previous release. The center and the office run today's, as clients may."""
        wanted = [*((host, PREVIOUS, *packages.OF_NODES) for host in NODES), (CENTER, TODAY, "millrace"),
                  (OFFICE, TODAY, "millrace", packages.EXTENSION)]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda words: self.install(*words), wanted))
        invitation = self.admin(f"init --name {NAME} --nodes {len(NODES)}").split()[-1]
        for host in NODES[1:]:
            self.admin(f"join {invitation}", host=host)
        self.admin(f"init --name {UPLINK}", host=CENTER)
        self.admin(f"db create {DATABASE}")
        for host in NODES[0], CENTER:
            self.tokens[host] = self.admin("token add observer --role reader", host=host).strip()
        assert self.versions() == [PREVIOUS] * len(NODES)

    def configure_gateways(self, sections: dict[str, Any], files: dict[str, str]) -> None:
        """All gateways get the same sources and files, and the identity that the first one creates."""
        for host in NODES:
            config = json.dumps(sections | {"metrics": {"host": self.addresses[host]}})
            for name, text in (files | {"gateway.yaml": config}).items():
                self.run(host, f"sudo install -m 640 -g {GATEWAY} /dev/stdin /etc/millrace/{name}", text)
        key = "/etc/millrace/opcua.key"
        self.run(NODES[0], f"sudo {GATEWAY} identity && sudo chgrp {GATEWAY} {key} && sudo chmod 640 {key}")
        identity = self.run(NODES[0], "sudo tar -C /etc/millrace -c opcua.der opcua.key | base64")
        for host in NODES:
            self.run(host, f"base64 -d | sudo tar -C /etc/millrace -x && sudo systemctl reload {GATEWAY}", identity)

    def connect_uplink(self) -> None:
        invitation = self.admin(f"uplink invite {NAME} --into fleet --host {self.addresses[CENTER]}", host=CENTER)
        self.admin(f"join {invitation.split()[-1]} --db {DATABASE}")

    def wait_nodes(self) -> None:
        for host in NODES:
            self.retry(host, f"sudo millrace node wait --caught-up --timeout {TIMEOUT}s")
        self.retry(NODES[0], "sudo millrace cluster check")

    # ---- Reading ----

    def status(self, host: str = NODES[0]) -> dict[str, Any]:
        done = self.attempt(host, "sudo millrace status --json")
        assert done.stdout, done.stderr
        return dict(json.loads(done.stdout), exit_code=done.returncode)

    def versions(self) -> list[str]:
        return [node["version"] for node in self.status()["nodes"]]

    def meta_leader(self) -> str:
        leader: int = wait_until(lambda: json.loads(self.admin("cluster nodes --json"))["meta"]["leader"],
                                 "the meta group has no leader", PATIENCE, pause_max=2)
        return NODES[leader - 1]

    @functools.cache
    def trust(self, host: str) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.file(host, "/etc/millrace/tls/ca.crt"))

    def metrics(self, host: str, unit: str) -> dict[str, float]:
        """By their names with labels. There are none while the program is down."""
        address, first = self.addresses[host], CENTER if host == CENTER else NODES[0]
        request = (urllib.request.Request(f"http://{address}:7404/metrics") if unit == GATEWAY else
                   urllib.request.Request(f"https://{address}:7401/metrics",
                                          headers={"Authorization": f"Bearer {self.tokens[first]}"}))
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=self.trust(first)))
        with contextlib.suppress(OSError, http.client.HTTPException), opener.open(request, timeout=10) as response:
            return {name: float(value) for name, value in re.findall(r"(?m)^(\w.*) (\S+)$", response.read().decode())}
        return {}

    def gateways_with(self, metric: str, label: str) -> list[str]:
        """The hosts whose gateway has 1 for this metric, with this value of a label."""
        return [host for host in NODES if any(name.startswith(f"millrace_gateway_{metric}{{") and f'"{label}"' in name
                                              and value == 1 for name, value in self.metrics(host, GATEWAY).items())]

    def rows(self, table: str, *options: str, database: str = f"{DATABASE}/autogen",
             host: str = NODES[0]) -> Iterator[Row]:
        command = f"export --db {database} --table {table} --format jsonl --consistency linearizable"
        for line in self.admin(" ".join([command, *options]), host=host).splitlines():
            row = json.loads(line)
            yield Row(nanoseconds(row["time"]), row["tags"], row["fields"])
