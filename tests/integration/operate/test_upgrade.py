"""A site of the previous release is upgraded node by node under load, and rolled back."""
import json
import pathlib

import pytest

from harness import BIN, mqtt, must, releases, run, wait_success, wait_until
from harness.rules import Receiver, active, api
from harness.webhooks import put

pytestmark = pytest.mark.default_election_timeout


def change(node, programs):
    """Stop a node, and start it with these programs."""
    assert node.stop() == 0, node.tail()
    node.bin = pathlib.Path(programs)
    node.start()
    node.cluster.wait_ready()


# Native clients find the leaders themselves; over HTTP the nodes forward rows.
@pytest.mark.parametrize("protocol, writer", [("native", "previous"), ("native", "current"), ("http", "current")])
def test_a_site_is_upgraded_and_rolled_back_under_load(make_cluster, protocol, writer):
    old = releases.programs(releases.PREVIOUS)
    cluster = make_cluster(programs=old).start()
    cluster.bin = old if writer == "previous" else BIN
    load = cluster.load("--protocol", protocol, "--duration", "3600", "--series", "500", "--batch", "100",
                        "--rate", "10000", "--verify")
    cluster.bin = BIN
    cluster.wait_rows(load)
    first, second, third = cluster.nodes
    for node, programs in (first, BIN), (second, BIN), (second, old), (first, old), *zip(cluster.nodes, [BIN] * 3):
        change(node, programs)
        cluster.wait_rows(load)
        assert len(json.loads(wait_success(lambda: first.run("status", "--json")))["nodes"]) == 3
    for programs in old, BIN:  # Until the upgrade is finalized, a node can still be rolled back.
        change(third, programs)
        cluster.wait_rows(load)
    cluster.finalize()
    cluster.wait_rows(load)
    load.stop().verified()
    cluster.wait_equal()


def test_alarms_keep_firing_through_an_upgrade_and_a_rollback(make_cluster):
    """Their checkpoints have the field `owed`, and get own tag names only once the upgrade is finalized."""
    def firing():
        wait_until(lambda: [each["rules"][0]["health"] for each in api(node, "rules")["groups"]] == ["ok"], node.tail)
        return {name: alert["activeAt"] for alert in active(node, "Hot") for name in alert["labels"]
                if name != "alertname"}

    old = releases.programs(releases.PREVIOUS)
    with Receiver() as manager:
        cluster = make_cluster(nodes=1, shards=1, programs=old, settings=f"alertmanager: {{urls: '{manager.url}'}}\n")
        node = cluster.start().nodes[0]
        cluster.bin = BIN
        node.write("/write", "oven,цех=1 temp=300")
        put(node, "rules/hot.yml", {"groups": [{"name": "hot", "interval": "200ms", "rules": [
            {"alert": "Hot", "alarm": {"table": "oven", "field": "temp", "above": 250}}]}]})
        wait_until(lambda: manager.alerts("Hot"), node.tail)
        change(node, BIN)
        node.write("/write", "oven,Größe=1 temp=300")
        before = wait_until(lambda: len(found := firing()) == 2 and found, node.tail)
        assert set(before) == {"___", "Gr__e"}
        assert "owed" in must(node.run("export", "--table", "ALERTS_CHECKPOINT"))
        for programs in old, BIN:
            change(node, programs)
            assert firing() == before
        cluster.finalize()
        wait_until(lambda: firing() == {"цех": before["___"], "Größe": before["Gr__e"]}, firing)


@pytest.mark.parametrize("nodes", ["previous", "current"])
def test_both_releases_accept_the_tokens_of_both(make_cluster, nodes):
    programs = {"previous": releases.programs(releases.PREVIOUS), "current": BIN}
    site = make_cluster(nodes=1, programs=programs[nodes], settings="access: {required: true}\n")
    node = site.nodes[0]
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}}}\n")
    node.start()
    admin = ("--node", node.dir / "admin.sock")
    wait_success(lambda: run(BIN / "millrace", "role", "set", "device", "admin", *admin))
    tokens = [must(run(each / "millrace", "token", "add", "device", *admin)).strip() for each in programs.values()]
    assert len(tokens[1]) == 30
    must(run(BIN / "millrace", "role", "enroll", "-", "writer", *admin,
             data="".join(f"meter-{number}\n" for number in range(1100))))
    lists = [sorted(must(run(each / "millrace", "role", "list", *admin)).splitlines()) for each in programs.values()]
    assert lists[0] == lists[1] and len(lists[0]) == 2 + 1100
    for token in tokens:
        for each in programs.values():
            address = f"millrace://127.0.0.1:{node.native}?token={token}"
            wait_success(lambda: run(each / "millrace", "db", "list", "--node", address))
            mistaken = run(each / "millrace", "db", "list", "--node", token)
            assert mistaken.returncode != 0 and token not in mistaken.stderr
        assert node.get("/query?q=SHOW+DATABASES&p=" + token + "&u=x", node.http)[0] == 200
        with mqtt.Client(node.native + 4, password=token) as client:
            assert client.reason == 0
