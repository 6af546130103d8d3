"""A single wrong clock never drops a row, gives one a wrong timestamp, or rejects one permanently."""
import time

import pytest
from harness import must, wait_until
from harness.clocks import DAY, YEAR, Clocks
from harness.rows import count_rows, post_times
from harness.tls import Pki, configure, settings

pytestmark = pytest.mark.simulated

HOUR = 3600 * 10**9


def clock(node):
    return node.status()["clock"]


def stamp(cluster, node, table):
    """The time in seconds that the node gives to a line without one."""
    assert node.post("/write?db=stamps", f"{table} v=1".encode())[0] == 204
    return int(must(cluster.run("export", "--db", "stamps", "--table", table)).split()[-1]) // 10**9


def plant(make_cluster, **options):
    """A site that keeps 30 days, and has 40 rows of an hour ago."""
    cluster = make_cluster(**options)
    clocks = Clocks(cluster)
    clocks.start(*cluster.nodes)
    cluster.wait_ready()
    must(cluster.run("db", "create", "plant", "--retention", "30d"))
    assert post_times(cluster.nodes[0], "plant", [time.time_ns() - HOUR] * 40, series=40)[0] == 204
    return cluster, clocks


def wait_for_retention(cluster):
    """Wait until retention has dropped rows of another database in every shard."""
    assert post_times(cluster.nodes[0], "canary", [1] * 40, series=40)[0] == 204
    must(cluster.run("db", "alter", "canary", "--retention", "1d"))
    wait_until(lambda: count_rows(cluster, "--db", "canary") == 0, "retention does not go on")


def test_one_wrong_clock_is_outvoted(make_cluster):
    cluster, clocks = plant(make_cluster)
    wrong = cluster.wait_leader()
    clocks.set(wrong, YEAR)
    wait_for_retention(cluster)
    assert count_rows(cluster, "--db", "plant") == 40
    assert post_times(wrong, "plant", [time.time_ns(), time.time_ns() + 1000 * HOUR])[0] == 204
    assert abs(stamp(cluster, wrong, "ahead") - time.time()) < 600
    assert abs(clock(wrong)["skew_ms"] / 1000 - YEAR) < 600
    assert "millrace_clock_trusted 0" in wrong.get("/metrics")[1]
    said = cluster.run("status").stdout
    assert "off the site's time, and not used" in said and "not synchronized on node" in said, said

    wrong.kill()
    clocks.set(wrong, 100 - time.time())
    clocks.start(wrong)
    cluster.wait_ready()
    assert abs(stamp(cluster, wrong, "behind") - time.time()) < 600


def test_a_site_whose_clocks_were_all_ahead_takes_rows_again(make_cluster):
    cluster, clocks = plant(make_cluster)
    must(cluster.run("db", "alter", "plant", "--retention-bytes", "1GiB"))
    for node in cluster.nodes:
        clocks.set(node, YEAR)
    wait_until(lambda: count_rows(cluster, "--db", "plant") == 0, "a majority is not believed")
    wait_until(lambda: all(clock(node)["trusted"] for node in cluster.nodes), "they do not agree")
    for node in cluster.nodes:
        assert node.stop() == 0
        clocks.set(node, 0)
    clocks.start(*cluster.nodes)
    cluster.wait_ready()
    first = cluster.nodes[0]
    code, body = first.post("/write?db=stamps", b"d v=1")
    assert code == 503 and "cannot determine the site's time" in body, body
    assert post_times(first, "stamps", [time.time_ns()])[0] == 204

    wait_until(lambda: must(cluster.run("cluster", "confirm-clock")) and clock(first)["trusted"], "not confirmed")
    rows = [time.time_ns()] * 40
    assert post_times(first, "plant", rows, series=40)[0] == 400
    must(cluster.run("db", "alter", "plant", "--retention", "30d"))
    wait_until(lambda: post_times(first, "plant", rows, series=40)[0] == 204, "rows of today are refused")
    assert count_rows(cluster, "--db", "plant") == 40


def test_a_single_node_drops_by_the_time_that_it_ran(make_cluster):
    cluster, clocks = plant(make_cluster, nodes=1)
    node = cluster.nodes[0]
    node.kill()
    (node.dir / "time").unlink()  # As the previous release leaves it.
    clocks.set(node, 40 * DAY)
    clocks.start(node)
    cluster.wait_ready()
    wait_for_retention(cluster)
    assert post_times(node, "plant", [time.time_ns()])[0] == 204
    assert count_rows(cluster, "--db", "plant") == 41
    assert "confirm-clock" in cluster.run("status").stdout
    clocks.set(node, 40 * DAY, synchronized=True)
    wait_until(lambda: count_rows(cluster, "--db", "plant") == 0, "NTP is not believed")


def test_a_node_with_a_wrong_clock_reaches_its_site_over_tls(make_cluster, tmp_path):
    cluster = make_cluster(shards=1)
    clocks, pki = Clocks(cluster), Pki(tmp_path / "pki")
    for node in cluster.nodes:
        pki.node(node.number)
        configure(node, settings(pki, node, "demand"))
        node.context = pki.context()
    wrong = cluster.nodes[2]
    clocks.start(*cluster.nodes[:2])
    for ahead_s in (100 - time.time(), 50 * YEAR):
        clocks.set(wrong, ahead_s)
        clocks.start(wrong)
        cluster.wait_ready()
        wait_until(lambda: clock(wrong)["site_time"] == "agreed", "it does not learn the time")
        wrong.kill()


def test_a_survivor_does_not_call_an_empty_result_fresh(cluster):
    assert post_times(cluster.nodes[0], "plant", [time.time_ns()] * 20)[0] == 204
    for node in cluster.nodes:
        node.kill()
    survivor = cluster.nodes[0]
    survivor.start()

    def run_query():
        return cluster.run("query", "--db", "plant", "--table", "d", "--consistency", "any", node=survivor)

    wait_until(lambda: run_query().returncode == 0, "it does not answer")
    assert "rows of any age may be missing" in run_query().stderr
