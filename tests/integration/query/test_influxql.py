"""/query: InfluxDB's responses, retention policies at every node, and databases that only look like policies."""
import concurrent.futures
import contextlib
import http.client
import json

import pytest

from harness import TIMEOUT, wait_until
from harness.influxql import Case, send
from query.influxql_oracle import GOLDEN


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(shards=1).start()


def run_query(node, q):
    """The result of the last statement."""
    status, body = send(node.http, Case(q)).split(" ", 1)
    assert status == "200", body
    return json.loads(body.replace("_,_,", ""))["results"][-1]


def names(node, q):
    return [row[0] for row in run_query(node, q)["series"][0].get("values", [])]


def write(node, path, value):
    wait_until(lambda: node.post(path, f"m v={value}i {value}".encode())[0] == 204, f"{path} is refused")


def values(site, database):
    result = site.run("query", "--db", database, "--table", "m", "--format", "csv")
    assert result.returncode == 0, result
    return [int(line.split(",")[-1]) for line in result.stdout.splitlines()[1:]]


def test_responses_are_those_of_influxdb_or_differ_for_a_reason(make_cluster):
    cluster = make_cluster(nodes=1, shards=1)
    cluster.start()
    for row in map(json.loads, GOLDEN.read_text().splitlines()):
        case = Case(*(row[field] for field in Case._fields))
        assert send(cluster.nodes[0].http, case) == row["millrace" if case.why else "influxdb"], case


def test_many_make_one_policy_at_once_and_its_rows_stay_apart(site):
    q = "CREATE DATABASE a; CREATE RETENTION POLICY r ON a DURATION INF REPLICATION 1"
    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        assert list(pool.map(lambda node: run_query(node, q), site.nodes * 3)) == [{"statement_id": 1}] * 9
    paths = ["/write?db=a&rp=r", "/api/v2/write?bucket=a%2Fr", "/api/v3/write_lp?db=a/r&precision=nanosecond",
             "/write?db=a&rp=autogen", "/write?db=a&rp=default", "/api/v2/write?bucket=a/default"]
    for value, path in enumerate(paths):
        write(site.nodes[value % 3], path, value)
    assert (values(site, "a/r"), values(site, "a")) == ([0, 1, 2], [3, 4, 5])


def test_a_node_that_has_missed_the_policy_does_not_write_to_the_database(site):
    late = next(node for node in site.nodes if node.status()["meta_leader"] != node.number)
    other = site.nodes[late.number % 3]
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", late.http, timeout=TIMEOUT)) as connection:
        write(late, "/write?db=b&rp=default", 1)
        connection.connect()
        late.freeze()
        try:
            assert "error" not in run_query(other, 'CREATE RETENTION POLICY "default" ON b DURATION INF')
            connection.request("POST", "/write?db=b&rp=default", b"m v=2i 2")
        finally:
            late.thaw()
        if connection.getresponse().status != 204:
            write(late, "/write?db=b&rp=default", 2)
    assert (values(site, "b"), values(site, "b/default")) == ([1], [2])


def test_a_database_with_a_slash_stays_listed_and_outlives_its_namesake(site):
    node = site.nodes[0]
    write(node, "/write?db=c/north", 1)
    run_query(node, "CREATE DATABASE c; CREATE RETENTION POLICY r ON c DURATION 1d")
    assert names(node, "SHOW RETENTION POLICIES ON c") == ["autogen", "north", "r"]
    # It is listed as a policy because writes and queries that name this policy reach it.
    write(node, "/write?db=c&rp=north", 3)
    assert names(node, "SELECT v FROM c.north.m") == names(node, 'SELECT v FROM "c/north"..m')
    assert (values(site, "c"), values(site, "c/north")) == ([], [1, 3])
    assert [name for name in names(node, "SHOW DATABASES") if name[0] == "c"] == ["c/north", "c"]
    assert "was not created as a retention policy" in run_query(node, "DROP RETENTION POLICY north ON c")["error"]
    assert "c/north" in run_query(node, "DROP DATABASE c")["messages"][0]["text"]
    assert [name for name in names(node, "SHOW DATABASES") if name[0] == "c"] == ["c/north"]
    write(node, "/api/v2/write?bucket=c/north", 2)
    assert values(site, "c/north") == [1, 2, 3]


def test_windows_reach_the_future_if_the_condition_has_any_upper_bound(site):
    run_query(site.nodes[0], "CREATE DATABASE ahead")
    write(site.nodes[0], "/write?db=ahead", 4102444800 * 10**9)
    q = "SELECT count(v) FROM ahead..m WHERE time >= 0 {} GROUP BY time(520w) fill(none)"
    assert "series" not in run_query(site.nodes[0], q.format(""))
    for end in (2**63 - 2, 2**63 - 1):
        found = run_query(site.nodes[0], q.format(f"AND time < {end}"))
        assert [row[1] for row in found["series"][0]["values"]] == [1]
