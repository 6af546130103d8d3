"""`millrace monitor on`: a managed site with gateways alerts on itself, without Prometheus."""
import contextlib
import json
import re
import urllib.parse

import pytest

from harness import ROOT, TIMEOUT, Node, millrace, must, wait_until
from harness.managed import ManagedSite, strict_context
from harness.modbus import Gateway


def node_status(node):
    everyone = json.loads(node.run("status", "--json").stdout)["nodes"]
    return next(status for status in everyone if status["server"] == node.number)


class Monitored:
    """A managed site, whose gateways are stopped before its nodes."""

    def __init__(self, stack, folder, nodes):
        self.stack, self.site = stack, stack.enter_context(ManagedSite(folder, shards=1))
        self.site.found()
        for _ in range(nodes - 1):
            self.site.join()
        self.site.wait_settled()
        self.token = self.site.new_token("viewer", "reader")

    def add_gateway(self, name):
        (self.site.dir / name).mkdir()
        gateway = Gateway(self.site.dir / name / "gateway.yaml", {"log_level": "info"})
        must(millrace("join", self.site.admin("cluster", "invite", "--gateway").strip(), "--config", gateway.path,
                      "--no-start"))
        return self.stack.enter_context(gateway)

    def node(self):
        return next(filter(Node.is_up, self.site.nodes))

    def api(self, path, **parameters):
        def response():
            node = self.node()
            node.context = strict_context(self.site.ca.read_text())
            status, body = node.request(
                node.http, f"/api/v1/{path}?" + urllib.parse.urlencode({"db": "monitoring", **parameters}),
                headers={"Authorization": f"Bearer {self.token}"})
            node.context = None
            return status == 200 and json.loads(body)

        return wait_until(response, path)["data"]

    def wait_up(self, job, *wanted):
        def found():
            return sorted(one["value"][1] for one in self.api("query", query=f'up{{job="{job}"}}')["result"])

        wait_until(lambda: found() == sorted(wanted), found)

    def wait_alert(self, name, state, timeout=TIMEOUT):
        return wait_until(lambda: [alert for alert in self.api("alerts")["alerts"] if alert["state"] == state
                                   and alert["labels"]["alertname"] == name], lambda: self.api("alerts"), timeout,
                          pause_max=1)


@pytest.fixture
def monitored(tmp_path):
    with contextlib.ExitStack() as stack:
        yield lambda nodes: Monitored(stack, tmp_path / "site", nodes)


def test_one_command_monitors_a_site_and_another_undoes_it(monitored):
    own = monitored(1)
    site, node = own.site, own.node()
    site.admin("db", "create", "plant")
    refused = node.run("monitor", "on", "--db", "plant")
    assert refused.returncode == 1 and "no size limit" in refused.stderr
    assert "monitoring" not in site.admin("config", "list") + site.admin("db", "list")

    first = node.run("monitor", "on", "--every", "1s")
    assert first.returncode == 5 and "no gateway runs" in first.stderr and "Health" in first.stdout
    assert re.search(r"monitoring .*15d .*256", site.admin("db", "list"))
    own.add_gateway("gateway")
    own.wait_up("millrace", "1")
    own.wait_up("millrace_gateway", "1")
    assert "already on" in site.admin("monitor", "on")
    assert site.admin("config", "get", "monitoring") == (ROOT / "tests/golden/monitoring_v1.yaml").read_text()

    # All rules of this release are loaded, and none fails on the real metrics.
    def evaluated():
        rules = [rule for group in own.api("rules")["groups"] for rule in group["rules"]]
        return all(rule["health"] == "ok" for rule in rules) and [rule["name"] for rule in rules]

    names = re.findall(r"alert: (\w+)", (ROOT / "ansible/roles/observe/files/alerts.yml").read_text())
    assert wait_until(evaluated, lambda: own.api("rules")) == names + ["MillraceNotMonitored"]
    # On a busy machine, the rules take longer than this test's interval.
    wait_until(lambda: {each["kind"] for each in node_status(node)["task_problems"]} <= {"slow_rule_group"},
               lambda: node_status(node)["task_problems"])
    wait_until(lambda: all("longer than its interval" in each["cause"] for each in node_status(node)["problems"]),
               lambda: node_status(node)["problems"])

    # No figure of the dashboard looks healthy for lack of data.
    panels = json.loads((ROOT / "ansible/roles/observe/files/dashboard.json").read_text())["panels"]
    for panel in (panel for panel in panels if panel["type"] == "stat"):
        query, mapping = panel["targets"][0]["expr"], panel["fieldConfig"]["defaults"]["mappings"][0]
        assert own.api("query", query=query.replace("$site", ".*"))["result"], query
        assert not own.api("query", query=query.replace("$site", ".*"), db="plant")["result"], query
        assert mapping["options"]["match"] == "null+nan"

    # A node that has joined, but does not run, is down.
    joined = site.prepare_join()
    alert, = own.wait_alert("MillraceNodeDown", "pending")
    assert alert["annotations"]["summary"] == f"node-{joined.number} of site {site.name} is down"
    site.nodes.remove(joined)

    assert "is off" in site.admin("monitor", "off") and "already off" in site.admin("monitor", "off")
    own.wait_up("millrace")
    assert node_status(node)["rules"]["loaded"] == 0


def test_the_status_does_not_try_a_hanging_node_without_tls(monitored):
    """That node would list the attempts as those of a refused sender."""
    first, _, third = monitored(3).site.nodes
    third.freeze()
    try:
        assert third.number in json.loads(first.run("status", "--json").stdout)["unreachable"]
    finally:
        third.thaw()
    wait_until(lambda: first.run("status").returncode == 0, lambda: first.run("status").stdout, pause_max=0.5)
    assert "this port requires TLS" not in third.tail(1000)


def test_another_site_is_told_what_to_do_instead(make_cluster):
    node = make_cluster(nodes=1, shards=1, workers=1).start().nodes[0]
    result = node.run("monitor", "on")
    assert result.returncode == 1 and "add a scrape job" in result.stderr
    assert "monitoring" not in node.run("db", "list").stdout


@pytest.mark.extra
def test_killing_the_machine_with_the_lease_and_the_rules_fires_node_down(monitored):
    own = monitored(3)
    site, holder = own.site, own.add_gateway("holder")
    site.admin("monitor", "on", "--every", "5s")
    own.wait_up("millrace", "1", "1", "1")
    standby = own.add_gateway("standby")
    own.wait_up("millrace_gateway", "1", "1")
    victim, = wait_until(lambda: [node for node in site.nodes if node_status(node)["rules"]["evaluating"]], "no ruler")

    holder.process.kill()
    victim.kill()
    own.wait_up("millrace_gateway", "0", "1")
    own.wait_alert("MillraceGatewayDown", "pending")
    # The gateway reports its problems separately from its rows, so the alert can come first.
    wait_until(lambda: "scrape monitoring-nodes: " in own.node().run("status").stdout, standby.said, pause_max=0.5)
    alert, = own.wait_alert("MillraceNodeDown", "firing", 120 + TIMEOUT)
    assert alert["labels"]["node"] == f"node-{victim.number}"

    site.remove_node(victim, fewer_copies=True, wait=False)
    own.wait_up("millrace", "1", "1")
    standby.process.kill()
    wait_until(lambda: "monitoring: no gateway runs" in own.node().run("status").stdout, "the status is silent")


@pytest.mark.extra
def test_the_status_fails_for_a_dropped_database_a_missing_role_and_a_stopped_gateway(monitored):
    def wait_status(code, text=""):
        wait_until(lambda: (status := own.node().run("status")).returncode == code and text in status.stdout,
                   lambda: own.node().run("status").stdout, pause_max=0.5)

    own = monitored(1)
    site, gateway = own.site, own.add_gateway("gateway")
    client, = set(re.findall(r"gateway-\S+", site.admin("role", "list")))
    site.admin("monitor", "on", "--every", "1s")
    own.wait_up("millrace", "1")
    site.admin("db", "drop", "monitoring", "--yes")
    wait_status(1, "run millrace monitor on")
    site.admin("monitor", "on")
    wait_status(0)
    site.admin("role", "set", client, "reader,writer", "--db", "default")
    wait_status(1, f'gateway {client}: its client may not write to the database "monitoring"')
    site.admin("role", "set", client, "reader")
    wait_status(1, "monitoring: no gateway runs")
    site.admin("role", "set", client, "reader,writer", "--all-databases")
    wait_status(0)
    site.admin("monitor", "off")
    gateway.process.kill()
    wait_status(1, f"run millrace role drop {client}")
    site.admin("role", "drop", client)
    wait_status(0)
