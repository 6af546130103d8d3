"""What the status of each node says about rules, Alertmanagers and continuous queries, and to whom."""
import signal
import time

from harness import must, wait_until
from harness.problems import wait_problem
from harness.rules import Receiver, api

GOOD = """
groups:
  - {name: beat, rules: [{alert: Always, expr: vector(1)}]}
  - {name: pumps, rules: [{alert: Twins, expr: pump_flow, labels: {id: ''}}]}
  - {name: ovens, rules: [{alert: Hot, expr: "quantile(2, pump_flow) > 200"}]}
"""
SLOW = "max_over_time(quantile_over_time(0.5, vector(time() % 977)[6h:1s])[1d:1s])"


def problems(node):
    return {problem["kind"]: problem for problem in node.status()["task_problems"]}


def test_every_node_shows_the_problems_and_one_without_errors_evaluates(make_cluster, tmp_path):
    (tmp_path / "good.yml").write_text(GOOD)
    bad = tmp_path / "only_on_one.yaml"
    bad.write_text("groups: [{name: a, rules: [{alert: Hot, expr: 'temp >'}]}]")
    with Receiver() as receiver:
        receiver.status = 503
        cluster = make_cluster(settings=f'rules: {{files: ["{tmp_path}/good.yml"], interval: 200ms}}\n'
                                        f'alertmanager: {{urls: "{receiver.url}"}}\n')
        first = cluster.nodes[0]
        first.config.write_text(first.config.read_text().replace('good.yml"', f'good.yml", "{bad}"'))
        for node in cluster.nodes:  # start() would wait for node 1 to lead.
            node.start()
        cluster.wait_ready()
        first.write("/write?db=default", "pump,id=1 flow=1\npump,id=2 flow=2")
        must(cluster.run("db", "create", "plant"))
        must(cluster.run("db", "create", "gone"))
        must(cluster.run("query", "--db", "plant", "CREATE CONTINUOUS QUERY means ON plant BEGIN SELECT mean(v) "
                                                   "INTO gone..m FROM t GROUP BY time(1s) END"))
        must(cluster.run("db", "drop", "gone", "--yes"))
        first.write("/write?db=plant", f"t v=1 {time.time_ns() - 10**10}")

        def has_all(node):
            found = problems(node)
            return (found.keys() >= {"rule", "rule_warning", "rule_file", "alertmanager", "continuous_query"} and
                    found["rule"]["server"] != 1 and found)

        for node in cluster.nodes:
            found = wait_until(lambda: has_all(node), lambda: problems(node))
            assert found["rule_file"]["server"] == 1 and f"{bad}:1: expr" in found["rule_file"]["error"]
            assert "Twins" in found["rule"]["error"] and "same labels" in found["rule"]["error"]
            assert found["rule_warning"]["error"].startswith("Hot: PromQL warning: quantile")
            assert "503" in found["alertmanager"]["error"] and found["continuous_query"]["name"] == "means"
        assert first.status()["rules"]["loaded"] == 3 and not first.status()["rules"]["evaluating"]
        wait_problem(first, "flow_stopped", f"node 1 rules: they were not loaded: {bad}:1:")
        assert "between 0 and 1" in wait_problem(first, "flow_warning", "rule ovens: Hot")["cause"]

        bad.write_text("")
        first.process.send_signal(signal.SIGHUP)
        wait_until(lambda: "rule_file" not in problems(cluster.nodes[2]), first.tail)
        cluster.lead(first)
        wait_until(lambda: first.status()["rules"]["evaluating"], first.tail)


def test_slow_rules_delay_neither_other_groups_nor_a_reload(make_cluster, tmp_path):
    path = tmp_path / "rules.yml"
    slow = ", ".join(f"{{name: report{n}, rules: [{{record: median, expr: '{SLOW}'}}]}}" for n in range(5))
    path.write_text(f"groups: [{slow}]")
    node = make_cluster(nodes=1, settings=f"rules: {{files: {path}, interval: 100ms}}\n"
                                          "limits: {query_time: 10m}\n").start().nodes[0]
    assert "group report" in wait_until(lambda: problems(node).get("slow_rule_group"), node.tail)["error"]
    wait_problem(node, "flow_warning", "rule report0")
    path.write_text(f"groups: [{slow}, {{name: fast, rules: [{{record: beat, expr: vector(1)}}]}}]")
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: api(node, "query", query="count_over_time(beat[1h]) > 5")["result"], node.tail)
    assert not api(node, "query", query="median")["result"]
