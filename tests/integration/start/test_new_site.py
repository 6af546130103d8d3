"""A new site has all features as soon as it is ready, and is founded only by all of its nodes."""
import shutil

import pytest

from harness import BIN, Node, must, run, wait_until
from harness.tls import Pki, configure, settings

pytestmark = pytest.mark.default_election_timeout


def restart(node):
    assert node.stop() == 0, node.tail()
    node.start()
    node.cluster.wait_ready()


def expect_current(site):
    """Without waiting or retrying: the nodes have reported that they are ready."""
    for node in filter(Node.is_up, site.nodes):
        status = node.status()
        assert status["level"] == status["speaks"]
    must(site.run("role", "set", "me", "admin"))
    must(site.run("token", "add", "me"))


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_ready_new_site_has_all_features(make_cluster, nodes):
    site = make_cluster(nodes=nodes, shards=1).start()
    expect_current(site)
    restart(site.nodes[0])
    assert not (site.nodes[0].dir / "founding").exists()


def test_two_empty_nodes_of_three_found_no_second_site(make_cluster):
    site = make_cluster(shards=1).start()
    kept, *wiped = site.nodes
    kept.write("/write?db=d&precision=s", "m v=1i 1")
    site.wait_equal()
    for node in site.nodes:
        assert node.stop() == 0
    for node in wiped:
        shutil.rmtree(node.dir)
        node.start()
    for node in wiped:
        wait_until(lambda: "from node 1; a new site begins once all" in node.log.read_text(), node.tail)
        assert node.readiness() is None


def test_a_new_site_with_certificates_must_say_whether_it_allows_plaintext(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1)
    (node,), pki = site.nodes, Pki(tmp_path / "pki")
    pki.node(1)
    configure(node, settings(pki, node, "accept"))
    with_mode = node.config.read_text()
    node.config.write_text(with_mode.replace(", mode: accept", ""))
    assert "needs tls.mode: set it to demand" in run(BIN / "millraced", "--config", node.config).stderr

    node.config.write_text(with_mode)
    site.start()
    node.config.write_text(with_mode.replace(", mode: accept", ""))
    restart(node)
    assert node.status()["tls"]["mode"] == "accept", "a site that exists keeps running"
