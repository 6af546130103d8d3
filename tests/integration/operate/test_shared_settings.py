"""Settings that must be equal on all nodes: who is refused for them, and who is only reported."""
import json
import shutil
import signal

import pytest
from harness import must, wait_until
from operate.test_identity import SMALL, says

pytestmark = pytest.mark.default_election_timeout

OPEN = SMALL["settings"]
CLOSED = OPEN + "access: {required: true}\n"
QUERY = "/query?db=plant&q=SELECT+*+FROM+recipe"


def status(node):
    return next(each for each in json.loads(node.run("status", "--json").stdout)["nodes"]
                if each["server"] == node.number)


def wait_differences(node, wanted):
    def found():
        return {each["setting"]: each["nodes"] for each in status(node)["settings_differ"]}

    wait_until(lambda: found() == wanted, found)


def restart(node, settings):
    assert node.stop() == 0
    node.configure(node.cluster.nodes, settings=settings)
    node.start()
    node.wait_ready()


def wait_refused(node, member):
    wait_until(lambda: says(node, "/ready", "set access.required: true"), node.tail)
    wait_until(lambda: f"refuses a node: node {node.number} cannot join" in member.run("status").stdout, member.tail)
    assert node.status()["site"] is None and "12.5" not in node.get(QUERY, node.http)[1]
    assert member.readiness()


def test_an_open_node_joins_only_after_its_file_is_corrected(make_cluster):
    cluster = make_cluster(nodes=1, **dict(SMALL, settings=CLOSED)).start()
    founder = cluster.nodes[0]
    must(founder.run("write", "--db", "plant", data="recipe sugar=12.5\n"))
    new = cluster.add_node(node=cluster.start_new_node(settings=OPEN), wait=False)
    wait_refused(new, founder)
    must(founder.run("write", "--db", "plant", data="recipe salt=1\n"))

    assert new.stop() == 0
    new.configure(cluster.nodes, join=True)
    new.start()
    new.wait_ready()
    assert new.get(QUERY, new.http)[0] == 401


def test_members_may_differ_and_are_named_but_one_without_data_must_not_be_open(make_cluster):
    cluster = make_cluster(**SMALL).start()
    first, second, third = cluster.nodes
    must(first.run("write", "--db", "plant", data="recipe sugar=12.5\n"))
    wait_differences(first, {})

    restart(first, CLOSED)
    for node in (first, third):
        wait_differences(node, {"access.required": [2, 3]})
    assert "open to clients without credentials through nodes 2, 3" in first.run("status").stdout
    findings = json.loads(first.run("doctor", "--json", first.dir).stdout)
    assert [each["result"] for each in findings if "through nodes 2, 3" in each["detail"]] == ["warn"]
    assert third.metric('millrace_setting_differs{setting="access.required",server="2"}') == 1

    restart(second, CLOSED)
    second.configure(cluster.nodes, settings=CLOSED + "mqtt: {rules: [{topic: a}]}\n")
    second.process.send_signal(signal.SIGHUP)
    wait_differences(first, {"access.required": [3], "mqtt.rules": [2]})

    restart(third, OPEN)  # The same as a member on which authentication is being turned off.
    assert third.stop() == 0
    shutil.rmtree(third.dir)
    third.start()
    wait_refused(third, first)
