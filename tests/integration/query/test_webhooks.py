"""Webhooks on running sites. tests/unit/node/rules/notify has their requests, and a model of their queue."""
import base64
import json
import pathlib
import signal
import ssl
import time

import pytest

from harness import BIN, must, run, wait_until
from harness.clocks import DAY, Clocks
from harness.disks import Disks
from harness.managed import ManagedSite
from harness.problems import wait_problem
from harness.rules import api, evaluator
from harness.tls import Pki
from harness.webhooks import Hook, counts, problem, put

pytestmark = pytest.mark.default_election_timeout

RULES = """groups:
  - name: ovens
    interval: 100ms
    rules:
      - {alert: Hot, expr: oven_temp > 250, annotations: {summary: 'Oven {{ $labels.id }} is "hot"'}}
"""
FIRING, BOTH = ["firing"], ["firing", "resolved"]


def heat(node, **ovens):
    node.write("/write", "\n".join(f"oven,id={oven} temp={temp} {time.time_ns()}" for oven, temp in ovens.items()))


def wait_firing(node, *ovens):
    wait_until(lambda: sorted(alert["labels"]["id"] for alert in api(node, "alerts")["alerts"]) == sorted(ovens),
               node.tail)


def files(tmp_path, **webhooks):
    """The settings for the rules and these webhooks."""
    (tmp_path / "rules.yml").write_text(RULES)
    (tmp_path / "hooks").mkdir(exist_ok=True)
    for name, webhook in webhooks.items():
        (tmp_path / "hooks" / f"{name}.yml").write_text(json.dumps(webhook))
    return f"rules: {{files: {tmp_path}/rules.yml, webhook_files: '{tmp_path}/hooks/*'}}\n"


@pytest.mark.parametrize("down_s", [0, pytest.param(60, marks=pytest.mark.extra)])
def test_an_alarm_arrives_although_its_evaluator_is_killed_and_the_receiver_is_down(make_cluster, tmp_path, down_s):
    with Hook() as hook:
        cluster = make_cluster(shards=1, workers=1, settings=files(tmp_path, phone={"url": hook.url})).start()
        first = evaluator(cluster.nodes)
        node = next(node for node in cluster.nodes if node is not first)
        heat(node, told=300)
        wait_until(lambda: hook.told("told"), first.tail)

        hook.down()
        began = time.monotonic()
        heat(node, brief=300, lasting=300)
        wait_firing(node, "brief", "lasting", "told")
        heat(node, brief=20)
        wait_firing(node, "lasting", "told")
        first.kill()
        heat(node, told=20)  # Most likely, no node evaluates now.
        second = evaluator(cluster.nodes)
        wait_until(lambda: counts(second, "phone")["waiting"] >= 4 and "refused" in problem(node, "phone"), second.tail)
        time.sleep(max(0, began + down_s - time.monotonic()))

        hook.up()
        returned = time.monotonic()
        wait_until(lambda: [hook.told(oven) for oven in ("told", "brief", "lasting")] == [BOTH, BOTH, FIRING],
                   hook.messages)
        print(f"down for {returned - began:.1f} s; complete {time.monotonic() - returned:.1f} s later, "
              f"with {len(hook.accepted)} requests for 5 notifications")
        wait_until(lambda: counts(second, "phone")["waiting"] == 0 and not problem(node, "phone"), second.tail)


@pytest.mark.parametrize("has_ended", [False, pytest.param(True, marks=pytest.mark.extra)])
def test_an_alarm_arrives_although_the_site_fails_for_days_before_it_is_queued(make_cluster, tmp_path, has_ended):
    with Hook() as hook:
        hook.down()
        cluster = make_cluster(nodes=1, shards=1, workers=1, settings=files(tmp_path, phone={"url": hook.url}))
        (tmp_path / "rules.yml").write_text(RULES.replace("is", "is" * 2000))
        clocks, node = Clocks(cluster), cluster.nodes[0]
        clocks.start(node)
        node.wait_ready()
        # These make the queue so long that its next change is stored only after more than a second.
        others = [f"o{number}" for number in range(44)]
        heat(node, **dict.fromkeys(others, 300))
        wait_firing(node, *others)
        heat(node, last=300)
        wait_firing(node, "last", *others)
        if has_ended:
            heat(node, last=20)
            wait_firing(node, *others)
        node.kill()

        clocks.set(node, 3 * DAY, synchronized=True)
        hook.up()
        clocks.start(node)
        wait_until(lambda: all(hook.told(oven) == BOTH for oven in ("last", *others)), lambda: hook.told("last"))


def test_the_queue_survives_a_restart_and_a_node_that_lacks_the_file(make_cluster, tmp_path):
    with Hook() as hook:
        node = make_cluster(nodes=1, shards=1, workers=1,
                            settings=files(tmp_path, phone={"url": hook.url})).start().nodes[0]
        hook.respond = lambda body: (200, b"<html>Please log in")
        heat(node, a=300)
        wait_until(lambda: "login" in problem(node, "phone"), node.tail)
        node.kill()

        # The rule is gone too, so only the queue knows of the alert.
        (tmp_path / "hooks/phone.yml").unlink()
        (tmp_path / "rules.yml").write_text("")
        hook.respond = lambda body: (200, b"")
        node.start()
        node.wait_ready()
        wait_problem(node, "flow_stopped", "this node does not have")
        wait_until(lambda: counts(node, "phone")["waiting"] == 2, node.tail)
        assert node.run("status").returncode == 1
        (tmp_path / "hooks/phone.yml").write_text(f"url: {hook.url}")
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: hook.told("a") == BOTH, node.tail)

        (tmp_path / "hooks/phone.yml").write_text("url: ftp://somewhere")
        refused = run(BIN / "millraced", "--config", node.config, "--check")
        assert refused.returncode == 2 and "phone.yml:1: url" in refused.stderr
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: node.metric("millrace_rules_reload_failed"), node.tail)
        assert must(node.run("webhook", "test", "phone", "--resolved")).endswith("delivered\n")
        assert hook.messages()[-1]["status"] == "resolved"

        (tmp_path / "hooks/phone.yml").unlink()
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: problem(node, "phone"), node.tail)
        must(node.run("webhook", "dismiss", "phone"))
        wait_until(lambda: counts(node, "phone") is None, node.tail)


@pytest.mark.parametrize("then", ["nothing", pytest.param("restart", marks=pytest.mark.extra),
                                  pytest.param("failover", marks=pytest.mark.extra)])
def test_a_dropped_webhook_leaves_nothing_to_its_successor(make_cluster, tmp_path, then):
    with Hook() as broken, Hook() as hook:
        broken.respond = lambda body: (500, b"")
        cluster = make_cluster(nodes=3 if then == "failover" else 1, shards=1, workers=1, settings=files(tmp_path))
        first = evaluator(cluster.start().nodes)
        node = next((each for each in cluster.nodes if each is not first), first)
        put(node, "webhooks/phone", {"url": broken.url})
        heat(node, over=300, lasting=300)
        wait_until(lambda: "status 500" in problem(node, "phone"), first.tail)
        heat(node, over=20)
        wait_until(lambda: counts(first, "phone")["waiting"] == 3, first.tail)

        must(node.run("config", "drop", "webhooks/phone"))
        if then != "nothing":
            first.kill()
            if then == "failover":
                evaluator(cluster.nodes)
            first.start()
            first.wait_ready()
            second = evaluator(cluster.nodes)
            wait_until(lambda: counts(second, "phone") is None and not problem(node, "phone"), second.tail)
        put(node, "webhooks/phone", {"url": hook.url})
        wait_until(lambda: hook.told("lasting"), node.tail)
        heat(node, lasting=20)
        wait_until(lambda: hook.told("lasting") == BOTH and not problem(node, "phone"), node.tail)
        assert not hook.told("over")


def test_the_same_rule_in_two_databases_makes_two_alerts(make_cluster, tmp_path):
    with Hook() as hook:
        cluster = make_cluster(nodes=1, shards=1, workers=1, settings=files(tmp_path, phone={"url": hook.url}))
        (tmp_path / "rules.yml").write_text(RULES + RULES.replace("groups:", "").replace(
            "name: ovens", "name: others\n    database: north"))
        node = cluster.start().nodes[0]
        heat(node, a=300)
        node.write("/write?db=north", f"oven,id=a temp=300 {time.time_ns()}")
        wait_until(lambda: len(hook.messages()) >= 2, node.tail)

        # The resolution has the labels of its alert, although the rule is gone.
        (tmp_path / "rules.yml").write_text(RULES)
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: hook.messages()[-1]["status"] == "resolved", node.tail)
        latest = {(alert["fingerprint"], alert["labels"].get("rule_database")): alert["status"]
                  for message in hook.messages() for alert in message["alerts"]}
        assert len(latest) == len({fingerprint for fingerprint, _ in latest}) == 2
        assert {database: status for (_, database), status in latest.items()} == {None: "firing", "north": "resolved"}


def test_neither_a_receiver_nor_a_message_nor_a_flood_holds_up_another(make_cluster, tmp_path):
    with Hook() as picky, Hook() as stalled:
        stalled.respond = lambda body: None
        picky.respond = lambda body: None if b"stalls" in body else (400, b"") if b"bad" in body else (200, b"")
        settings = files(tmp_path, picky={"url": picky.url, "timeout": "2m"},
                         stalled={"url": stalled.url, "timeout": "2m"})
        (tmp_path / "rules.yml").write_text(RULES.replace("is", "is" * 2000))
        node = make_cluster(nodes=1, shards=1, workers=1, settings=settings).start().nodes[0]
        heat(node, bad=300, stalls=300)
        wait_until(lambda: "status 400" in problem(node, "picky"), node.tail)
        heat(node, good=300)
        wait_until(lambda: picky.told("good") == FIRING, node.tail)

        picky.down()
        heat(node, **{f"{number}": 300 for number in range(300)})
        wait_until(lambda: "mostly of Hot" in problem(node, "stalled", "webhook_lost"), node.tail)
        lost = counts(node, "stalled")["lost"]
        assert f'millrace_webhook_lost{{webhook="stalled"}} {lost}\n' in node.get("/metrics")[1]
        assert must(node.run("webhook", "dismiss", "stalled")) == f"dismissed {lost} notifications\n"
        wait_until(lambda: not problem(node, "stalled", "webhook_lost"), node.tail)


def test_libcurl_is_loaded_for_a_webhook_which_reads_chunks_and_can_use_a_proxy(make_cluster, tmp_path):
    def check(**webhook):
        (tmp_path / "hooks/w.yml").write_text(json.dumps(webhook))
        loads = node.log.read_text().count("rules: loaded")
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: node.log.read_text().count("rules: loaded") > loads and counts(node, "w"), node.tail)
        return node.run("webhook", "test", "w")

    pki = Pki(tmp_path / "pki")
    pki.node(1)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=files(tmp_path))
    node = cluster.nodes[0]
    node.start(environment={"MILLRACE_NODE_SECRETS_DIR": str(pki.dir)})
    node.wait_ready()
    assert "libcurl" not in pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()
    with Hook() as plain, Hook(context) as secure, Hook() as proxy:
        plain.respond = lambda body: (200, [b"{", b'"ok": false, "result": "que', b'ued"}'])
        assert "an error in JSON" in check(url=plain.url).stderr
        assert must(check(url=plain.url, expect="queued")).endswith('"queued"}\ndelivered\n')

        must(check(url=f"{plain.url}/a", proxy=proxy.url))
        assert proxy.accepted[0][0] == f"{plain.url}/a"
        tls = {"url": secure.url, "tls_ca": {"secret": "ca.crt"}}
        assert "the proxy responded with status 407" in check(**tls, proxy=proxy.url).stderr
        must(check(**tls, proxy=proxy.url.replace("//", "//me:a%40b@")))
        assert proxy.tunnels[-1] == (f"127.0.0.1:{secure.port}", "Basic " + base64.b64encode(b"me:a@b").decode())
        assert "Proxy-Authorization" not in secure.accepted[0][1]
        assert "certificate" in check(url=secure.url).stderr and len(secure.accepted) == 1


def test_a_response_that_is_only_doubted_holds_back_no_resolution(make_cluster, tmp_path):
    with Hook() as hook:
        told = []
        hook.respond = lambda body: told.append(json.loads(body)["status"]) or (303, b"")
        node = make_cluster(nodes=1, shards=1, workers=1,
                            settings=files(tmp_path, phone={"url": hook.url})).start().nodes[0]
        heat(node, a=300)
        wait_until(lambda: "set expect" in problem(node, "phone"), node.tail)
        heat(node, a=20)
        wait_until(lambda: "resolved" in told and "confirmed" in problem(node, "phone", "webhook_lost"), node.tail)
        assert told.count("firing") <= 10
        assert wait_problem(node, "flow_loss", "no response confirmed")["subject"] == "webhook phone"


def test_after_status_429_rules_take_turns_and_texts_are_joined(make_cluster, tmp_path):
    def respond(body):
        if not tokens:
            return 429, b""
        tokens.pop()
        return 200, b""

    with Hook() as hook:
        tokens, hook.respond = [1], respond
        settings = files(tmp_path, phone={"url": hook.url, "body": "{{ $labels.alertname }} {{ $labels.id }}"})
        (tmp_path / "rules.yml").write_text(RULES + "      - {alert: Cold, expr: oven_temp < 0}\n")
        node = make_cluster(nodes=1, shards=1, workers=1, settings=settings).start().nodes[0]
        ovens = [f"o{number}" for number in range(100)]
        heat(node, **dict.fromkeys(ovens, 300))
        wait_until(lambda: "429" in problem(node, "phone"), node.tail)
        heat(node, last=-5)
        wait_until(lambda: counts(node, "phone")["waiting"] == len(ovens), node.tail)
        tokens += [1, 1]
        wait_until(lambda: counts(node, "phone")["waiting"] == 0, lambda: hook.accepted)
        lines = [line for *_, body in hook.accepted for line in body.decode().split("\n")]
        assert sorted(lines) == sorted(["Cold last", *(f"Hot {oven}" for oven in ovens)])
        assert len(hook.accepted) == 3 and counts(node, "phone")["delivered"] == len(lines)


@pytest.mark.extra
def test_every_alert_of_a_storm_arrives(make_cluster, tmp_path):
    def wait_all(status):
        """Requests go one at a time, which takes minutes on a busy machine. So only a standstill is a failure."""
        for count in range(len(hook.accepted), len(ovens) * (1 + BOTH.index(status)), 100):
            wait_until(lambda: len(hook.accepted) > count, lambda: counts(node, "phone"))
        # A request that has timed out is repeated, so their number does not prove that all have arrived.
        wait_until(lambda: {alert["labels"]["id"] for message in hook.messages() for alert in message["alerts"]
                            if alert["status"] == status} == set(ovens), lambda: counts(node, "phone"), pause_max=1)

    with Hook() as hook:
        cluster = make_cluster(nodes=1, shards=1, workers=1, settings=files(tmp_path, phone={"url": hook.url}))
        # With a plain selector, the alerts would end by themselves after five minutes.
        (tmp_path / "rules.yml").write_text(
            RULES.replace("100ms", "2s").replace("oven_temp > 250", "'last_over_time(oven_temp[1h]) > 250'"))
        node, ovens = cluster.start().nodes[0], [f"o{number}" for number in range(3000)]
        heat(node, **dict.fromkeys(ovens, 300))
        wait_all("firing")
        wait_until(lambda: "too long" in problem(node, "phone"), node.tail)
        heat(node, **dict.fromkeys(ovens, 20))
        wait_all("resolved")
        wait_until(lambda: not problem(node, "phone"), node.tail)
        assert len({(each["status"], each["groupKey"]) for each in hook.messages()}) == 2 * len(ovens)
        assert counts(node, "phone")["lost"] == 0


@pytest.mark.extra
def test_a_full_disk_does_not_silence_a_webhook(make_cluster, tmp_path):
    with Hook() as hook:
        cluster = make_cluster(nodes=1, shards=1, workers=1, settings=files(tmp_path, phone={"url": hook.url}))
        disks, node = Disks(cluster), cluster.nodes[0]
        disks.start(node)
        node.wait_ready()
        heat(node, a=20)
        disks.set(node, full=True)
        wait_until(lambda: node.status()["disk"]["full"], node.tail)
        (tmp_path / "rules.yml").write_text(RULES.replace("250", "0"))
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: hook.told("a") == FIRING, node.tail)


@pytest.mark.extra
def test_a_stored_webhook_uses_secrets_and_shows_them_to_nobody(tmp_path):
    pki = Pki(tmp_path / "pki")
    pki.node(1)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
    with Hook(context) as hook, ManagedSite(tmp_path / "site", shards=1) as site:
        node = site.found()
        reader = ("--node", site.natives(), "--tls-ca", site.ca, "--token", site.new_token("viewer", "reader"))
        put(node, "webhooks/chat", {"url": {"secret": "url"}, "tls_ca": {"secret": "ca"}, "token": "t0ps3cret",
                                    "json": {"text": "{{ $status }}: {{ $annotations.summary }}"}})
        wait_until(lambda: "secret url is missing" in node.run("status").stdout, node.tail)
        put(node, "secrets/url", f"{hook.url}/t0ps3cret?sig=t0ps3cret")
        put(node, "secrets/ca", site.ca.read_text())
        assert "certificate" in node.run("webhook", "test", "chat").stderr
        put(node, "secrets/ca", (tmp_path / "pki/ca.crt").read_text())
        assert "webhooks/chat" in node.run("config", "drop", "secrets/url").stderr

        hook.respond = lambda body: (404, b"Cannot POST /t0ps3cret\x1b[2J")
        tested = node.run("webhook", "test", "chat")
        assert tested.returncode == 1 and "Cannot POST" in tested.stdout and "\x1b" not in tested.stdout
        put(node, "rules/ovens.yml", RULES.replace("oven_temp", "vector(300)"))
        wait_until(lambda: "status 404" in node.run("status").stdout, node.tail)
        assert "t0ps3cret" not in node.log.read_text() + node.run("status", "--json").stdout
        for command in "webhook test chat", "webhook dismiss chat", "config get webhooks/chat", \
                "config drop webhooks/chat":
            refusal = run(BIN / "millrace", *command.split(), *reader).stderr
            assert "admin" in refusal and "not stored" not in refusal

        hook.respond = lambda body: (200, b"")
        assert wait_until(hook.messages, node.tail)[0] == {"text": 'firing: Oven  is "hot"'}
        path, headers, _ = hook.accepted[0]
        assert (path, headers["Authorization"]) == ("/t0ps3cret?sig=t0ps3cret", "Bearer t0ps3cret")
        site.admin("config", "drop", "webhooks/chat")
        wait_until(lambda: "chat" not in node.run("status", "--json").stdout, node.tail)
        assert "no webhook" in node.run("webhook", "test", "chat").stderr
