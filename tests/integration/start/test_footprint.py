"""How much of its disk a node occupies, and how much it writes to it: docs/operate/sizing.md."""
import random
import re

from harness import BIN, SEED, releases, wait_until
from harness.disks import MIB
from harness.rows import count_rows, post_rows


def post_large(node, first):
    """6 MB that do not compress, in one request."""
    chance = random.Random(SEED + first)
    text = "".join(f'large s="{chance.randbytes(30000).hex()}" {first + i}\n' for i in range(100))
    wait_until(lambda: node.post("/write", text.encode())[0] == 204, node.tail)


def test_a_new_node_is_small_and_reports_what_it_writes(make_cluster):
    site = make_cluster(nodes=1).start()
    node = site.nodes[0]
    wait_until((node.dir / "log/ballast-drops").exists, "the log is not complete")
    assert [path.stat().st_size for path in sorted(node.dir.glob("log/*.log"))] == [MIB, 4 * MIB]
    assert sum(path.stat().st_size for path in node.dir.glob("log/*")) <= 45 * MIB

    post_large(node, 0)
    wait_until(lambda: node.status()["disk"]["written_bytes"] > 6_000_000, "the writes are not counted")
    metrics = node.get("/metrics")[1]
    assert int(re.search(r"^millrace_disk_written_bytes_total (\d+)$", metrics, re.M)[1]) > 6_000_000
    assert "\nmillrace_disk_written_bytes_per_day " in metrics and "written_bytes_per_day" in node.status()["disk"]


def test_the_previous_release_and_this_one_continue_each_others_log(make_cluster):
    old = releases.programs(releases.PREVIOUS)
    site = make_cluster(nodes=1, shards=1, settings="storage: {seal_bytes: 1MiB}\n")
    node = site.nodes[0]
    for turn, programs in enumerate((old, BIN, old, BIN)):
        node.bin = programs
        site.start()
        post_large(node, 100 * turn)
        assert post_rows(node, 100 * turn, 100)[0] == 204
        assert count_rows(site) == 100 * (turn + 1)
        node.kill()
