"""Stale data directories that are restored from copies, and sites that recover from one node."""
import random
import re
import shutil
import subprocess

import pytest

from harness import BIN, SEED, TIMEOUT, millrace, must, spawn, wait_until
from harness.faults import put_back, snapshot, wait_rejoined
from harness.rows import fill, read, write_rows

pytestmark = pytest.mark.default_election_timeout

SMALL = "storage: {seal_bytes: 64KiB, head_bytes_max: 8MiB}\n"


@pytest.fixture
def empty_site(make_cluster):
    cluster = make_cluster(shards=2, settings=SMALL + "log: {file_bytes: 32MiB}\n")
    cluster.start()
    return cluster


@pytest.fixture
def site(empty_site):
    write(empty_site.nodes[0], 100)
    empty_site.wait_equal()
    return empty_site


def write(node, turn):
    """500 rows, as soon as there are leaders."""
    def is_taken():
        try:
            write_rows(node, turn)
        except (AssertionError, OSError):
            return False
        return True
    wait_until(is_taken, node.tail)


def rows(site, node, level="linearizable"):
    return len(read(site, node, level)) - 1


def history(node):
    try:
        return node.status().get("history", {})
    except (OSError, ValueError):
        assert node.is_up(), node.tail()
        return {}


def wait_sees(node, *states):
    wait_until(lambda: tuple(n["state"] for n in history(node).get("nodes", [])) == states,
               lambda: (states, node.tail()))


def recover(node, *options):
    return millrace("node", "recover", "--socket", node.dir / "admin.sock", *options)


def wait_whole(site, generation, voters=3):
    running = [node for node in site.nodes if node.is_up()]
    for node in running:
        wait_until(lambda: [history(node).get(key) for key in ("era", "state")] == [generation, "good"], node.tail)
    for node in running:
        wait_rejoined(site, node)
        wait_until(lambda: history(node)["voters"] == voters, node.tail)


@pytest.mark.parametrize("runs", [False, True], ids=["stopped", "running"])
def test_a_stale_data_directory_does_not_vote_and_rejoins(site, runs):
    a, b, c = site.nodes
    if not runs:
        assert b.stop() == 0
    copy = snapshot(b)
    if not runs:
        b.start()
        site.wait_ready()
    for turn in (101, 102):
        write(a, turn)
        site.wait_equal()
    assert c.stop() == 0
    write(a, 103)  # Only a and b have it.
    a.kill()
    b.kill()
    put_back(b, copy)
    b.start()
    c.start()

    def is_decided():
        try:
            return history(b).get("state") == "old copy" or c.get("/ready")[0] == 200
        except OSError:
            return False
    wait_until(is_decided, b.tail)
    assert "is stale" in b.get("/ready")[1], f"the site serves {rows(site, c)} of 2000 rows"
    wait_sees(c, "away", "old copy", "good")
    assert c.get("/ready")[0] == 503
    assert "millrace_old_copies 1" in c.get("/metrics")[1]
    assert not list(b.dir.glob("log.damaged-*")), "it may be the last copy of something"
    a.start()
    wait_whole(site, generation=0)
    a.kill()
    write(b, 104)
    assert rows(site, b) == 2500


def test_a_copy_whose_log_is_older_than_its_segments(empty_site):
    site = empty_site
    node = site.nodes[1]
    copy = snapshot(node)
    fill(site)
    node.kill()
    shutil.rmtree(node.dir / "log")
    (copy / "log").rename(node.dir / "log")
    node.start()
    wait_whole(site, generation=0)
    assert rows(site, node, "any") == 20000


def test_kills_and_moves_are_no_copies(site):
    for turn in range(2):
        write(site.nodes[turn], turn)
        for node in site.nodes:
            node.kill()
        put_back(site.nodes[turn], snapshot(site.nodes[turn]))
        site.start()
    assert rows(site, site.nodes[0]) == 1500
    assert not [node.number for node in site.nodes if re.search("is stale|directory as stale", node.log.read_text())]


def test_the_site_goes_on_from_its_last_node(empty_site, make_cluster):
    site = empty_site
    a, b, c = site.nodes
    fill(site)
    write(a, 100)  # Not sealed.
    site.wait_equal()
    assert "--force" in recover(a).stderr
    a.kill()
    write(b, 101)  # These rows are lost with the two machines.
    b.kill()
    c.kill()
    shutil.rmtree(b.dir)
    a.start()
    wait_until(lambda: history(a).get("stuck"), a.tail)
    status = site.run("status", node=a).stdout
    assert "may be missing" in status and "millrace node recover" in status, status

    result = recover(a)
    assert result.returncode == 0, result.stderr
    assert rows(site, a) == 20500
    write(a, 102)
    b.start()  # A new machine, while the third one is still down.
    wait_whole(site, generation=1, voters=2)
    assert not list(b.dir.glob("set-aside-*"))
    c.start(environment={"MILLRACE_FAULT": "recovery.plan:kill:1"})  # It was not gone after all.
    c.wait_exit()
    c.start()
    wait_whole(site, generation=1)

    a.kill()  # The first one can be replaced like any other.
    shutil.rmtree(a.dir)
    write(c, 103)
    a.start()
    wait_whole(site, generation=1)
    assert [rows(site, node, "any") for node in site.nodes] == [21500] * 3

    # What the third machine had is a backup.
    aside, = c.dir.glob("set-aside-*")
    other = make_cluster(shards=2, settings="log: {file_bytes: 32MiB}\n")
    for node in other.nodes[:2]:
        node.config.write_text(node.config.read_text().replace("id: test", "id: other"))
        must(millrace("restore", "--id", str(node.number), "--cluster", "other", aside, node.dir))
        node.start()
    other.wait_ready()
    assert sum(",101," in line for line in read(other, other.nodes[0])) == 500


@pytest.mark.parametrize("count", [1, 2])
def test_copies_that_went_on_unnoticed_do_not_overwrite_who_has_more(site, count):
    a, b, c = site.nodes
    assert c.stop() == 0
    write(a, 101)
    copies = [(node, snapshot(node)) for node in (b, c)[:count]]
    if count == 2:
        c.start()
        site.wait_ready()
    for turn in range(102, 122):
        write(a, turn)
    site.wait_equal()
    assert a.stop() == 0
    for node, copy in copies:
        node.kill()
        put_back(node, copy)
    b.start()
    c.start()
    write(b, 99)  # No running node knows a later state of them.
    a.start(environment={"MILLRACE_FAULT": "recovery.plan:kill:1"})
    wait_sees(a, "good", "old copy", "old copy" if count == 2 else "parted")
    wait_until(lambda: "node 1 has more" in recover(b).stderr, b.tail)
    wait_until(lambda: history(a)["stuck"], a.tail)
    recover(a, "--timeout", "1ms")
    a.wait_exit()
    a.start()
    wait_whole(site, generation=1)
    assert [rows(site, node, "any") for node in site.nodes] == [11000] * 3
    assert [len(list(node.dir.glob("set-aside-*/log"))) for node in site.nodes] == [0, 1, 1]


def test_nodes_that_were_restored_from_different_backups_refuse_each_other(site, make_cluster, tmp_path):
    """Two older backups could otherwise elect a leader that lacks what the newest one has applied."""
    other = make_cluster(name="other", shards=2, settings="log: {file_bytes: 32MiB}\n")
    for node, restored in zip(site.nodes, other.nodes):
        write(node, 100 + node.number)
        backup = tmp_path / f"backup-{node.number}"
        must(node.run("backup", node.dir, backup))
        must(millrace("restore", "--id", node.number, "--cluster", "other", backup, restored.dir))
        restored.start()
    newest = other.nodes[2]
    wait_sees(newest, "parted", "parted", "good")
    wait_sees(other.nodes[0], "good", "parted", "parted")
    assert not any(node.readiness() for node in other.nodes)

    wait_until(lambda: recover(newest, "--force").returncode == 0, newest.tail)
    wait_whole(other, generation=2)
    assert [rows(other, node, "any") for node in other.nodes] == [2000] * 3


def test_an_empty_node_joins_a_site_that_was_restored_without_it(site, make_cluster, tmp_path):
    other = make_cluster(name="other", shards=2, settings="log: {file_bytes: 32MiB}\n")
    must(site.nodes[0].run("backup", site.nodes[0].dir, tmp_path / "backup"))
    for node in other.nodes[:2]:
        must(millrace("restore", "--id", node.number, "--cluster", "other", tmp_path / "backup", node.dir))
    for node in other.nodes:
        node.start()
    wait_whole(other, generation=1)
    assert [rows(other, node, "any") for node in other.nodes] == [500] * 3


def test_a_writer_continues_after_a_recovery(site):
    """It has IDs of series, which the site may have lost and given to others."""
    a = site.nodes[0]
    with spawn(BIN / "millrace", "write", "--node", site.natives(), "--timeout", TIMEOUT, text=True,
               stdin=subprocess.PIPE, stderr=subprocess.PIPE) as writer:
        sent = iter(range(1, 1 << 30))

        def has_ids():
            writer.stdin.write("".join(f"d,k=early v=1 {next(sent)}\n" for _ in range(5000)))
            writer.stdin.flush()
            return rows(site, a) > 10000
        wait_until(has_ids, "nothing is written")
        assert recover(a, "--force").returncode == 0
        wait_whole(site, generation=1)
        _, said = writer.communicate("d,k=early v=4711 0\n", timeout=TIMEOUT)
    assert writer.returncode == 0, said
    assert [line for line in read(site, a) if ",4711," in line], said


def test_a_group_that_waits_for_its_state_keeps_its_log(make_cluster):
    site = make_cluster(shards=2, settings="storage: {seal_bytes: 4MiB}\nlog: {file_bytes: 32MiB}\n")
    site.start()
    write(site.nodes[0], 0)
    site.wait_equal()
    a, _, node = site.nodes
    assert node.stop() == 0
    for path in node.dir.glob("shard-1/manifest.mrm*"):
        path.write_bytes(b"nothing of the kind")
    node.start(environment={"MILLRACE_FAULT": "rejoin.manifest:broken:1"})
    first = node.dir / "log" / "00000001.log"
    chance = random.Random(SEED)

    def has_grown():
        a.post("/write", "".join(f'big,k={i} s="{chance.randbytes(20000).hex()}"\n' for i in range(100)).encode())
        return (node.dir / "log" / "00000004.log").exists()
    wait_until(has_grown, "the log does not grow")
    assert first.exists()
    node.kill()
    node.start()
    wait_rejoined(site, node)
    assert read(site, node, "any") == read(site, a)
