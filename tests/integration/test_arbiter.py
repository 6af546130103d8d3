"""Two data nodes and an arbiter, which votes and keeps the log, but stores no shard."""
import shutil

from harness import wait_until

SMALL = "storage: {seal_bytes: 64KiB, head_bytes_max: 8MiB}\n"
SINGLE_COPY = "millrace_arbiter_single_copy_shards"


def start_site(make_cluster, shards, arbiter_settings=None):
    cluster = make_cluster(nodes=1, shards=shards, workers=1, settings=SMALL)
    cluster.start()
    cluster.add_node()
    cluster.add_node(arbiter=True, node=cluster.start_new_node(settings=arbiter_settings))
    return cluster


def rows(node):
    return [shard["rows"] for shard in node.status()["shards"]]


def wait_writes(node, load):
    """Until every shard of a data node has gained rows."""
    for _ in range(2):  # The first rows may be those of entries that were committed earlier.
        before = rows(node)
        wait_until(lambda: load.poll() is not None or all(a > b for a, b in zip(rows(node), before)), node.tail)


def wait_caught_up(*nodes):
    for node in nodes:
        node.wait_ready()
        wait_until(lambda: node.status()["caught_up"], node.tail)


def test_writes_continue_without_any_one_node(make_cluster):
    cluster = start_site(make_cluster, shards=2)
    first, second, arbiter = cluster.nodes
    assert all(sorted(shard["voters"]) == [1, 2, 3] for shard in cluster.site_map()["shards"])
    load = cluster.load("--workload", "rows", "--duration", "300", "--series", "100", "--rate", "10000", "--verify")
    wait_writes(first, load)
    for node, survivor in ((first, second), (arbiter, first)):
        node.kill()
        wait_writes(survivor, load)
        node.start()
        wait_caught_up(node)

    # Rows are acknowledged that the second node lacks, and then only the arbiter's log has them.
    second.kill()
    wait_writes(first, load)
    first.kill()
    said = len(arbiter.log.read_text())
    second.start()
    second.wait_ready()
    wait_writes(second, load)
    assert "group=1 this node became leader" in arbiter.log.read_text()[said:]
    assert arbiter.metric(SINGLE_COPY) == 0

    # The first node has still not returned, so it cannot be the source of any row.
    load.stop().verified()
    assert not list(arbiter.dir.glob("shard-*"))
    assert not any(shard["hosted"] for shard in arbiter.status()["shards"])
    arbiter.write("/write?db=default", "pump,id=7 pressure=4.2")
    for consistency in ("leader", "any"):
        assert "4.2" in cluster.run("query", "--table", "pump", "--consistency", consistency, node=arbiter).stdout
