"""Small queries stay on the workers, and anything that may take long leaves them. The tests count thread hops."""
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import urllib.parse

import pytest

from harness import TIMEOUT, wait_until
from harness.influxql import Case, last_column, send
from harness.tls import Pki, configure, settings, uri

SENSORS, ROWS = 12, 288
DAY = "time >= 0 AND time < 1d"
PANEL = f"SELECT mean(v) FROM t WHERE id = 's7' AND {DAY} GROUP BY time(5m), id"


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster().start()
    cluster.nodes[0].write("/write?db=d&precision=s", "".join(
        f"t,id=s{sensor} v={sensor * 1000 + row} {row * 300}\n" for sensor in range(SENSORS) for row in range(ROWS)))
    cluster.nodes[0].write("/write?db=d", f"wide {','.join(f'f{i}=1' for i in range(1024))} 0")
    return cluster


def hops(site, q):
    """The values of a query, the steps that query threads took for it, and its scans on all nodes."""
    def counts():
        return [sum(node.metric(name) for node in site.nodes)
                for name in ("millrace_query_thread_steps_total", "millrace_scan_ended_total")]

    before = counts()
    values = last_column(site.nodes[0], "d", q)
    return values, *(after - earlier for after, earlier in zip(counts(), before))


def expect_hops(site, q, *expected):
    """An election makes a node repeat a request, so the counts of a single attempt may be higher."""
    wait_until(lambda: hops(site, q) == expected, lambda: f"{q}: {hops(site, q)[1:]}")


@pytest.mark.parametrize("condition", ["= 's7'", "=~ /^s7$/"])
def test_a_panel_takes_one_scan_and_no_query_thread(site, condition):
    expect_hops(site, PANEL.replace("= 's7'", condition), list(range(7000, 7000 + ROWS)), 0, 1)


def test_a_small_subquery_takes_no_query_thread(site):
    wait_until(lambda: hops(site, f"SELECT max(mean) FROM ({PANEL})")[:2] == ([7000 + ROWS - 1], 0), "it takes one")


def test_no_worker_keeps_the_type_of_a_dropped_field(site):
    """Each query has a connection of its own, and so meets any worker."""
    node = site.nodes[0]
    for literal, value in ('"a"', "a"), ("1.5", 1.5), ("true", True):
        node.write("/write?db=d", f"retyped v={literal} 0")
        for _ in range(8):
            assert last_column(node, "d", "SELECT last(v) FROM retyped") == [value]
        assert send(node.http, Case("DROP MEASUREMENT retyped", url="db=d")).startswith("200")


@pytest.fixture(scope="module")
def home(site):
    site.nodes[0].write("/write?db=home", "".join(f"{table},id=s{number} v={number} 0\n"
                                                  for number, table in enumerate("abcd")))
    return site.nodes[0]


@pytest.mark.parametrize("path, expected", [
    ("/query?db=home&q=SELECT+sum(v)+FROM+/.*/+WHERE+id='s2'",
     {"results": [{"statement_id": 0, "series": [
         {"name": "c", "columns": ["time", "sum"], "values": [["1970-01-01T00:00:00Z", 2]]}]}]}),
    ("/prometheus/home/api/v1/label/id/values?match[]=b_v&start=0&end=1", {"status": "success", "data": ["s1"]}),
    ("/prometheus/home/api/v1/series?match[]=b_v&start=0&end=1",
     {"status": "success", "data": [{"__name__": "b_v", "id": "s1"}]}),
    ("/prometheus/home/api/v1/label/id/values?match[]=b_v%7Bid%3D~%22.*1.*%22%7D&start=0&end=1",
     {"status": "success", "data": ["s1"]}),
    ("/query?db=home&q=SHOW+TAG+VALUES+WITH+KEY=id+WHERE+id=~/2/",
     {"results": [{"statement_id": 0, "series": [
         {"name": "c", "columns": ["key", "value"], "values": [["id", "s2"]]}]}]}),
], ids=["any table", "label values", "series", "label values by a fragment", "tag values by a fragment"])
def test_a_short_list_takes_no_query_thread(home, path, expected):
    def steps():
        before = home.metric("millrace_query_thread_steps_total")
        status, body = home.get(path, home.http)
        assert (status, json.loads(body)) == (200, expected)
        return home.metric("millrace_query_thread_steps_total") - before

    wait_until(lambda: steps() == 0, "it takes a query thread")


def test_a_long_list_takes_a_query_thread(site):
    node = site.nodes[0]
    node.write("/write?db=fleet", "".join(f"t,id=s{number} v=1 0\n" for number in range(3000)))
    before = node.metric("millrace_query_thread_steps_total")
    _, body = node.get("/prometheus/fleet/api/v1/label/id/values?match[]=t_v&start=0&end=1", node.http)
    assert len(json.loads(body)["data"]) == 3000
    assert node.metric("millrace_query_thread_steps_total") > before


def test_a_series_that_appears_in_another_shard_is_found_at_once(site):
    for count in range(1, 9):
        site.nodes[1].write("/write?db=d", f"growing,id=a,part=p{count} v=1 0")
        assert last_column(site.nodes[count % 3], "d", "SELECT count(v) FROM growing WHERE id = 'a'") == [count]


def test_an_unknown_sensor_takes_no_scan(site):
    expect_hops(site, PANEL.replace("s7", "none"), [], 0, 0)


def test_raw_rows_of_one_sensor_take_one_scan_and_no_query_thread(site):
    expect_hops(site, "SELECT v FROM t WHERE id = 's7' LIMIT 2", [7000, 7001], 0, 1)


@pytest.mark.parametrize("q", [
    pytest.param(PANEL.replace("5m", "10s"), id="many filled windows"),
    pytest.param(PANEL.replace("id = 's7' AND ", ""), id="many points"),
    pytest.param(PANEL.replace("= 's7'", "=~ /[7]/"), id="regular expression"),
    pytest.param(PANEL.replace("mean(v)", "mean(v) / 2").replace("= 's7'", "=~ /[7]/ AND v / 2 > 0"),
                 id="regular expression between divisions"),
    pytest.param(PANEL.replace("= 's7'", "=~ /^(s7|s8)$/ AND id !~ /^s8+$/"), id="regular expression after a set"),
    pytest.param(PANEL.replace("mean(v)", "mean(/^v$/)"), id="set of fields"),
    pytest.param(PANEL.replace("mean(v)", "mean(*)"), id="wildcard"),
    pytest.param(PANEL.replace("mean(v)", "median(v)"), id="aggregate over raw rows"),
    pytest.param(PANEL.replace("mean(v)", "mean(v), moving_average(mean(v), 2000)"), id="long moving average"),
    pytest.param(PANEL.replace("SELECT", "SELECT" + " " * 1024), id="long text"),
    pytest.param(PANEL + " tz('UTC')", id="time zone"),
    pytest.param("SELECT median(v) FROM (SELECT v FROM t)", id="large subquery"),
    pytest.param("SELECT v, 2 * v, 3 * v FROM t", id="many raw rows"),
    pytest.param("SELECT mean(f7) FROM wide", id="many fields"),
])
def test_steps_that_may_take_long_run_on_a_query_thread(site, q):
    values, steps, _ = hops(site, q)
    assert values and steps > 0


def promql_steps(site, expression, step):
    """The steps that query threads take for a day of an expression, or for its end if `step` is 0."""
    node, form = site.nodes[0], {"query": expression, "time": 86100, "start": 0, "end": 86100, "step": step}
    before = node.metric("millrace_query_thread_steps_total")
    status, body = node.get(f"/prometheus/d/api/v1/query{'_range' * (step > 0)}?{urllib.parse.urlencode(form)}",
                            node.http)
    assert status == 200 and json.loads(body)["data"]["result"], body
    return node.metric("millrace_query_thread_steps_total") - before


@pytest.mark.parametrize("expression, step", [
    ('t_v{id="s7"}', 0), ("t_v", 0), ('2 * sum(increase(t_v{id=~"s7|s8"}[1h]))', 300)])
def test_a_small_expression_takes_no_query_thread(site, expression, step):
    wait_until(lambda: promql_steps(site, expression, step) == 0, "it takes a query thread")


@pytest.mark.parametrize("expression, step", [
    pytest.param("t_v", 300, id="many series"),
    pytest.param("vector(1)", 10, id="many steps"),
    pytest.param(" or ".join(['t_v{id="s7"}'] * 7), 300, id="many loads"),
    pytest.param("+".join(["time()"] * 9), 0, id="many operators"),
    pytest.param('t_v{id=~"s[7]"}', 0, id="regular expression"),
    pytest.param('t_v{id="s7"}[1d]', 0, id="raw samples"),
    pytest.param("sum_over_time(vector(1)[1d:1s])", 0, id="subquery"),
    pytest.param('count_values("v", t_v{id="s7"})', 300, id="count_values"),
    pytest.param('label_replace(vector(1), "a", "b", "c", "")', 0, id="label_replace"),
])
def test_an_expression_that_may_take_long_takes_a_query_thread(site, expression, step):
    assert promql_steps(site, expression, step) > 0


def bytes_read_by_worker_1(node):
    task, = (task for task in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*")
             if (task / "io").exists() and (task / "comm").read_text() == "worker-1\n")
    return int((task / "io").read_text().split()[1])


def is_on_worker_1(node, connection, kind):
    """Send a request with a long header, and see who reads it."""
    before, padding = bytes_read_by_worker_1(node), {"X-Padding": "x" * 8000}
    if kind == "query":
        connection.request("GET", "/query?db=d&q=SELECT+last(v)+FROM+t", headers=padding)
        assert json.load(connection.getresponse())["results"][0]["series"][0]["values"][0][1] == 1.5
    else:
        connection.request("POST", "/write?db=d&precision=s", "t v=1.5 1\n" * (1 if kind == "write" else 500), padding)
        response = connection.getresponse()
        assert (response.status, response.read()) == (204, b"")
    return bytes_read_by_worker_1(node) - before > 8000


@pytest.mark.parametrize("kind, certificate", [("query", "client"), ("write", None)])
def test_only_a_lone_client_moves_to_the_worker_of_the_shards(make_cluster, tmp_path, kind, certificate):
    def connect_to_worker_1():
        while True:
            connection = resources.enter_context(contextlib.closing(
                http.client.HTTPSConnection("127.0.0.1", node.http, timeout=TIMEOUT, context=pki.context(certificate))
                if certificate else http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT)))
            if is_on_worker_1(node, connection, kind):
                return connection

    site, pki = make_cluster(nodes=1), Pki(tmp_path / "pki")
    node = site.nodes[0]
    pki.node(1)
    pki.leaf("client", uri("client/panel"))
    configure(node, settings(pki, node, "accept"))
    site.start()
    node.write("/write?db=d", "t v=1.5 0")
    with contextlib.ExitStack() as resources:
        one, other = connect_to_worker_1(), connect_to_worker_1()
        assert all(is_on_worker_1(node, connection, kind) for connection in [one, other] * 20)
        assert all(is_on_worker_1(node, other, "large write") for _ in range(20))
        assert [is_on_worker_1(node, one, kind) for _ in range(20)] == [True] * 16 + [False] * 4
        assert not is_on_worker_1(node, one, "query") and not is_on_worker_1(node, one, "write")
        assert node.stop() == 0


def test_simultaneous_panels_get_their_own_values(site):
    def draw(sensor):
        return last_column(site.nodes[0], "d", PANEL.replace("s7", f"s{sensor}"))

    sensors = list(range(SENSORS)) * 8
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        assert list(pool.map(draw, sensors)) == [list(range(1000 * sensor, 1000 * sensor + ROWS)) for sensor in sensors]
