"""Sites with a long past: counters at their boundaries, and databases at their size limits."""
import random
import struct
import time

from harness import must, total, wait_until
from harness.frames import crc32c
from harness.rows import count_rows

DAY = 86400
WRAP = 100_000_000


def write_days(cluster, days):
    """Write the same 100 rows for each day, and seal them with a delete that matches nothing."""
    lines = [f"d v={random.Random(day * DAY + i).random()} {day * DAY + i}\n" for day in days for i in range(100)]
    node = cluster.nodes[0]
    rows = max(total(cluster, "rows")) + len(lines)
    assert node.post("/write?db=plant&precision=s", "".join(lines).encode())[0] == 204
    assert node.post("/query?db=plant&q=DELETE+FROM+d+WHERE+time+%3D+1", b"")[0] == 200
    wait_until(lambda: min(total(cluster, "rows")) >= rows, "the rows are not applied")
    wait_until(lambda: max(total(cluster, "head_rows")) == 0, "the rows are not sealed")


def skip_to_segment(node, number):
    """Set the number of a stopped node's next segment, as if those before it had been written and had expired."""
    for name in ("manifest.mrm", "manifest.mrm.copy"):
        path = node.dir / "shard-0" / name
        data = bytearray(path.read_bytes())
        struct.pack_into("<Q", data, 32, number)
        struct.pack_into("<I", data, 4, crc32c(data[8:]))
        path.write_bytes(data)


def test_wrapped_segment_names_are_checked_backed_up_and_opened(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=1, workers=1)
    cluster.start()
    node = cluster.nodes[0]
    write_days(cluster, [100])
    assert node.stop() == 0
    shard = node.dir / "shard-0"
    skip_to_segment(node, WRAP)
    cluster.start()
    write_days(cluster, [200, 300, 400])
    assert node.stop() == 0
    (shard / f"{WRAP + 2}.mrs").rename(shard / "00000002.mrs")
    assert "left over" not in must(node.run("fsck", node.dir))
    must(node.run("backup", node.dir, tmp_path / "copy"))
    assert (tmp_path / "copy" / "shard-0" / f"{WRAP + 2}.mrs").exists()
    cluster.start()
    assert count_rows(cluster, "--db", "plant") == 400


def test_the_start_counter_passes_its_boundaries_and_does_not_wrap(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1)
    cluster.start()
    node = cluster.nodes[0]
    for day, boundary in enumerate((2**16, 2**31, 2**32 - 1), 1):
        assert node.stop() == 0
        (node.dir / "epoch").write_text(f"{boundary - 1}\n")
        cluster.start()
        write_days(cluster, [day])
        assert count_rows(cluster, "--db", "plant") == 100 * day
    assert node.stop() == 0
    node.start()
    assert node.wait_exit() == 1
    assert "start counter" in node.tail(2)


def test_a_repeated_import_evicts_nothing_and_future_rows_are_reported(make_cluster):
    cluster = make_cluster(shards=1, workers=1)
    cluster.start()
    today = int(time.time()) // DAY
    write_days(cluster, range(today - 10, today))
    limit = max(total(cluster, "segment_bytes")) * 4 // 3
    must(cluster.run("db", "alter", "plant", "--retention-bytes", str(limit), "--yes"))
    write_days(cluster, range(today - 7, today))
    wait_until(lambda: max(total(cluster, "segment_bytes")) <= limit, "the copies are not removed")
    assert count_rows(cluster, "--db", "plant") == 1000
    write_days(cluster, range(today + 365, today + 375))
    wait_until(lambda: "database plant: rows with future" in cluster.run("status").stdout, "they are not reported")
    wait_until(lambda: count_rows(cluster, "--db", "plant") < 2000, "the limit is not enforced")


def test_future_rows_that_share_a_segment_with_past_ones_are_reported(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1).start()
    today = int(time.time()) // DAY
    # A seal gives the newest 64 days a segment each, and puts all others into one.
    write_days(cluster, [today - 1, *range(today + 365, today + 565)])
    limit = max(total(cluster, "segment_bytes")) * 9 // 10
    must(cluster.run("db", "alter", "plant", "--retention-bytes", str(limit), "--yes"))
    wait_until(lambda: "database plant: rows with future" in cluster.run("status").stdout, "they are not reported")


def test_evicted_history_can_be_written_again_once_the_limit_is_raised(make_cluster):
    cluster = make_cluster(shards=1, workers=1)
    cluster.start()
    today = int(time.time()) // DAY
    days = range(today - 10, today)
    write_days(cluster, days)
    size = max(total(cluster, "segment_bytes"))

    def write_oldest():
        return cluster.nodes[0].post("/write?db=plant&precision=s", f"d v=1 {days[0] * DAY}".encode())

    must(cluster.run("db", "alter", "plant", "--retention-bytes", str(size // 2), "--yes"))
    wait_until(lambda: write_oldest()[0] == 400, "the limit is not enforced")
    assert count_rows(cluster, "--db", "plant") < 1000
    assert "raise --retention-bytes" in str(write_oldest())
    assert "size limit" in cluster.run("write", "--db", "plant", "-", data=f"d v=1 {days[0] * DAY}000000000\n").stderr
    must(cluster.run("db", "alter", "plant", "--retention-bytes", str(size * 3), "--yes"))
    wait_until(lambda: write_oldest()[0] == 204, write_oldest)
    write_days(cluster, days)
    assert count_rows(cluster, "--db", "plant") == 1000
