"""What an operator sees of scaling out: `millrace cluster`, `millrace local add`, status and the load generator."""
import json
import re
import subprocess

import pytest

from harness import (BIN, TIMEOUT, Load, millrace, must, past_elections, release_ports, reserve_ports, spawn,
                     wait_success, wait_until)

pytestmark = pytest.mark.default_election_timeout


@pytest.mark.parametrize("arguments, said", [
    ("add 4", "the ID and the host"), ("add 0 edge", "not a node ID"), ("add 4 edge more", "too many"),
    ("add 4 " + "h" * 64, "host is too long"), ("add 4 edge --zone " + "z" * 32, "zone is too long"),
    ("add 4 edge --peer-port 65536", "1 to 65535"), ("remove", "at least one"), ("remove 1 x", "not a node ID"),
    ("remove" + " 1" * 33, "too many"), ("set", "requires --replicas"), ("set --replicas 2", "1, 3, 5"),
    ("set --dead-after soon", "a duration"), ("set --balance maybe", "on or off"), ("set --move-rate 1G", "a size"),
    ("finalize --dry-run", "--dry-run"), ("--node add grow", "unknown command")])
def test_bad_arguments_are_refused_before_connecting(arguments, said, tmp_path):
    result = millrace("cluster", *arguments.split(), environment={"MILLRACE_NODE": str(tmp_path / "no.sock")})
    assert result.returncode == 2 and said in result.stderr, result.stderr


def test_changes_reach_the_leader_and_wait_says_what_is_missing(make_cluster):
    cluster = make_cluster(workers=1).start()
    follower = next(node for node in cluster.nodes if node.status()["meta_leader"] != node.number)

    def run_cluster(*arguments):
        return json.loads(must(follower.run("cluster", *arguments, "--json")))

    def refused(*arguments):
        result = cluster.run("cluster", *arguments, node=follower)
        assert result.returncode == 1, result.stdout
        return result.stderr

    assert run_cluster("set", "--dead-after", "never", "--move-rate", "1MiB", "--dry-run")["changed"]
    assert run_cluster("wait")["move_rate"] == 32 << 20
    assert [run_cluster("set", "--dead-after", "never", "--move-rate", "1MiB")["changed"]
            for _ in range(2)] == [True, False]
    assert (run_cluster("wait")["dead_after_ms"], run_cluster("nodes")["move_rate"]) == (0, 1 << 20)
    assert "dead after never, balance on, move rate 1.0 MiB/s" in must(cluster.run("cluster", "nodes", node=follower))
    assert "settings were changed: replicas=3" in follower.log.read_text()
    assert "--fewer-copies" in refused("remove", 3) and "no node 9" in refused("remove", 9)
    assert "4 moves would copy" in must(cluster.run("cluster", "remove", 3, "--fewer-copies", "--dry-run"))

    new = cluster.new_node()
    cluster.add_node(wait=False, node=new)
    # The command gives its last reason, which may also be an election.
    wait_until(lambda: "timed out: node 4 is down" in refused("wait", "--timeout", "500ms"), follower.tail)
    assert re.search(r"^4 +127.0.0.1:\d+ +- +data +down +0 +0", must(follower.run("cluster", "nodes")), re.M)
    wait_until(lambda: 'millrace_site_nodes{state="down"} 1' in follower.get("/metrics")[1], "no gauge")

    new.start()
    site = run_cluster("wait")
    assert past_elections(lambda: new.get("/ready"))[0] == 200  # Leadership moves to it too.
    assert [node["replicas"] for node in site["nodes"]] == [3] * 4 and not site["moves"]
    wait_until(lambda: [row["hosted"] for row in follower.status()["shards"]].count(True) == 3, "a replica stays")
    metrics = follower.get("/metrics")[1]
    assert "millrace_replicas 3" in metrics and metrics.count("\nmillrace_shard_series{") == 3
    for command in (["cluster", "check"], ["status"], ["scrub"]):
        wait_success(lambda: cluster.run(*command))
    for node in cluster.nodes:  # One of them is only a learner of the meta group.
        must(node.run("node", "wait", "--caught-up"))
    must(new.run("node", "drain"))

    # A check that counted nodes would let one of five go, although a shard has only two voters left.
    spare = cluster.add_node()
    next(node for node in cluster.nodes if node not in (follower, spare) and
         any(node.number in shard["voters"] for shard in run_cluster("nodes")["shards"])).kill()
    wait_until(lambda: "is whole on 2 of 3 nodes" in cluster.run("cluster", "check").stdout, follower.tail)
    waited = follower.run("cluster", "wait")
    assert waited.returncode == 0 and re.search(r"warning: node \d is down", waited.stderr), waited
    checked = cluster.run("cluster", "check")
    assert "no node may go down" in checked.stdout, checked

    # The last report of the meta leader is still valid here, but nobody confirms the map.
    for node in cluster.nodes:
        if node is not follower and node.is_up():
            node.kill()
    assert "timed out" in refused("wait", "--timeout", "1ms")


def test_wait_turns_to_members_that_its_node_has_reported_as_down(make_cluster):
    cluster = make_cluster(workers=1, shards=1).start()
    first, *others = cluster.nodes
    for node in others:
        node.kill()
    wait_until(lambda: [node["state"] for node in first.status()["site"]["nodes"]][1:] == ["down"] * 2, first.tail)
    with spawn(BIN / "millrace", "cluster", "wait", "--node", f"127.0.0.1:{first.native}", "--timeout", f"{TIMEOUT}s",
               stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as waiting:
        assert any("no leader" in line for line in waiting.stderr)
        first.kill()
        for node in others:
            node.start()
        said = waiting.communicate()[1]
    assert waiting.returncode == 0, said


@pytest.mark.parametrize("protocol, batch", [("messages", 1), ("http", 20)])
def test_a_local_site_replaces_its_only_node_under_load(tmp_path, protocol, batch):
    base = reserve_ports(30)
    first, load = f"127.0.0.1:{base}", None

    def local(*arguments):
        return millrace("local", *arguments, "--dir", tmp_path / "site", "--json")

    def each_node(key, result):
        return [node[key] for node in json.loads(must(result))["nodes"]]

    def count_points():
        status = wait_success(lambda: millrace("status", "--json", "--node", f"127.0.0.1:{base + 10}"))
        return max(node["points_total"] for node in json.loads(status)["nodes"])

    try:
        must(local("up", "--nodes", 1, "--shards", 1, "--base-port", base))
        assert "exactly two data nodes" in local("add", "--arbiter").stderr
        load = Load("--nodes", first, "--protocol", protocol, "--batch", batch, "--connections", 2, "--rate", 500,
                    "--series", 20, "--duration", 600, "--verify", "--html", tmp_path / "page")
        added = local("add", "--zone", "b")
        assert each_node("running", added) == [True] * 2 and "writes stop while either is down" in added.stderr
        must(local("add"))

        # A node that never starts keeps the command waiting until the only node that it was given is removed.
        must(millrace("cluster", "add", 9, "127.0.0.1", "--native-port", base + 5, "--http-port", base + 6,
                      "--peer-port", base + 7, "--node", first))
        with spawn(BIN / "millrace", "cluster", "wait", "--json", "--node", first, "--timeout", f"{TIMEOUT}s",
                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as waiting:
            assert any("node 9 is down" in line for line in waiting.stderr)
            must(millrace("cluster", "remove", 1, 9, "--fewer-copies", "--node", first))
            output, said = waiting.communicate()
        assert waiting.returncode == 0, said
        site = json.loads(output)
        assert sorted(site["retired"]) == [1, 9] and [node["zone"] for node in site["nodes"]] == ["b", ""]
        wait_until(lambda: not each_node("running", local("status"))[0], "the removed node keeps running")
        before = count_points()
        wait_until(lambda: count_points() > before + 2000, "the writers have not moved")
        load.stop().verified()
        assert all(f"127.0.0.1:{base + 10 * n}" in (tmp_path / "page").read_text() for n in range(3))

        assert each_node("removed", local("down")) == [True, False, False]
        assert each_node("running", local("up")) == [False, True, True]
        assert "was removed" in local("start", 0).stderr
    finally:
        if load:
            with load:
                load.kill()
        local("down")
        release_ports(base)
