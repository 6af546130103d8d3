"""All queries of one statement see the same rows of each shard, whatever happens to the shard meanwhile."""
import contextlib
import http.client
import itertools
import json
import socket
import threading
import urllib.parse

import pytest
from harness.influxql import results, write
from harness.waiting import TIMEOUT, past_elections, wait_until

SECOND = 10**9
SERIES = 12


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(shards=3).start()


def rows_of(node, database, q):
    result, = results(node, database, q)
    assert "error" not in result, result
    return [row for series in result.get("series", []) for row in series["values"]]


@contextlib.contextmanager
def changing(site, database):
    """Insert, overwrite and delete rows all the time. In each row, `w` is twice `v`. A delete also seals."""
    done, errors = threading.Event(), []

    def put(turn):
        write(site.nodes[turn % 3].http, database,
              [f"m,id={i} v={turn}i,w={2 * turn}i {turn % 40 * SECOND}" for i in range(SERIES)])

    def change():
        try:
            for turn in itertools.takewhile(lambda _: not done.is_set(), itertools.count(2)):
                put(turn)
                if turn % 10 == 0:
                    results(site.nodes[0], database, f"DELETE FROM m WHERE time = {(turn - 5) % 40}s")
        except Exception as error:
            errors.append(error)

    put(1)
    thread = threading.Thread(target=change)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert not errors


def sample(read, count=15):
    """Results of `read`, until so many of them differ: the rows did change between the statements."""
    found = set()
    wait_until(lambda: found.add(read()) or len(found) >= count, lambda: found, pause_max=0.01)
    return found


@pytest.mark.parametrize("q", [
    "SELECT sum(v), mean(w) * count(v) FROM m",
    "SELECT max(v), percentile(w, 100) FROM m",
    "SELECT sum(a), sum(b) FROM (SELECT sum(v) AS a FROM m), (SELECT sum(w) AS b FROM m)",
], ids=["functions", "raw rows", "subqueries"])
def test_aggregates_agree(site, q):
    with changing(site, "agree"):
        for once, twice in sample(lambda: tuple(rows_of(site.nodes[1], "agree", q)[0][1:])):
            assert twice == pytest.approx(2 * once, abs=1e-6)


def test_select_into_stores_aggregates_that_agree(site):
    def read():
        rows_of(site.nodes[1], "copies", "SELECT sum(v) AS a, mean(w) * count(v) AS b INTO total FROM m")
        return tuple(rows_of(site.nodes[1], "copies", "SELECT a, b FROM total")[0][1:])

    with changing(site, "copies"):
        for once, twice in sample(read):
            assert twice == pytest.approx(2 * once, abs=1e-6)


def test_a_continuous_query_stores_aggregates_that_agree(site):
    def read():
        return tuple(tuple(row[1:]) for row in rows_of(site.nodes[1], "rolled", "SELECT a, b FROM total"))

    with changing(site, "rolled"):
        rows_of(site.nodes[0], "rolled",
                "CREATE CONTINUOUS QUERY q ON rolled RESAMPLE EVERY 1s BEGIN "
                "SELECT sum(v) AS a, mean(w) * count(v) AS b INTO total FROM m GROUP BY time(1m) END")
        for rows in sample(read, 4):
            assert all(twice == pytest.approx(2 * once, abs=1e-6) for once, twice in rows)
    rows_of(site.nodes[0], "rolled", "DROP CONTINUOUS QUERY q ON rolled")


def test_promql_operands_agree(site):
    def read():
        query = ('label_replace(sum(sum_over_time(m_v[1h])), "of", "v", "", "") or '
                 'label_replace(sum(sum_over_time(m_w[1h])), "of", "w", "", "")')
        path = "/api/v1/query?" + urllib.parse.urlencode({"db": "operands", "time": 60, "query": query})
        status, body = past_elections(lambda: site.nodes[2].get(path, site.nodes[2].http))
        assert status == 200, body
        found = {series["metric"]["of"]: float(series["value"][1]) for series in json.loads(body)["data"]["result"]}
        return found["v"], found["w"]

    with changing(site, "operands"):
        for once, twice in sample(read):
            assert twice == 2 * once


@pytest.mark.parametrize("path, parameters, expected", [
    ("/query", {"q": "SELECT sum(v), count(v) FROM m"}, ",7.0,1]"),
    ("/query", {"q": "SELECT sum(v), count(v) INTO total FROM m; SELECT sum, count FROM total"}, ",7.0,1]"),
    ("/api/v1/query", {"query": "m_v * m_v", "time": 1}, '"49"'),
], ids=["influxql", "into", "promql"])
def test_a_statement_restarts_if_its_snapshot_is_lost(make_cluster, path, parameters, expected):
    node, = make_cluster(nodes=1, shards=1, environment={"MILLRACE_FAULT": "history.acquire:fail:2"}).start().nodes
    node.write("/write?db=again", "m v=7 0")
    status, body = node.post(f"{path}?db=again&{urllib.parse.urlencode(parameters)}", b"")
    assert status == 200 and expected in body, body
    assert node.metric("millrace_snapshot_lost_total") == 1


# ---- Statements that are paused by a slow client ----

# The windows of the first table fill all socket buffers, so the second one is queried only when the client reads on.
# Their fields have different types, because tables that are alike are read with one query.
COLUMNS = ", ".join(f"max(v) + {i}.123456789012 AS c{i}" for i in range(8))
PAUSING = f"SELECT {COLUMNS} FROM a, b WHERE time >= 0 AND time < 80000s GROUP BY time(1s) fill(0)"


@contextlib.contextmanager
def paused(node, database, q=PAUSING):
    """Start a statement, and give its unread response."""
    write(node.http, database, [line for i in range(SERIES) for line in (f"a,id={i} v=1000i 0", f"b,id={i} v=1000 0")])
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT)) as connection:
        connection.sock = socket.socket()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        connection.sock.settimeout(TIMEOUT)
        connection.sock.connect(("127.0.0.1", node.http))
        connection.request("GET", "/query?" + urllib.parse.urlencode({"db": database, "q": q, "epoch": "s"}))
        with contextlib.closing(connection.getresponse()) as response:
            assert response.status == 200
            yield response


def retained(site):
    return sum(node.metric("millrace_snapshot_retained") for node in site.nodes if node.is_up())


def first_values(response):
    return [int(series["values"][0][1]) for series in json.load(response)["results"][0]["series"]]


def test_a_paused_statement_does_not_see_a_delete(site):
    with paused(site.nodes[0], "slow") as response:
        results(site.nodes[0], "slow", "DELETE FROM b WHERE time = 0")
        assert retained(site) > 0
        assert first_values(response) == [1000, 1000]


@pytest.mark.parametrize("prefix, expected", [("WITH SNAPSHOT", 1000), ("", 2000)])
def test_statements_share_a_snapshot_on_request(site, prefix, expected):
    database = f"shared{expected}"
    q = f"{prefix} {PAUSING.replace('a, b', 'a')}; SELECT v FROM b; SELECT max(v) FROM b"
    with paused(site.nodes[0], database, q) as response:
        write(site.nodes[0].http, database, [f"b,id={i} v=2000 0" for i in range(SERIES)])
        results(site.nodes[0], database, "DELETE FROM b WHERE time = 5s")
        _, rows, highest = (result["series"][0]["values"] for result in json.load(response)["results"])
    assert rows == [[0, expected]] * SERIES and highest == [[0, expected]]


def test_a_client_that_vanishes_leaves_no_snapshot(site):
    with paused(site.nodes[0], "vanishes"):
        results(site.nodes[0], "vanishes", "DELETE FROM b WHERE time = 0")
        assert retained(site) > 0
    wait_until(lambda: retained(site) == 0, "a snapshot stays")


@pytest.mark.parametrize("seals", [False, True])
def test_a_lost_node_is_replaced_or_the_statement_fails(make_cluster, seals):
    site = make_cluster(shards=1).start()
    leader = site.wait_leader()
    other = next(node for node in site.nodes if node is not leader)
    with paused(other, "lost") as response:
        leader.kill()
        other.write("/write?db=lost", "b,id=0 v=2000 0")
        if not seals:
            assert first_values(response) == [1000, 1000]
            return
        results(other, "lost", "DELETE FROM b WHERE time = 5s")
        site.wait_equal()
        with pytest.raises(http.client.IncompleteRead) as cut:
            response.read()
        assert b"no longer available" in cut.value.partial
        assert other.metric("millrace_snapshot_lost_total") == 1


def test_a_repacked_head_shows_overwrites_and_deletes(site):
    node, query = site.nodes[0], "SELECT count(v), sum(v) FROM m"

    def repacked():
        return [one.metric("millrace_memory_repacked_bytes") for one in site.nodes]

    before = repacked()
    write(node.http, "repacked", [f"m v=1i {tick * SECOND}" for tick in range(20_000)])
    wait_until(lambda: all(now != then for now, then in zip(repacked(), before)), "a repack on each node")
    write(node.http, "repacked", ["m v=5i 0"])
    assert rows_of(node, "repacked", query)[0][1:] == [20_000, 20_004]
    results(node, "repacked", "DELETE FROM m WHERE time >= 10s")
    assert rows_of(node, "repacked", query)[0][1:] == [10, 14]
    wait_until(lambda: not any(repacked()), "the seal to drop the copies")
