"""Small queries stay on the workers, and anything that may take long leaves them. The tests count thread hops."""
import concurrent.futures
import json

import pytest

from harness import wait_until
from harness.influxql import Case, last_column, send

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
    pytest.param("SELECT v FROM t", id="many raw rows"),
    pytest.param("SELECT mean(f7) FROM wide", id="many fields"),
])
def test_steps_that_may_take_long_run_on_a_query_thread(site, q):
    values, steps, _ = hops(site, q)
    assert values and steps > 0


def test_simultaneous_panels_get_their_own_values(site):
    def draw(sensor):
        return last_column(site.nodes[0], "d", PANEL.replace("s7", f"s{sensor}"))

    sensors = list(range(SENSORS)) * 8
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        assert list(pool.map(draw, sensors)) == [list(range(1000 * sensor, 1000 * sensor + ROWS)) for sensor in sensors]
