"""Nodes say which of them leads. A client that goes there saves a hop, and one that cannot loses nothing."""
import json
import re
import socket

import pytest

from harness import TIMEOUT, Load, wait_until
from harness.frames import exchange, hello
from start.test_one_address import behind_proxies

CONNECTIONS = 6


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    with behind_proxies(make_shared_cluster(shards=2, workers=1)) as cluster:
        yield cluster.start()


def sole_leader(site):
    return site.wait_leaders(lambda meta, shards, _: set(shards) == {meta})


def named_leader(node):
    with socket.create_connection(("127.0.0.1", node.native), timeout=TIMEOUT) as connection:
        found = re.search(rb" leader=(\d+) .*level \d+$", exchange(connection, hello())[1])
    return found and int(found[1])


def messages(nodes, *flags):
    return Load("--nodes", ",".join(f"127.0.0.1:{node.native}" for node in nodes), "--protocol", "messages",
                "--connections", CONNECTIONS, "--series", 60, "--rate", 600, "--duration", TIMEOUT, "--verify",
                "--max-failed", 0, "--json", "-", *flags)


def wait_for_devices(leader, others):
    """Wait until the leader takes messages, while the other nodes take none."""
    def counts():
        return [node.metric("millrace_ingest_rows_total") for node in (leader, *others)]

    def have_moved():
        before = counts()
        wait_until(lambda: sum(counts()) > sum(before) + 20 * CONNECTIONS, "no messages arrive")
        return counts()[1:] == before[1:]

    wait_until(have_moved, counts)


def test_every_node_names_the_leader_and_only_that_one_says_that_it_leads(site):
    for leader in site.nodes[:2]:
        site.lead(leader)
        wait_until(lambda: [named_leader(node) for node in site.nodes] == [leader.number] * 3, "another is named")
        for node in site.nodes:
            expected = (200, "ready") if node is leader else (503, "not leader")
            for port in node.http, node.admin:
                code, body = node.get("/leader", port)
                assert (code, json.loads(body)["status"]) == expected


def test_devices_follow_the_leader_when_it_changes(site):
    first, second, third = site.nodes
    site.lead(first)
    with messages(site.nodes, "--db", "follows", "--placement", "leader") as load:
        wait_for_devices(first, [second, third])
        site.lead(second)
        wait_for_devices(second, [first, third])
        result = load.stop().summary()
    assert result["messages"]["sent"] == result["verify"]["read"] > 0


def test_a_leader_that_cannot_be_reached_costs_no_row(site):
    leader = sole_leader(site)
    follower = next(node for node in site.nodes if node is not leader)
    for link in site.links:
        link.cut()
    try:
        with messages([follower], "--db", "unreachable", "--placement", "leader") as load:
            wait_for_devices(follower, [node for node in site.nodes if node is not follower])
            result = load.stop().summary()
    finally:
        for link in site.links:
            link.restore()
    assert result["errors"] == {} and result["messages"]["sent"] == result["verify"]["read"] > 0
    assert result["connections_on_leader"] == 0
