"""`millrace node recover --lost`, and backups and restores of sites whose nodes hold different shards."""
import contextlib
import json
import random
import shutil
import struct

import pytest

from harness import millrace, must, releases, wait_until
from harness.faults import put_back, snapshot, wait_rejoined
from harness.frames import crc32c
from harness.rows import count_rows, write_rows
from write.test_messages import INVALID, run_c

pytestmark = pytest.mark.default_election_timeout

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
    while len(site.nodes) < count:
        site.add_node(wait=False)
    wait_until(lambda: len(site.site_map()["nodes"]) == count, site.site_map)
    site.cluster_command("set", "--replicas", replicas)
    site.wait_settled()
    site.wait_ready()
    chance = random.Random(1)
    site.nodes[0].write("/write", "".join(f"d,k=k{i % 50} v={chance.random()},w={chance.random()} {i}\n"
                                          for i in range(ROWS - 500)))
    wait_until(lambda: list(site.nodes[0].dir.glob("shard-*/*.mrs")), "nothing was sealed")
    write_rows(site.nodes[0], 0)
    site.wait_equal()  # A replica that outlives its quorum has only the rows that have reached it.
    return site


def voters(site):
    return [set(shard["voters"]) for shard in site.site_map()["shards"]]


def wait_map_saved(node):
    """Wait until meta.mrc has a map of the first recovery, whose versions count from 10^9."""
    path = node.dir / "meta.mrc"
    wait_until(lambda: path.exists() and (10**9).to_bytes(8, "little")[1:] in path.read_bytes(), node.tail)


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


@contextlib.contextmanager
def last_generation(node):
    """For a while, a stopped node has the highest recovery generation. The offsets are in shard-files.md."""
    path = node.dir / "witness.mrw"
    original = path.read_bytes()
    data = bytearray(original)
    size, = struct.unpack_from("<I", data, 8)
    struct.pack_into("<I", data, 64, 2**32 - 1)
    struct.pack_into("<I", data, 4, crc32c(data[8:size]))
    path.write_bytes(data)
    yield
    path.write_bytes(original)


@pytest.mark.long
def test_the_only_replica_of_a_shard_is_kept_or_restored(make_cluster, tmp_path):
    site = grow(make_cluster, 3, shards=3, replicas=1)
    a, b, c = site.nodes
    shard = voters(site).index({3})
    assert back_up(site, c, tmp_path / "part", "--local")["shard_ids"] == [shard]

    # Node 2 is restored from a copy, and node 3 is lost.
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
    assert site.run("query", "--table", "d", "--timeout", "1s").returncode != 0, "a query never omits a shard"

    node = a if "stop node 1" in said else b
    wait_until(lambda: history(b).get("state") == "good", b.tail)
    wait_map_saved(node)
    assert "stop it first" in millrace("restore", "--shards", shard, tmp_path / "part", node.dir).stderr
    assert node.stop() == 0
    with last_generation(node):
        assert "no recovery generation" in millrace("restore", "--shards", shard, tmp_path / "part", node.dir).stderr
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
    assert back_up(site, site.node(4), parts[0], "--local")["shard_ids"] == sorted({0, 1, 2, 3} - {lacking})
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


def restore_all(site, *arguments):
    """Restore each node as a member of the site `again`, and start them."""
    for node in site.nodes:
        node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
        must(millrace("restore", "--id", node.number, "--cluster", "again", *arguments, node.dir))
    return site.start()


def test_a_backup_whose_first_map_is_only_in_the_log_is_restored_beside_an_arbiter(make_cluster, tmp_path):
    """Release 0.14.0 serves before it has saved anything."""
    site = make_cluster(nodes=1, shards=2, programs=releases.programs(releases.PREVIOUS))
    node = site.nodes[0]
    for name in "meta.mrc", "sitemap":  # Neither file can be saved.
        (node.dir / f"{name}.tmp" / "blocker").mkdir(parents=True)
    node.start()
    wait_until(lambda: "failed to save the site map" in node.log.read_text(), node.tail)
    write_rows(node, 0)
    assert node.stop() == 0 and not (node.dir / "meta.mrc").exists()
    must(millrace("backup", node.dir, tmp_path / "copy"))

    wrong = ["--id", 1, "--cluster", "again", "--nodes", "1,2", "--arbiter", 2, tmp_path / "copy", tmp_path / "new"]
    assert "exactly three" in millrace("restore", *wrong).stderr
    again = restore_all(make_cluster(shards=2), "--nodes", "1,2,3", "--arbiter", 1, tmp_path / "copy")
    assert [member["arbiter"] for member in again.wait_settled()["nodes"]] == [True, False, False]
    assert voters(again) == [{1, 2, 3}] * 2 and count_rows(again) == 500
    assert not list(again.nodes[0].dir.glob("shard-*"))


@pytest.mark.long
@pytest.mark.parametrize("options", [[], ["--nodes", "1,2,3", "--arbiter", 3]], ids=["same", "dealt"])
def test_a_restore_keeps_zones_and_the_arbiter(make_cluster, tmp_path, options):
    site = grow(make_cluster, 2, shards=2)
    site.add_node(zone="b", node=site.node(2))
    site.add_node(zone="c", arbiter=True)
    back_up(site, site.node(1), tmp_path / "copy")
    for node in site.nodes:
        assert node.stop() == 0
    done = millrace("restore", "--id", 1, "--cluster", "x", "--nodes", "1,2,3", tmp_path / "copy", tmp_path / "new")
    assert "node 3 was an arbiter" in done.stderr

    again = restore_all(make_cluster(shards=2, settings=SMALL), *options, tmp_path / "copy")
    members = again.wait_settled()["nodes"]
    assert [(member["zone"], member["arbiter"]) for member in members] == [("", False), ("b", False), ("c", True)]
    wait_until(lambda: not any(node.status()["rejoining"] for node in again.nodes), again.node(3).tail)
    assert not list(again.node(3).dir.glob("shard-*"))
    again.wait_equal()
    again.node(1).kill()
    write_rows(again.node(2), 2)
    wait_until(lambda: count_rows(again, node=again.node(2)) == ROWS + 500, again.node(2).tail)


@pytest.mark.long
def test_a_second_survivor_keeps_its_replicas(make_cluster):
    """With five copies, two replicas of each group survive, and both stay."""
    site = grow(make_cluster, 5, shards=2, replicas=5)
    lose(site, *site.nodes[:3])
    wait_recovered(site.nodes[1], "--lost", "1,2,3")
    site.wait_settled()
    site.wait_ready()
    write_rows(site.nodes[0], 2)
    site.wait_equal()
    assert voters(site) == [{4, 5}] * 2 and count_rows(site) == ROWS + 500
    assert not [path for node in site.nodes for path in node.dir.glob("set-aside-*")]


@pytest.mark.long
def test_a_lost_shard_without_a_backup_continues_empty(make_cluster):
    site = grow(make_cluster, 3, shards=3, replicas=1)
    shard = voters(site).index({3})
    lose(site, site.node(3))
    node = site.node(1 if "stop node 1" in wait_recovered(site.node(1), "--lost", "3").stderr else 2)
    wait_map_saved(node)
    assert node.stop() == 0
    must(millrace("restore", "--shards", shard, "--empty", node.dir))
    node.start()
    wait_until(lambda: [history(n).get("era") for n in site.nodes] == [2, 2], node.tail)
    site.wait_ready()
    site.cluster_command("set", "--replicas", 3)
    wait_until(lambda: voters(site) == [{1, 2}] * 3, site.site_map)
    left = count_rows(site)
    write_rows(node, 2)
    assert 0 < left < ROWS and count_rows(site) == left + 500


@pytest.mark.long
def test_the_files_of_a_last_replica_that_has_lost_its_log_are_set_aside(make_cluster):
    site = grow(make_cluster, 3, shards=3, replicas=1)
    node, shard = site.node(3), voters(site).index({3})
    wait_until(lambda: list(node.dir.glob(f"shard-{shard}/*.mrs")), node.tail)
    node.kill()
    segments = sorted(path.name for path in node.dir.glob(f"shard-{shard}/*.mrs"))
    shutil.rmtree(node.dir / "log")
    node.start("--rejoin")
    wait_until(lambda: history(node) and [group["group"] for group in node.status()["rejoining"]] == [shard + 1],
               node.tail)
    assert f"shard {shard} is down" in wait_recovered(site.node(1)).stderr
    wait_until(lambda: [history(n).get("era") for n in site.nodes] == [1, 1, 1], node.tail)
    assert sorted(path.name for path in node.dir.glob(f"set-aside-*/shard-{shard}/*.mrs")) == segments


@pytest.mark.long
def test_a_copy_from_before_the_site_grew_is_set_aside(make_cluster):
    site = make_cluster(nodes=1, shards=2, settings=SMALL).start()
    first = site.nodes[0]
    write_rows(first, 0)
    copy = snapshot(first)
    others = [site.add_node(), site.add_node()]
    write_rows(first, 1)
    for node in site.nodes:
        node.kill()
    put_back(first, copy)
    first.start()
    first.wait_ready()
    write_rows(first, 2, count=100)  # It knows no other node.
    for node in others:
        node.start()
    wait_until(lambda: list(first.dir.glob("set-aside-[0-9]*/log")), first.tail)
    wait_rejoined(site, first)
    assert count_rows(site, "--consistency", "any", node=first) == 1000


@pytest.mark.long
def test_backups_under_load_and_moves_restore_onto_two_other_nodes(make_cluster, tmp_path):
    site = grow(make_cluster, 3, shards=6)
    site.cluster_command("set", "--move-rate", "64KiB")
    site.add_node(wait=False)
    load = site.load("--rate", 2000, "--duration", "60s")
    parts = [tmp_path / f"part{node.number}" for node in site.nodes]
    wait_until(lambda: any(4 in nodes for nodes in voters(site)), site.site_map)
    for node, part in zip(site.nodes, parts):
        back_up(site, node, part, "--local")
    load.kill()
    for node in site.nodes:
        assert node.stop() == 0
    again = make_cluster(nodes=1, shards=6, settings=SMALL)
    nodes = [again.new_node(), again.new_node()]
    again.nodes = nodes
    for node in nodes:
        node.configure(nodes, join=True)
        node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
        must(millrace("restore", "--id", node.number, "--cluster", "again", "--nodes", "2,3", "--own-shards", *parts,
                      node.dir))
    again.start()
    wait_until(lambda: voters(again) == [{2, 3}] * 6, again.site_map)
    assert count_rows(again) == ROWS


@pytest.mark.long
def test_a_data_node_outlives_its_peer_and_the_arbiter(make_cluster, tmp_path):
    site = grow(make_cluster, 2, shards=2)
    arbiter = site.add_node(arbiter=True)
    write_rows(site.node(1), 2)
    assert back_up(site, arbiter, tmp_path / "part", "--local")["shard_ids"] == []
    assert back_up(site, arbiter, tmp_path / "whole")["shard_ids"] == [0, 1]
    wait_until(lambda: count_rows(site, "--consistency", "any", node=site.node(2)) == ROWS + 500, site.node(2).tail)
    lose(site, site.node(1), arbiter)
    assert "0 of 2 shards" in must(millrace("fsck", arbiter.dir))
    wait_recovered(site.node(2), "--lost", "1,3")
    assert count_rows(site) == ROWS + 500


@pytest.mark.long
@pytest.mark.parametrize("count", [2, 4])
def test_half_of_the_nodes_come_back_with_empty_disks(make_cluster, count):
    site = grow(make_cluster, count, shards=4)
    for node in site.nodes[:count // 2]:
        node.kill()
    for node in site.nodes[:count // 2]:
        shutil.rmtree(node.dir)
        node.configure(site.nodes, join=True)
        node.start()
    wait_recovered(site.nodes[-1])
    wait_until(lambda: all(len(nodes) == min(count, 3) for nodes in voters(site)), site.site_map)
    site.wait_ready()
    assert count_rows(site, node=site.nodes[0]) == ROWS


def test_the_library_recovers_a_site_only_in_the_era_that_it_names(make_cluster, tmp_path):
    site = make_cluster(shards=1).start()
    survivor, *others = site.nodes
    survivor.write("/write", "t v=1 1")
    site.wait_equal()
    era = history(survivor)["era"]
    for node in others:
        node.kill()
        shutil.rmtree(node.dir)
    codes = run_c(tmp_path, f"""
        struct millrace_options options = {{.nodes = argv[1]}};
        struct millrace *m;

        if (millrace_open(&options, &m) != MILLRACE_OK)
            return 1;
        printf("%d ", millrace_recover(m, {era + 1}, 1));
        printf("%d", millrace_recover(m, {era}, 1));
        millrace_close(m);
    """, survivor.dir / "admin.sock")
    assert codes == f"{INVALID} 0"
    wait_until(lambda: history(survivor).get("era") == era + 1, survivor.tail)
    for node in others:
        node.start()
    site.wait_ready()
    assert must(site.run("export")) == "t v=1 1\n"
