"""What a shard's catalog writes and keeps follows its live series."""
import time

from harness import TIMEOUT, wait_until
from harness.rollups import do
from harness.waiting import COMMAND_PAUSE

NOW_S = int(time.time())
AUDIT_SERIES = 2


def put(node, name, count, time_s):
    for first in range(0, count, 10000):
        lines = "\n".join(f"cpu,pod={name}-{n} v=1 {time_s}" for n in range(first, min(first + 10000, count)))
        wait_until(lambda: node.request(node.http, "/write?db=plant&precision=s", lines.encode())[0] == 204, node.tail)


def wait_runs(node, series):
    """Wait until the runs have so many series, besides those of the audit trail. Return their sizes by name."""
    def sizes():
        try:
            runs = {path.name: path.read_bytes() for path in node.dir.glob("shard-0/*.mrc")}
        except FileNotFoundError:  # A seal has just removed one.
            return None
        held = sum(int.from_bytes(run[20:24], "little") for run in runs.values())
        return 0 <= held - series <= AUDIT_SERIES and {name: len(run) for name, run in runs.items()}

    return wait_until(sizes, node.tail, TIMEOUT + 60, COMMAND_PAUSE)


def seal(node, series):
    """Every delete seals the shard, and this one removes nothing."""
    do(node, "plant", "DELETE FROM cpu WHERE time = 1")
    return wait_runs(node, series)


def test_few_series_rewrite_no_large_run_and_many_dead_ones_do_not_wait_for_erase_after(make_cluster):
    node, = make_cluster(nodes=1, shards=1, settings="storage: {erase_after: 30d}\n").start().nodes
    put(node, "live", 100, NOW_S)
    young = seal(node, 100)

    put(node, "job", 50000, NOW_S - 60)
    before = seal(node, 50100)
    put(node, "live", 105, NOW_S)
    written = [size for name, size in seal(node, 50105).items() if name not in before]
    assert 0 < sum(written) < 20000, (before, written)

    put(node, "task", 20000, NOW_S - 60)
    seal(node, 70105)
    do(node, "plant", f"DELETE FROM cpu WHERE time < {NOW_S}s")
    assert sum(wait_runs(node, 105).values()) < 2 * sum(young.values())
    assert do(node, "plant", "SELECT count(v) FROM cpu")["series"][0]["values"][0][1] == 105
