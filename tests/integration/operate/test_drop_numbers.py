"""A drop erases its rows even if the meta group has lost drops that a shard still remembers."""
from harness import millrace, must, wait_until
from harness.rows import count_rows

SERIES = 50
FORGOTTEN = 40  # A shard forgets drops once it has more than 16 of them.


def write(site, database):
    site.nodes[0].write(f"/write?db={database}", "".join(f"d,k=k{i} v=1 {i}\n" for i in range(SERIES)))


def drop(site, database):
    must(site.run("db", "drop", database))


def test_a_drop_takes_effect_on_a_shard_that_is_newer_than_the_metadata(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=2).start()
    old = site.nodes[0]
    must(site.run("db", "create", "again"))
    must(millrace("backup", "--local", "--node", site.natives(), old.dir, tmp_path / "2"))
    for database in [f"trial{i}" for i in range(FORGOTTEN)]:
        must(site.run("db", "create", database))
        drop(site, database)
    drop(site, "again")
    wait_until(lambda: old.log.read_text().count('"again" dropped all rows') == 2, old.tail)
    assert old.stop() == 0
    must(millrace("backup", "--local", "--node", site.natives(), old.dir, tmp_path / "3"))

    # Node 2 gets the metadata and shard 0 from before the drops, and node 3 gets shard 1 from after them.
    site = make_cluster(nodes=1, shards=2)
    site.nodes = [site.new_node(), site.new_node()]
    for node in site.nodes:
        node.configure(site.nodes, join=True)
        node.config.write_text(node.config.read_text().replace("id: test", "id: new"))
        must(millrace("restore", "--id", node.number, "--cluster", "new", "--nodes", "2,3",
                      tmp_path / str(node.number), node.dir))
    site.start()
    site.wait_settled()
    databases = "again", "fresh"
    for database in databases:
        write(site, database)
        assert count_rows(site, "--db", database) == SERIES
        drop(site, database)
    for database in databases:
        wait_until(lambda: site.run("db", "create", database).returncode == 0, "the name stays reserved")
    assert [count_rows(site, "--db", database) for database in databases] == [0, 0]
