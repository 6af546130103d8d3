"""`millrace export --backup` returns what an export of the site returned when the backup was taken."""
import hashlib
import json
import shutil

from harness import millrace, must, total, wait_until
from harness.influxql import results

START = 1_700_000_000


def rows(table, first, count, value=0):
    return "".join(f'{table},id=s{i % 20},hall=h{i % 3} v={i * 0.37 + value},n={i}i,text="a {i}" {START + i}000000000\n'
                   for i in range(first, first + count))


def digests(folder):
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in folder.rglob("*") if path.is_file()}


def test_an_export_of_a_backup_equals_that_of_the_site(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=2, workers=1, settings="storage: {seal_bytes: 64KiB}\n").start()
    node, backup = cluster.nodes[0], tmp_path / "backup"

    def statement(text):
        assert "error" not in str(results(node, "plant", text)), text

    def change(suffix):
        """Deletes, new policies and drops. The first ones reach meta.mrc and the segments."""
        statement(f"DELETE FROM tank WHERE id = 's{suffix}' AND time < {START + 3000}s")
        node.write("/write?db=plant", rows("tank", 100 * suffix, 50, value=1000) + rows(f"gone{suffix}", 0, 10))
        statement(f"DROP MEASUREMENT gone{suffix}")
        statement(f"CREATE RETENTION POLICY r{suffix} ON shop DURATION INF REPLICATION 1 DEFAULT")
        node.write("/write?db=shop", rows("till", 10 * suffix, 10))
        node.write(f"/write?db=dropped{suffix}", rows("t", 0, 10))
        statement(f"DROP DATABASE dropped{suffix}")
        for part in range(2):
            node.write("/write?db=wide", "w " + ",".join(f"f{suffix}_{part}_{i}={i}" for i in range(600)) + " 1\n")

    node.write("/write?db=shop", rows("till", 0, 10))
    wait_until(lambda: total(cluster, "segments")[0] > 1 or node.write("/write?db=plant", rows("tank", 0, 4000)),
               "nothing was sealed")
    change(1)
    node.write("/write", "saved v=1 1")
    node.wait_schema_saved(b"saved")
    change(2)
    node.write("/write?db=plant", rows("tank", 4000, 30) + rows("young", 0, 30))
    must(node.run("backup", node.dir, backup))
    cases = [["--db", "plant"], ["--db", "plant", "--format", "jsonl"],
             ["--db", "plant", "--table", "tank", "--format", "csv"],
             ["--db", "plant", "--where", "hall=~h[01]", "--from", f"{START + 20}s", "--to", f"{START + 4010}s"],
             ["--db", "shop/r2"], ["--db", "shop/r1"], ["--db", "shop/autogen"],
             ["--db", "wide"], ["--db", "wide", "--format", "csv"]]
    live = [must(node.run("export", *case)) for case in cases]
    assert all(live) and len(set(live)) == len(live) and "young" in live[0] and "gone" not in live[0]
    assert "a node is running" in millrace("export", "--backup", node.dir).stderr
    assert node.stop() == 0

    before = digests(backup)
    assert [must(millrace("export", "--backup", backup, *case)) for case in cases] == live
    assert digests(backup) == before
    for name in "dropped1", "dropped2", "typo":
        done = millrace("export", "--backup", backup, "--db", name)
        assert done.returncode == 1 and "plant" in done.stderr and not done.stdout, done
    assert millrace("export", "--backup", backup, "--node", cluster.natives()).returncode == 2

    # Neither a part nor a corrupt backup passes for the whole database.
    must(millrace("backup", "--shards", 1, node.dir, tmp_path / "part"))
    assert "lacks shard 0" in millrace("export", "--backup", tmp_path / "part", "--db", "plant").stderr
    shutil.rmtree(tmp_path / "part")
    for segment in backup.glob("shard-1/*.mrs"):
        segment.write_bytes(bytes(segment.stat().st_size))
    done = millrace("export", "--backup", backup, "--db", "plant", tmp_path / "plant.lp")
    assert done.returncode == 1 and ".mrs" in done.stderr and not (tmp_path / "plant.lp").exists(), done


def test_a_summary_counts_each_row_once_whether_it_is_sealed_or_not(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=2, workers=1, settings="storage: {seal_bytes: 64KiB}\n").start()
    node, count = cluster.nodes[0], 0
    while total(cluster, "segments")[0] == 0 and count < 1_000_000:
        node.write("/write", rows("tank", count, 2000))
        count += 2000
    node.write("/write", rows("young", 0, 1))
    report = json.loads(must(node.run("backup", "--json", node.dir, tmp_path / "backup")))
    assert report["segments"] > 0
    assert (report["rows"], report["values"], report["series"]) == (count + 1, 3 * (count + 1), 61)
