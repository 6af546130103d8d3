"""`millrace node recover --lost`, and backups and restores of sites whose nodes hold different shards."""
import json
import random
import shutil

from harness import millrace, must, wait_until
from harness.faults import put_back, snapshot
from harness.rows import count_rows, write_rows

ROWS = 25000
SMALL = "storage: {seal_bytes: 64KiB, head_bytes_max: 8MiB}\nlog: {file_bytes: 32MiB}\n"


def history(node):
    try:
        return node.status().get("history") or {}
    except (OSError, ValueError):
        assert node.is_up(), node.tail()
        return {}


def recover(node, *options):
    return millrace("node", "recover", "--socket", node.dir / "admin.sock", *options)


def wait_recovered(node, *options):
    """The command refuses until the node has noticed the loss."""
    results = []
    wait_until(lambda: results.append(recover(node, *options)) or results[-1].returncode == 0,
               lambda: results[-1].stderr + node.tail())
    return results[-1]


def lose(site, *nodes):
    for node in nodes:
        node.kill()
        site.nodes.remove(node)
        site.retired.append(node)


def grow(make_cluster, count, shards, replicas=3):
    """A settled site with ROWS rows, most of them sealed."""
    site = make_cluster(nodes=1 if count < 3 else 3, shards=shards, settings=SMALL).start()
    site.ask_members("set", "--replicas", replicas)
    while len(site.nodes) < count:
        site.add_node(wait=False)
    wait_until(lambda: len(site.site_map()["nodes"]) == count, site.site_map)
    site.wait_settled()
    site.wait_ready()
    chance = random.Random(1)
    site.nodes[0].write("/write", "".join(f"d,k=k{i % 50} v={chance.random()},w={chance.random()} {i}\n"
                                          for i in range(ROWS - 500)))
    wait_until(lambda: list(site.nodes[0].dir.glob("shard-*/*.mrs")), "nothing was sealed")
    write_rows(site.nodes[0], 0)
    return site


def voters(site):
    return [set(shard["voters"]) for shard in site.site_map()["shards"]]


def back_up(site, node, to, *options):
    return json.loads(must(millrace("backup", "--json", "--node", site.natives(), *options, node.dir, to)))


def test_one_of_two_nodes_continues_alone(make_cluster):
    site = grow(make_cluster, 2, shards=2)
    first, second = site.nodes
    assert "was heard in the last" in recover(second, "--lost", "1").stderr
    assert "the site has no node 7" in recover(second, "--lost", "1,7").stderr
    lose(site, first)
    wait_until(lambda: "--lost 1" in str(history(second).get("notes")), second.tail)
    wait_recovered(second, "--lost", "1")
    assert count_rows(site) == ROWS
    write_rows(second, 2)

    first.start()  # It was not gone after all, and must stay out.
    assert first.wait_exit() == 2, first.tail()
    third = site.add_node()
    assert site.site_map()["retired"] == [1] and voters(site) == [{2, 3}] * 2
    assert count_rows(site, "--consistency", "any", node=third) == ROWS + 500


def test_only_the_groups_without_a_quorum_are_recovered(make_cluster):
    site = grow(make_cluster, 4, shards=4)
    before = voters(site)
    a, b, c, d = site.nodes
    lose(site, a, b)
    wait_until(lambda: "node 1 is unreachable" in recover(d, "--lost", "2").stderr, d.tail)
    c.stop()
    c.start(environment={"MILLRACE_FAULT": "recovery.follow:kill:1"})
    wait_until(lambda: recover(d, "--lost", "1,2", "--timeout", "1ms") and history(d).get("era") == 1, d.tail)
    c.wait_exit()
    c.start()
    site.wait_settled()
    site.wait_ready()
    assert voters(site) == [{3, 4}] * 4
    assert count_rows(site) == ROWS
    write_rows(c, 2)
    logs = c.log.read_text() + d.log.read_text()
    recovered = [f"group={shard + 1} continues from this replica" in logs for shard in range(4)]
    assert recovered == [{1, 2} <= nodes for nodes in before] and len(set(recovered)) == 2
    assert not [path for node in (c, d) for path in node.dir.glob("set-aside-*")]


def test_the_only_replica_of_a_shard_is_kept_or_restored(make_cluster, tmp_path):
    site = grow(make_cluster, 3, shards=3, replicas=1)
    a, b, c = site.nodes
    shard = voters(site).index({3})
    assert back_up(site, c, tmp_path / "part")["shard_ids"] == [shard]

    # Node 2 is put back from a copy, and node 3 is lost.
    copy = snapshot(b)
    assert b.stop() == 0
    b.start()
    site.wait_ready()
    b.kill()
    put_back(b, copy)
    b.start()
    wait_until(lambda: history(b).get("state") == "old copy", b.tail)
    assert "is not lost" in millrace("restore", "--shards", shard, tmp_path / "part", tmp_path / "part").stderr
    lose(site, c)
    said = wait_recovered(a, "--lost", "3").stderr
    assert f"shard {shard} is down" in said, said
    assert site.run("query", "--table", "d", "--timeout", "200ms").returncode != 0, "a query never omits a shard"

    node = a if "stop node 1" in said else b
    wait_until(lambda: history(b).get("state") == "good" and node.status()["meta_applied"] > 0, b.tail)
    wait_until(lambda: node.status()["meta_applied"] == a.status()["meta_applied"] and voters(site)[shard] == set(),
               node.tail)
    assert "stop it first" in millrace("restore", "--shards", shard, tmp_path / "part", node.dir).stderr
    assert node.stop() == 0
    must(millrace("restore", "--shards", shard, tmp_path / "part", node.dir))
    node.start()
    wait_until(lambda: [history(n).get("era") for n in site.nodes] == [2, 2], node.tail)
    site.wait_ready()
    assert count_rows(site) == ROWS
    write_rows(b, 2)
    assert count_rows(site) == ROWS + 500


def test_parts_are_restored_onto_other_numbers_of_nodes(make_cluster, tmp_path):
    site = grow(make_cluster, 4, shards=4)
    held = voters(site)
    lacking = next(shard for shard in range(4) if 4 not in held[shard])
    parts = [tmp_path / "all", tmp_path / "one"]
    assert back_up(site, site.node(4), parts[0])["shard_ids"] == [shard for shard in range(4) if shard != lacking]
    done = millrace("backup", "--node", site.natives(), "--shards", lacking, site.node(4).dir, parts[1])
    assert f"does not hold shard {lacking}" in done.stderr
    assert back_up(site, site.node(1), parts[1], "--shards", lacking)["shard_ids"] == [lacking]
    for node in site.nodes:
        assert node.stop() == 0
    assert "3 of 4 shards" in must(millrace("fsck", site.node(1).dir))
    shutil.rmtree(next(site.node(1).dir.glob("shard-*")))
    assert "directory is missing" in millrace("fsck", site.node(1).dir).stdout

    def restore(number, nodes, *paths):
        return millrace("restore", "--id", number, "--cluster", "again", *(["--nodes", nodes] if nodes else []), *paths)

    assert f"no backup has shard {lacking}" in restore(1, "1,2,3", parts[0], tmp_path / "new").stderr
    assert f"lacks shard {lacking}" in restore(1, None, parts[0], tmp_path / "new").stderr
    assert not (tmp_path / "new").exists()
    for count in 1, 3:
        again = make_cluster(nodes=count, shards=4, settings=SMALL)
        for node in again.nodes:
            node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
            must(restore(node.number, "1,2,3"[:2 * count - 1], *parts, node.dir))
        again.start()
        again.wait_settled()
        assert voters(again) == [set(range(1, count + 1))] * 4
        write_rows(again.nodes[-1], 2)
        assert count_rows(again) == ROWS + 500
        for node in again.nodes:
            assert node.stop() == 0
    assert "different sites" in restore(1, "1", parts[0], again.nodes[0].dir, tmp_path / "new").stderr
