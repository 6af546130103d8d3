"""Managed sites on simulated hosts, which the real `millrace init` and `millrace join` set up."""
import http.client
import json
import pathlib
import ssl
import subprocess
import threading
from typing import Any, Optional

from harness import BIN
from sitesim import control

from .plan import Layout
from .running import comes_true, require

ROOT = pathlib.Path("/tmp/hosts")
DATABASE = "plant"
HTTP_PORT, ADMIN_PORT, MQTT_PORT = 7401, 7403, 1883

SETUP_SECONDS = 60
WRITE_BUDGET = {"writes_per_day": "5GB", "writes_burst": "1MiB"}


class Machine:
    """A host with a folder, on which one service runs."""

    def __init__(self, name: str, number: int, program: str) -> None:
        self.name, self.host, self.program = name, control.Host(number), program
        self.folder = ROOT / name
        self.config = self.folder / "etc/config.yaml"
        self.log = self.folder / "log"
        self.environment = {"HOME": str(self.folder), "MILLRACE_CONFIG": ""}
        self.process: subprocess.Popen[bytes]
        self.config.parent.mkdir(parents=True)

    def run(self, *arguments: object, data: str = "") -> "subprocess.CompletedProcess[str]":
        """Run a `millrace` command here."""
        with self.host:
            return subprocess.run([BIN / "millrace", *map(str, arguments)], input=data, env=self.environment,
                                  text=True, capture_output=True, check=False)

    def must(self, *arguments: object, data: str = "") -> str:
        done = self.run(*arguments, data=data)
        require(done.returncode == 0, f"{self.name}: {done}")
        return done.stdout.strip()

    def start(self) -> None:
        with self.host, self.log.open("ab") as log:
            self.process = subprocess.Popen([BIN / self.program, "--config", self.config], env=self.environment,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def log_lines(self) -> list[str]:
        return self.log.read_text(errors="replace").splitlines()


class Node(Machine):
    def __init__(self, site: "Site", name: str, number: int, is_arbiter: bool) -> None:
        super().__init__(name, number, "millraced")
        self.site, self.is_arbiter = site, is_arbiter
        self.id = len(site.nodes) + 1
        self.data = self.folder / "data"
        self.environment["MILLRACE_NODE"] = str(self.data / "admin.sock")
        # It is kept, because a TLS handshake takes more CPU time than a simulated second.
        self.admin = http.client.HTTPSConnection(self.host.address, ADMIN_PORT, timeout=0.2, context=site.tls)
        self.admin_lock = threading.Lock()
        # All timeouts are the defaults.
        self.config.write_text(json.dumps({
            "node": {"data_dir": str(self.data)}, "workers": site.layout.workers, "listen": {"admin_host": "0.0.0.0"},
            "mqtt": {"port": MQTT_PORT, "database": DATABASE}, "storage": {"seal_bytes": site.layout.seal_bytes},
            "log": {"file_bytes": "32MiB", **(WRITE_BUDGET if site.layout.has_write_budget else {})}}))

    def set_up(self, *command: object) -> None:
        """Without systemd, `init` and `join` run twice: before the node's start, and after it."""
        command = (*command, "--host", self.host.address, "--config", self.config, "--no-start")
        self.must(*command)
        self.start()
        require(comes_true((self.data / "admin.sock").exists, SETUP_SECONDS, 0.05), self.log_lines())
        self.must(*command)

    def status(self) -> dict[str, Any]:
        """Its own status, which is empty if it does not respond at once."""
        with self.admin_lock, control.DRIVER:
            for _ in range(2):  # The connection may be one to an earlier process.
                try:
                    self.admin.request("GET", "/status", headers=self.site.headers)
                    response = self.admin.getresponse()
                    body = response.read()
                    return dict(json.loads(body)) if response.status == 200 else {}
                except (OSError, http.client.HTTPException):
                    self.admin.close()
        return {}

    def is_meta_leader(self) -> bool:
        return self.status().get("meta_leader") == self.id


class Site:
    """A running site with the database DATABASE. Its nodes are on the hosts from `first_host` on."""

    def __init__(self, layout: Layout, name: str = "plant", first_host: int = 1) -> None:
        self.layout = layout
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.nodes: list[Node] = []
        for at in range(layout.data_nodes + layout.has_arbiter):
            self.nodes.append(Node(self, f"{name}-{at + 1}", first_host + at, is_arbiter=at == layout.data_nodes))
        self.data_nodes = self.nodes[:layout.data_nodes]

        first = self.nodes[0]
        first.set_up("init", "--name", name, "--shards", layout.shards)
        self.token = first.must("token", "add", "agent", "--role", "admin")
        self.headers = {"Authorization": f"Bearer {self.token}"}
        self.ca = first.config.parent / "tls/ca.crt"
        self.tls.load_verify_locations(self.ca)
        for node in self.nodes[1:]:
            if node.is_arbiter:
                self.wait_settled()
            node.set_up("join", first.must("cluster", "invite", *(["--arbiter"] if node.is_arbiter else [])))
        self.wait_settled()
        first.must("db", "create", DATABASE)

    def wait_settled(self) -> None:
        def is_settled() -> bool:
            return bool((self.nodes[0].status().get("site") or {}).get("settled"))

        require(comes_true(is_settled, SETUP_SECONDS, 0.5), "the site does not settle")

    def leader(self) -> Optional[Node]:
        """The first node that takes itself for the meta leader."""
        return next((node for node in self.nodes if node.is_meta_leader()), None)

    def connection_string(self, first: Node, timeout_s: int) -> str:
        nodes = [first, *(node for node in self.data_nodes if node is not first)]
        return (f"millrace://{','.join(node.host.address for node in nodes)}/{DATABASE}"
                f"?tls-ca={self.ca}&token={self.token}&timeout={timeout_s}s")
