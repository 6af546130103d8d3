"""Losses and acknowledgments through restarts and failovers: docs/operate/monitoring.md."""
import signal

import pytest

from harness import BIN, must, releases, run, wait_success, wait_until
from harness.problems import add_udp_port, listed, lose_a_row, wait_healthy, wait_problem

pytestmark = pytest.mark.default_election_timeout


def acknowledge(node, *arguments):
    return wait_success(lambda: node.run("acknowledge", *arguments))


def wait_stored(cluster, problem):
    wait_until(lambda: all(problem["id"].encode() in (node.dir / "meta.mrc").read_bytes() for node in cluster.nodes),
               "the loss is not stored")


def test_a_loss_stays_until_it_is_acknowledged_and_a_known_problem_does_not_fail(make_cluster):
    cluster = make_cluster(shards=1, workers=1)
    first, second, third = cluster.nodes
    add_udp_port(first)
    cluster.start()
    wait_healthy(second)
    lose_a_row(first)
    loss = wait_problem(second, "flow_loss", "node 1 port udp")
    assert loss["count"] == 1 and loss["database"] == "plant" and listed(second)[0] == 1
    assert first.readiness() and "any one node may go down" in wait_success(lambda: first.run("cluster", "check"))
    wait_stored(cluster, loss)

    # Every process that has seen the loss ends, and the meta leader does not return.
    for node in cluster.nodes:
        node.kill()
    second.start()
    assert wait_until(lambda: listed(second)[1], second.tail).count(loss) == 1, "it needs no quorum"
    third.start()
    cluster.wait_ready()
    down = wait_problem(third, "node_down", "node 1")
    mistyped = third.run("acknowledge", loss["id"], "0123456")
    assert mistyped.returncode == 1 and '"0123456"' in mistyped.stderr and loss in listed(third)[1]
    assert cluster.run("acknowledge", loss["id"]).returncode == 1, "an open site lets nobody on the network do that"
    assert "node 1 port udp" in acknowledge(third, loss["id"], down["id"])

    def shows(code, acknowledged):
        def is_shown():
            found, problems = listed(second)
            return found == code and [(each["id"], each["acknowledged"]) for each in problems] == acknowledged

        wait_until(is_shown, lambda: listed(second))

    shows(0, [(down["id"], True)])
    wait_until(lambda: "millrace_problem{" not in second.get("/metrics")[1], "the metric has it")
    acknowledge(second, "--undo", down["id"])
    shows(1, [(down["id"], False)])

    first.start()
    cluster.wait_ready()
    wait_healthy(first)
    lose_a_row(first)
    again = wait_problem(third, "flow_loss")
    assert (again["id"], again["count"]) == (loss["id"], 1)


def test_nodes_of_the_previous_release_have_their_problems_listed(make_cluster, tmp_path):
    path = tmp_path / "rules.yml"
    path.write_text("groups: [{name: a, rules: [{alert: A, expr: vector(1)}]}]")
    cluster = make_cluster(shards=1, workers=1, programs=releases.programs(releases.PREVIOUS),
                           settings=f"rules: {{files: [{path}]}}\n").start()
    first, second, third = cluster.nodes

    def shows(code, text):
        def is_shown():
            done = run(BIN / "millrace", "status", "--node", cluster.natives())
            return done.returncode == code and text in done.stdout

        wait_until(is_shown, lambda: run(BIN / "millrace", "status", "--node", cluster.natives()))

    shows(0, "3 nodes")
    assert third.stop() == 0
    shows(1, "node 3: it is down")
    third.bin = BIN
    third.start()
    cluster.wait_ready()
    shows(0, "3 nodes")
    must(cluster.run("status", "--json"))
    path.write_text("groups: [")
    second.process.send_signal(signal.SIGHUP)
    shows(1, f"not loaded: {path}")
    assert any(str(path) in problem["cause"] for problem in third.status()["problems"])
