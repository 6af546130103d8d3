"""`millrace doctor` on a machine without a node, and beside one: what is wrong is said, and what to do."""
import json
import os
import socket

import pytest

from harness import BIN, millrace, release_ports, reserve_ports, run, wait_until

pytestmark = pytest.mark.default_election_timeout


def doctor(*arguments):
    """Its exit code, and by check what it said."""
    done = millrace("doctor", "--json", *arguments)
    assert not done.stderr, done.stderr
    said = {}
    for entry in json.loads(done.stdout):
        said.setdefault(entry["check"], []).append((entry["result"], entry["detail"]))
    return done.returncode, said


def test_a_taken_port_and_a_missing_directory_are_failures(tmp_path):
    base = reserve_ports(4)
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", base + 2))
        taken.listen()
        _, said = doctor("--port", base, tmp_path)
        assert [result for result, _ in said["port"]] == ["ok", "ok", "fail", "ok"]
        assert {"sync", "clock", "memory", "space"} <= said.keys()
    code, said = doctor("--port", base, tmp_path / "nothing")
    assert code == 1 and said["data directory"][0][0] == "fail"
    assert not list(tmp_path.iterdir())
    release_ports(base)


def test_the_nodes_of_a_site_are_looked_at(cluster):
    node = cluster.nodes[0]

    def all_are_ok():
        _, said = doctor("--node", cluster.natives(), node.dir)
        assert "port" not in said and "open files" in said
        return [result for result, _ in said["node"]] == ["ok"] * 3

    wait_until(all_are_ok, "a node is not ok")
    cluster.nodes[2].kill()
    code, said = doctor("--node", cluster.natives(), node.dir)
    assert code == 1 and any(result == "fail" and "node 3: it is down" in text for result, text in said["node"])


@pytest.mark.parametrize("budget, result, detail", [
    ("0", "warn", "the node has no write budget: set log.writes_per_day"),
    ("5GB", "ok", "eMMC, with a write budget of 5.0 GB a day")])
def test_flash_needs_a_write_budget(make_cluster, budget, result, detail):
    """The doctor runs in a mount namespace of its own, in which sysfs describes the node's disk as eMMC."""
    site = make_cluster(nodes=1, shards=1, settings=f"log: {{writes_per_day: {budget}}}\n")
    device = site.dir.stat().st_dev
    if os.major(device) == 0 or run("unshare", "--mount", "true").returncode != 0:
        pytest.skip("this needs a block device, and the permission to create a mount namespace")
    card = site.dir / f"block/{os.major(device)}:{os.minor(device)}/device"
    card.mkdir(parents=True)
    (card / "type").write_text("MMC\n")
    site.start()
    done = run("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /sys/dev/block && exec "$@"', site.dir / "block",
               BIN / "millrace", "doctor", "--json", "--node", site.natives(), site.nodes[0].dir)
    finding, = (entry for entry in json.loads(done.stdout) if entry["check"] == "flash wear")
    assert finding["result"] == result and detail in finding["detail"]
