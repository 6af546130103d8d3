"""One node leads all shards, and nodes agree on which one, whatever the order of their cluster.nodes."""
import re

import pytest

from harness import Node, releases, wait_until

BY_ID = [2] * 4  # The leader of each shard. The lowest ID leads the meta group.


def list_members(node, order):
    text = node.config.read_text()
    lines = re.findall(r"^    - \{id: .*\n", text, re.MULTILINE)
    node.config.write_text(text.replace("".join(lines), "".join(lines[server - 1] for server in order)))


def wait_leaders(cluster, expected, nodes=None):
    def leaders():
        return [[shard["leader"] for shard in node.status()["shards"]] for node in nodes or cluster.nodes]

    wait_until(lambda: all(found == expected for found in leaders()), leaders)


def transfer_targets(node):
    """Each (group, node) that this node has chosen as a preferred leader."""
    found = re.findall(r"group=(\d+) transferring leadership to the preferred leader, node (\d+)",
                       node.log.read_text())
    return {(int(group), int(server)) for group, server in found}


def rotation(order):
    return {(group, order[group % 3]) for group in range(5)}


def restart(node):
    """The other nodes take over its groups, and have to return them."""
    assert node.stop() == 0, node.tail()
    node.start()
    node.cluster.wait_ready()


@pytest.mark.parametrize("upgraded", [False, True], ids=["new", "not_finalized"])
def test_nodes_with_lists_in_different_orders_prefer_the_same_leaders(make_cluster, upgraded):
    cluster = make_cluster(upgraded=upgraded)
    orders = [[2, 3, 1], [3, 1, 2], [3, 2, 1]]
    for node, order in zip(cluster.nodes, orders):
        list_members(node, order)
    cluster.start()
    restart(cluster.nodes[1])
    wait_leaders(cluster, BY_ID)
    targets = set().union(*map(transfer_targets, cluster.nodes))
    assert targets and targets <= {(0, 1), *((group, server) for group in range(1, 5) for server in (2, 3))}
    for node, order in zip(cluster.nodes, orders):
        assert [member["server"] for member in node.status()["nodes"]] == order


@releases.needs("0.4.0")
def test_an_unsorted_list_decides_until_the_last_node_is_upgraded(make_cluster):
    cluster = make_cluster()
    order = [3, 1, 2]
    for node in cluster.nodes:
        list_members(node, order)
    last = cluster.nodes[2]
    last.bin = releases.programs("0.4.0")
    cluster.start()
    restart(last)
    wait_leaders(cluster, [1, 2, 3, 1])
    targets = set().union(*map(transfer_targets, cluster.nodes))
    assert targets and targets <= rotation(order)

    last.bin = cluster.bin
    restart(last)
    wait_leaders(cluster, BY_ID)


@pytest.mark.parametrize("fail, resume", [(Node.kill, Node.start), (Node.freeze, Node.thaw)], ids=["killed", "frozen"])
def test_the_shards_meet_on_the_next_node_and_return_together(cluster, fail, resume):
    first, second, third = cluster.nodes
    fail(second)
    try:
        wait_leaders(cluster, [3] * 4, [first, third])
    finally:
        resume(second)
    cluster.wait_ready()
    wait_leaders(cluster, BY_ID)
    assert {server for group, server in transfer_targets(third) if group > 0} == {2}
    assert {server for group, server in transfer_targets(second) if group > 0} == set()


@pytest.mark.long
def test_leaders_spread_only_while_a_site_has_more_nodes_than_replicas(make_cluster):
    def leaders():
        shards = cluster.site_map()["shards"]
        if all(shard["leader"] == shard["preferred_leader"] for shard in shards):
            return {shard["leader"] for shard in shards}
        return set()

    cluster = make_cluster(nodes=1).start()
    for _ in range(2):
        cluster.add_node()
        wait_until(lambda: len(leaders()) == 1, cluster.site_map)
    fourth = cluster.add_node()
    wait_until(lambda: len(leaders()) == 4, cluster.site_map)
    cluster.remove_node(fourth)
    wait_until(lambda: len(leaders()) == 1, cluster.site_map)


@pytest.mark.long
@releases.needs(releases.PREVIOUS)
def test_leaders_stay_spread_until_the_last_node_is_upgraded(make_cluster):
    cluster = make_cluster()
    last = cluster.nodes[2]
    last.bin = releases.programs(releases.PREVIOUS)
    cluster.start().wait_preferred_leaders()
    wait_leaders(cluster, [2, 3, 1, 2] if releases.LEVELS[releases.PREVIOUS] < 12 else BY_ID)
    last.bin = cluster.bin
    restart(last)
    wait_leaders(cluster, BY_ID)
