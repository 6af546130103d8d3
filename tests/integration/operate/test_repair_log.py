"""The log of a node is damaged on its disk while it runs: the scrub finds it, what stands in that file
is sealed, the file goes away, and a restart has all rows."""
import random
import shutil
import time

import pytest
from harness import SEED, repetitions, wait_until
from harness.cluster import LONG_ELECTION
from harness.faults import flip, logs
from harness.problems import wait_problem
from harness.rows import fill, read, write_rows

pytestmark = pytest.mark.default_election_timeout

COUNT = repetitions("DAMAGES", 6)


def wait_mended(node, path):
    wait_until(lambda: not node.status()["damaged"] and not path.exists(),
               lambda: (node.status()["damaged"], path, node.tail()))


def damage(cluster, chance, node, turn):
    path, end = chance.choice(logs(node))
    at = chance.choice((chance.randrange(4096), 4096 + chance.randrange(end - 4096)))
    status = node.status()["scrub"]
    flip(path, at, chance)
    start = time.monotonic()
    assert cluster.run("scrub", "--no-wait").returncode == 0
    wait_until(lambda: node.status()["scrub"]["passes"] != status["passes"], lambda: node.status()["scrub"])
    assert node.status()["scrub"]["found"] > status["found"], (path, at, end, turn)
    wait_mended(node, path)
    return time.monotonic() - start


def damage_often(make_cluster, nodes, count):
    chance = random.Random(SEED)
    print(f"SEED={SEED} DAMAGES={count}")
    cluster = make_cluster(nodes=nodes, shards=2, workers=2)
    cluster.start()
    took = []
    for turn in range(count):
        node = chance.choice(cluster.nodes)
        write_rows(chance.choice(cluster.nodes), turn)
        took.append(damage(cluster, chance, node, turn))
        if turn % 10 == 0 or count < 50:  # What was in the log is in a segment now.
            whole = read(cluster, node)
            assert len(whole) == (turn + 1) * 500 + 1
            node.kill()
            node.start()
            cluster.wait_ready()
            assert read(cluster, node) == whole
    took.sort()
    print(f"log: {count} flips, all found and mended; flip to mended: median "
          f"{took[len(took) // 2]:.2f} s, longest {took[-1]:.2f} s")
    whole = read(cluster, cluster.nodes[0])
    assert len(whole) == count * 500 + 1
    for node in cluster.nodes:
        assert node.stop() == 0
    cluster.start()
    for node in cluster.nodes:
        for level in ("leader", "linearizable", "any"):
            assert read(cluster, node, level) == whole, (node.number, level)


def test_a_damaged_log_is_sealed_out(make_cluster):
    damage_often(make_cluster, 3, COUNT)


def test_a_damaged_log_of_a_node_that_is_alone(make_cluster):
    damage_often(make_cluster, 1, max(COUNT // 3, 2))


def test_a_single_node_survives_a_cleanup_job(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1).start()
    node = cluster.nodes[0]
    write_rows(node, 0)
    shutil.rmtree(node.dir / "log")
    for path in node.dir / "epoch", *node.dir.glob("shard-0/manifest.*"):
        path.unlink()
    write_rows(node, 1)
    assert "cleanup jobs" in wait_problem(node, "disk", "most recently")["remedy"]
    wait_until(lambda: "the node restored it" in node.tail(50) and (node.dir / "epoch").exists() and
               (node.dir / "shard-0/manifest.mrm.copy").exists(), node.tail)
    write_rows(node, 2)
    node.kill()
    cluster.start()
    assert len(read(cluster, node)) == 3 * 500 + 1 and (node.dir / "epoch").read_text() == "2\n"

    for path in node.dir.glob("log/*.log"):  # A stop does not wait for the next check.
        path.unlink()
        path.symlink_to(path.name)  # Not even root can open this.
    assert node.stop() == 0
    cluster.start()
    assert len(read(cluster, node)) == 3 * 500 + 1


def test_a_truncated_log_and_a_removed_shard_are_repaired_without_a_scrub(make_cluster):
    cluster = make_cluster(shards=1, workers=1, settings="storage: {seal_bytes: 64KiB}\n").start()
    first, second = cluster.nodes[:2]
    whole = fill(cluster, turns=2)
    path, _ = logs(first)[-1]
    path.write_bytes(b"")
    shutil.rmtree(second.dir / "shard-0")
    wait_problem(first, "disk", "most recently log/")
    wait_problem(second, "disk", "most recently shard-0/")
    wait_mended(first, path)
    wait_until(lambda: not second.status()["damaged"] and list(second.dir.glob("shard-0/*.mrs")), second.tail)
    for node in first, second:
        node.kill()
        node.start()
        cluster.wait_ready()
        cluster.wait_equal()
        assert read(cluster, node, "any") == whole and not list(node.dir.glob("log.damaged*"))


def test_who_lacks_what_is_damaged_gets_it_from_another_leader(make_cluster):
    chance = random.Random(SEED)
    # The leader has to stay until it finds the damage, so a pause of the machine must not depose it.
    cluster = make_cluster(shards=1, workers=1, election=LONG_ELECTION)
    cluster.start()
    for turn in range(3):
        write_rows(cluster.nodes[0], turn)
    cluster.wait_equal()
    leader, late = cluster.nodes[:2]
    cluster.lead(leader)
    late.kill()
    write_rows(leader, 3)
    write_rows(leader, 4)
    path, end = logs(leader)[-1]
    flip(path, end - 20, chance)  # An entry that the late one lacks.
    assert cluster.run("scrub", "--no-wait").returncode == 0
    wait_until(lambda: leader.status()["shards"][0]["leader"] != leader.number, leader.tail)
    assert "transferring leadership to node" in leader.tail(50), leader.tail(50)
    late.start()
    cluster.wait_ready()
    wait_mended(leader, path)
    cluster.wait_equal()
    whole = read(cluster, late)
    assert len(whole) == 5 * 500 + 1
    leader.kill()
    leader.start()
    cluster.wait_ready()
    assert read(cluster, leader, "any") == whole
