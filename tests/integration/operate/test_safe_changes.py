"""A change of the members checks what it depends on: the files that stay, and the nodes that must respond."""
import json
import shutil

import pytest
from harness import must, wait_until
from harness.rows import fill, read

pytestmark = pytest.mark.default_election_timeout

SMALL = "storage: {seal_bytes: 64KiB, head_bytes_max: 8MiB, scrub_rate: 0}\n"


def segments(node, shard="*"):
    return sorted(node.dir.glob(f"shard-{shard}/*.mrs"))


def corrupt(path):
    """Overwrite the middle of a file, and return what it held."""
    intact = path.read_bytes()
    with open(path, "r+b") as file:
        file.seek(len(intact) // 2)
        file.write(b"\xde\xad" * 50)
    return intact


def refused(node, *arguments):
    result = node.run(*arguments)
    assert result.returncode == 1, result
    return result.stderr


def waits_for(cluster, text):
    wait_until(lambda: text in cluster.site_map()["waits_for"], cluster.site_map)


def test_a_replica_is_deleted_only_after_the_one_that_stays_is_repaired(make_cluster):
    cluster = make_cluster(shards=3, workers=2, settings=SMALL).start()
    whole = fill(cluster)
    # Each node keeps one shard. In shard 0 one file is corrupt everywhere, and in the others on node 3 alone.
    name = segments(cluster.nodes[0], 0)[0].name
    intact = [corrupt(node.dir / "shard-0" / name) for node in cluster.nodes][0]
    for shard in (1, 2):
        corrupt(segments(cluster.node(3), shard)[0])
    assert "will keep 1 of up to 3 replicas" in cluster.nodes[0].run("cluster", "set", "--replicas", 1).stderr

    waits_for(cluster, "has repaired a corrupt file")
    assert "keeps its replica of shard 0" in refused(cluster.nodes[0], "cluster", "wait", "--timeout", "1s")
    stuck = cluster.site_map()["shards"][0]
    assert len(stuck["voters"]) == 3
    leaving = next(node for node in cluster.nodes if node.number not in stuck["target"])
    (leaving.dir / "shard-0" / name).write_bytes(intact)
    shards = cluster.wait_settled()["shards"]
    assert sorted(shard["voters"] for shard in shards) == [[1], [2], [3]]
    assert read(cluster, cluster.nodes[0]) == whole


def test_changes_that_would_cut_off_or_need_a_silent_node_are_refused(make_cluster):
    cluster = make_cluster(shards=1, workers=1).start()
    cluster.wait_settled()
    leader = cluster.node(wait_until(lambda: cluster.site_map()["meta"]["leader"], "no meta leader"))
    second, third = (node for node in cluster.nodes if node is not leader)
    move = ["cluster", "add", second.number, "127.0.0.1", "--peer-port", second.peer + 4]
    assert f"node {second.number} is running at 127.0.0.1:{second.peer}" in refused(leader, *move)

    # Its last report is still valid when the request arrives.
    third.freeze()
    said = refused(leader, "cluster", "remove", second.number, "--fewer-copies")
    assert f"node {third.number} does not respond" in said
    third.thaw()

    # A node that runs at a new address can be given that one.
    assert second.stop() == 0
    second.peer += 4
    second.configure(cluster.nodes)
    second.start()
    assert f"its address changed from 127.0.0.1:{second.peer - 4} to" in must(leader.run(*move))


def test_a_single_node_with_a_corrupt_segment_grows_once_that_is_discarded(make_cluster):
    cluster = make_cluster(nodes=1, shards=2, workers=1, settings=SMALL).start()
    first = cluster.nodes[0]
    first.write("/write", "".join(f"d,k=k{i % 50} v={i * 0.37} {i}\n" for i in range(2000)) + "gone v=1 1\n")
    must(first.run("delete", "--table", "gone", "--all"))  # A delete seals.
    path = wait_until(lambda: segments(first, 0) and segments(first, 1) and segments(first, 0)[0], first.tail)
    rows = len(read(cluster, first)) - 1
    lost = json.loads(must(first.run("segment", "info", "--json", path)))[0]["rows"]
    assert first.stop() == 0
    assert "is intact" in refused(first, "segment", "discard", path)
    corrupt(path)
    first.start()
    first.wait_ready()

    for _ in range(2):
        cluster.add_node(wait=False)
    waits_for(cluster, "shard 0 cannot be copied, since node 1 has a corrupt file")
    assert [file["file"] for file in first.status()["damaged"]] == [path.name]
    wait_until(lambda: len(cluster.site_map()["shards"][1]["voters"]) == 3, cluster.site_map)

    assert "stop it first" in refused(first, "segment", "discard", path)
    assert first.stop() == 0
    other = segments(first, 1)[0]
    corrupt(other)
    assert "has replicas on other nodes" in refused(first, "segment", "discard", other)
    result = first.run("segment", "discard", path)
    assert result.returncode == 0 and f"{lost} rows with {lost} values of database \"default\"" in result.stderr, result
    assert (first.dir / "discarded" / f"shard-0-{path.name}").exists()
    first.start()
    cluster.wait_settled()
    assert len(read(cluster, cluster.nodes[2])) - 1 == rows - lost > 0
    cluster.wait_equal()


def test_a_founder_without_its_directory_founds_no_second_site(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1).start()
    founder = cluster.nodes[0]
    record = founder.dir.with_suffix(".membership")
    cluster.add_node()
    cluster.remove_node(founder, fewer_copies=True)
    shutil.rmtree(founder.dir)
    founder.start()
    assert founder.wait_exit() == 2
    assert f"To found a new site, delete {record}" in founder.tail()
    record.unlink()
    founder.start()
    founder.wait_ready()


def test_a_site_that_is_reinstalled_after_it_has_grown_names_the_membership_file(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1).start()
    founder, second = cluster.nodes[0], cluster.add_node()
    record = founder.dir.with_suffix(".membership")
    assert second.stop() == 0 and founder.stop() == 0
    shutil.rmtree(founder.dir)
    founder.start()
    wait_until(lambda: f"after deleting {record}" in founder.run("status").stdout, founder.tail)
    assert founder.stop() == 0
    record.unlink()
    founder.start()
    founder.wait_ready()


def test_a_segment_is_not_discarded_while_another_node_may_have_a_copy(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=SMALL).start()
    first = cluster.nodes[0]
    first.write("/write", "".join(f"d,k=k{i % 50} v={i * 0.37} {i}\n" for i in range(2000)) + "gone v=1 1\n")
    must(first.run("delete", "--table", "gone", "--all"))
    path = wait_until(lambda: segments(first), first.tail)[0]
    second = cluster.new_node()
    cluster.add_node(node=second, wait=False)
    first.kill()  # So only the log has the new node.

    # In this copy, the first node has stopped before it has learned that the second has the shard.
    early = shutil.copytree(first.dir, cluster.dir / "early", ignore=shutil.ignore_patterns("*.sock"))
    corrupt_file = early / path.relative_to(first.dir)
    corrupt(corrupt_file)
    assert "the other nodes must confirm" in refused(first, "segment", "discard", corrupt_file)
    first.start()
    second.start()
    cluster.wait_settled()
    assert "node 2 may have a replica of shard 0" in refused(first, "segment", "discard", corrupt_file)
    assert second.stop() == 0
    said = refused(first, "segment", "discard", "--node", first.dir / "admin.sock", corrupt_file)
    assert "node 2 does not respond" in said
    assert corrupt_file.exists()
