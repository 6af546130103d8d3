"""Regular expressions as dashboards send them, on nodes with little memory."""
import json
import urllib.parse

import pytest

from harness import prometheus_wire as wire, wait_until

HOSTS = [f"web-{i:05}.plant-7.example.com" for i in range(10100)]
CHOSEN = HOSTS[:10000]


def any_of(hosts):
    """As Grafana writes a variable with several values."""
    return "(" + "|".join(hosts).replace(".", r"\.") + ")"


def write(node, hosts):
    lines = "".join(f"cpu,host={host} value=1 1000000\n" for host in hosts).encode()
    wait_until(lambda: node.post("/write?db=d", lines)[0] == 204, "the rows are refused")


def run_query(node, q, method="POST"):
    """The rows, or the error."""
    form = urllib.parse.urlencode({"q": q, "db": "d", "epoch": "ns"})
    _, text = node.get(f"/query?{form}", node.http) if method == "GET" else node.post("/query", form.encode())
    body = json.loads(text)
    result = body.get("results", [body])[0]
    return result.get("error") or result["series"][0]["values"]


@pytest.fixture(scope="module")
def node(make_shared_cluster):
    cluster = make_shared_cluster(shards=3, settings="memory: {limit: 64MiB}\n").start()
    write(cluster.nodes[0], HOSTS)
    return cluster.nodes[1]


@pytest.mark.parametrize("method", ["GET", "POST"])
def test_all_of_ten_thousand_hosts_in_influxql(node, method):
    chosen = f"host =~ /^{any_of(CHOSEN)}$/"
    assert run_query(node, f"SELECT count(value) FROM cpu WHERE {chosen}", method) == [[0, 10000]]
    assert run_query(node, f"SELECT count(value) FROM cpu WHERE {chosen} OR value > 1", method) == [[0, 10000]]
    assert run_query(node, f"SELECT count(value) FROM cpu WHERE {chosen.replace('=~', '!~')}", method) == [[0, 100]]
    assert run_query(node, f"SHOW TAG VALUES WITH KEY = host WHERE {chosen}", method) == [
        ["host", host] for host in CHOSEN]
    assert len(run_query(node, f"SHOW SERIES WHERE {chosen}", method)) == 10000


def test_all_of_ten_thousand_hosts_in_remote_read(node):
    message = wire.read_message([[("__name__", "=", "cpu"), ("host", "=~", any_of(CHOSEN))]], streamed=True)
    series, = wire.results(wire.send(node.http, "/api/v1/read?db=d", wire.pack(message)))
    assert [dict(labels)["host"] for labels, _ in series] == CHOSEN


def test_a_list_over_the_limit_gets_advice_that_works(node):
    for pattern in (f"^{any_of(HOSTS * 2)}$", any_of(CHOSEN)):
        assert "custom All value to .*" in run_query(node, f"SELECT count(value) FROM cpu WHERE host =~ /{pattern}/")
    assert run_query(node, "SELECT count(value) FROM cpu WHERE host =~ /^.*$/") == [[0, len(HOSTS)]]


def test_the_syntax_of_go_and_of_perl(node):
    assert run_query(node, r"SELECT count(value) FROM cpu WHERE host =~ /^[\w-.]+$/") == [[0, len(HOSTS)]]
    assert run_query(node, "SELECT count(value) FROM cpu WHERE host =~ /^(?!web-0)/") == [[0, 100]]
    message = wire.read_message([[("__name__", "=", "cpu"), ("host", "=~", r"web-10000[\w-.]+")]], streamed=False)
    assert len(wire.results(wire.send(node.http, "/api/v1/read?db=d", wire.pack(message)))[0]) == 1
