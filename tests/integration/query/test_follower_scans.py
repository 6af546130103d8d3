"""One node leads all shards, and its followers run the large scans, with the rows that the leader has."""
import contextlib
import itertools
import json
import urllib.parse

import pytest
from harness import must, wait_until
from harness.cluster import total
from harness.disks import HANGS, Disks
from harness.influxql import results

SERIES, TIMES, FIELDS = 200, 150, 64
VALUES = ",".join(f"f{i}=1i" for i in range(FIELDS))
LARGE = "SELECT count(*) FROM m"
times = itertools.count()


def write(node, count):
    """Write so many rows to each series, and return how many rows the table has."""
    new = list(itertools.islice(times, count))
    node.write("/write", "".join(f"m,id={i} {VALUES} {at}\n" for at in new for i in range(SERIES)))
    return (new[-1] + 1) * SERIES


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    site = make_shared_cluster()
    site.disks = Disks(site)
    site.disks.start(*site.nodes)
    site.wait_ready()
    for _ in range(TIMES // 25):
        write(site.nodes[1], 25)
    return site


def count(node, q=LARGE, consistency="leader"):
    status, body = node.post("/query?" + urllib.parse.urlencode({"db": "default", "consistency": consistency}),
                             urllib.parse.urlencode({"q": q}).encode())
    assert status == 200, body
    found, = set(json.loads(body)["results"][0]["series"][0]["values"][0][1:])
    return found


def scans(site):
    return [node.metric("millrace_scan_ended_total") for node in site.nodes]


def wait_shares(site, query, expected):
    """On a busy machine, a follower may be late for a query, so it is repeated."""
    def shares():
        before = scans(site)
        query()
        return [now - then for now, then in zip(scans(site), before)]

    site.lead(site.nodes[0])
    wait_until(lambda: shares() == expected, shares)


def test_no_node_scans_more_than_half_of_a_large_query(site):
    for node in site.nodes:
        wait_shares(site, lambda: count(node), [1, 2, 1])
    fields = [word for i in range(FIELDS) for word in ("--field", f"f{i}")]
    wait_shares(site, lambda: must(site.run("query", "--table", "m", "--agg", "count", *fields)), [1, 2, 1])


def test_pages_of_rows_from_followers_equal_those_of_one_replica(site):
    def rows(consistency):
        return results(site.nodes[1], f"default&consistency={consistency}", "SELECT * FROM m WHERE time < 50")

    def is_delegated():
        before = leader.metric("millrace_scan_delegated_total")
        assert rows("leader") == expected
        return leader.metric("millrace_scan_delegated_total") > before

    site.lead(site.nodes[0])
    site.wait_equal()
    leader, expected = site.nodes[0], rows("any")
    assert len(expected[0]["series"][0]["values"]) == 50 * SERIES
    wait_until(is_delegated, "no follower has scanned")


@pytest.mark.parametrize("q", ["SELECT count(f0) FROM m", LARGE + " WHERE time < 10", LARGE + " WHERE id =~ /^1.$/"])
def test_a_small_query_stays_on_the_leader(site, q):
    wait_shares(site, lambda: count(site.nodes[1], q), [4, 0, 0])


@pytest.mark.parametrize("consistency", ["leader", "linearizable"])
def test_followers_return_every_row_that_was_acknowledged(site, consistency):
    site.lead(site.nodes[0])
    before = scans(site)
    for writer, reader in itertools.product(site.nodes, repeat=2):
        rows = write(writer, 1)
        assert count(reader, consistency=consistency) == rows
    assert all(now > then for now, then in zip(scans(site), before))


@contextlib.contextmanager
def frozen(_, node):
    node.freeze()
    try:
        yield
    finally:
        node.thaw()


@contextlib.contextmanager
def lagging(site, node):
    site.disks.set(node, sync_ms=1000)
    try:
        yield
    finally:
        site.disks.set(node)


@pytest.mark.parametrize("fault", [frozen, lagging])
def test_the_leader_scans_for_a_follower_that_fails(site, fault):
    _, asked, follower = site.nodes

    def falls_back():  # If the leader notices the fault before the query, it does not delegate.
        wait_shares(site, lambda: count(asked), [1, 2, 1])
        before = asked.metric("millrace_scan_fallbacks_total")
        with fault(site, follower):
            rows = write(asked, 1)
            assert count(asked) == rows
        return asked.metric("millrace_scan_fallbacks_total") > before

    wait_until(falls_back, "no scan has returned to the leader")


@pytest.mark.parametrize("read_ms", [HANGS, pytest.param(200, marks=pytest.mark.extra)])
def test_queries_succeed_on_every_node_while_the_reads_of_a_follower_are_late(site, read_ms):
    follower = site.nodes[2]
    rows = write(site.nodes[0], 1)
    must(site.run("delete", "--table", "m", "--where", "id=none", "--yes"))  # This seals the shards.
    wait_until(lambda: total(site, "segment_rows") == [rows] * 3, "the rows are not sealed")

    def falls_back(node):
        before = node.metric("millrace_scan_fallbacks_total")
        assert count(node, LARGE + " WHERE f0 > 0") == rows
        return node.metric("millrace_scan_fallbacks_total") > before

    def is_named():
        falls_back(site.nodes[0])
        return f"node {follower.number} scans" in [problem["subject"] for problem in follower.status()["problems"]]

    site.disks.set(follower, read_ms=read_ms)
    try:
        for node in site.nodes:  # The follower itself must not wait for the scan that it has canceled.
            wait_until(lambda: falls_back(node), "no scan has gone to the leader")
        if read_ms != HANGS:  # This takes three losses, with pauses between them.
            wait_until(is_named, "the status does not name the follower")
    finally:
        site.disks.set(follower)
