"""In a small site the meta leader stays, and the shards follow it. A larger site spreads its leaders."""
import json
import re
import time

import pytest

from harness import Node, must, wait_until

pytestmark = pytest.mark.simulated


def leaders_of(node):
    status = node.status()
    return [status["meta_leader"], *(shard["leader"] for shard in status["shards"])]


def wait_one_leader(cluster, nodes=None):
    """Wait until these nodes agree that one of them leads all groups, and return it."""
    nodes = nodes or cluster.nodes

    def leader():
        found = {server for node in nodes for server in leaders_of(node)}
        return len(found) == 1 and next((node for node in nodes if node.number in found), None)

    return wait_until(leader, lambda: list(map(leaders_of, nodes)))


def sent_home(node):
    """Each (group, node) to which this node has transferred for no other reason than that it is preferred."""
    found = re.findall(r"group=(\d+) transferring leadership to the preferred leader, node (\d+)",
                       node.log.read_text())
    return [(int(group), int(server)) for group, server in found]


def restart(node):
    assert node.stop() == 0, node.tail()
    node.start()
    node.cluster.wait_ready()


@pytest.mark.parametrize("fail, resume", [(Node.kill, Node.start), (Node.freeze, Node.thaw)], ids=["killed", "frozen"])
def test_the_shards_meet_on_the_new_meta_leader_which_stays(cluster, fail, resume):
    first = wait_one_leader(cluster)
    others = [node for node in cluster.nodes if node is not first]
    fail(first)
    try:
        wait_one_leader(cluster, others)
    finally:
        resume(first)
    cluster.wait_ready()
    time.sleep(4)  # Longer than its probation.
    wait_one_leader(cluster)
    assert all(group > 0 for node in cluster.nodes for group, _ in sent_home(node))


def test_only_a_persistent_drain_outlasts_a_restart(cluster):
    def state():
        return json.loads(must(node.run("node", "status", "--json")))["state"]

    node = wait_one_leader(cluster)
    must(node.run("node", "drain", "--persist"))
    must(node.run("node", "drain"))  # As a rolling upgrade does.
    node.kill()
    node.start()
    must(node.run("node", "wait", "--caught-up"))
    wait_until(lambda: state() == "drained", state)
    assert "until undrain" in must(node.run("node", "status"))
    assert " drained " in cluster.run("status").stdout
    must(node.run("node", "undrain"))
    must(node.run("node", "drain"))
    restart(node)
    wait_until(lambda: state() == "serving", state)
    assert node.run("node", "undrain", "--persist").returncode == 2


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
