"""What an operator sees of scaling out: `millrace cluster`, `millrace local add`, status and the load generator."""
import json
import os
import pathlib
import re

import pytest

from harness import Load, millrace, must, release_ports, reserve_ports, run, wait_success, wait_until

PREVIOUS = os.environ.get("MILLRACE_PREVIOUS_BIN")


@pytest.mark.parametrize("arguments, said", [
    ("add 4", "the ID and the host"), ("add 0 edge", "not a node ID"), ("add 4 edge more", "too many"),
    ("add 4 " + "h" * 64, "host is too long"), ("add 4 edge --zone " + "z" * 32, "zone is too long"),
    ("add 4 edge --peer-port 65536", "1 to 65535"), ("remove", "at least one"), ("remove 1 x", "not a node ID"),
    ("remove" + " 1" * 33, "too many"), ("set", "requires --replicas"), ("set --replicas 2", "1, 3, 5"),
    ("set --dead-after 30", "a duration"), ("set --balance maybe", "on or off"), ("set --move-rate 1G", "a size"),
    ("finalize --dry-run", "--dry-run"), ("--node add grow", "unknown command")])
def test_bad_arguments_are_refused_before_connecting(arguments, said, tmp_path):
    result = millrace("cluster", *arguments.split(), environment={"MILLRACE_NODE": str(tmp_path / "no.sock")})
    assert result.returncode == 2 and said in result.stderr, result.stderr


def test_changes_reach_the_leader_and_wait_says_what_is_missing(make_cluster):
    cluster = make_cluster(workers=1).start()
    follower = next(node for node in cluster.nodes if node.status()["meta_leader"] != node.number)

    def ask(*arguments):
        return json.loads(must(follower.run("cluster", *arguments, "--json")))

    def refused(*arguments):
        result = cluster.run("cluster", *arguments, node=follower)
        assert result.returncode == 1, result.stdout
        return result.stderr

    assert ask("set", "--dead-after", "never", "--move-rate", "1MiB", "--dry-run")["changed"]
    assert ask("wait")["move_rate"] == 32 << 20
    assert [ask("set", "--dead-after", "never", "--move-rate", "1MiB")["changed"] for _ in range(2)] == [True, False]
    assert (ask("wait")["dead_after_ms"], ask("nodes")["move_rate"]) == (0, 1 << 20)
    assert "dead after never, balance on, move rate 1.0 MiB/s" in must(cluster.run("cluster", "nodes"))
    assert "settings were changed: replicas=3" in follower.log.read_text()
    assert "--fewer-copies" in refused("remove", 3) and "no node 9" in refused("remove", 9)
    assert "4 moves would copy" in must(cluster.run("cluster", "remove", 3, "--fewer-copies", "--dry-run"))

    new = cluster.new_node()
    cluster.add_node(wait=False, node=new)
    assert "timed out: node 4 is down" in refused("wait", "--timeout", "500ms")
    assert re.search(r"^4 +127.0.0.1:\d+ +- +data +down +0 +0", must(follower.run("cluster", "nodes")), re.M)
    wait_until(lambda: 'millrace_site_nodes{state="down"} 1' in follower.get("/metrics")[1], "no gauge")

    new.start()
    site = ask("wait")
    assert new.readiness() and [node["replicas"] for node in site["nodes"]] == [3] * 4 and not site["moves"]
    wait_until(lambda: [row["hosted"] for row in follower.status()["shards"]].count(True) == 3, "a replica stays")
    metrics = follower.get("/metrics")[1]
    assert "millrace_replicas 3" in metrics and metrics.count("\nmillrace_shard_series{") == 3
    for command in (["cluster", "check"], ["status"], ["scrub"]):
        wait_success(lambda: cluster.run(*command))
    must(new.run("node", "drain"))

    # Releases that count nodes would let one of five go, although a shard has only two voters left.
    spare = cluster.add_node()
    next(node for node in cluster.nodes if node not in (follower, spare) and
         any(node.number in shard["voters"] for shard in ask("nodes")["shards"])).kill()
    assert "is whole on 2 of 3 nodes" in cluster.run("cluster", "check").stdout
    waited = follower.run("cluster", "wait")
    assert waited.returncode == 0 and re.search(r"warning: node \d is down", waited.stderr), waited
    if PREVIOUS:
        old = run(pathlib.Path(PREVIOUS) / "millrace", "cluster", "check", "--node", cluster.natives())
        assert "no node may go down" in old.stdout, old

    # The last report of the meta leader is still valid here, but nobody confirms the map.
    for node in cluster.nodes:
        if node is not follower and node.is_up():
            node.kill()
    assert "timed out" in refused("wait", "--timeout", "1ms")


def test_a_site_without_a_map_says_how_to_get_one(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, upgraded=True).start()
    assert cluster.nodes[0].status()["site"] is None
    result = cluster.run("cluster", "add", 2, "127.0.0.1")
    assert result.returncode == 1 and "run millrace cluster finalize" in result.stderr, result.stderr


def test_a_local_site_replaces_its_only_node_under_load(tmp_path):
    base = reserve_ports(30)
    first, loads = f"127.0.0.1:{base}", []

    def local(*arguments):
        return millrace("local", *arguments, "--dir", tmp_path / "site", "--json")

    try:
        must(local("up", "--nodes", 1, "--shards", 2, "--base-port", base))
        assert "exactly two data nodes" in local("add", "--arbiter").stderr
        loads.append(Load("--nodes", first, "--protocol", "messages", "--connections", 4, "--rate", 500, "--series", 20,
                          "--duration", 600, "--verify", "--html", tmp_path / "page"))
        added = local("add", "--zone", "b")
        assert [node["running"] for node in json.loads(must(added))["nodes"]] == [True] * 2
        assert "writes stop while either is down" in added.stderr
        must(local("add"))
        must(millrace("cluster", "set", "--move-rate", "unlimited", "--node", first))
        must(millrace("cluster", "remove", 1, "--fewer-copies", "--node", first))
        site = json.loads(must(millrace("cluster", "wait", "--json", "--node", first)))
        assert site["retired"] == [1] and [node["zone"] for node in site["nodes"]] == ["b", ""]
        loads[0].stop().verified()
        assert all(f"127.0.0.1:{base + 10 * n}" in (tmp_path / "page").read_text() for n in range(3))

        assert [node["removed"] for node in json.loads(must(local("down")))["nodes"]] == [True, False, False]
        assert [node["running"] for node in json.loads(must(local("up")))["nodes"]] == [False, True, True]
        assert "was removed" in local("start", 0).stderr
    finally:
        for load in loads:
            with load:
                load.kill()
        local("down")
        release_ports(base)
