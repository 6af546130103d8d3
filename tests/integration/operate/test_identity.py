"""Nodes whose identity is wrong: different fixed settings, or an ID or ports that are in use."""
import copy
import shutil

import pytest

from harness import millrace, must, wait_until

pytestmark = pytest.mark.default_election_timeout

SMALL = {"shards": 2, "settings": "log: {file_bytes: 32MiB}\n"}
ROWS = 20


def write(cluster, time=1):
    lines = "".join(f"pump,id={i} rpm={i}i {time}\n" for i in range(ROWS))
    result = cluster.run("write", "--db", "plant", data=lines)
    assert result.returncode == 0, result


def rows(cluster):
    result = cluster.run("query", "--db", "plant", "--table", "pump", "--format", "csv")
    assert result.returncode == 0, result
    return len(result.stdout.splitlines()) - 1


def refused(node, *arguments, code=1):
    """The output of a node that must exit by itself."""
    node.log.unlink(missing_ok=True)
    node.start(*arguments)
    try:
        assert node.wait_exit() == code, node.tail()
    finally:
        node.kill()
    return node.log.read_text()


def says(node, path, text):
    try:
        return text in node.get(path)[1]
    except OSError:
        return False


def elsewhere(node, ports):
    """The same node with another directory, and ports that are higher by this offset."""
    other = copy.copy(node)
    other.process = None
    other.dir, other.config, other.log = (node.cluster.dir / f"other{end}" for end in ("", ".yaml", ".log"))
    other.native, other.http, other.peer, other.admin = (node.native + ports + i for i in range(4))
    other.config.write_text(moved(node.config.read_text(), node, other))
    return other


def moved(config, old, new):
    for port in ("native", "http", "peer", "admin"):
        config = config.replace(f"port: {getattr(old, port)}", f"port: {getattr(new, port)}")
    return config.replace(str(old.dir), str(new.dir))


def test_a_directory_refuses_other_values_and_keeps_its_rows(make_cluster):
    cluster = make_cluster(nodes=1, **SMALL)
    node = cluster.nodes[0]
    cluster.start()
    write(cluster)
    assert node.stop() == 0
    for shards in (1, 8):
        assert f"cluster.shards is {shards} here, but 2" in refused(node, "--set", f"cluster.shards={shards}")
    cluster.start()
    assert rows(cluster) == ROWS
    assert node.stop() == 0
    assert "storage.producers_max is 64 here, but 4096" in refused(node, "--set", "storage.producers_max=64")

    backup = cluster.dir / "backup"
    must(millrace("backup", node.dir, backup))
    shutil.rmtree(node.dir)
    must(millrace("restore", "--id", "1", "--cluster", "new", backup, node.dir))
    assert "but 4096" in refused(node, "--set", "cluster.id=new", "--set", "storage.producers_max=64")


def test_a_node_that_began_with_wrong_values_is_kept_out_until_they_are_right(make_cluster):
    cluster = make_cluster(**SMALL)
    first, second, third = cluster.nodes
    third.start("--set", "storage.producers_max=64")
    first.start()
    second.start()
    wait_until(lambda: says(third, "/ready", "storage.producers_max is 64 here, but 4096 on node"), "not named")
    wait_until(lambda: says(first, "/metrics", "\nmillrace_refused_peers 1"), "not counted")
    wait_until(lambda: "4096 here, but 64 on node 3" in cluster.run("status", node=first).stdout, "not shown")
    third.kill()
    third.start("--set", "cluster.shards=5")
    wait_until(lambda: says(third, "/ready", "cluster.shards is 5"), "not named")
    third.kill()
    third.start()
    cluster.wait_ready()
    write(cluster)

    # The same holds for a node that rejoins with a new disk.
    third.kill()
    shutil.rmtree(third.dir)
    third.start("--set", "cluster.shards=3", "--rejoin")
    wait_until(lambda: says(third, "/ready", "cluster.shards is 3"), "not named")
    third.kill()
    third.start()
    cluster.wait_ready()
    assert sum(shard["rows"] for shard in cluster.wait_equal()) == ROWS
    assert len(list(third.dir.glob("shard-*"))) == 2

    # Two empty nodes are a majority, but do not begin a site beside the one that has the rows.
    for node in (second, third):
        node.kill()
        shutil.rmtree(node.dir)
    second.start("--set", "cluster.shards=5")
    wait_until(lambda: says(second, "/ready", "cluster.shards is 5"), "not named")
    third.start("--set", "cluster.shards=5")
    wait_until(lambda: says(second, "/status", '"what": "cluster.shards is 5') and
               second.status()["nodes"][2]["up"], "it has begun")


def test_a_second_process_with_an_id_stops_and_a_moved_directory_goes_on(make_cluster):
    cluster = make_cluster(**SMALL)
    cluster.start()
    write(cluster)
    node = cluster.nodes[2]
    other = elsewhere(node, 4)
    assert node.stop() == 0
    shutil.copytree(node.dir, other.dir, ignore=shutil.ignore_patterns("*.sock"))
    node.start()
    cluster.wait_ready()
    assert f"node.id 3 is already running at 127.0.0.1:{node.peer}" in refused(other, code=2)
    write(cluster, time=2)

    assert node.stop() == 0
    shutil.rmtree(other.dir)
    node.dir.rename(other.dir)
    for peer in cluster.nodes[:2]:
        peer.kill()
        peer.config.write_text(moved(peer.config.read_text(), node, other))
    cluster.nodes[2] = other
    for peer in cluster.nodes[1:]:  # Without the moved node there is no majority.
        peer.start()
    cluster.wait_ready()
    assert rows(cluster) == 2 * ROWS


def test_a_second_program_with_the_same_ports_fails(make_cluster):
    cluster = make_cluster(nodes=1, **SMALL)
    cluster.start()
    node = cluster.nodes[0]
    said = refused(elsewhere(node, 0), "--set", f"listen.admin_port={node.admin + 1}")
    assert f"listen on 127.0.0.1:{node.peer}: Address already in use" in said
    write(cluster)
