"""Readiness and problems while a link or a machine is sick, but not down: docs/operate/monitoring.md."""
import contextlib
import itertools

import pytest

from harness import wait_until
from harness.link import Link


@pytest.fixture
def wired(make_cluster):
    """A running site, and for each pair of nodes the proxy through which the first connects to the second."""
    cluster = make_cluster(shards=1, workers=1)
    with contextlib.ExitStack() as stack:
        links = {(a, b): stack.enter_context(Link(b.peer)) for a, b in itertools.permutations(cluster.nodes, 2)}
        for (a, b), link in links.items():
            a.config.write_text(a.config.read_text().replace(f"peer_port: {b.peer}}}", f"peer_port: {link.port}}}"))
        yield cluster.start(), links


def test_a_follower_whose_requests_are_dropped_is_not_ready(wired):
    cluster, links = wired
    leader = cluster.wait_leader()
    follower, third = (node for node in cluster.nodes if node is not leader)
    for other in leader, third:
        links[follower, other].black_hole()
    wait_until(lambda: "cannot reach node" in follower.get("/ready")[1], follower.tail)
    third.write("/write?db=plant", "pump v=1")

    for link in links.values():
        link.restore()
    cluster.wait_ready()
