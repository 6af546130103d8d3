"""Nodes agree on the preferred leaders, whatever the order of their cluster.nodes."""
import re

import pytest

from harness import releases, wait_until

BY_ID = [2, 3, 1, 2]  # The leader of each shard. The rotation begins with the meta group.


def list_members(node, order):
    text = node.config.read_text()
    lines = re.findall(r"^    - \{id: .*\n", text, re.MULTILINE)
    node.config.write_text(text.replace("".join(lines), "".join(lines[server - 1] for server in order)))


def wait_leaders(cluster, expected):
    def leaders():
        return [[shard["leader"] for shard in node.status()["shards"]] for node in cluster.nodes]

    wait_until(lambda: leaders() == [expected] * 3, leaders)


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
    assert targets and targets <= rotation([1, 2, 3])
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
