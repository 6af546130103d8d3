"""Sites whose nodes each have a host of their own, and default settings.

The data directories are in memory. Many sites run side by side, and on one disk each would wait for the others' syncs.
"""
import json
import pathlib
import ssl
import subprocess
from typing import Any, Optional

from harness import must, run, spawn, wait_success, wait_until
from harness.clocks import Clocks
from harness.disks import Disks
from harness.machines import token_in
from harness.waiting import COMMAND_PAUSE

from .network import MEMORY, Network

HTTP_PORT, PEER_PORT = 7401, 7402
KINDS = {"joined": "`init` and `join`", "listed": "Listed nodes", "arbiter": "Two and an arbiter", "five": "Five nodes"}

Status = dict[str, Any]


class Node:
    def __init__(self, site: "Site") -> None:
        self.site, self.host = site, site.network.add_host()
        self.number = len(site.nodes) + 1
        self.programs = site.programs
        self.is_arbiter = False
        self.dir = site.dir / f"node{self.number}"
        self.config = site.dir / f"etc{self.number}/millraced.yaml"
        self.config.parent.mkdir()
        self.log = site.logs / f"node{self.number}.log"
        self.environment: dict[str, str] = {}
        self.process: "subprocess.Popen[bytes]"

    def start(self) -> None:
        with self.host.entered(), self.log.open("ab") as log:
            self.process = spawn(self.programs / "millraced", "--config", self.config, stdout=log, stderr=log,
                                 stdin=subprocess.DEVNULL, environment=self.environment)

    def is_up(self) -> bool:
        return self.process.poll() is None

    def tail(self) -> str:
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-20:])

    def run(self, *arguments: object) -> "subprocess.CompletedProcess[str]":
        """Run a `millrace` command on the node's host, over its admin socket."""
        with self.host.entered():
            return run(self.programs / "millrace", *arguments, data="",
                       environment={"MILLRACE_NODE": str(self.dir / "admin.sock"), "MILLRACE_CONFIG": ""})

    def status(self) -> Status:
        """The output of `millrace status`, with this node's own part as `own`; empty if the node does not respond."""
        status = json.loads(self.run("status", "--json").stdout or "{}")
        own = [each for each in status.get("nodes", []) if each["server"] == self.number]
        return status | {"own": own[0]} if own else {}

    def groups(self) -> list[tuple[int, int]]:
        """The leader and the term of the meta group and of each shard. The term is 0 without a replica here."""
        own = wait_until(self.status, self.tail, pause_max=COMMAND_PAUSE)["own"]
        return [(own["meta_leader"], own["meta_term"]), *((each["leader"], each["term"]) for each in own["shards"])]

    def set_up(self, *words: object) -> str:
        """Run `init` or `join` before and after the start of the node, and return its output."""
        self.config.write_text(json.dumps({"node": {"data_dir": str(self.dir)}, "listen": {"host": "0.0.0.0"}}))
        command = [self.programs / "millrace", *words, "--host", self.host.address, "--config", self.config,
                   "--no-start"]
        with self.host.entered():
            must(run(*command, data=""))
            self.start()
            wait_until(lambda: '"serving"' in self.run("node", "status", "--json").stdout, self.tail,
                       pause_max=COMMAND_PAUSE)
            return str(must(run(*command, data="")))


class Site:
    """A running site of one of the KINDS. `preload` is "disks" or "clocks" if the nodes need that library."""

    def __init__(self, kind: str, programs: str, logs: str, preload: str = "") -> None:
        self.network = Network()
        self.programs, self.logs, self.dir = pathlib.Path(programs), pathlib.Path(logs), MEMORY / "site"
        self.dir.mkdir()
        self.logs.mkdir(parents=True, exist_ok=True)
        self.token = ""
        self.tls: Optional[ssl.SSLContext] = None
        self.nodes: list[Node] = []
        for _ in range(5 if kind == "five" else 3):
            self.nodes.append(Node(self))
        self.nodes[-1].is_arbiter = kind == "arbiter"
        self.data_nodes = [node for node in self.nodes if not node.is_arbiter]
        self.preloaded: Any = {"disks": Disks, "clocks": Clocks}[preload](self) if preload else None
        for node in self.nodes if preload else []:
            node.environment = self.preloaded.environment(node)
        if kind in ("joined", "arbiter"):
            self.start_joined()
        else:
            self.start_listed()
        self.wait_ready()
        if kind == "five":  # Listed nodes begin with every shard on every node.
            wait_success(lambda: self.nodes[0].run("cluster", "set", "--replicas", 3, "--yes"))
            self.wait_placed()

    def start_listed(self) -> None:
        members = [{"id": node.number, "host": node.host.address} for node in self.nodes]
        for node in self.nodes:
            node.config.write_text(json.dumps({"node": {"id": node.number, "data_dir": str(node.dir)},
                                               "cluster": {"id": "plant", "nodes": members},
                                               "listen": {"host": "0.0.0.0"}}))
            node.start()

    def start_joined(self) -> None:
        first, *others = self.nodes
        invitation = first.set_up("init", "--name", "plant", "--nodes", len(self.data_nodes))
        for node in others:
            if node.is_arbiter:
                invitation = wait_success(lambda: first.run("cluster", "invite", "--arbiter"))
            node.set_up("join", token_in(invitation))
        wait_success(lambda: first.run("cluster", "wait"))
        self.token = wait_success(lambda: first.run("token", "add", "devices", "--role", "reader,writer")).strip()
        self.tls = ssl.create_default_context(cafile=first.config.parent / "tls/ca.crt")

    def wait_placed(self) -> None:
        """Wait until each shard has three replicas, and is led by the node that the site map prefers."""
        def is_placed() -> bool:
            site = self.nodes[0].status().get("own", {}).get("site")
            return bool(site and site["settled"] and all(
                len(shard["voters"]) == 3 and shard["leader"] == shard["preferred_leader"] for shard in site["shards"]))

        wait_until(is_placed, self.nodes[0].tail, pause_max=1)

    def is_ready(self) -> bool:
        statuses = self.nodes[0].status().get("nodes", [])
        return len(statuses) == len(self.nodes) and all(each["ready"] and each["caught_up"] for each in statuses)

    def wait_ready(self) -> None:
        wait_until(self.is_ready, lambda: "\n\n".join(map(Node.tail, self.nodes)), pause_max=0.5)

    def leaders(self) -> list[int]:
        """The leader of the meta group and of each shard, once all have one."""
        def known() -> Optional[list[int]]:
            leaders = [leader for leader, _ in self.nodes[0].groups()]
            return leaders if all(leaders) else None

        return wait_until(known, "a group has no leader", pause_max=COMMAND_PAUSE)

    def terms(self) -> list[int]:
        """The term of each group, which grows with every election and every transfer of its leadership."""
        statuses = wait_until(self.nodes[0].status, self.nodes[0].tail, pause_max=COMMAND_PAUSE)["nodes"]
        known = [[each["meta_term"], *(shard["term"] for shard in each["shards"])] for each in statuses]
        return [max(terms) for terms in zip(*known)]

    def ranking(self) -> list[Node]:
        """The nodes by the number of groups that they lead. Among equals, the meta leader is first, an arbiter last."""
        leaders = self.leaders()
        return sorted(self.nodes, key=lambda node: (node.is_arbiter, -leaders.count(node.number),
                                                    node.number != leaders[0]))
