"""`millrace backup` of a node under load, and `millrace restore` of a whole site from it: every row that
was acknowledged before the backup began is there once, and the new site takes more.
"""
import os
import shutil
import threading

import pytest

from harness import millrace, must, total, wait_until

START = 1_700_000_000  # In seconds; each row is one later than the one before.
SMALL = "storage: {seal_bytes: 64KiB, head_bytes_max: 8MiB}\n"


class Writer(threading.Thread):
    """Writes rows with ascending times until it is told to stop. `acknowledged` of them are safe."""

    def __init__(self, node):
        super().__init__()
        self.node, self.acknowledged, self.ends = node, 0, False

    def run(self):
        while not self.ends:
            first = self.acknowledged
            lines = "".join(f"d,k=k{i % 50} v={i * 0.37},w={i * 7919 % 1000003}i {START + i}000000000\n"
                            for i in range(first, first + 500))
            if self.node.post("/write", lines.encode())[0] == 204:
                self.acknowledged = first + 500


@pytest.fixture
def writer(make_cluster):
    cluster = make_cluster(settings=SMALL)
    cluster.start()
    thread = Writer(cluster.nodes[0])
    thread.cluster = cluster
    thread.start()
    yield thread
    thread.ends = True
    thread.join()


def restore(make_cluster, copy):
    """A site of three, of another name, whose nodes begin with the copy."""
    return restore_on(make_cluster(settings=SMALL), copy)


def restore_on(site, copy):
    for node in site.nodes:
        node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
        if node.number > 1:  # An empty directory may be there, and a disk of its own.
            (node.dir / "lost+found").mkdir(parents=True)
        done = millrace("restore", "--id", node.number, "--cluster", "again", copy, node.dir)
        assert done.returncode == 0, done.stderr + done.stdout
        assert not (node.dir / "partial").exists()
    for node in site.nodes:
        node.start()
    site.wait_ready()
    return site


def count_of(site, before=None):
    arguments = ["query", "--table", "d", "--field", "v", "--agg", "count", "--format", "csv"]
    done = site.run(*arguments, *(["--to", f"{before}s"] if before else []))
    assert done.returncode == 0, done.stderr
    return int(done.stdout.splitlines()[1].split(",")[-1])


def test_a_site_begins_again_from_a_node_that_was_written_to(writer, make_cluster, tmp_path):
    wait_until(lambda: writer.acknowledged >= 20000 and total(writer.cluster, "segments")[1] > 4,
               "no rows, or nothing was sealed")
    acknowledged = writer.acknowledged
    done = millrace("backup", "--node", writer.cluster.natives(), writer.cluster.nodes[1].dir, tmp_path / "copy")
    assert done.returncode == 0, done.stderr + done.stdout
    wait_until(lambda: writer.acknowledged > acknowledged, "it was not under load")
    assert list((tmp_path / "copy").glob("shard-*/*.mrs"))
    site = restore(make_cluster, tmp_path / "copy")
    site.wait_equal()
    assert count_of(site, START + acknowledged) == acknowledged
    everything = count_of(site)
    code, body = site.nodes[2].post("/write", f"d,k=new v=1 {START - 1}000000000\n".encode())
    assert code == 204, body
    assert count_of(site) == everything + 1


@pytest.mark.default_election_timeout
def test_a_backup_fetches_the_shards_that_its_node_lacks_or_fails(writer, make_cluster, tmp_path):
    cluster = writer.cluster
    node = cluster.add_node()
    acknowledged = wait_until(lambda: writer.acknowledged >= 5000 and writer.acknowledged, "no rows")
    assert "copy: 4 shards" in must(node.run("backup", node.dir, tmp_path / "copy"))
    writer.ends = True
    assert node.stop() == 0
    done = millrace("backup", node.dir, tmp_path / "part")
    assert done.returncode == 1 and "could not restore the site" in done.stderr
    assert "3 of 4 shards" in must(millrace("backup", "--local", node.dir, tmp_path / "part"))
    cluster.close()

    site = make_cluster(settings=SMALL)
    site.new_node()
    for member in site.nodes:  # The backup has the old ports.
        member.configure(site.nodes, join=True)
    restore_on(site, tmp_path / "copy").wait_settled()
    assert count_of(site, START + acknowledged) == acknowledged
    site.wait_equal()


def test_a_stopped_node_gives_all_that_it_has(writer, make_cluster, tmp_path):
    wait_until(lambda: writer.acknowledged >= 5000, "no rows")
    writer.ends = True
    writer.join()
    writer.cluster.wait_equal()
    node = writer.cluster.nodes[2]
    assert node.stop() == 0
    done = millrace("backup", node.dir, tmp_path / "copy")
    assert done.returncode == 0, done.stderr + done.stdout
    shutil.rmtree(node.dir)
    assert count_of(restore(make_cluster, tmp_path / "copy")) == writer.acknowledged


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
def test_a_restored_node_gets_its_files_and_a_backup_takes_none(writer, tmp_path):
    node = writer.cluster.nodes[1]
    wait_until(lambda: total(writer.cluster, "segments")[1] > 0, "nothing was sealed")
    assert node.stop() == 0
    copy, new = tmp_path / "copy", tmp_path / "new"
    for directory in copy, new:
        directory.mkdir()
        os.chown(directory, 1234, 1234)
    done = millrace("backup", node.dir, copy)
    assert done.returncode == 0, done.stderr
    assert max(path.stat().st_nlink for path in copy.glob("shard-*/*.mrs")) == 2
    assert {path.stat().st_uid for path in node.dir.rglob("*")} == {0}
    assert millrace("restore", "--id", 1, "--cluster", "again", copy, new).returncode == 0
    assert {path.stat().st_uid for path in new.rglob("*")} == {1234}


def test_wrong_use_is_refused_and_leaves_everything_as_it_was(cluster, tmp_path):
    node = cluster.nodes[0]
    full = tmp_path / "full"
    full.mkdir()
    (full / "file").touch()
    for arguments, reason in [
            ((node.dir, full), "expected a new or an empty directory"),
            ((tmp_path / "nothing", tmp_path / "copy"), "is this the data directory of a node?"),
            ((node.dir,), "expected DATA_DIR and TO")]:
        done = millrace("backup", "--node", cluster.natives(), *arguments)
        assert done.returncode in (1, 2) and reason in done.stderr, done.stderr
    assert millrace("backup", "--node", cluster.natives(), node.dir, tmp_path / "copy").returncode == 0
    done = millrace("restore", "--id", 1, "--cluster", "test", tmp_path / "copy", tmp_path / "new")
    assert done.returncode == 2 and "choose another name" in done.stderr
    assert sorted(path.name for path in tmp_path.iterdir() if path.name != "cluster0") == ["copy", "full"]


def test_another_site_of_the_same_name_is_not_taken_for_the_nodes_own(make_cluster, tmp_path):
    """It would supply the log positions of the backup, and the shards that the node lacks."""
    own, namesake = (make_cluster(nodes=1, shards=1, workers=1).start() for _ in range(2))
    own.nodes[0].write("/write", "d v=1 1\n")
    own.nodes[0].wait_schema_saved(b"d")
    result = namesake.run("backup", own.nodes[0].dir, tmp_path / "backup")
    assert result.returncode == 1 and "belongs to a different site" in result.stderr, result
    assert not (tmp_path / "backup").exists()
