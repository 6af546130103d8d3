"""Tag values up to the limit of the series key, before and after a rolling upgrade."""
import json

import pytest

from harness import Cluster, millrace, must, replica_files
from harness.frames import ROW
from harness.influxql import last_column, results, write
from harness.messages import STORED, Device

VALUES = ["x" * 1025, "x" * 16300 + "a", "x" * 16300 + "b", "ü" * 4000]


@pytest.fixture
def site(tmp_path):
    with Cluster(tmp_path, shards=2, settings="storage: {erase_after: 1s}\n") as cluster:
        yield cluster


def run(site, *arguments, **options):
    result = site.run(*arguments, **options)
    assert result.returncode == 0, result
    return result.stdout


def test_long_values_are_written_queried_exported_and_deleted(site):
    site.start()
    node = site.nodes[0]
    lines = [f"m,t={value} v={i}i 1" for i, value in enumerate(VALUES)]
    write(node.http, "d", lines[:2])
    run(site, "write", "--db", "d", data=lines[2] + "\n")
    with Device(node) as device:
        assert device.use("d") == device.request(ROW, lines[3].encode()) == STORED
    assert node.post("/write?db=d", b"m,t=%s v=1i 1" % (b"x" * 16380))[0] == 400

    def check():
        assert last_column(node, "d", "SHOW TAG VALUES WITH KEY = t") == VALUES
        for q in ["SELECT sum(v) FROM m GROUP BY t", "SELECT max(v) FROM m GROUP BY *", "SELECT v FROM m GROUP BY t",
                  "SELECT sum(v) FROM (SELECT v FROM m GROUP BY t) GROUP BY t"]:
            assert [(series["tags"]["t"], series["values"][0][1]) for series in results(node, "d", q)[0]["series"]] == [
                (value, i) for i, value in enumerate(VALUES)]
        assert last_column(node, "d",
                           f"SELECT v FROM m WHERE t = '{VALUES[2]}'; SELECT v FROM m WHERE t =~ /xa$/") == [2, 1]
        for flags in [["--last"], ["--limit", "1"]]:
            found = run(site, "query", "--db", "d", "--table", "m", "--where", f"t={VALUES[1]}", "--format", "json",
                        *flags)
            assert [(row["t"], row["v"]) for row in json.loads(found)] == [(VALUES[1], 1)]

    check()
    last_column(node, "d", "DELETE FROM m WHERE time < 0")  # A delete seals, so the keys go into catalog files.
    replica_files(site)
    assert node.stop() == 0
    must(millrace("fsck", node.dir))
    node.start()
    site.wait_ready()
    check()
    for form in ["lp", "csv", "jsonl"]:
        dump = site.dir / f"m.{form}"
        dump.write_text(run(site, "export", "--db", "d", "--table", "m", "--format", form))
        run(site, "import", "--db", form, *(["--table", "m"] if form == "csv" else []), str(dump))
        assert sorted(run(site, "export", "--db", form).splitlines()) == lines
    run(site, "delete", "--db", "d", "--table", "m", "--where", f"t={VALUES[1]}")
    last_column(node, "d", f"DELETE FROM m WHERE t = '{VALUES[0]}'; DROP SERIES WHERE t =~ /ü/")
    assert last_column(node, "d", "SELECT v FROM m") == [2]
    site.wait_equal()
