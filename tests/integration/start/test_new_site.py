"""A new site has all features as soon as it is ready, for which a quorum of its nodes is enough."""

import pytest

from harness import Node, must
from harness.influxql import last_column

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


def test_two_of_three_nodes_serve_everything_and_the_last_one_catches_up(make_cluster):
    site = make_cluster(shards=1)
    late, *early = site.nodes
    for node in early:
        node.start()
    site.wait_ready()
    expect_current(site)
    early[0].write("/write?db=d", "m v=1i 1\nm v=2i 2\nm v=3i 3")
    last_column(early[1], "d", "DELETE FROM m WHERE v < 2")
    assert last_column(early[0], "d", "SELECT first_time(v) FROM m") == [2]
    assert "node 2: applied" in early[0].run("config", "set", "rules.interval=5s").stdout
    for node in early:
        restart(node)

    late.start()
    site.wait_ready()
    expect_current(site)
    site.wait_equal()
    assert site.site_map()["settled"] and last_column(late, "d", "SELECT v FROM m") == [2, 3]
