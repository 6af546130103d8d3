"""A new site moves to the current feature level when all its nodes have met. No other site does so by itself."""
import itertools
import pathlib
import shutil

import pytest

from harness import BIN, millrace, must, releases, wait_until

pytestmark = pytest.mark.default_election_timeout

NUMBERS = itertools.count()
OLDER = "0.6.0"  # A release with a lower feature level, which the previous one need not have.


def write(node):
    wait_until(lambda: node.post("/write?db=d", b"m v=1i 1")[0] == 204, node.tail)


def restart(node, programs=BIN):
    assert node.stop() == 0, node.tail()
    node.bin = pathlib.Path(programs).resolve()
    node.start()
    node.cluster.wait_ready()


def expect_current(site):
    """Without waiting or retrying: the nodes have reported that they are ready."""
    for node in site.nodes:
        status = node.status()
        assert status["level"] == status["speaks"]
    must(site.run("role", "set", "me", "admin"))
    must(site.run("token", "add", "me"))


def expect_first_level(site):
    """The leader would raise the level at its first tick with all nodes ready, and a command takes two ticks."""
    wait_until(lambda: site.run("db", "create", f"d{next(NUMBERS)}").returncode == 0, "no database is created")
    result = site.run("role", "set", "me", "admin")
    assert result.returncode == 1 and "level" in result.stderr, result
    assert [node.status()["level"] for node in site.nodes] == [1] * len(site.nodes)


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_ready_new_site_has_all_features(make_cluster, nodes):
    site = make_cluster(nodes=nodes, shards=1).start()
    expect_current(site)
    restart(site.nodes[0])
    assert not (site.nodes[0].dir / "founding").exists()


def test_a_quorum_takes_writes_and_the_level_rises_when_the_last_node_arrives(make_cluster):
    site = make_cluster(shards=1)
    late, *early = site.nodes
    for node in early:
        node.start()
    site.wait_ready()
    for node in early:
        restart(node)
    write(early[0])
    assert [node.status()["level"] for node in early] == [1, 1]
    late.start()
    site.wait_ready()
    expect_current(site)


def test_an_upgraded_site_keeps_its_level_through_a_wiped_node_a_recovery_and_a_restore(make_cluster, tmp_path):
    site = make_cluster(shards=1, upgraded=True).start()
    survivor, *others = site.nodes
    write(survivor)
    assert survivor.stop() == 0
    shutil.rmtree(survivor.dir)
    survivor.start()
    wait_until(lambda: survivor.run("node", "wait", "--caught-up").returncode == 0, survivor.tail)
    site.wait_ready()
    expect_first_level(site)

    # After this, no data directory is left that an earlier release has used.
    for node in others:
        node.kill()
        shutil.rmtree(node.dir)
    must(survivor.run("node", "recover", "--force"))
    for node in others:
        node.start()
    site.wait_ready()
    expect_first_level(site)

    must(site.run("backup", survivor.dir, tmp_path / "copy"))
    restored = make_cluster(shards=1)
    for node in restored.nodes:
        node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
        must(millrace("restore", "--id", node.number, "--cluster", "again", tmp_path / "copy", node.dir))
    expect_first_level(restored.start())


@releases.needs(OLDER)
def test_a_new_site_with_an_older_node_works_and_counts_as_upgraded(make_cluster):
    site = make_cluster(shards=1)
    old = site.nodes[2]
    old.bin = releases.programs(OLDER)
    site.start()
    write(old)
    expect_first_level(site)
    restart(old)
    expect_first_level(site)
    restart(old, releases.programs(OLDER))


@releases.needs(OLDER)
def test_a_new_site_that_another_release_has_run_counts_as_upgraded(make_cluster):
    """All nodes change at once, so none of them meets a node of the other release."""
    site = make_cluster(shards=1)
    for programs in BIN, releases.programs(OLDER):
        for node in site.nodes[:2]:
            node.bin = programs
            node.start()
        site.wait_ready()
        for node in site.nodes[:2]:
            assert node.stop() == 0
            node.bin = BIN
    expect_first_level(site.start())
