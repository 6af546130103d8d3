"""The measurements. Each makes a new site, so it must be called through isolated(), and returns a dictionary.

A trial leaves the logs of its nodes and `trial.log`, which has the leaders, the problems and the clients' pauses on one
time line.
"""
import contextlib
import datetime
import pathlib
import random
import re
import time
from typing import Any, Optional

from harness import SEED, TIMEOUT, must

from . import clients
from .catalog import FAULTS, Fault, stalling
from .clients import PAUSE_S, Load
from .sites import Node, Site, Status

ROLES = ("leader", "follower")
SETTLE_S = 6  # A new site moves its leaders in its first seconds.
GRACE_S, FAULT_S, NAMING_S = 10, 30, 60
POLL_S = 2
STARVED_S, STARVED_GRACE_S = 40, 15
UPGRADE_STEP_S = 10

Result = dict[str, Any]


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


class Trial:
    """A site under load."""

    def __init__(self, site: Site, needs_history: bool = False, needs_connections: bool = False) -> None:
        self.site = site
        self.events: list[tuple[float, str]] = []
        self.seen: dict[str, float] = {}  # When each problem was first listed.
        self.leaders: list[int] = []
        large_query = clients.store_history(site) if needs_history else ""
        self.loads = [Load(node, large_query, needs_connections) for node in site.data_nodes]
        time.sleep(SETTLE_S)
        self.start = time.monotonic()

    def note(self, text: str) -> None:
        self.events.append((time.monotonic(), text))

    def observe(self, node: Node) -> list[Status]:
        """The problems that the node lists now. New problems and new leaders are noted."""
        status = node.status()
        if not status:
            self.note(f"node {node.number} returns no status")
            return []
        leaders = [status["own"]["meta_leader"], *(shard["leader"] for shard in status["own"]["shards"])]
        if leaders != self.leaders:
            self.leaders = leaders
            self.note(f"the leaders of the meta group and the shards are {leaders}")
        for problem in status["problems"]:
            name = f"{problem['kind']} ({problem['subject']})"
            if name not in self.seen:
                self.seen[name] = time.monotonic() - self.start
                self.note(f"node {node.number} lists {problem}")
        return list(status["problems"])

    def write_log(self) -> None:
        for client in (client for load in self.loads for client in (load.writer, load.reader)):
            self.events += [(since, f"{client.name} pause for {until - since:.2f} s")
                            for since, until in client.waits() if until - since > PAUSE_S]
            self.events += [(request.end, f"{client.name} fail: {request.error.strip()[:300]}")
                            for before, request in zip(client.requests, client.requests[1:])
                            if request.error and request.error != before.error]
        with (self.site.logs / "trial.log").open("w") as log:
            for moment, text in sorted(self.events):
                wall = datetime.datetime.fromtimestamp(time.time() - time.monotonic() + moment, datetime.timezone.utc)
                print(f"{wall:%T.%f}"[:-3], f"{moment - self.start:+7.2f}", text, file=log)

    def finish(self, reader: Node) -> Result:
        """End the load, start the nodes that have ended, and compare the ledgers with what `reader` returns."""
        clients.stop(self.loads)
        self.write_log()
        exited = [node for node in self.site.nodes if not node.is_up()]
        for node in exited:
            node.start()
        self.site.wait_ready()
        return {"missing": sum(load.missing(reader) for load in self.loads), "problems": self.seen,
                "exited": [node.number for node in exited]}

    def service(self, start: float, end: float, sick: list[Node]) -> Result:
        """The worst service of the healthy nodes. Of the two ends of a sick link, the better one counts as healthy."""
        def badness(services: list[clients.Service]) -> tuple[bool, float]:
            return not all(each.goes_on() for each in services), max(each.paused for each in services)

        by_node = {load.node: [load.writer.service(start, end), load.reader.service(start, end)] for load in self.loads}
        ends = sorted((by_node.pop(node) for node in sick if node in by_node), key=badness)
        healthy = [*by_node.values(), *ends[:-1]]
        services = [service for pair in healthy for service in pair]
        return {"goes_on": all(each.goes_on() for each in services),
                "writes_go_on": all(posts.goes_on() for posts, _ in healthy),
                "paused": max(each.paused for each in services), "median_ms": max(each.median_ms for each in services)}


def choose(site: Site, role: str, name: str) -> tuple[Node, Node]:
    """The sick node, and its peer for a fault of one link.

    The leader is the node that leads the most groups, and its peer is the next one. In a site of five, those are the
    meta leader and a shard's leader. The follower is the data node that leads the fewest. Its peer is the leader,
    except for a cut, which has no direction and would be the leader's fault again.
    """
    leader, *others = site.ranking()
    if role == "leader":
        return leader, others[0]
    follower = [node for node in others if not node.is_arbiter][-1]
    return follower, next(node for node in others if node is not follower) if name == "cut" else leader


def naming(problems: list[Status], fault: Fault, sick: list[Node]) -> Optional[str]:
    """The kind of the problems that describe the fault, if the nodes that they have in common are the sick ones.

    One link does not name a host, but two of its links do. It suffices only if no other may be affected.
    """
    wanted = {node.number for node in sick}
    for kind in fault.kinds + (("node_down",) if fault.may_exit and not sick[0].is_up() else ()):
        subjects = [set(map(int, re.findall(r"\d+", each["subject"]))) for each in problems if each["kind"] == kind]
        about = [nodes for nodes in subjects if nodes >= wanted]
        if about and (fault.may_hit_one_link or set.intersection(*about) == wanted):
            return kind
    return None


def sick_host(kind: str, programs: str, logs: str, name: str, role: str) -> Result:
    """One fault. It lasts for FAULT_S, and then until the status names it or NAMING_S have passed."""
    fault = FAULTS[name]
    trial = Trial(Site(kind, programs, logs, fault.preload), fault.needs_history, fault.needs_connections)
    node, peer = choose(trial.site, role, name)
    sick = [node, peer] if fault.is_of_link else [node]
    witness = next(each for each in trial.site.nodes if each not in sick)
    trial.observe(witness)
    named, named_s = None, 0.0
    trial.start = time.monotonic()
    trial.note(f"the fault begins on node {node.number}" + (f", with node {peer.number}" if fault.is_of_link else ""))
    with fault.make(node, peer):
        while time.monotonic() < trial.start + (FAULT_S if named else NAMING_S):
            time.sleep(POLL_S)
            problems = trial.observe(witness)
            if not named:
                named_s = time.monotonic() - trial.start
                named = naming(problems, fault, sick) if named_s < NAMING_S + POLL_S else None
        end = time.monotonic()
        trial.note("the fault ends")
    result = trial.finish(node)
    assert set(result["exited"]) <= ({node.number} if fault.may_exit else set()), f"nodes {result['exited']} have ended"
    return result | trial.service(trial.start + GRACE_S, end, sick) | {"named": named, "named_s": named_s}


def control(kind: str, programs: str, logs: str) -> Result:
    """No fault. It shows what the machine itself adds to the figures, and that the status stays quiet."""
    trial = Trial(Site(kind, programs, logs))
    while (end := time.monotonic()) < trial.start + NAMING_S:
        time.sleep(POLL_S)
        trial.observe(trial.site.nodes[0])
    result = trial.finish(trial.site.nodes[0])
    assert not result["exited"], f"nodes {result['exited']} have ended"
    return result | trial.service(trial.start + GRACE_S, end, [])


def terms_since(site: Site, before: list[int]) -> list[int]:
    return [now - then for now, then in zip(site.terms(), before)]


def starved_site(kind: str, programs: str, logs: str) -> Result:
    """All nodes are starved alike: again and again, each runs for 100 ms and is stopped for up to 600 ms."""
    def starve(node: Node) -> None:
        chance = random.Random(SEED * 10 + node.number)
        faults.enter_context(stalling(node, lambda: (chance.uniform(0, 0.6), 0.1)))

    trial = Trial(Site(kind, programs, logs))
    first = trial.site.terms()
    with contextlib.ExitStack() as faults:
        for node in trial.site.nodes:
            starve(node)
        sleep_until(trial.start + STARVED_GRACE_S)
        second = trial.site.terms()
        sleep_until(trial.start + STARVED_S)
    elections = {"elections": terms_since(trial.site, first), "late_elections": terms_since(trial.site, second)}
    return trial.finish(trial.site.nodes[0]) | elections


def upgrade(kind: str, programs: str, logs: str, old_programs: str) -> Result:
    """A rolling upgrade as the manual describes it. The gap is the longest wait for a post on a node that stays up."""
    trial = Trial(Site(kind, old_programs, logs))
    first, steps = trial.site.terms(), []
    for node in trial.site.nodes:
        start = time.monotonic()
        trial.note(f"node {node.number} is restarted")
        node.process.terminate()
        assert node.process.wait(TIMEOUT) == 0, node.tail()
        node.programs = pathlib.Path(programs)
        node.start()
        must(node.run("node", "wait", "--caught-up", "--timeout", f"{TIMEOUT}s", "--socket", node.dir / "admin.sock"))
        for _ in range(UPGRADE_STEP_S):
            trial.observe(node)
            time.sleep(1)
        steps.append((node, start, time.monotonic()))
    changes = terms_since(trial.site, first)
    result = trial.finish(trial.site.nodes[0])
    gaps = [until - since for node, start, end in steps for load in trial.loads if load.node is not node
            for since, until in load.writer.waits() if start <= since < end]
    return result | {"changes": changes, "gap_s": max(gaps)}
