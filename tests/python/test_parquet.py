"""python3 -m millrace.parquet, and its readers. $MILLRACE_WEED or the PATH has SeaweedFS's `weed`."""
import contextlib
import json
import os
import random
import re
import shutil
import subprocess
import sys
import time
import urllib.parse

import pyarrow as pa
import pyarrow.dataset
import pyarrow.fs
import pyarrow.parquet as pq
import pytest

import millrace
from harness import BIN, TIMEOUT, Cluster, millrace as cli, must, release_ports, reserve_ports, wait_until
from harness.history import KINDS, Past
from lakes import AWS, MANUAL, MARKER, NAN, T, Lake, export_awkward_table, older_exporter, reader_calls, write_bits
from millrace import _parquet_export
from millrace._parquet_layout import DAY_NS as DAY, ExportError, State
from millrace._parquet_target import InUseError, Target


@pytest.fixture(scope="module", autouse=True)
def bytecode(tmp_path_factory):
    """Without a cache, each exporter takes seconds to compile pyarrow and pandas."""
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("PYTHONDONTWRITEBYTECODE", raising=False)
        patch.setenv("PYTHONPYCACHEPREFIX", str(tmp_path_factory.mktemp("bytecode")))
        yield


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory):
    folder, base = tmp_path_factory.mktemp("s3"), reserve_ports(8)
    keys = {"accessKey": AWS["AWS_ACCESS_KEY_ID"], "secretKey": AWS["AWS_SECRET_ACCESS_KEY"]}
    (folder / "s3.json").write_text(json.dumps(
        {"identities": [{"name": "test", "credentials": [keys], "actions": ["Admin", "Read", "Write", "List"]}]}))
    ports = [f"-{server}.port{kind}" for server in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
    command = [os.environ.get("MILLRACE_WEED", "weed"), "server", "-s3", "-dir=.", "-s3.config=s3.json",
               "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1", "-master.telemetry=false",
               "-s3.port.iceberg=0", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock", "-volume.max=32",
               "-master.volumeSizeLimitMB=64", "-volume.minFreeSpace=0",
               *[f"{flag}={base + at}" for at, flag in enumerate(ports)]]
    url = f"http://127.0.0.1:{base}"

    def has_bucket():
        with contextlib.suppress(OSError):
            s3 = pyarrow.fs.S3FileSystem(endpoint_override=url, region="us-east-1", allow_bucket_creation=True)
            s3.create_dir("lake")
            with s3.open_output_stream("lake/ready") as stream:
                return stream.write(b"yes")

    with open(folder / "log", "w") as log, subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as server:
        try:
            wait_until(has_bucket, "SeaweedFS stores a file", timeout=3 * TIMEOUT)
            yield url
        finally:
            server.kill()
    release_ports(base)


@pytest.fixture
def lake(address, tmp_path):
    return Lake(address, tmp_path / "lake")


@pytest.fixture(params=["folder", pytest.param("s3", marks=pytest.mark.sweep)])
def any_lake(request, address, tmp_path):
    return Lake(address, tmp_path / "lake", request.getfixturevalue("endpoint") if request.param == "s3" else None)


def test_duckdb_equals_influxql_after_late_rows_deletes_and_kills(db, any_lake):
    lake, rng, count = any_lake, random.Random(1), 60_000
    db.write_columns("t", [T + n * (3 * DAY // count) for n in range(count)], {"v": list(range(count))},
                     {"site": ["ab"[n % 2] for n in range(count)]})
    assert "written: 6," in lake.export()
    db.write_lines(f't,site=a v=-1i {T}\nt,site=c new="x" {T - DAY}')
    assert "written: 2," in lake.export()
    for turn in range(4):
        with lake.running() as process:
            db.write_lines(f"t,site=a v={turn}i {T}")
            assert "written" in process.stdout.readline()
            db.write_lines("\n".join(f"t,site={site} v={turn}i {T + day * DAY + 7}" for site in "ab"
                                     for day in range(3)))
            time.sleep(rng.uniform(0.03, 0.15))
    lake.export()
    db.query(f"DELETE FROM t WHERE site = 'b' AND time >= {T + DAY + DAY // 2}")
    assert re.search("written: 1, removed: [1-9]", lake.export("--verify"))
    assert "written: 0, removed: 0" in lake.export("--verify")
    assert sorted(lake.rows("time_ns, site, v, new"), key=repr) == sorted(
        db.query("SELECT site, v, new FROM t"), key=repr)


def test_values_are_exact(db, lake):
    db.write_lines(b't,site=a,x=tag x=1i,u=18446744073709551615u,b=true,X=-9223372036854775808i,date=2 -1\n'
                   b't,site=a b=false,s="" -9223372036854775806\nt,site=a b=false 9223372036854775806\n'
                   b"t,site=a b=true 1234567891", precision="ns")
    db.write("t", {"s": b"caf\xe9"}, {"site": "a", "x": "tag"}, -1, precision="ns")
    for at, value in enumerate(("inf", "-inf", "-0.0")):
        db.write("f", {"v": float(value)}, time=at, precision="ns")
    db.flush()
    lake.export()
    assert lake.rows("time_ns, epoch_us(time), date::text, b, s") == [
        (-2**63 + 2, -9223372036854776, "1677-09-21", False, ""), (-1, -1, "1969-12-31", True, "café"),
        (1234567891, 1234567, "1970-01-01", True, None), (2**63 - 2, 9223372036854775, "2262-04-11", False, None)]
    assert lake.rows("X, x_field, x_tag, u, date_field")[1] == (-2**63, 1, "tag", 2**64 - 1, 2.0)
    assert str(lake.rows("v", "f")) == "[(inf,), (-inf,), (-0.0,)]"
    before = str([lake.rows("epoch_us(time), b, s, X, x_field, x_tag, u"), lake.rows("v", "f")])
    db.write_lines("t,site=a,x=tag date=3 -1\nt,site=a date=3 -9223372036854775806\nf w=1 1", precision="ns")
    assert "written: 3," in lake.export()  # A merge keeps the other values of every type.
    assert str([lake.rows("epoch_us(time), b, s, X, x_field, x_tag, u"), lake.rows("v", "f")]) == before
    assert lake.rows("date_field")[:2] == [(3.0,), (3.0,)]
    assert "written: 0, removed: 0" in lake.export("--verify")


def test_sparse_table_is_exported_merged_and_counted(db, lake):
    def write(rows):
        for (time_ns, site), fields in rows.items():
            expected.setdefault((time_ns, site), {}).update(fields)
        db.write_lines("\n".join(f"t,site={site} {','.join(f'{name}={value}' for name, value in fields.items())} {at}"
                                 for (at, site), fields in rows.items()))

    expected, names = {}, [f"v{at:03}" for at in range(150)]
    write({(T + at * 10**11, "ab"[at % 2]): {names[at * 7 % 150]: at, names[at % 41]: -at} for at in range(1000)})
    lake.export()
    write({(T + at * 10**11, "ab"[at % 2]): {names[at % 150]: 0.5} for at in range(0, 1100, 50)})
    lake.export()
    assert lake.rows(", ".join(["time_ns", "site", *names])) == [
        (*key, *map(fields.get, names)) for key, fields in sorted(expected.items())]
    before = sorted(lake.folder.rglob("*.parquet"))
    lake.export("--verify")  # It would replace a file whose counts differ from the site's.
    assert sorted(lake.folder.rglob("*.parquet")) == before


def test_nan_and_nul_are_exported_once(address, db, lake):
    write_bits(address, 1, NAN)
    db.write_lines("t,site=a\0b v=2 2\nt,site=a v=3 3")
    assert "values written: 3" in lake.export()
    assert str(lake.rows("site_tag, v")) == str([(None, float("nan")), ("a\0b", 2.0), ("a", 3.0)])
    assert "written: 0, removed: 0" in lake.export("--verify")


def test_marker_is_null_and_replaces_a_reading(address, db, lake):
    db.write_lines("t v=1 1\nt v=2,w=2 2\nt,site=a v=4 4")
    write_bits(address, 3, MARKER)
    lake.export()
    assert lake.rows("v, w") == [(1, None), (2, 2), (None, None), (4, None)]
    write_bits(address, 2, MARKER)
    write_bits(address, 5, NAN)
    lake.export()
    assert str(lake.rows("v, w")) == str([(1.0, None), (None, 2.0), (None, None), (4.0, None), (float("nan"), None)])
    assert "written: 0, removed: 0" in lake.export("--verify")


def test_folder_of_0_8_1_is_continued(address, db, lake, tmp_path):
    older = older_exporter("0.8.1", tmp_path / "older")
    db.write_lines(f"t v=1 1\nt,site=a v=4 {T}\nt,site=b v=6 {T + 2}\nt,site=c v=7 {T + 3}\nweather v=1 1")
    write_bits(address, 2, MARKER)
    lake.export(**older)
    assert str(lake.rows("v")[:2]) == "[(1.0,), (nan,)]"
    before = {path: path.read_bytes() for path in lake.folder.rglob("*.parquet")}
    db.query(f"DELETE FROM t WHERE time < {T + 1}")
    db.write_lines(f"t,site=a v=5 {T + 1}\nt,site=b v=-6 {T + 2}\nweather v=2 2")
    lake.export()
    rows = [(None, 1), (None, None), ("a", 4), ("a", 5), ("b", -6), ("c", 7)]
    assert lake.rows("site, v") == rows and lake.rows("site, v", "weather") == [(None, 1), (None, 2)]
    assert [path.read_bytes() == data for path, data in before.items() if path.exists()] == [True] * 3
    assert {path.parent for path in lake.folder.rglob("*.parquet")} == {path.parent for path in before}

    db.write_lines(f"t,site=c v=8 {T + 4}")
    for options in [], ["--rebuild"]:
        assert "later release" in lake.export(*options, code=1, **older) and lake.rows("site, v") == rows
    lake.export("--verify")
    assert lake.rows("site, v") == [*rows, ("c", 8)]


def test_pruned_day_survives_a_late_row_and_a_move(db, lake):
    db.write_lines("t,site=a v=1,w=1 1\nt,site=a v=3 3")
    lake.export()
    db.query("DELETE FROM t WHERE time < 10")
    db.write_lines("t,site=a w=-1 1\nt,site=a v=2 2")
    lake.folder = lake.folder.rename(lake.folder.with_name("moved"))
    lake.name = str(lake.folder)
    assert "moved or copied" in lake.export(code=1)
    lake.export("--rebuild")
    assert "been deleted: 1. To get only what the site has now" in lake.export("--verify")
    assert lake.rows("v, w") == [(1, -1), (2, None), (3, None)]
    shutil.rmtree(lake.folder / "t/site=a")
    lake.export("--verify")
    assert lake.rows("v, w") == [(None, -1), (2, None)]


def test_new_tags_and_types_are_merged(address, db, lake):
    db.write_lines("t v=1 1\nt v=2 2")
    write_bits(address, 3, MARKER)
    db.write_lines("t,site=a v=0 0")
    lake.export()
    db.write_lines("t,x=a v=4 1\nt v=3 3")
    lake.export()
    db.query("DROP MEASUREMENT t")
    db.write_lines('t v="two" 2')
    lake.export("--verify")
    assert sorted(lake.rows("v, x, v_field")) == [
        (0, None, None), (1, None, None), (2, None, "two"), (3, None, None), (4, "a", None)]


def test_table_without_the_tag_never_gets_its_folders(db, lake):
    db.write_lines("t,site=a v=1 1\nweather v=1 1")
    lake.export()
    assert pq.read_table(lake.folder / "weather")["v"].to_pylist() == [1]
    db.write_lines("weather,site=a v=2 2")
    lake.export()
    assert [path.name for path in (lake.folder / "weather").iterdir()] == ["date=1970-01-01"]
    assert lake.rows("site_tag, v", "weather") == [(None, 1), ("a", 2)]
    assert "written: 0, removed: 0" in lake.export("--verify")


def test_calls_of_the_manual_read_every_row(db, lake, monkeypatch):
    expected, columns = export_awkward_table(db, lake), ["site_tag", "bar", "n"]
    monkeypatch.chdir(lake.folder.parent)
    for reader in "duckdb", "pandas", "polars":  # test_parquet_spark.py has the fourth.
        exec(reader_calls()[reader], names := {})
        rows = pa.table(names["rows"]).select(columns).to_pylist()
        assert sorted((list(row.values()) for row in rows), key=lambda row: row[1]) == expected, reader


def test_readers_decode_any_name(db, lake):
    values = ["a/b", "..", "a=b", "50%", "%41", "Köln", "köln", "東京", "a b+c", "007", "NULL", "*", "2024-01-01", "x'\"",
              "__HIVE_DEFAULT_PARTITION__", None]
    tables = ["t", "T", "../up", "_millrace", ".", "температура", "a=b", "長" * 80]
    for at, value in enumerate(values):
        db.write("t", {"v": at, "ü/. =%": 1}, {"site": value}, T + at)
    for at, table in enumerate(tables[1:]):
        db.write(table, {"v": at}, {"site": "007"}, T)
    db.write("long", {"v": 1}, {"site": "/" * 200}, T)
    db.flush()
    lake.export()
    state = State.decode((lake.folder / "_millrace/state.json").read_bytes())
    assert lake.rows('site, site_tag, "ü/. =%"', state.tables[b"t"].folder) == [(value, value, 1) for value in values]
    for at, table in enumerate(tables[1:]):
        assert lake.rows("site, v", state.tables[table.encode()].folder) == [("007", at)]
    assert urllib.parse.unquote(state.tables[b"../up"].folder) == "../up"
    assert len({path.name.lower() for path in lake.folder.iterdir()}) == len(tables) + 2
    assert lake.rows("site_tag", "long") == [("/" * 200,)]
    table = pyarrow.dataset.dataset(lake.folder / state.tables[b"t"].folder, partitioning="hive").to_table()
    table = table.filter(pa.compute.field("site_tag") != "__HIVE_DEFAULT_PARTITION__")  # pyarrow decodes first.
    assert table["site"].to_pylist() == table["site_tag"].to_pylist() and len(table) == len(values) - 2


def test_column_that_appears_after_the_feed_was_read(db, lake, monkeypatch):
    read_feed = _parquet_export.Pass._read_feed
    monkeypatch.setattr(_parquet_export.Pass, "_read_feed",
                        lambda *args: (read_feed(*args), db.write_lines("t,site=a new=2 1"))[0])
    db.write_lines("t,site=a v=1 1")
    target = Target(lake.name, None, None)
    _parquet_export.claim(db, target, State(lake.database, "site", []), rebuild=False)
    assert _parquet_export.Pass(db, target).run(verify=False).values == 2
    assert lake.rows("v, new") == [(1, 2)]


def test_file_survives_a_drop_during_the_pass(db, lake, monkeypatch):
    db.write_lines("t,site=a v=1 1")
    lake.export()
    db.write_lines("t,site=a v=2 2")
    read_feed = _parquet_export.Pass._read_feed
    monkeypatch.setattr(_parquet_export.Pass, "_read_feed",
                        lambda *args: (read_feed(*args), db.query(f"DROP DATABASE {lake.database}"))[0])
    target = Target(lake.name, None, None)
    target.take_over()
    with pytest.raises((ExportError, millrace.Error), match="dropped|not exist"):
        _parquet_export.Pass(db, target).run(verify=False)
    assert lake.rows() == [(1, "a", 1)]


def test_retention_never_takes_rows_from_a_file(site, db, lake):
    def alter(*options):
        must(site.run("db", "alter", lake.database, "--yes", *options))

    now = time.time_ns()
    db.write_lines(f"t,site=a v=1 {now - 9 * DAY}\nt,site=a v=2 {now}")
    lake.export()
    alter("--retention", "3d")
    wait_until(lambda: len(db.query("SELECT v FROM t")) == 1, "the old row has expired")
    lake.export("--verify")
    alter("--retention", "30d", "--retention-bytes", "10GiB")
    db.write_lines(f"t,site=b v=3 {now + 1}")
    db.query(f"DELETE FROM t WHERE time = {now}")  # Under a size limit, this looks like retention.
    lake.export("--verify")
    db.write_lines(f"t,site=a v=4 {now // DAY * DAY + (now + DAY // 2) % DAY}")
    db.write_lines(f"t,site=a v=5 {now - 9 * DAY + 1}")
    lake.export()
    assert "deleted: 2" in lake.export("--verify")
    assert sorted(lake.rows("v")) == [(1,), (2,), (3,), (4,), (5,)]


@pytest.mark.parametrize("cause", ["retention", "pruning"])
def test_verify_reports_a_lost_file_whose_rows_the_site_lacks(site, db, lake, cause):
    now = time.time_ns()
    db.write_lines(f"t,site=a v=1 {now - 9 * DAY}\nt,site=a v=2 {now - DAY}\nt,site=a v=3 {now}")
    lake.export()
    if cause == "retention":
        must(site.run("db", "alter", lake.database, "--yes", "--retention", "3d"))
    else:
        db.query(f"DELETE FROM t WHERE time < {now - 3 * DAY}")
    wait_until(lambda: len(db.query("SELECT v FROM t")) == 2, "the old row is gone")
    oldest, _, newest = sorted(lake.folder.glob("t/*/*/*.parquet"))
    oldest.unlink()
    newest.unlink()
    output = lake.export("--verify", code=3)
    assert f"{oldest.parent.name} has lost its files" in output and newest.parent.name not in output
    oldest.parent.rmdir()
    assert "lost" not in lake.export("--verify") and sorted(lake.rows("v")) == [(2,), (3,)]


def test_restore_and_new_database_need_a_rebuild(tmp_path):
    with (Cluster(tmp_path / "old", nodes=1, shards=1) as old,
          Cluster(tmp_path / "new", nodes=1, shards=1, name="restored") as new):
        lake = Lake(f"{old.start().natives()}/plant", tmp_path / "lake")
        old.nodes[0].write("/write?db=plant", "t,site=a v=0 0\nt,site=a v=1 1")
        lake.export()
        must(old.nodes[0].run("backup", old.nodes[0].dir, tmp_path / "backup"))
        old.nodes[0].write("/write?db=plant", "t,site=a v=2 1\nt,site=b v=3 2")
        lake.export()
        must(cli("restore", "--id", 1, "--cluster", new.name, "--nodes", 1, tmp_path / "backup", new.nodes[0].dir))
        lake.nodes = new.start().natives()
        assert "restored" in lake.export("--verify", code=1) and lake.rows("v") == [(0,), (2,), (3,)]
        lake.export("--rebuild")
        assert lake.rows("v") == [(0,), (1,)]

        new.nodes[0].write("/write?db=plant", "t,site=a v=4 4")
        lake.export()
        new.nodes[0].stop()
        shutil.rmtree(new.nodes[0].dir)
        must(cli("restore", "--id", 1, "--cluster", new.name, "--nodes", 1, tmp_path / "backup", new.nodes[0].dir))
        new.start()  # The same backup gives the same generation again.
        assert "restored" in lake.export("--verify", code=1) and lake.rows("v") == [(0,), (1,), (4,)]
        lake.export("--rebuild")
        assert lake.rows("v") == [(0,), (1,)]
        assert new.run("tail", "--list", "--db", "plant").stdout.count("parquet-") == 1

        with millrace.connect(lake.nodes, database="plant", timeout=TIMEOUT) as db:
            db.query("DROP DATABASE plant")
            assert "does not exist" in lake.export(code=1)
            db.query("CREATE DATABASE plant")
        new.nodes[0].write("/write?db=plant", f't,site=c v="text" {T}')
        for _ in range(2):
            assert "--rebuild" in lake.export("--verify", code=1) and lake.rows("v") == [(0,), (1,)]
        lake.export("--rebuild")
        assert lake.rows("v, v_field") == [(0, None), (1, None), (None, "text")]  # They may have been pruned.


@pytest.mark.parametrize("kind", KINDS)
def test_site_that_lost_its_state_needs_a_rebuild(tmp_path, kind):
    with Cluster(tmp_path / "site", nodes=1, shards=1) as site:
        lake, node = Lake(f"{site.start().natives()}/plant", tmp_path / "lake"), site.nodes[0]
        node.write("/write?db=plant", "t,site=a v=0 0\nt,site=a v=1 1")
        lake.export()
        past = Past(site, kind)
        node.write("/write?db=plant", "t,site=a v=2 2")
        lake.export()
        past.restore()
        for n in range(10):
            node.write("/write?db=plant", f"t,site=a v=3 {3 + n % 2}")
        for _ in range(2):
            assert "--rebuild" in lake.export("--verify", code=1) and lake.rows("v") == [(0,), (1,), (2,)]
        lake.export("--rebuild")
        lake.export("--verify")
        assert lake.rows("v")[-2:] == [(3,), (3,)]


def test_pass_is_repeated_if_the_site_goes_back_before_its_commit(tmp_path, monkeypatch):
    with Cluster(tmp_path / "site", nodes=1, shards=1) as site:
        lake, node = Lake(f"{site.start().natives()}/plant", tmp_path / "lake"), site.nodes[0]
        node.write("/write?db=plant", "t,site=a v=0 0")
        target, commit = Target(lake.name, None, None), _parquet_export._native.commit

        def export():
            with millrace.connect(lake.nodes, database="plant", timeout=TIMEOUT) as db:
                _parquet_export.claim(db, target, State("plant", "site", []), False)
                _parquet_export.Pass(db, target).run(False)

        def go_back_and_commit(feed):
            past.restore()
            for n in range(1, 20):
                node.write("/write?db=plant", f"t,site=a v={n} {n * DAY}")
            return commit(feed)

        export()
        node.write("/write?db=plant", "t,site=a v=0 0")
        past = Past(site, "rolled back")
        for n in range(10):
            node.write("/write?db=other", f"t v=0 {n}")
        with monkeypatch.context() as patch:
            patch.setattr(_parquet_export._native, "commit", go_back_and_commit)
            export()
        export()
        assert lake.rows("v") == [(n,) for n in range(20)]


def test_interrupted_first_export_notices_a_new_database(db, lake):
    db.write_lines("t,site=a v=1 1")
    script = "import os; from millrace import _native, parquet; _native.commit = lambda _: os._exit(9); parquet.main()"
    assert subprocess.run([sys.executable, "-c", script, *lake.command()[3:]], timeout=4 * TIMEOUT).returncode == 9
    db.query(f"DROP DATABASE {lake.database}; CREATE DATABASE {lake.database}")
    assert "--rebuild" in lake.export(code=1) and lake.rows("v") == [(1,)]


def test_every_outlasts_outages(tmp_path):
    with Cluster(tmp_path / "site", nodes=1, shards=1) as site:
        lake, node = Lake(f"{site.start().natives()}/plant", tmp_path / "lake"), site.nodes[0]
        node.write("/write?db=plant", "t,site=a v=1 1")
        node.stop()
        with lake.running() as process:
            assert "trying again" in process.stderr.readline()
            site.start()
            assert "values written: 1" in process.stdout.readline()
            node.kill()
            site.start()
            node.write("/write?db=plant", "t,site=a v=2 2")
            assert "values written: 1" in process.stdout.readline()
        assert lake.rows("v") == [(1,), (2,)]


@pytest.mark.parametrize("days", [-30, 30])
def test_clock_of_the_exporter_does_not_decide_what_has_expired(site, db, lake, monkeypatch, days):
    now = time.time_ns()
    db.write_lines(f"t,site=a v=1 {now - 9 * DAY}\nt,site=a v=2 {now}")
    lake.export()
    must(site.run("db", "alter", lake.database, "--yes", "--retention", "3d"))
    wait_until(lambda: len(db.query("SELECT v FROM t")) == 1, "the old row has expired")
    db.write_lines(f"t,site=a v=3 {now}")
    monkeypatch.setattr(time, "time_ns", lambda: now + days * DAY)
    target = Target(lake.name, None, None)
    target.take_over()
    assert not _parquet_export.Pass(db, target).run(verify=True).warnings and lake.rows("v") == [(1,), (3,)]


def test_typos_are_named(db, lake):
    db.write_lines("t,plant=a v=1 1")
    output = lake.export("--table", "t", "--table", "u", code=1)
    assert 'table "u" has no rows' in output and 'no table has the tag "site"' in output
    assert db._call(millrace._native.positions) == []
    assert "written: 1" in lake.export("--partition-by", "plant")


def test_no_retention_policy_is_left_out(db, lake):
    name = lake.database
    db.write_lines("t,site=a v=1 1")
    lake.export()
    db.query(f"CREATE RETENTION POLICY archive ON {name} DURATION INF; SELECT v INTO archive.old FROM t GROUP BY *")
    db.write_lines("t,site=a v=2 2")
    for tables in [], ["--table", "t", "--table", "old"]:
        assert f"--db {name}/autogen (the default), --db {name}/archive" in lake.export(*tables, code=1)
    assert "only once" in lake.export("--db", name, "--db", f"{name}/archive", code=2)
    _parquet_export.check_policies(db, name, ["t"])
    lake.database = f"{name}/archive"
    assert "use the same options" in lake.export(code=1)
    lake.database = f"{name}/autogen"
    lake.export()
    assert lake.rows("v") == [(1,), (2,)]


def test_verify_finds_damage_in_any_page(db, lake):
    db.write_lines("t,site=a v=1 1")
    lake.export()
    file, = lake.folder.rglob("*.parquet")
    good, column = file.read_bytes(), pq.read_metadata(file).row_group(0).column(0)
    for at in 4, column.data_page_offset + column.total_compressed_size - 1:
        file.write_bytes(good[:at] + bytes([good[at] ^ 0xff]) + good[at + 1:])
        assert "is corrupt" in lake.export("--verify", code=1)


def test_positions_of_deleted_targets_are_named(db, lake):
    db.write_lines("t,site=a v=1 1")
    for number in range(12):
        db._call(millrace._native.open_feed, f"parquet-{number}")
    assert re.search("--drop NAME.*parquet-11", lake.export(code=1))


def test_limited_readers_whose_tokens_and_names_change(tmp_path):
    def admin(*arguments, **options):
        return must(cli(*arguments, "--node", node.dir / "admin.sock", **options))

    with Cluster(tmp_path / "site", nodes=1, shards=1) as site:
        lake, node = Lake(f"{site.start().natives()}/plant", tmp_path / "lake"), site.nodes[0]
        admin("write", "--db", "plant", data="t,site=a v=1\n")
        admin("db", "alter", "plant", "--yes", "--retention", "30d")
        tokens = {}
        for name in "old", "new":
            admin("role", "set", name, "reader", "--db", "plant")
            tokens[name] = admin("token", "add", name)
        admin("config", "set", "access.required=true", "--force")
        file = tmp_path / "token"
        file.write_text(tokens["old"])
        with lake.running("--token-file", file) as process:
            assert "values written: 1" in process.stdout.readline()
            file.write_text("")
            assert "trying again" in process.stderr.readline()
            file.write_text(tokens["old"])
            admin("write", "--db", "plant", data="t,site=b v=2\n")
            assert "written: 1" in process.stdout.readline()
        file.write_text(tokens["new"])
        admin("write", "--db", "plant", data="t,site=c v=3\n")
        assert "pass --rebuild" in lake.export("--token-file", file, code=1)
        assert "--drop parquet-" in lake.export("--token-file", file, "--rebuild")
        admin("delete", "--db", "plant", "--table", "t", "--where", "site=a", "--yes")
        assert "cannot see size limits" in lake.export("--token-file", file, "--verify")
        assert lake.rows("v") == [(1,), (2,), (3,)]


def test_second_exporter_is_refused_or_takes_over(db, any_lake):
    lake = any_lake
    db.write_lines("t,site=a v=1 1")
    with lake.running() as process:
        assert "written: 1" in process.stdout.readline()
        assert "another exporter" in lake.export(code=4)
        process.terminate()
        assert process.wait(TIMEOUT) == 0
    if lake.endpoint:  # Another spelling of the endpoint has another lock, as another machine does.
        first = Target(lake.name, lake.endpoint + "/", "us-east-1")
        first.take_over()
        with first.stage() as (key, stream):
            stream.write(b"stale")
        lake.export()
        assert first.read(f"_millrace/{key}.tmp") is None
        with pytest.raises(InUseError):
            first.publish(key, "t/stale")
        assert "wrong-secret" not in lake.export(code=1, AWS_SECRET_ACCESS_KEY="wrong-secret")


def test_files_of_others_are_left_alone(db, lake):
    db.write_lines("t,site=a v=1 1\nt,site=b v=1 1\nother v=1 1")
    lake.export("--table", "t")
    assert "--table t" in lake.export(code=1)
    own, = lake.folder.glob("t/site=a/*/*.parquet")
    others = [own.with_name("mine.parquet"), own.parent.parent / own.name, lake.folder / "_millrace/notes.tmp"]
    for other in others:
        shutil.copy(own, other)
    own.unlink()
    assert "written: 1" in lake.export("--table", "t", "--verify")
    db.query("DELETE FROM t WHERE site = 'a'")
    assert "removed: 1" in lake.export("--table", "t", "--verify")
    pq.write_table(pa.table({"x": [1]}), own)
    assert "another program" in lake.export("--table", "t", "--verify", code=1)
    (lake.folder / "_millrace/state.json").unlink()
    assert "another export" in lake.export("--table", "t", code=1)
    assert all(file.exists() for file in [own, *others])


def test_examples_of_the_manual(site, tmp_path):
    examples = re.findall(r"^```sh pyarrow\n(.*?)^```\n\n```text\n(.*?)^```\n", MANUAL.read_text(), re.DOTALL | re.M)
    environment = os.environ | {"MILLRACE_NODE": site.natives(),
                                "PATH": f"{os.path.dirname(sys.executable)}:{BIN}:{os.environ['PATH']}"}
    assert len(examples) == 2
    for code, promised in examples:
        assert subprocess.check_output(["sh", "-ec", code], cwd=tmp_path, env=environment, text=True) == promised
