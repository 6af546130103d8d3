"""Queries and rules that name what does not exist, or read no series."""
import json
import time

import pytest

from harness import must, wait_until
from harness.influxql import Case, send
from harness.promql_cases import query
from harness.rules import api


@pytest.fixture(scope="module")
def node(make_shared_cluster):
    node = make_shared_cluster(nodes=1, shards=2).start().nodes[0]
    now = int(time.time())
    node.write("/write?precision=s", f'ovens,hall=a temp=200,state="on" {now}\nsilo level=1 {now - 3600}\n'
                                     f'esp temp="12.5",temp_float=12.5 {now}')
    node.write("/write?db=secret", "recipes sugar=1")
    return node


@pytest.mark.parametrize("statement, expected", [
    ("SELECT * FROM oven", ['database "default" has no table "oven"; did you mean "ovens"?']),
    ("SELECT * FROM ovens, turbine", ['database "default" has no table "turbine"']),
    ("SELECT max(v) FROM (SELECT v FROM SILO)", ['database "default" has no table "SILO"; did you mean "silo"?']),
    ("SELECT * FROM recipe", ['database "default" has no table "recipe"']),
    ("SELECT temp, stat FROM ovens", ['table "ovens" has no field "stat"; did you mean "state"?']),
    ("SELECT mean(tmp) FROM ovens", ['table "ovens" has no field "tmp"; did you mean "temp"?']),
    ("SELECT temp FROM ovens WHERE tmp > 1", ['table "ovens" has no field "tmp"; did you mean "temp"?']),
    ("SELECT levels FROM /o/", ['the tables have no field "levels"; did you mean "level"?']),
    ("SELECT time, hall, temp, level FROM ovens, silo WHERE other = '' AND time > 0", []),
    ("SELECT m FROM (SELECT max(temp) AS m FROM ovens)", []),
    ("SELECT * FROM silo WHERE time > now() - 1m", []),
    ("SELECT * FROM /none/", [])])
def test_influxql_warns_of_unknown_names(node, statement, expected):
    body = send(node.http, Case(f"{statement}; SELECT level FROM silo", url="db=default"), with_own_warnings=True)
    first, second = json.loads(body.split(" ", 1)[1])["results"]
    assert [message["text"] for message in first.get("messages", [])] == expected
    assert "error" not in first and set(second) == {"statement_id", "series"}


EXPRESSIONS = {
    "ovens_temp > 250": None,
    "absent(nothing)": None,
    "absent_over_time(nothing[1m])": None,
    "sum(nothing) or vector(0)": None,
    "nothing or ovens_temp": None,
    "ovens_temp unless nothing": None,
    "last_over_time(silo_level[2h]) > 5": None,
    "silo_level > 5": "silo_level at 1:1 finds no recent samples",
    "ovens_temp{hall='b'}": "ovens_temp at 1:1 finds no recent samples",
    "nothing or sum(silo_level)": "silo_level at 1:16 finds no recent samples",
    "max(oven_temp) > 250": 'no metric is named "oven_temp"; did you mean "ovens_temp"?',
    "silo_level + rate(level[1m])": 'no metric is named "level"; did you mean "silo_level"?',
    "ovens_temp and max_over_time(sugar[5m:1m])": 'no metric is named "sugar"',
    "count(ALERTS{alertname='Never'}) > 5": None,
    "esp_temp > 10": '"esp_temp" is the string field "temp" of table "esp", but PromQL reads only numbers; '
                     'did you mean "esp_temp_float"?'}


def unknown(why):
    return [why] if why and "recent samples" not in why else []


def test_promql_warns_of_unknown_names(node):
    now = time.time()
    for expression, why in EXPRESSIONS.items():
        for form in {"time": now}, {"start": now - 60, "end": now, "step": 30}:
            assert query(node.http, "", expression, **form).get("warnings", []) == unknown(why), expression
    assert 'did you mean "ovens_temp"' in node.run("query", "--promql", "oven_temp").stderr


def test_a_rule_without_series_has_no_data_and_does_not_fail_the_status(node):
    rules = [{"alert": f"R{at}", "expr": expression} for at, expression in enumerate(EXPRESSIONS)]
    rules += [{"record": "hall:temp", "expr": "ovens_temp"}, {"alert": "Recorded", "expr": "hall:temp > 250"}]
    groups = [{"name": "plant", "interval": "1s", "rules": rules},
              {"name": "millrace", "rules": [{"alert": "MillraceRare", "expr": "millrace_rare > 0"}]},
              {"name": "other", "database": "secret", "rules": [{"alert": "Sweet", "expr": "recipes_sugar > 1"}]}]
    stored = node.run("config", "put", "rules/plant.yml", "-", data=json.dumps({"groups": groups}))
    must(stored)
    assert stored.stderr.splitlines() == [f"millrace config: warning: rule R{at}: {text}"
                                          for at, why in enumerate(EXPRESSIONS.values()) for text in unknown(why)]

    def evaluated():
        found = {rule["name"]: rule for group in api(node, "rules")["groups"] for rule in group["rules"]}
        return found and all(rule["health"] == "ok" for rule in found.values()) and found

    found = wait_until(evaluated, node.tail)
    for at, why in enumerate(EXPRESSIONS.values()):
        rule = found.pop(f"R{at}")
        assert (why in rule["noData"] if why else "noData" not in rule) and "warnings" not in rule, rule
    assert not any("noData" in rule for rule in found.values()), found
    must(node.run("status"))
    node.write("/write", "silo level=1")
    wait_until(lambda: "noData" not in evaluated()[f"R{list(EXPRESSIONS).index('silo_level > 5')}"], node.tail)
