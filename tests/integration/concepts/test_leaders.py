"""In a small site the meta leader stays, and the shards follow it. A larger site spreads its leaders."""
import json
import re
import time

import pytest

from harness import BIN, Node, must, releases, wait_until

pytestmark = pytest.mark.default_election_timeout


def list_members(node, order):
    text = node.config.read_text()
    lines = re.findall(r"^    - \{id: .*\n", text, re.MULTILINE)
    node.config.write_text(text.replace("".join(lines), "".join(lines[server - 1] for server in order)))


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


def test_nodes_with_lists_in_different_orders_gather_the_shards_before_the_level_rises(make_cluster):
    cluster = make_cluster(upgraded=True)
    orders = [[2, 3, 1], [3, 1, 2], [3, 2, 1]]
    for node, order in zip(cluster.nodes, orders):
        list_members(node, order)
    cluster.start()
    restart(wait_one_leader(cluster))
    wait_one_leader(cluster)
    for node, order in zip(cluster.nodes, orders):
        assert [member["server"] for member in node.status()["nodes"]] == order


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
@pytest.mark.parametrize("release", [releases.param("0.4.0"), releases.param(releases.PREVIOUS)])
def test_an_upgraded_node_sends_no_group_back_to_an_older_release(make_cluster, release):
    cluster = make_cluster(programs=releases.programs(release)).start()
    for at, node in enumerate(cluster.nodes):
        node.bin = BIN
        assert node.stop() == 0, node.tail()
        node.log.write_text("")
        node.start()
        cluster.wait_ready()
        time.sleep(4)  # An older release transfers to its preferred leader after three seconds.
        upgraded = cluster.nodes[:at + 1]
        assert {server for each in upgraded for _, server in sent_home(each)} <= {each.number for each in upgraded}
    wait_one_leader(cluster)
