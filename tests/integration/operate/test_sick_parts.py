"""Readiness and problems while a link or a machine is sick, but not down: docs/operate/monitoring.md."""
import contextlib
import itertools
import resource

import pytest

from harness import wait_until
from harness.disks import HANGS, Disks
from harness.link import Link
from harness.problems import listed, wait_healthy, wait_problem

pytestmark = pytest.mark.default_election_timeout


@pytest.fixture
def wired(make_cluster):
    """A running site, and for each pair of nodes the proxy through which the first connects to the second."""
    cluster = make_cluster(shards=1, workers=1)
    with contextlib.ExitStack() as stack:
        links = {(a, b): stack.enter_context(Link(b.peer)) for a, b in itertools.permutations(cluster.nodes, 2)}
        for (a, b), link in links.items():
            a.config.write_text(a.config.read_text().replace(f"peer_port: {b.peer}}}", f"peer_port: {link.port}}}"))
        yield cluster.start(), links


def kinds(problems):
    return {each["kind"] for each in problems}


@pytest.mark.simulated
def test_a_follower_whose_requests_are_dropped_is_not_ready(wired):
    cluster, links = wired
    leaders = cluster.wait_leader().number, cluster.nodes[0].status()["meta_leader"]
    follower, third, last = sorted(cluster.nodes, key=lambda node: node.number in leaders)
    for other in third, last:
        links[follower, other].black_hole()
    wait_until(lambda: follower.get("/ready")[0] == 503, follower.tail)
    third.write("/write?db=plant", "pump v=1")
    wait_until(lambda: "link" in kinds(third.status()["problems"]), lambda: third.status()["health"])

    for link in links.values():
        link.restore()
    cluster.wait_ready()


@pytest.mark.simulated
def test_a_cut_link_is_named_on_every_node(wired):
    cluster, links = wired
    first, second, _ = cluster.nodes
    links[first, second].cut()
    links[second, first].cut()

    def is_named(node):
        code, problems = listed(node)
        return (code == 1 and "link between nodes 1 and 2" in [each["subject"] for each in problems] and
                "node_down" not in kinds(problems))

    for node in cluster.nodes:
        wait_until(lambda: is_named(node), lambda: listed(node), pause_max=0.5)
    for link in links.values():
        link.restore()
    wait_healthy(first)


def test_a_full_table_of_descriptors_is_named_on_another_node(make_cluster):
    first, second, _ = make_cluster(shards=1, workers=1).start().nodes
    limits = resource.prlimit(second.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(second.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    wait_until(lambda: "node 2 files" in [each["subject"] for each in first.status()["problems"]], second.tail)
    resource.prlimit(second.process.pid, resource.RLIMIT_NOFILE, limits)
    wait_healthy(first)


@pytest.mark.simulated
@pytest.mark.extra
def test_writes_that_wait_for_hung_disks_are_a_critical_problem(make_cluster):
    cluster = make_cluster(shards=1, workers=1)
    disks = Disks(cluster)
    disks.start(*cluster.nodes)
    cluster.wait_ready()
    cluster.wait_preferred_leaders()
    node = cluster.nodes[0]
    node.write("/write?db=plant", "pump v=1")
    for each in cluster.nodes:
        disks.set(each, sync_ms=HANGS)
    assert node.request(node.http, "/write?db=plant", b"pump v=2")[0] == 503
    assert wait_problem(node, "writes_stopped", "unable to commit")["severity"] == "critical"
    for each in cluster.nodes:
        disks.set(each)
    wait_healthy(node)
