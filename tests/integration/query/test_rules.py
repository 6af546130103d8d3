"""Recording and alerting rules on running sites. tests/unit/node/rules/evaluate has their files and decisions."""
import base64
import json
import signal
import ssl
import time

import pytest
from harness import BIN, ROOT, run, wait_until
from harness.disks import Disks
from harness.rules import Receiver, active, api, evaluator, seconds
from harness.tls import Pki

pytestmark = pytest.mark.default_election_timeout

RULES = """
groups:
  - name: plant
    labels: {team: ops}
    rules:
      - record: hall:temp:max
        expr: max by (hall) (oven_temp) > 0
      - alert: Hot
        expr: hall:temp:max > 100
        for: 2s
        labels: {severity: '{{ if gt $value 150.0 }}critical{{ else }}warning{{ end }}'}
        annotations:
          summary: '{{ $labels.hall }} of {{ $externalLabels.site }} has {{ $value | printf "%.1f" }}'
          more: '{{ graphLink "up" }}'
      - alert: Twins
        expr: oven_temp
        labels: {id: ''}
"""


def write(node, *rows, database="default"):
    node.write(f"/write?db={database}", "\n".join(f"{row} {time.time_ns()}" for row in rows))


def query(node, text):
    return api(node, "query", query=text)["result"]


def rules_of(node, **parameters):
    return {rule["name"]: rule for group in api(node, "rules", **parameters)["groups"] for rule in group["rules"]}


def test_rules_an_alert_fires_once_and_keeps_its_timer_through_failovers(make_cluster, tmp_path):
    (tmp_path / "plant.yml").write_text(RULES)
    with Receiver() as receiver:
        cluster = make_cluster(settings=f"""
rules: {{files: ["{tmp_path}/*.yml"], interval: 200ms, external_labels: [site=north], external_url: "http://ui/"}}
alertmanager: {{urls: ["{receiver.url}/am/"], resend: 400ms}}
""").start()
        write(cluster.nodes[0], "oven,hall=a,id=1 temp=120.25", "oven,hall=a,id=2 temp=90", "oven,hall=b,id=3 temp=5")
        first = evaluator(cluster.nodes)
        node = next(node for node in cluster.nodes if node is not first)
        pending = wait_until(lambda: active(node, "Hot"), node.tail)[0]
        first.kill()

        sent = wait_until(lambda: receiver.alerts("Hot"), node.tail)[0]
        wait_until(lambda: active(node, "Hot") == [dict(pending, state="firing")], lambda: active(node, "Hot"))
        assert seconds(sent["startsAt"]) >= seconds(pending["activeAt"]) + 1.999
        assert sent["labels"] == dict(alertname="Hot", hall="a", severity="warning", team="ops", site="north")
        assert sent["annotations"] == {"summary": "a of north has 120.2",
                                       "more": '<error expanding template: "graphLink" is not supported>'}
        assert sent["generatorURL"] == "http://ui/#language=promql&db=default&q=hall%3Atemp%3Amax+%3E+100"
        assert receiver.requests[0][1] == "/am/api/v2/alerts"
        assert [each["metric"]["alertstate"] for each in query(node, "ALERTS{alertname='Hot'}")] == ["firing"]
        assert query(node, "ALERTS_FOR_STATE{alertname='Hot'}")[0]["value"][1] == str(int(seconds(pending["activeAt"])))
        wait_until(lambda: "same labels" in rules_of(node, type="alert")["Twins"].get("lastError", ""), node.tail)
        assert list(rules_of(node, type="record")) == list(rules_of(node, **{"rule_name[]": "hall:temp:max"}))
        assert rules_of(node, db="other") == {}

        # The alert and a recorded series end while their evaluator is frozen. Its successor has never seen them.
        first.start()
        cluster.wait_ready()
        second = evaluator(cluster.nodes)
        node = next(node for node in cluster.nodes if node is not second)
        second.freeze()
        write(node, "oven,hall=a,id=1 temp=20", "oven,hall=b,id=3 temp=0")
        wait_until(lambda: not active(node, "Hot") and not query(node, "ALERTS{alertname='Hot'}"), node.tail)
        wait_until(lambda: [each["value"][1] for each in query(node, "hall:temp:max")] == ["90"], node.tail)
        ended = wait_until(lambda: [alert for row in query(node, "ALERTS_CHECKPOINT_resolved{alert=~'.*Hot.*'}")
                                    for alert in receiver.alerts("Hot")[-1:]
                                    if round(1000 * seconds(alert["endsAt"])) == int(row["value"][1])], node.tail)[0]
        count = len(receiver.alerts("Hot"))
        second.thaw()
        wait_until(lambda: len(receiver.alerts("Hot")) >= count + 2, node.tail)
        assert ended["annotations"] == sent["annotations"]
        assert {alert["endsAt"] for alert in receiver.alerts("Hot")[count:]} == {ended["endsAt"]}
        assert {alert["startsAt"] for alert in receiver.alerts("Hot")} == {sent["startsAt"]}


def test_rules_are_reloaded_and_sent_to_every_alertmanager_despite_failures(make_cluster, tmp_path):
    pki, path = Pki(tmp_path / "pki"), tmp_path / "rules.yml"
    pki.node(1)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=pki.path("ca.crt"))
    context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
    context.verify_mode = ssl.CERT_REQUIRED
    (tmp_path / "password").write_text("secret\n")
    path.write_text("groups: [{name: a, rules: [{alert: Always, expr: vector(1)}]}]")
    with Receiver(context) as secure, Receiver() as broken:
        broken.status = None
        node = make_cluster(nodes=1, settings=f"""
rules: {{files: {path}, interval: 100ms, database: plant}}
alertmanager: {{urls: ["{broken.url}", "{secure.url}"], user: me, password_file: {tmp_path}/password, timeout: 1s,
  resend: 1h, tls_ca: {pki.path("ca.crt")}, tls_cert: {pki.path("node1.crt")}, tls_key: {pki.path("node1.key")}}}
""").start().nodes[0]
        started = wait_until(lambda: secure.alerts("Always"), node.tail)[0]["startsAt"]
        assert secure.requests[0][2]["Authorization"] == "Basic " + base64.b64encode(b"me:secret").decode()
        wait_until(lambda: broken.seen, node.tail)
        broken.status = 503
        wait_until(lambda: "status 503" in node.log.read_text(), node.tail)
        assert "alertmanager.timeout" in node.log.read_text()
        wait_until(lambda: "503" in node.status()["rules"]["alertmanagers"][0]["error"], node.tail)
        wait_until(lambda: f"alertmanager {broken.url}: HTTP status 503" in node.run("status").stdout, node.tail)
        broken.status = 200
        assert wait_until(lambda: broken.alerts("Always"), node.tail)[0]["startsAt"] == started

        path.write_text("groups:\n- name: a\n  rules:\n  - {alert: Always, expr: vector(}}\n")
        refused = run(BIN / "millraced", "--config", node.config, "--check")
        assert refused.returncode == 2 and f"{path}:4:" in refused.stderr
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: node.metric("millrace_rules_reload_failed"), node.tail)
        assert list(rules_of(node, db="plant")) == ["Always"]

        path.write_text("groups: [{name: a, rules: [{alert: New, expr: '1'}, {alert: Always, expr: vector(2)}]}]")
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: secure.alerts("New"), node.tail)
        always = wait_until(lambda: [alert for alert in rules_of(node, db="plant")["Always"]["alerts"]
                                     if alert["value"] == "2e+00"], node.tail)
        assert always[0]["activeAt"] == started and not node.metric("millrace_rules_reload_failed")

        # The alerts of one rule take several requests.
        write(node, *(f"tank,id={number} level=1" for number in range(300)), database="plant")
        path.write_text("groups: [{name: a, rules: [{alert: Many, expr: tank_level, annotations: {a: %s}}]}]"
                        % ("x" * 2000))
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: len({alert["labels"]["id"] for alert in secure.alerts("Many")}) == 300, node.tail)
        assert max(len(body) for *_, body in secure.requests) < 150


def test_a_corrected_ca_of_an_alertmanager_is_used_without_a_reload(make_cluster, tmp_path):
    pki, path, ca = Pki(tmp_path / "pki"), tmp_path / "rules.yml", tmp_path / "ca.crt"
    pki.node(1)
    pki.ca("other")
    ca.write_bytes(pki.path("other.crt").read_bytes())
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
    path.write_text("groups: [{name: a, rules: [{alert: Always, expr: vector(1)}]}]")
    with Receiver(context) as secure:
        node = make_cluster(nodes=1, shards=1, settings=f"""
rules: {{files: {path}, interval: 100ms}}
alertmanager: {{urls: "{secure.url}", tls_ca: {ca}}}
""").start().nodes[0]
        wait_until(lambda: "certificate" in node.status()["rules"]["alertmanagers"][0]["error"], node.tail)
        ca.write_text("not a certificate")
        wait_until(lambda: "the previous TLS files for 127.0.0.1 remain in use" in node.log.read_text(), node.tail)
        assert not secure.requests
        ca.write_bytes(pki.path("ca.crt").read_bytes())
        wait_until(lambda: secure.alerts("Always"), node.tail)
        assert "reloaded the TLS files for 127.0.0.1" in node.log.read_text()


def test_rules_each_group_reads_and_writes_its_own_database(make_cluster, tmp_path):
    path = tmp_path / "rules.yml"
    text = "groups: [{name: a, database: %s, rules: &r [{alert: Hot, expr: oven_temp > 1}]}, {name: b, rules: *r}]"
    path.write_text(text % "north")
    node = make_cluster(nodes=1, settings=f"rules: {{files: {path}, interval: 100ms}}\n").start().nodes[0]

    def halls(database):
        return [alert["labels"]["hall"] for alert in api(node, "alerts", db=database)["alerts"]]

    for database in "default", "north", "south":
        write(node, f"oven,hall={database} temp=2", database=database)
    wait_until(lambda: (halls("default"), halls("north"), halls("south")) == (["default"], ["north"], []), node.tail)
    assert node.status()["rules"]["databases"] == ["north", "default"]
    assert [(each["name"], each["database"]) for each in api(node, "rules", db="north")["groups"]] == [("a", "north")]
    assert [row["metric"]["hall"] for row in api(node, "query", db="north", query="ALERTS")["result"]] == ["north"]

    # A group that moves shows none of its former alerts to the readers of its new database.
    path.write_text(text % "south")
    node.process.send_signal(signal.SIGHUP)
    assert wait_until(lambda: halls("south"), node.tail) == ["south"] and halls("north") == []

    path.write_text(text % "suoth")
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: "database not found: suoth" in node.run("status").stdout, node.tail)
    assert node.run("status").returncode == 1


def test_rules_neither_stop_a_start_nor_fall_silent_on_a_full_disk(make_cluster, tmp_path):
    path = tmp_path / "rules.yml"
    path.write_text("groups: [{name: a, rules: [{alert: Before, expr: '1 +'}]}]")
    with Receiver() as receiver:
        cluster = make_cluster(nodes=1, settings=f"rules: {{files: {path}, interval: 100ms}}\n"
                                                 f"alertmanager: {{urls: '{receiver.url}'}}\n")
        disks, node = Disks(cluster), cluster.nodes[0]
        disks.start(node)
        node.wait_ready()
        write(node, "oven temp=1")
        assert f"{path}:1: expr" in node.log.read_text() and node.metric("millrace_rules_reload_failed")
        wait_until(lambda: f"were not loaded: {path}:1:" in node.run("status").stdout, node.tail)
        assert rules_of(node) == {}
        path.write_text("groups: [{name: a, rules: [{alert: Before, expr: '1'}]}]")
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: receiver.alerts("Before"), node.tail)
        disks.set(node, full=True)
        wait_until(lambda: node.status()["disk"]["full"], node.tail)
        path.write_text("groups: [{name: a, rules: [{alert: During, expr: '1', for: 300ms}]}]")
        node.process.send_signal(signal.SIGHUP)
        started = wait_until(lambda: receiver.alerts("During"), node.tail)[0]["startsAt"]
        wait_until(lambda: "full" in rules_of(node)["During"].get("lastError", ""), lambda: rules_of(node))
        disks.set(node)
        wait_until(lambda: query(node, "ALERTS{alertname='During', alertstate='firing'}"), node.tail)
        assert {alert["startsAt"] for alert in receiver.alerts("During")} == {started}


def test_rules_of_the_project_run_and_write_nothing_while_idle(make_cluster):
    path = ROOT / "ansible/roles/observe/files/alerts.yml"
    node = make_cluster(nodes=1, settings=f"rules: {{files: {path}, interval: 100ms}}\n").start().nodes[0]
    assert "template" not in node.log.read_text()

    def applied_after_a_round():
        count = node.metric("millrace_rules_evaluations_total") + path.read_text().count("- alert:")
        wait_until(lambda: node.metric("millrace_rules_evaluations_total") >= count, node.tail)
        return [shard["applied"] for shard in node.status()["shards"]]

    wait_until(lambda: {rule["health"] for rule in rules_of(node).values()} == {"ok"},
               lambda: json.dumps(node.status()["rules"]))
    # The first figures may be from before the evaluator's claim of its fence.
    wait_until(lambda: applied_after_a_round() == applied_after_a_round(), "idle rules write")
