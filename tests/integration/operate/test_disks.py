"""Disks that are full, slow or hang, and seals that fail: docs/operate/repair.md. How soon leadership moves,
and that it stays where all disks are slow, is checked on a simulated clock: tests/sim/sim_disk.c."""
import random
import resource
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import total, wait_until
from harness.disks import HANGS, MIB, SMALL_LOG, Disks
from harness.rows import START, count_rows, post_rows

pytestmark = pytest.mark.default_election_timeout


@pytest.fixture
def troubled(make_cluster):
    made = []

    def make(settings=""):
        cluster = make_cluster(shards=1, settings=SMALL_LOG + settings)
        disks = Disks(cluster)
        made.extend((disks, node) for node in cluster.nodes)
        disks.start(*cluster.nodes)
        cluster.wait_ready()
        store(lambda: post_rows(cluster.nodes[0], 0, 100))
        victim = cluster.wait_leader(0)
        return cluster, disks, victim, next(n for n in cluster.nodes if n is not victim)

    yield make
    for disks, node in made:
        disks.set(node)


def store(post):
    wait_until(lambda: post()[0] == 204, "rows are not taken")


def post_noise(node, database, first, count=100):
    """Write incompressible rows of 1 KB each."""
    noise = random.Random(first)
    text = "".join(f'n s="{noise.randbytes(500).hex()}" {first + i}\n' for i in range(count))
    return node.post(f"/write?db={database}", text.encode())


def follows(node):
    return node.status()["shards"][0]["leader"] not in (0, node.number)


def order(cluster, *arguments):
    result = cluster.run(*arguments)
    assert result.returncode == 0, result.stderr


@pytest.mark.simulated
@pytest.mark.parametrize("sync_ms", [HANGS, 600])
def test_leadership_leaves_a_disk_that_hangs_or_is_slow(troubled, sync_ms):
    cluster, disks, victim, other = troubled()
    disks.set(victim, sync_ms=sync_ms)
    wait_until(lambda: post_rows(other, 100, 100)[0] == 204 and follows(victim) and
               "\nmillrace_disk_slow 1\n" in victim.get("/metrics")[1], "it goes on leading")
    assert count_rows(cluster, node=victim) == 200
    wait_until(lambda: "others lead until it is well" in cluster.run("status").stdout, "status does not tell")
    disks.set(victim)
    if sync_ms != HANGS:
        wait_until(lambda: victim.status()["disk"]["speed"] == "well", "an idle disk stays slow")
    cluster.wait_equal()


@pytest.mark.simulated
def test_a_node_whose_disk_hangs_still_responds_when_the_nodes_change(troubled):
    cluster, disks, victim, other = troubled()
    disks.set(victim, sync_ms=HANGS)
    wait_until(lambda: other.run("cluster", "add", "4", "127.0.0.1", "--peer-port", other.peer + 3).returncode == 0,
               "the node is not added")
    # It cannot apply the entry, but a peer that reconnects brings the map.
    assert other.stop() == 0
    disks.start(other)
    other.wait_ready()
    wait_until(lambda: len(victim.status()["site"]["nodes"]) == 4, "the map does not arrive")
    wait_until(lambda: post_rows(other, 100, 100)[0] == 204 and follows(victim), "it goes on leading")
    assert count_rows(cluster, node=victim) == 200


@pytest.mark.simulated
def test_a_node_that_alone_is_full_knows_who_leads_and_refuses_rows(troubled):
    cluster, disks, victim, other = troubled()
    disks.set(victim, full=True)
    wait_until(lambda: victim.get("/ready")[0] == 503 and follows(victim) and
               victim.status()["disk"]["full"], "it knows no other leader")
    store(lambda: post_rows(other, 100, 100))
    code, text = post_rows(victim, 200, 100)
    assert code == 503 and "this node's disk is full" in text, text
    assert count_rows(cluster, node=victim) == 200
    disks.set(victim)
    cluster.wait_equal()


def test_a_full_site_reads_elects_and_frees_space(make_disk, make_cluster):
    """The disks are completely full, and one node lacks rows because its disk filled up first."""
    cluster = make_cluster(shards=1, settings=SMALL_LOG + "storage: {seal_bytes: 256KiB}\n")
    disks = [make_disk(node, 128 * MIB) for node in cluster.nodes]
    first, second, third = cluster.nodes

    def fill(disk):
        """Returns True if the node had already released its reserve, which is then filled too."""
        given = not (disk.directory / "log/ballast-log").exists()
        with open(disk.ballast, "ab", buffering=0) as file, pytest.raises(OSError):
            while True:
                file.write(bytes(MIB))
        return given

    def stored(node):
        return node.status()["shards"][0]["segment_bytes"]

    cluster.start()
    for database in ("dropped", "aged"):
        store(lambda: post_noise(first, database, START, 1000))
    wait_until(lambda: min(map(stored, cluster.nodes)) > 0, "nothing is sealed")
    wait_until(lambda: all((n.dir / "log/ballast-drops").exists() for n in cluster.nodes), "no ballast")
    wait_until(lambda: fill(disks[0]), "no ballast is given back")
    wait_until(lambda: first.get("/ready")[0] == 503 and follows(first), "it is not full")
    store(lambda: post_rows(second, 0, 100))
    wait_until(lambda: all([fill(disk) for disk in disks]), "no ballast is given back")
    wait_until(lambda: all(n.status()["disk"]["full"] for n in cluster.nodes), "not all are full")
    assert post_rows(second, 100, 1)[0] == 503

    gone = third if cluster.wait_leader(0) is third else second
    gone.kill()
    assert count_rows(cluster, node=first) == 100
    wait_until(lambda: any(n.status()["meta_ready"] for n in cluster.nodes if n.is_up()), "no leader")
    order(cluster, "db", "drop", "dropped")
    order(cluster, "db", "alter", "aged", "--retention", "30d")
    order(cluster, "delete", "--table", "d", "--where", "k=k0")
    assert count_rows(cluster, node=first) == 95
    wait_until(lambda: max(total(cluster, "segment_bytes")) < 100_000, "no space is freed")
    gone.start()
    wait_until(lambda: gone.log.read_text().count(" started: node ") == 2, "it does not start")
    wait_until(lambda: 0 < stored(gone) < 100_000, "no space is freed after a start")
    cluster.wait_equal()


@pytest.mark.simulated
def test_a_node_whose_seals_fail_follows_holds_little_and_recovers(troubled):
    cluster, disks, victim, other = troubled(
        "storage: {head_bytes_max: 8MiB}\nlimits: {inflight_bytes: 32MiB}\n")
    disks.set(victim, seals_fail=True)
    for i in range(28):
        store(lambda: post_noise(other, "default", START + 1000 * i, 1000))
    wait_until(lambda: follows(victim) and total(cluster, "behind")[victim.number - 1] > 0,
               "it leads, or applies everything")
    assert victim.status()["shards"][0]["head_bytes"] < 18 * MIB
    assert victim.status()["disk"]["seals_failing"] == 1
    disks.set(victim)
    cluster.wait_equal()
    wait_until(lambda: victim.status()["disk"]["seals_failing"] == 0, "its seals still fail")


def test_a_limit_of_file_sizes_ends_nothing(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=SMALL_LOG)
    node = cluster.nodes[0]
    cluster.start()
    assert post_rows(node, 0, 100)[0] == 204
    assert post_noise(node, "default", START, 400)[0] == 204  # The log is now beyond the limit in its first file.
    node.process.send_signal(signal.SIGXFSZ)  # The log's threads block it, others do not.
    limits = resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (MIB // 4, limits[1]))
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(post_rows, node, 100, 100)
        wait_until(lambda: not node.is_up() or "the log is waiting for disk space" in node.tail(), "no limit")
        assert node.is_up(), node.process.returncode
        assert node.get("/ready")[0] == 503
        assert count_rows(cluster) == 100
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, limits)
        assert waiting.result()[0] in (204, 503)
    if waiting.result()[0] == 503:  # Another entry reached the limit first, so the rows may have been rejected.
        store(lambda: post_rows(node, 100, 100))
    store(lambda: post_rows(node, 200, 100))
    assert count_rows(cluster) == 300
