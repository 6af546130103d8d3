"""Marks, and what a site shows of its uplinks. The tests play the gateway's part, so that they can stop anywhere."""
import json
import random
import shutil
import time

import pytest

from harness import millrace, must, replica_files, wait_success, wait_until
from harness.faults import flip
from harness.marks import CLEAR, GET, POSITION, REPORT, SET, MarkError, mark_call

pytestmark = pytest.mark.default_election_timeout

HOUR = 3600 * 10**9
SHARDS = range(2)


def write(cluster, time_ns):
    cluster.nodes[0].write("/write?db=plant", "".join(f"pump,id={i} v=1 {time_ns}\n" for i in range(20)))


def catch_up(node):
    """As an uplink that has sent everything. Returns each shard's version and position."""
    marks = [mark_call(node, shard, GET) for shard in SHARDS]
    return [mark_call(node, shard, SET, version=mark.version, since=mark.applied)[2:]
            for shard, mark in enumerate(marks)]


def positions(node):
    return [mark_call(node, shard, GET)[2:] for shard in SHARDS]


def status(cluster):
    return json.loads(cluster.run("uplink", "status", "--json").stdout)["uplinks"]


def restore(make_cluster, node, copy):
    must(millrace("backup", node.dir, copy))
    site = make_cluster(nodes=1, shards=len(SHARDS), workers=1)
    only, = site.nodes
    only.config.write_text(only.config.read_text().replace("id: test", "id: again"))
    must(millrace("restore", "--id", 1, "--cluster", "again", "--nodes", 1, copy, only.dir))
    return site.start()


def test_a_mark_and_its_status_outlive_the_gateway_the_leader_and_the_site(make_cluster, tmp_path):
    cluster = make_cluster(shards=len(SHARDS), workers=1).start()
    now = time.time_ns()
    must(cluster.run("db", "create", "plant", "--retention", "100h"))
    assert "no uplinks" in must(cluster.run("uplink", "status"))
    write(cluster, now - 95 * HOUR)
    cluster.nodes[0].write("/write?db=plant", f"other v=1 {now}\n")
    saved = catch_up(cluster.nodes[0])
    for node in cluster.nodes:  # Two of them forward it.
        assert mark_call(node, 0, SET, version=1, since=1)[1:] == (True, *saved[0])
    with pytest.raises(MarkError, match="beyond the end of the log"):
        mark_call(cluster.nodes[0], 0, SET, kind=POSITION, since=10**9)
    with pytest.raises(MarkError, match="cannot keep deletes"):
        mark_call(cluster.nodes[0], 0, SET, kind=POSITION, wants_deletes=True)
    with pytest.raises(MarkError, match="shard 2 does not exist"):
        mark_call(cluster.nodes[0], 2, GET)
    mark_call(cluster.nodes[0], 0, SET, kind=POSITION)  # It is not an uplink.
    assert [status(cluster)[0][key] for key in ("state", "backlog_rows", "lag_s")] == ["no sender", 0, 0]

    def is_shown(error, code, text):  # A new leader lacks the report.
        mark_call(cluster.nodes[1], 0, REPORT, error=error)
        shown = cluster.run("uplink", "status", "hq", "--db", "plant")
        return shown.returncode == code and text in shown.stdout

    wait_until(lambda: is_shown("", 0, "gateway-1"), "the sender is not shown")
    wait_until(lambda: is_shown("the link is down", 1, "error: the link is down"), "the error is not shown")

    # The gateway is gone. The delete seals, and the leader then loses its disk.
    write(cluster, now - 90 * HOUR)
    write(cluster, now)
    must(cluster.run("delete", "--db", "plant", "--table", "other", "--from", "-1h"))
    leader = cluster.wait_leader(0)
    leader.kill()
    assert positions(next(node for node in cluster.nodes if node is not leader)) == saved
    shutil.rmtree(leader.dir)
    leader.start()
    cluster.wait_ready()
    replica_files(cluster)

    # A corrupt manifest is repaired with its marks.
    manifest = min(leader.dir.glob("shard-*/manifest.mrm"))
    intact = manifest.read_bytes()
    flip(manifest, intact.index(b"\2hq") + 1, random.Random(0))
    wait_success(lambda: cluster.run("scrub"))
    wait_until(lambda: manifest.read_bytes() == intact, "the manifest is not repaired")
    assert leader.status()["scrub"]["found"] > 0

    hq, = status(cluster)
    assert (hq["backlog_rows"], hq["deletes_waiting"], hq["lost"]) == (40, 1, None), hq
    assert hq["lag_s"] > 0 and 9 * 3600 < hq["expires_s"] <= 10 * 3600, hq
    assert "retention is about to remove" in cluster.run("uplink", "status").stdout
    for node in cluster.nodes:
        wait_until(lambda: [each["backlog_rows"] for each in node.status()["uplinks"]] == [40], node.status)
    assert 'millrace_uplink_backlog_rows{uplink="hq",database="plant"} 40\n' in leader.get("/metrics")[1]

    # Retention takes rows that were sent, and rows that were not.
    must(cluster.run("db", "alter", "plant", "--retention", "24h", "--yes"))
    lost = wait_until(lambda: (hq := status(cluster)[0])["backlog_rows"] == 20 and hq["lost"], "nothing is lost")
    assert lost["first_ns"] == lost["last_ns"] == now - 90 * HOUR

    cluster.wait_equal()
    assert leader.stop() == 0
    site = restore(make_cluster, leader, tmp_path / "copy")
    node, = site.nodes
    assert positions(node) == saved and status(site)[0]["lost"] == lost
    catch_up(node)
    for shard in SHARDS:
        mark_call(node, shard, CLEAR, deletes=2**63)
    assert [status(site)[0][key] for key in ("backlog_rows", "deletes_waiting")] == [0, 0]

    for wrong in ["resend", "hq"], ["resend", "hq", "--from", "now", "--to", "-1h"], ["forget"], ["status", "--all"]:
        assert site.run("uplink", *wrong).returncode == 2
    assert "no uplink" in site.run("uplink", "forget", "other").stderr
    must(site.run("uplink", "resend", "hq", "--to", f"{now}ns"))
    assert status(site)[0]["backlog_rows"] == 0
    must(site.run("uplink", "resend", "hq", "--from", f"{now}ns"))
    assert status(site)[0]["backlog_rows"] == 20
    mark_call(node, 1, SET, database="second")
    assert "choose one with --db" in site.run("uplink", "forget", "hq").stderr
    assert json.loads(must(site.run("uplink", "forget", "hq", "--db", "second", "--json")))["result"] == "forgotten"
    assert [each["database"] for each in status(site)] == ["plant"]
    must(site.run("db", "drop", "plant", "--yes"))
    wait_until(lambda: status(site) == [] and node.status()["uplinks"] == [], "the marks outlive their database")
    with pytest.raises(MarkError, match="was dropped"):
        mark_call(node, 0, SET)


@pytest.mark.long
def test_marks_move_with_their_shards_and_survive_a_recovery(make_cluster):
    cluster = make_cluster(shards=len(SHARDS), workers=1).start()
    write(cluster, time.time_ns())
    saved = catch_up(cluster.nodes[0])
    write(cluster, time.time_ns())
    old = cluster.nodes[2]
    new = cluster.add_node()
    cluster.remove_node(old)
    cluster.wait_equal()
    for node in cluster.nodes[:2]:
        node.kill()
    wait_until(lambda: new.run("node", "recover", "--lost", "1,2").returncode == 0, new.tail)
    new.wait_ready()
    assert positions(new) == saved
    wait_until(lambda: [each["backlog_rows"] for each in new.status()["uplinks"]] == [20], new.status)
