"""Own and converted names through each route of the Prometheus API, and in rules.

tests/unit/node/query/promql/load/test_promql_spelling.c has the operators."""
import json
import time
import urllib.parse

import pytest

from harness import prometheus_wire as wire, wait_until
from harness.rules import active, api

pytestmark = pytest.mark.default_election_timeout

ROWS = ["oven,车间=a,设备=1 温度=250,湿度=12", "net-io,if.name=a rx=1", "net-io,if.name=b rx=2", "a_b c=1", "a b_c=2"]
RULES = """
groups:
  - name: ovens
    rules:
      - {alert: Ambiguous, expr: oven___ > 300}
      - alert: Hot
        expr: '{"oven_温度"} > 200'
        annotations: {text: '{{ $labels.设备 }} has {{ with query `{"oven_湿度"}` }}{{ . | first | value }}{{ end }}%'}
      - {alert: Unrouted, expr: vector(1), labels: {severity: '{{ query "none" | first | value }}'}}
"""


def write(node, database, rows):
    """A little in the past, so that the rows are within every lookback."""
    node.write(f"/write?db={database}", "\n".join(f"{row} {time.time_ns() - 10**9}" for row in rows))


@pytest.fixture(scope="module")
def node(make_shared_cluster, tmp_path_factory):
    rules = tmp_path_factory.mktemp("rules") / "ovens.yml"
    rules.write_text(RULES, encoding="utf-8")
    site = make_shared_cluster(nodes=1, shards=2, settings=f'rules: {{files: ["{rules}"], interval: 200ms}}\n').start()
    for database in "default", "plant":
        write(site.nodes[0], database, ROWS)
    return site.nodes[0]


def results(node, query):
    return [(each["metric"], each["value"][1]) for each in api(node, "query", db="plant", query=query)["result"]]


def test_lists_have_both_names_but_no_converted_one_that_fields_share(node):
    names = ["a_b_c", "net-io_rx", "net_io_rx", "oven_温度", "oven_湿度"]
    assert api(node, "label/__name__/values", db="plant") == names
    metadata = api(node, "metadata", db="plant")
    assert list(metadata) == names
    assert [each["help"] for each in metadata["a_b_c"]] == ["Field c of table a_b.", "Field b_c of table a."]
    assert api(node, "metadata", db="plant", metric="oven_湿度") == {"oven_湿度": metadata["oven_湿度"]}
    assert api(node, "labels", db="plant") == ["__", "__name__", "if.name", "if_name", "设备", "车间"]
    match = {"db": "plant", "match[]": '{"oven_温度"}'}
    assert api(node, "labels", **match) == ["__name__", "设备", "车间"]
    assert api(node, f"label/{urllib.parse.quote('设备')}/values", **match) == ["1"]
    assert api(node, "label/U__if_2e_name/values", db="plant") == ["a", "b"]
    assert api(node, "series", **match) == [{"__name__": "oven_温度", "车间": "a", "设备": "1"}]


def test_federation_and_remote_read_keep_fields_apart(node):
    def federate(selector, **headers):
        body = wire.send(node.http, "/federate?" + urllib.parse.urlencode({"db": "plant", "match[]": selector}), None,
                         headers).body
        return [line.rsplit(" ", 1)[0] for line in body.decode().splitlines() if not line.startswith("#")]

    def read(matcher, **headers):
        body = wire.pack(wire.read_message([[matcher]], False))
        response = wire.send(node.http, "/api/v1/read?db=plant", body, headers)
        return [dict(labels) for labels, _ in wire.results(response)[0]]

    quoted = {"Accept": "text/plain;version=1.0.0;escaping=allow-utf-8"}
    assert federate('{"oven_温度"}', **quoted) == ['{"oven_温度","设备"="1","车间"="a",instance=""} 250']
    node.write("/write?db=remote", f"oven.temp,hall.name=a value=7 {time.time_ns() - 10**9}")
    assert b'{"oven.temp","hall.name"="a",instance=""} 7' in wire.send(
        node.http, "/federate?" + urllib.parse.urlencode({"db": "remote", "match[]": '{"hall.name"="a"}'}), None,
        quoted).body
    assert federate('{if_name="a"}', **quoted) == ['net_io_rx{if_name="a",instance=""} 1']
    assert federate('{__name__=~"oven.*"}') == ['U__oven___6e29__5ea6_{__="1",___="a",instance=""} 250',
                                                'U__oven___6e7f__5ea6_{__="1",___="a",instance=""} 12']
    assert read(("__name__", "=", "oven_湿度")) == [{"__name__": "oven_湿度", "车间": "a", "设备": "1"}]
    assert [each["__name__"] for each in read(("车间", "=", "a"))] == ["oven_温度", "oven_湿度"]
    assert len(read(("车间", "=", "a"), **{"User-Agent": "Prometheus/2.42.0"})) == 2
    assert "a_b_c is field" in node.get("/federate?db=plant&match[]=a_b_c", node.http)[1]


def test_federation_keeps_tables_of_values_apart(node):
    def names(*selectors):
        url = "/federate?" + urllib.parse.urlencode({"db": "values", "match[]": selectors}, True)
        return [line.split()[2] for line in node.get(url, node.http)[1].splitlines() if line.startswith("# TYPE")]

    write(node, "values", ["温 value=1", "湿 value=2"])
    assert names('{"温"}') == ["_"]
    assert names('{"温"}', '{"湿"}') == names('{__name__=~"温|湿"}') == ["U___6e29_", "U___6e7f_"]


def test_federation_and_remote_read_refuse_two_tags_that_become_one_label(node):
    def federate(selector):
        return node.get("/federate?" + urllib.parse.urlencode({"db": "tags", "match[]": selector}), node.http)

    write(node, "tags", ["apart,车间=a,设备=1 v=1", "apart,车间=b,设备=1 v=1", "two,a.b=1 v=1", "two,a-b=1 v=2"])
    assert federate("apart_v")[0] == 200
    status, text = federate("two_v")
    assert status == 400 and "two tags would be sent as one label" in text and 'another tag of "two"' in text, text
    message = wire.pack(wire.read_message([[("__name__", "=", "two_v")]], False))
    response = wire.send(node.http, "/api/v1/read?db=tags", message, {})
    assert response.status == 400 and b"two tags would be sent as one label" in response.body
    status, text = federate('two_v{"a.b"!=""}')
    assert status == 200 and [line.split()[1] for line in text.splitlines() if line[0] != "#"] == ["1"], text


def test_a_converted_name_follows_new_and_dropped_tables(node):
    for table in "x-1", "x.1":
        write(node, "plant", [f"{table} v=1"])
        wait_until(lambda: results(node, "x_1_v") == results(node, f'x_1_v{{__table__="{table}"}}') != [], node.tail)
        statement = urllib.parse.urlencode({"db": "plant", "q": f'DROP MEASUREMENT "{table}"'})
        assert node.post(f"/query?{statement}", b"")[0] == 200
        wait_until(lambda: "x_1_v" not in api(node, "label/__name__/values", db="plant"), node.tail)
        assert len(results(node, "net_io_rx")) == 2


def test_rules_use_own_names_and_report_ambiguous_ones_and_failed_labels(node):
    def rule(name):
        return api(node, "rules", **{"rule_name[]": name})["groups"][0]["rules"][0]

    assert wait_until(lambda: active(node, "Hot"), node.tail)[0]["labels"] == {"alertname": "Hot", "车间": "a", "设备": "1"}
    wait_until(lambda: active(node, "Hot")[0]["annotations"] == {"text": "1 has 12%"}, node.tail)
    assert "several fields" in wait_until(lambda: rule("Ambiguous").get("lastError"), node.tail)
    assert "warnings" not in rule("Hot")
    assert "the template of severity" in wait_until(lambda: rule("Unrouted").get("lastError"), node.tail)
    alert, = active(node, "Unrouted")
    assert alert["labels"] == {"alertname": "Unrouted"} and "severity" in alert["annotations"]["label_error"]


def test_an_alert_fires_although_the_query_of_its_annotation_times_out(make_cluster, tmp_path):
    slow = "max_over_time(quantile_over_time(0.5, vector(time())[10d:1s])[10d:1s])"  # 10^12 operations.
    (tmp_path / "slow.yml").write_text(json.dumps({"groups": [{"name": "g", "rules": [
        {"alert": "Slow", "expr": "vector(1)", "annotations": {"text": '{{ query "%s" }}' % slow}}]}]}))
    node = make_cluster(nodes=1, shards=1, settings=f'rules: {{files: ["{tmp_path}/slow.yml"], interval: 200ms}}\n'
                        "limits: {query_time: 1s}\n").start().nodes[0]
    text = wait_until(lambda: active(node, "Slow"), node.tail)[0]["annotations"]["text"]
    assert "took longer than" in text or "used up its time" in text


def test_health_checks_and_a_database_in_the_body(node):
    for path in "/-/healthy", "/-/ready", "/prometheus/plant/-/healthy":
        wait_until(lambda: node.get(path, node.http)[0] == 200, path)
    assert node.get("/prometheus/plant/metrics", node.http)[0] == 404
    form = {"Content-Type": "application/x-www-form-urlencoded", "Content-Encoding": "identity"}
    for path, body, status in (("query", b"db=plant", 400), ("query?db=plant", b"db=plant", 200),
                               ("labels", b"rp=other", 400), ("query", b"db=default", 200)):
        response = wire.send(node.http, f"/api/v1/{path}", body + b"&query=1", form)
        assert response.status == status
        assert status == 200 or "put it in the URL" in json.loads(response.body)["error"]
