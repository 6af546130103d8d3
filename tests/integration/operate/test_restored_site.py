"""A restored site takes nothing from the original until it is confirmed, and then takes over all that has waited."""
import json
import time

import pytest

from harness import BIN, cannot_run, millrace, mosquitto, mqtt, must, releases, wait_until
from harness.modbus import Devices, Gateway
from harness.mosquitto import Mosquitto, brokers_of, wait_subscriber
from harness.problems import confirm_restore, listed, wait_healthy, wait_problem
from harness.rules import Receiver, active, seconds
from harness.uplink import Center, Site
from harness.webhooks import Hook, counts, put

SMALL = {"shards": 1, "workers": 1}
PAST = int(time.time()) - 86400
RULES = {"groups": [{"name": "ovens", "database": "default", "interval": "100ms", "rules": [
    {"alert": "Hot", "alarm": {"table": "oven", "field": "temp", "above": 250}}]}]}
WAITS = "no admin has confirmed"


@pytest.fixture
def broker(tmp_path):
    if not mosquitto.PROGRAM:
        cannot_run("mosquitto is not installed")
    with Mosquitto(tmp_path / "broker", is_stock=True) as running:
        yield running


def subscribe(cluster, broker, name="hall", **keys):
    entry = {"name": name, "url": f"mqtt://127.0.0.1:{broker.port}", "topics": ["#"], **keys}
    must(cluster.nodes[0].run("config", "set", f"mqtt.brokers={json.dumps([entry])}"))
    wait_until(lambda: all(name in brokers_of(node) for node in cluster.nodes), cluster.nodes[0].tail)


def publish(broker, numbers):
    with mqtt.Client(broker.port) as client:
        assert not any(client.publish_all(("tank", f"tank liters={n} {PAST + n}000000000") for n in numbers))


def wait_liters(node, numbers):
    def stored():
        lines = node.run("export", "--table", "tank").stdout.splitlines()
        return sorted(int(line.split("liters=")[1].split()[0]) for line in lines if "liters=" in line)

    wait_until(lambda: stored() == list(numbers), stored)


def back_up(node, to):
    must(node.run("backup", node.dir, to))
    return to


def restored(make_cluster, backups, *options, name="copy", **sizes):
    """Each node gets one of the backups."""
    cluster = make_cluster(nodes=len(backups), name=name, **SMALL | sizes)
    for node, backup in zip(cluster.nodes, backups):
        must(millrace("restore", "--id", node.number, "--cluster", name, *options, backup, node.dir))
    return cluster.start()


def wait_unconfirmed(node):
    problem = wait_problem(node, "recovery", "restored site")
    assert problem["severity"] == "critical" and listed(node)[0] == 1
    assert f"millrace acknowledge {problem['id']}" in problem["remedy"]
    return problem


@pytest.mark.parametrize("nodes, shards, options", [(3, 1, []), (1, 2, ["--nodes", 1, "--split", 2])])
def test_a_rehearsal_leaves_the_broker_alone_and_a_restore_gets_its_queue(make_cluster, broker, tmp_path, nodes, shards,
                                                                          options):
    original = make_cluster(nodes=nodes, name="plant-7", **SMALL).start()
    subscribe(original, broker)
    wait_subscriber(original, "hall")
    publish(broker, range(10))
    wait_liters(original.nodes[0], range(10))
    backup = back_up(original.nodes[0], tmp_path / "backup")

    copy = restored(make_cluster, [backup] * nodes, *options, shards=shards)
    for node in copy.nodes:
        wait_unconfirmed(node)
        assert (brokers_of(node)["hall"]["state"], brokers_of(node)["hall"]["client_id"]) == (
            "standby", "millrace-plant-7-hall")
    publish(broker, range(10, 20))
    wait_liters(original.nodes[0], range(20))
    assert broker.log().count(" as millrace-") == 1

    for node in original.nodes:
        assert node.stop() == 0
    publish(broker, range(20, 70))
    confirm_restore(copy.nodes[-1])
    wait_liters(copy.nodes[0], [*range(10), *range(20, 70)])
    wait_healthy(copy.nodes[0])

    # A new name for the broker keeps the session too, and a confirmation does not pass to the next copy.
    subscribe(copy, broker, "yard")
    assert brokers_of(wait_subscriber(copy, "yard"))["yard"]["client_id"] == "millrace-plant-7-hall"
    node = restored(make_cluster, [back_up(copy.nodes[0], tmp_path / "later")], "--nodes", 1, name="third",
                    shards=shards).nodes[0]
    assert not wait_unconfirmed(node)["acknowledged"]
    assert brokers_of(node)["yard"]["client_id"] == "millrace-plant-7-hall"


def test_the_identifier_of_the_previous_release_survives_an_upgrade_and_a_restore(make_cluster, broker, tmp_path):
    original = make_cluster(nodes=1, name="plant-7", programs=releases.programs(releases.PREVIOUS), **SMALL).start()
    node = original.nodes[0]
    subscribe(original, broker)
    wait_subscriber(original, "hall")
    backup = back_up(node, tmp_path / "monday")
    assert node.stop() == 0
    node.bin = original.bin = BIN
    original.start().finalize()
    assert brokers_of(wait_subscriber(original, "hall"))["hall"]["client_id"] == "millrace-plant-7-hall"
    assert node.stop() == 0
    publish(broker, range(5))

    nameless = restored(make_cluster, [backup]).nodes[0]
    assert "set the client_id of broker hall" in wait_unconfirmed(nameless)["remedy"]
    node = restored(make_cluster, [backup], name="plant-7b").nodes[0]
    assert "client_id" not in wait_unconfirmed(node)["remedy"]
    confirm_restore(node)
    wait_liters(node, range(5))

    original.start()
    for each in node, original.nodes[0]:
        assert wait_problem(each, "flow_stopped", "the same client_id")["severity"] == "critical"


def test_alerts_wait_for_the_confirmation_and_a_restart_is_none(make_cluster, tmp_path):
    with Hook() as hook, Receiver() as alertmanager:
        original = make_cluster(nodes=1, **SMALL).start().nodes[0]
        put(original, "rules/ovens.yml", RULES)
        put(original, "webhooks/phone", {"url": hook.url})
        must(original.run("config", "set", f"alertmanager.urls={alertmanager.url}"))
        alertmanager.status = 503
        original.write("/write", "oven,id=early temp=300")
        wait_until(lambda: hook.told("early") and counts(original, "phone")["waiting"] == 0, original.tail)
        backup = back_up(original, tmp_path / "monday")
        assert original.stop() == 0
        alertmanager.status, before = 200, (len(hook.accepted), alertmanager.seen)

        copy = restored(make_cluster, [backup])
        node = copy.nodes[0]
        node.write("/write", "oven,id=brief temp=300\noven,id=lasting temp=300")
        wait_until(lambda: len(active(node, "Hot")) == 3, node.tail)
        node.write("/write", "oven,id=brief temp=20\noven,id=early temp=20")
        wait_until(lambda: len(active(node, "Hot")) == 1 and counts(node, "phone")["waiting"] >= 4, node.tail)
        assert node.stop() == 0
        copy.start()
        wait_unconfirmed(node)
        wait_until(lambda: len(active(node, "Hot")) == 1, node.tail)
        assert WAITS in node.run("webhook", "test", "phone").stderr
        assert (len(hook.accepted), alertmanager.seen) == before

        confirm_restore(node)
        wait_until(lambda: (hook.told("brief"), hook.told("lasting")) == (["firing", "resolved"], ["firing"]),
                   hook.messages)
        wait_until(lambda: {alert["labels"]["id"] for alert in alertmanager.alerts("Hot")
                            if seconds(alert["endsAt"]) > time.time()} == {"early", "brief", "lasting"}, node.tail)


def test_a_gateway_of_the_copy_neither_sends_nor_polls(make_cluster, tmp_path):
    center = Center(make_cluster(nodes=1, **SMALL), tls=True)
    site = Site(make_cluster(nodes=1, **SMALL), center)
    site.write("pump v=1 1")
    with site.gateway():
        site.wait_equal()
    site.write("pump v=2 2")
    copy = restored(make_cluster, [back_up(site.cluster.nodes[0], tmp_path / "monday")])
    site.cluster, node, sources = copy, copy.nodes[0], center.sources()

    with Devices(tmp_path / "devices", {1: {"holding": {0: 7}}}) as devices:
        bus = {"bus": devices.urls()[0], "devices": [{"name": "m", "profile": "meter", "every": "100ms"}]}
        config = {"site": {"nodes": copy.natives()}, "modbus": [bus],
                  "profiles": {"meter": {"fields": {"a": {"holding": 0}}}}}
        with site.gateway() as sender, Gateway(tmp_path / "poller.yaml", config) as poller:
            sender.wait_said(WAITS)
            poller.wait_said(WAITS)
            assert [problem["subject"] for problem in listed(node)[1] if problem["severity"] == "critical"] == [
                "restored site"]
            assert WAITS in node.run("uplink", "status").stdout
            assert WAITS in node.run("uplink", "verify", "hq", "--config", sender.path).stderr
            assert devices.requests() == [] and center.rows_of(site.name) == ["pump v=1 1"]
            assert [source["state"] for source in center.sources()] == [source["state"] for source in sources]

            confirm_restore(node)
            site.wait_equal()
            wait_until(devices.requests, poller.said)
