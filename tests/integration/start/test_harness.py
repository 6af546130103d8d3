"""The harness keeps clusters apart, and its waiting hides no failure."""
import re

import pytest

from harness import BIN, Cluster, influxql, must, past_elections, release_ports, reserve_ports, run, wait_until
from harness.applied import is_change
from harness.disks import Disks
from harness.waiting import PROGRAM_TIME_SCALE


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
    for body in "this node has not caught up", "no leader is ready yet":
        assert past_elections(iter([(503, body), (200, "too late")]).__next__) == (503, body)


@pytest.mark.default_election_timeout
def test_a_test_of_failures_gets_the_default_timeout(make_cluster):
    assert "election" not in make_cluster().nodes[0].config.read_text()


def test_a_change_returns_only_once_a_slow_follower_has_applied_it(make_cluster):
    cluster = make_cluster(shards=1, workers=1)
    disks = Disks(cluster)
    disks.start(*cluster.nodes)
    first, second, slow = cluster.nodes
    cluster.lead(first)
    disks.set(slow, sync_ms=600)
    for change in (lambda: must(first.run("token", "add", "a", "--role", "reader")),
                   lambda: must(cluster.run("db", "create", "b", node=second)),
                   lambda: influxql.results(first, "", "SHOW DATABASES; create database c"),
                   lambda: first.post("/query", b"q=CREATE+DATABASE+d")):
        before = first.status()["meta_applied"]
        change()
        assert slow.status()["meta_applied"] > before
    slow.freeze()
    must(first.run("db", "create", "e"))  # It does not wait for a node that cannot respond.
    slow.kill()


def test_only_changes_wait():
    for arguments in "db list", "cat", "status --json", "token list", "write -", "query SELECT drop FROM t":
        assert not is_change(arguments.split(maxsplit=1)), arguments


def test_the_programs_get_longer_time_limits_unless_a_test_sets_its_own(make_cluster):
    cluster = make_cluster(nodes=1, shards=1).start()
    node, = cluster.nodes
    limits = f"?connect-timeout={5 * PROGRAM_TIME_SCALE}s&timeout={30 * PROGRAM_TIME_SCALE}s"
    result = cluster.run("db", "list")
    assert result.returncode == 0 and result.args[-1].endswith(limits)
    shown = run(BIN / "millraced", "--config", node.config, "--print-config", environment=node.scaled_timeouts())
    assert re.search(r"query_time: (\w+)", must(shown))[1] != "30s"
    node.stop()
    assert cluster.run("--version").args[-1] == cluster.natives()
    node.configure(cluster.nodes, settings="limits: {query_time: 1s}\n")
    assert node.scaled_timeouts() == {}


def test_a_cluster_fails_if_a_node_died_by_itself(tmp_path):
    with pytest.raises(AssertionError, match="node 1"), Cluster(tmp_path, nodes=1, shards=1) as cluster:
        cluster.start().nodes[0].process.kill()


def test_a_node_that_has_only_just_been_started_stops_cleanly(tmp_path):
    with Cluster(tmp_path, nodes=1, shards=1) as cluster:
        cluster.nodes[0].start()
    assert cluster.nodes[0].process.returncode == 0
