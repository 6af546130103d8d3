"""What must hold once all faults are repaired, and the writers have ended."""
import functools
from typing import Any, Callable, Optional

from . import operations, progress
from .clients import HttpClient, Outcome, rows_of, select, series_of
from .gateway import METRIC, Gateway
from .ledger import Rows
from .running import comes_true
from .site import Node, Site
from .world import World

# Problems leave the status within a minute, and TCP may take as long again to notice that a link works.
HEAL_SECONDS = 180

Complaint = Optional[str]  # What is not yet as it must be.


class Inspection:
    def __init__(self, world: World) -> None:
        self.world, self.site = world, world.site
        self.client = HttpClient(world.site)

    def run(self) -> None:
        if not self.eventually("no writes after healing", self.refused_writes):
            return
        self.eventually("status", self.problems, every=8)
        if self.eventually("replicas differ", self.differing_replicas, every=0.7) and not self.world.gateway:
            self.check_applied_once()
        self.eventually("rows differ", self.differing_rows)
        if self.world.gateway:
            self.check_gateway(self.world.gateway)
        for site in filter(None, (self.site, self.world.center)):
            self.check_files(site)

    def eventually(self, check: str, complaint: Callable[[], Complaint], every: float = 2) -> bool:
        """Wait until there is no complaint. Otherwise, the last one becomes a violation."""
        complaints: list[Complaint] = []

        def is_content() -> bool:
            complaints.append(complaint())
            return complaints[-1] is None

        if not comes_true(is_content, HEAL_SECONDS, every):
            self.world.findings.add(check, str(complaints[-1]))
        return complaints[-1] is None

    # ---- The nodes ----

    def refused_writes(self) -> Complaint:
        node = progress.slow_node(self.world, self.client, [])
        return f"{node.name}: {node.status().get('ready_detail') or node.log_lines()[-1:]}" if node else None

    def is_expected(self, problem: dict[str, Any]) -> bool:
        """Two reports outlast their causes, as the manual says.

        A port warns for ten minutes of handshakes that faults have broken off. An uplink that forwards no deletes
        reports the rows that they have removed before it could send them.
        """
        if problem["kind"] == "flow_warning" and problem["part"].startswith("unknown senders"):
            return "the last: TLS: " in problem["cause"]
        return problem["part"] == "unsent rows" and any(each.value is None for each in self.world.ledger.operations)

    def problems(self) -> Complaint:
        for node in self.world.nodes:
            status = node.status()
            if not status.get("caught_up"):
                return f"{node.name} has not caught up"
            if listed := [problem for problem in status["problems"] if not self.is_expected(problem)]:
                return f"{node.name} lists {listed}"
        return None

    def differing_replicas(self) -> Complaint:
        """The chain is a hash of all that a replica has applied."""
        statuses = [node.status() for node in self.site.data_nodes]
        if not all(statuses):
            return "a node has no status"
        for copies in zip(*(status["shards"] for status in statuses)):
            states = [(copy["applied"], copy["chain"], copy["rows"]) for copy in copies if copy["hosted"]]
            if len(set(states)) != 1:
                return f"the entries, chains and rows of shard {copies[0]['shard']} are {states}"
        return None

    def check_files(self, site: Site) -> None:
        """No fault of a plan corrupts a file, so a report of that is either a false alarm or the node's own doing."""
        scrub = site.nodes[0].run("scrub")
        if scrub.returncode != 0:
            self.world.findings.add("scrub", scrub.stdout + scrub.stderr)
        for node in site.nodes:
            for line in node.log_lines():
                if "is corrupt" in line:
                    self.world.findings.add("corrupt file", f"{node.name}: {line}")

    # ---- The rows ----

    def all_rows(self, node: Node, consistency: str = "linearizable") -> Optional[dict[str, Rows]]:
        result = self.client.query(node, select(), consistency)
        return rows_of(result) if result.outcome is Outcome.ACKNOWLEDGED else None

    def differing_rows(self) -> Complaint:
        """Check the rows against the ledger, and those that each node has against them."""
        rows = self.all_rows(self.site.nodes[0])
        if rows is None:
            return "the rows cannot be read"
        for series in sorted(self.world.ledger.series.keys() | rows.keys()):
            operations.check_rows(self.world, series, rows.get(series, {}))
        return next((f"{node.name} has other rows than the leaders" for node in self.site.data_nodes
                     if self.all_rows(node, "any") != rows), None)

    def check_applied_once(self) -> None:
        """A row that is applied twice overwrites itself, but its shard counts it twice. That is allowed only for an
        MQTT message that a node has retried before its PUBACK (node/write/mqtt/mqtt_inbox.h)."""
        lines = [line for node in self.site.data_nodes for line in node.log_lines()]
        has_retried = any("mqtt: writes are delayed" in line for line in lines)
        retried = self.world.ledger.rows_sent("mqtt") if has_retried else 0
        shards = [shard for node in self.site.data_nodes for shard in node.status()["shards"] if shard["hosted"]]
        applied, sent = sum({shard["shard"]: shard["rows"] for shard in shards}.values()), self.world.ledger.rows_sent()
        if applied > sent + retried:
            self.world.findings.add("applied twice", f"{sent} rows were sent, and {applied} applied")

    # ---- The gateway ----

    def check_gateway(self, gateway: Gateway) -> None:
        scrapes = gateway.scrapes
        assert scrapes > 0, gateway.log_lines()
        self.eventually("gateway", lambda: self.missing_scrapes(scrapes))
        if self.world.center:
            self.eventually("uplink", functools.partial(self.missing_at_center, self.world.center), every=5)

    def missing_scrapes(self, scrapes: int) -> Complaint:
        result = self.client.query(self.site.nodes[0], f"SELECT value FROM {METRIC}")
        if result.outcome is not Outcome.ACKNOWLEDGED:
            return result.text
        stored = [value for series in series_of(result) for _, value in series["values"] if value <= scrapes]
        return None if stored == list(range(1, scrapes + 1)) else f"of {scrapes} scrapes, the site has {stored}"

    def missing_at_center(self, center: Site) -> Complaint:
        """The uplink forwards no deletes, so the center may have further rows."""
        here, there = self.all_rows(self.site.nodes[0]), self.all_rows(center.nodes[0])
        if here is None or there is None:
            return "the rows cannot be read"
        return next((f"the row {time} of {series} is {value}, and {there.get(series, {}).get(time)} at the center"
                     for series, rows in here.items() for time, value in rows.items()
                     if there.get(series, {}).get(time) != value), None)
