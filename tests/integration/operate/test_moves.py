"""Replicas are copied, closed and deleted in running nodes, and a move ends whichever node is killed during it."""
import os
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import wait_until
from harness.cluster import LONG_ELECTION
from harness.disks import Disks
from harness.faults import wait_rejoined
from harness.rows import count_rows, fill, read

pytestmark = pytest.mark.default_election_timeout

SMALL = "storage: {seal_bytes: 64KiB, head_bytes_max: 8MiB}\n"
# A copy gets its first file and no other, so it is still in progress however slow the test is.
STALLS = {"MILLRACE_FAULT": "rejoin.file:broken:2"}


def folders(node):
    return sorted(int(path.name.split("-")[1]) for path in node.dir.glob("shard-*"))


def wait_tidy(cluster):
    """Wait until the site has settled, and each node has the folders of its replicas and nothing else."""
    shards = cluster.wait_settled()["shards"]
    for node in cluster.nodes:
        own = [shard["shard"] for shard in shards if node.number in shard["voters"]]
        wait_until(lambda: folders(node) == own and not [*node.dir.glob("rejoin.mrj*")],
                   lambda: (node.number, folders(node), own, node.status()["rejoining"], node.tail()))


def rejoining(node):
    try:
        return node.status()["rejoining"]
    except OSError:
        return []


def copy_in_progress(node):
    return next((group for group in rejoining(node) if 0 < group["bytes_done"] < group["bytes_total"]), None)


def starts(node):
    return int((node.dir / "epoch").read_text())


def test_replicas_move_away_and_back_under_load(make_cluster):
    """The seals of the first node fail while it removes a replica. That must not outlast the replica."""
    # Each new leader verifies the replicas anew, so a busy machine must not cause an election every few seconds.
    cluster = make_cluster(shards=4, workers=2, settings=SMALL, election=LONG_ELECTION)
    disks = Disks(cluster)
    disks.start(*cluster.nodes)
    cluster.wait_ready()
    first = cluster.nodes[0]
    load = cluster.load("--workload", "rows", "--duration", "3600", "--series", "200", "--rate", "4000", "--verify")
    disks.set(first, seals_fail=True)
    wait_until(lambda: first.status()["disk"]["seals_failing"] == 4, first.tail)
    new = cluster.add_node(wait=False)
    wait_until(lambda: first.metric("millrace_replica_dropped_total") == 1, first.tail)
    disks.set(first)
    wait_tidy(cluster)
    wait_until(lambda: first.status()["disk"]["seals_failing"] == 0, first.tail)
    assert [len(folders(node)) for node in cluster.nodes] == [3, 3, 3, 3]
    assert new.metric("millrace_replica_copied_bytes_total") > 0
    cluster.remove_node(new)
    wait_tidy(cluster)
    assert first.metric("millrace_replica_added_total") == 1
    assert sum(node.metric("millrace_raft_configuration_changes_total") for node in cluster.nodes) > 0
    load.stop().verified()
    cluster.wait_equal()
    assert [starts(node) for node in cluster.nodes] == [1, 1, 1]


def test_two_of_five_nodes_lose_their_disks(make_cluster):
    cluster = make_cluster(nodes=5, shards=2, workers=1, settings=SMALL)
    cluster.start()
    whole = fill(cluster, 2)
    wiped, others = cluster.nodes[:2], cluster.nodes[2:]
    for node in wiped:
        node.kill()
        shutil.rmtree(node.dir)
    wiped[0].start()
    wiped[1].start("--rejoin")
    for node in wiped:
        wait_until(node.readiness, node.tail)
        wait_until(lambda: not node.status()["rejoining"], lambda: node.tail(30))
    assert [starts(node) for node in wiped] == [1, 1]
    for node in others[:2]:  # The two now make a quorum with the last one.
        node.kill()
    wait_rejoined(cluster, wiped[0])
    assert read(cluster, wiped[0], "linearizable") == whole
    assert read(cluster, wiped[1], "any") == whole


def test_a_move_survives_the_end_of_its_source_and_destination(make_cluster):
    cluster = make_cluster(shards=2, workers=2, settings=SMALL)
    cluster.start()
    whole = fill(cluster, 12)
    cluster.cluster_command("set", "--move-rate", "64KiB")
    new = cluster.new_node()
    new.start(environment=STALLS)
    cluster.add_node(node=new, wait=False)

    copy = wait_until(lambda: copy_in_progress(new), new.tail)
    assert copy["state"] == "joining"
    assert read(cluster, new, "any") == whole
    new.kill()
    new.start()
    copy = wait_until(lambda: copy_in_progress(new), new.tail)
    source = cluster.node(copy["source"])  # It leads the shard.
    source.kill()
    cluster.cluster_command("set", "--move-rate", "32MiB")
    wait_until(lambda: not new.status()["rejoining"], new.tail)
    source.start()
    wait_tidy(cluster)
    assert len(folders(new)) == 1
    assert read(cluster, new, "any") == whole


def test_deletions_leave_nothing_behind_and_spare_the_only_copy(make_cluster):
    cluster = make_cluster(shards=1, workers=1, settings=SMALL)
    for node, point in zip(cluster.nodes, ("delete", "drop", "dropped")):
        node.start(environment={"MILLRACE_FAULT": f"rejoin.{point}:kill:1"})
    cluster.wait_ready()
    whole = fill(cluster, 6)

    def two_are_down():
        return sum(not node.is_up() for node in cluster.nodes) == 2

    # Two nodes crash while they delete their replicas, possibly before the command has its response.
    wait_until(lambda: any(two_are_down() or node.run("cluster", "set", "--replicas", 1, "--move-rate", "64KiB")
                           .returncode == 0 for node in cluster.nodes), cluster.nodes[0].tail)
    wait_until(two_are_down, cluster.nodes[0].tail)
    last = next(node for node in cluster.nodes if node.is_up())
    others = [node for node in cluster.nodes if node is not last]
    for node in others:
        node.start(environment=STALLS)
    wait_tidy(cluster)

    # The map's target changes during a copy.
    cluster.cluster_command("set", "--replicas", "3")
    wait_until(lambda: any(map(copy_in_progress, others)), others[0].tail)
    cluster.cluster_command("set", "--replicas", "1")
    wait_tidy(cluster)
    assert [folders(node) for node in (last, *others)] == [[0], [], []]
    assert read(cluster, others[0], "any") == whole

    # The last replica loses its log.
    last.kill()
    segments = sorted(last.dir.glob("shard-0/*.mrs"))
    shutil.rmtree(last.dir / "log")
    last.start("--rejoin")
    wait_until(lambda: [(group["group"], "waiting for a leader" in group["what"])
                        for group in rejoining(last)] == [(1, True)], last.tail)
    assert segments and sorted(last.dir.glob("shard-0/*.mrs")) == segments
    assert cluster.run("query", "--table", "d", "--consistency", "any", "--timeout", "1").returncode == 1


@pytest.mark.extra
def test_replicas_close_under_queries_seals_and_scrubs(make_cluster):
    cluster = make_cluster(shards=2, workers=2, settings=SMALL)
    cluster.start()
    rows = len(fill(cluster)) - 1
    # A copy must outrun the seals, also on a busy machine.
    load = cluster.load("--workload", "rows", "--duration", "3600", "--series", "200", "--rate", "4000", "--verify")
    over = threading.Event()

    def keep_busy(node):
        while not over.is_set():
            assert count_rows(cluster, "--consistency", "any", node=node) == rows
            node.run("scrub")

    with ThreadPoolExecutor() as pool:
        busy = [pool.submit(keep_busy, node) for node in cluster.nodes]
        try:
            for _ in range(int(os.environ.get("MOVE_ROUNDS", "2"))):
                for replicas in (1, 3):
                    cluster.cluster_command("set", "--replicas", replicas)
                    wait_tidy(cluster)
        finally:
            over.set()
        for each in busy:
            each.result()
    load.stop().verified()
    cluster.wait_equal()
