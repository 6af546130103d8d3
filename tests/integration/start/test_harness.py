"""The harness keeps clusters apart, and its waiting hides no failure."""
import pytest

from harness import Cluster, past_elections, release_ports, reserve_ports, wait_until


def test_ports_are_given_once_before_anybody_listens_there():
    bases = [reserve_ports(30) for _ in range(5)]
    for base in bases:
        release_ports(base)
    bases.sort()
    assert all(after - before >= 30 for before, after in zip(bases, bases[1:])), bases


def test_a_wait_returns_the_result_or_fails_with_the_last_state():
    assert wait_until([7, None, 0].pop, "no result") == 7
    with pytest.raises(AssertionError, match="the last state"):
        wait_until(lambda: False, lambda: "the last state", 0)


@pytest.mark.parametrize("final", [(204, ""), (503, "the disk is full"), (400, "leader")])
def test_only_an_election_is_retried(final):
    responses = iter([(503, "group 1: no leader is ready"), final, (200, "too late")])
    assert past_elections(responses.__next__) == final


def test_a_site_with_the_long_timeout_hides_no_election(make_cluster):
    assert "election" in make_cluster().nodes[0].config.read_text()
    responses = iter([(503, "this node has not caught up"), (503, "no leader is ready yet"), (200, "too late")])
    assert past_elections(responses.__next__) == (503, "no leader is ready yet")


@pytest.mark.default_election_timeout
def test_a_test_of_failures_gets_the_default_timeout(make_cluster):
    assert "election" not in make_cluster().nodes[0].config.read_text()


def test_a_cluster_fails_if_a_node_died_by_itself(tmp_path):
    with pytest.raises(AssertionError, match="node 1"), Cluster(tmp_path, nodes=1, shards=1) as cluster:
        cluster.start().nodes[0].process.kill()


def test_a_node_that_has_only_just_been_started_stops_cleanly(tmp_path):
    with Cluster(tmp_path, nodes=1, shards=1) as cluster:
        cluster.nodes[0].start()
    assert cluster.nodes[0].process.returncode == 0
