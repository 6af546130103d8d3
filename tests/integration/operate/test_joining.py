"""How nodes find a site: seeds, the site map in the handshake, and nodes that must stay out."""
import json
import shutil

import pytest
from harness import must, wait_until
from harness.tls import Pki, settings
from operate.test_identity import ROWS, SMALL, refused, says

pytestmark = pytest.mark.default_election_timeout

LINES = "".join(f"pump,id={i} rpm={i}i 1\n" for i in range(ROWS))


def rows(node):
    return len(must(node.run("query", "--db", "plant", "--table", "pump", "--format", "csv")).splitlines()) - 1


def wait_logged(node, text):
    wait_until(lambda: text in node.log.read_text(), lambda: f"{text!r} is not in:\n{node.tail()}")


def test_a_site_with_tls_grows_from_one_node_and_outlives_its_founder(make_cluster):
    cluster = make_cluster(nodes=1, **SMALL)
    pki, founder = Pki(cluster.dir / "pki"), cluster.nodes[0]

    def secure(node, nodes, join=True):
        if not pki.path(f"node{node.number}.crt").exists():
            pki.node(node.number)
        node.configure(nodes, join, SMALL["settings"] + settings(pki, node, "accept"))
        return node

    secure(founder, [founder], join=False)
    cluster.start()
    must(founder.run("write", "--db", "plant", data=LINES))

    # Started before it is added: without a certificate it does not even get the map.
    second = cluster.start_new_node()
    wait_logged(second, "node 1 uses TLS, and it does not")
    wait_until(lambda: says(second, "/ready", "set tls.cert"), second.tail)
    assert second.status()["site"] is None
    assert second.stop() == 0
    secure(second, [founder, second]).start()
    wait_until(lambda: says(second, "/ready", "run millrace cluster add 2"), second.tail)
    cluster.add_node(node=second)

    # Added before it is started, and without any seed.
    third = cluster.new_node()
    cluster.add_node(node=secure(third, [third]), wait=False)
    third.start()
    cluster.wait_settled()
    third.wait_ready()

    # One node is down while another joins, and moves to a new address.
    assert second.stop() == 0
    fourth = cluster.new_node()
    secure(fourth, [third, fourth]).start()
    cluster.add_node(node=fourth, wait=False)
    fourth.wait_ready()
    assert fourth.stop() == 0
    fourth.peer += 4
    cluster.add_node(node=secure(fourth, [fourth], join=False), wait=False)
    fourth.start()
    wait_until(lambda: fourth.readiness() and fourth.peer in [
        member["peer_port"] for member in json.loads(must(fourth.run("cluster", "nodes", "--json")))["nodes"]],
        fourth.tail)
    for node in (fourth, founder, third):
        assert node.stop() == 0

    # Only the node that it has never seen can tell it, and that one knows its peers from its directory alone.
    second.log.unlink()
    for node in (second, fourth):
        node.start()
    wait_logged(second, "link to node 4 is up")
    secure(third, cluster.nodes, join=False)  # An even number of nodes is valid now.
    for node in (founder, third):
        node.start()
    cluster.wait_ready()

    cluster.remove_node(founder)
    assert "node 1 was removed from the site; this process is exiting" in founder.tail()
    assert "was removed from the site" in refused(founder, code=2)
    assert [rows(node) for node in cluster.nodes] == [ROWS] * 3


def test_a_node_that_runs_alone_in_place_of_a_member_stops(make_cluster):
    cluster = make_cluster(nodes=1, **SMALL).start()
    founder = cluster.nodes[0]
    must(founder.run("write", "--db", "plant", data=LINES))

    # Without cluster.join, the new node founds a site of its own. If it is restarted, it is only refused.
    second = cluster.new_node()
    second.configure([second])
    second.start()
    second.wait_ready()
    cluster.add_node(node=second, wait=False)
    assert second.wait_exit() == 2
    assert "runs as a site of its own, but node 1 has it as a member" in second.tail()
    second.log.unlink()
    second.start()
    for node in cluster.nodes:
        wait_logged(node, "two sites with the same cluster.id")
    assert second.stop() == 0

    shutil.rmtree(second.dir)
    second.configure(cluster.nodes, join=True)
    second.start()
    cluster.wait_settled()
    second.wait_ready()
    assert rows(second) == ROWS

    # The membership file, or the site's id alone, keeps a founder that lists only itself from founding again.
    founder.kill()
    fixed_settings = (founder.dir / "charter").read_bytes()
    shutil.rmtree(founder.dir)
    founder.start()
    wait_logged(founder, "it will copy its replicas from the other nodes")
    founder.kill()
    founder.log.unlink()
    shutil.rmtree(founder.dir)
    founder.dir.with_suffix(".membership").unlink()
    assert "runs as a site of its own" in refused(founder, code=2)
    shutil.rmtree(founder.dir)
    founder.dir.mkdir()
    (founder.dir / "charter").write_bytes(fixed_settings)
    founder.start()
    wait_logged(founder, "it will copy its replicas from the other nodes")


def test_empty_nodes_that_join_help_to_found_nothing(make_cluster):
    cluster = make_cluster(**SMALL)
    first, second, third = cluster.nodes
    for node in (second, third):
        node.configure(cluster.nodes, join=True)
    for node in cluster.nodes:
        node.start()
    wait_logged(first, "waiting to learn whether this node ran before, from node 2 3")
    wait_until(lambda: says(second, "/ready", "waiting to join a site"), second.tail)

    def make_founder(node):
        assert node.stop() == 0
        node.configure(cluster.nodes)
        node.start()

    make_founder(second)
    wait_until(lambda: says(first, "/ready", "ran before, from node 3;"), first.tail)
    make_founder(third)
    cluster.wait_ready()
