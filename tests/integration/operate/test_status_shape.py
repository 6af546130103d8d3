"""Scripts and dashboards read the status and the metrics, so no member, kind or metric may disappear."""
import re
import time

from harness import ROOT, mqtt, must, wait_until
from harness.problems import lose_a_row
from harness.webhooks import Hook

GOLDEN = ROOT / "tests/golden/status_shape.txt"
RULES = """
groups:
  - {name: beat, rules: [{alert: Always, expr: vector(1)}]}
  - {name: pumps, rules: [{alert: Twins, expr: pump_flow, labels: {id: ''}}]}
  - {name: ovens, rules: [{alert: Hot, expr: "quantile(2, pump_flow) > 200"}]}
"""


def members(value, path):
    if isinstance(value, list):
        return {found for item in value for found in members(item, path + "[]")}
    if isinstance(value, dict):
        return {found for key, item in value.items() for found in members(item, f"{path}.{key}")}
    return {path}


def shape(node):
    """The paths of the status, the kinds of its problems, and the metrics with their types."""
    status = node.status()
    status["documents"].pop("settings", None)  # The reference of settings lists them.
    return (members(status, "status") |
            {f"task {each['kind']}" for each in status["task_problems"]} |
            {f"problem {each['kind']} {each['severity']} {each['subject'].split(' http:')[0]}"
             for each in status["problems"]} |
            set(re.findall(r"^# (TYPE .*)$", node.get("/metrics")[1], re.MULTILINE)))


def test_the_status_has_all_members_kinds_and_metrics_of_earlier_releases(make_cluster, tmp_path):
    (tmp_path / "good.yml").write_text(RULES)
    (tmp_path / "bad.yml").write_text("groups: [{name: a, rules: [{alert: Hot, expr: 'temp >'}]}]")
    with Hook() as hook:
        hook.respond = lambda body: (503, b"")
        (tmp_path / "phone.yaml").write_text(f"url: {hook.url}\n")
        cluster = make_cluster(nodes=1, shards=1, workers=1, settings=f"""
rules: {{files: '{tmp_path}/*.yml', interval: 200ms, webhook_files: {tmp_path}/phone.yaml}}
alertmanager: {{urls: "{hook.url}"}}
""")
        node = cluster.nodes[0]
        with node.config.open("a") as file:
            file.write(f"udp: {{port: {node.native + 4}, allow: [127.0.0.0/8], database: plant}}\n"
                       f"mqtt: {{port: {node.native + 4}, database: plant}}\n")
        cluster.start()
        node.write("/write?db=default", "pump,id=1 flow=1\npump,id=2 flow=2")
        node.write("/write?db=plant", "copy mean=true 1")
        must(cluster.run("query", "--db", "plant", "CREATE CONTINUOUS QUERY means ON plant BEGIN SELECT mean(v) "
                                                   "INTO copy FROM t GROUP BY time(1s) END"))
        node.write("/write?db=plant", f"t v=1 {time.time_ns() - 10**10}")
        lose_a_row(node)
        assert node.post("/v1/metrics", b"junk", {"Content-Type": "application/x-protobuf"})[0] == 400
        with mqtt.Client(node.native + 4) as device:
            device.publish("spBv1.0/plant/NBIRTH/edge", "junk")
        expected = set(GOLDEN.read_text().splitlines())
        wait_until(lambda: expected <= shape(node), lambda: sorted(expected - shape(node)))
