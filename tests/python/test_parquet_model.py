"""The export to Parquet against a model, with a reader and a fault at every step. $SEED chooses the history.

The exporter runs in this process, on a folder. For "s3", the folder behaves like a bucket: a move is a copy and a
delete.
"""
import collections
import contextlib
import copy
import itertools
import os
import random
import secrets
import shutil

import duckdb
import pyarrow.fs
import pyarrow.parquet as pq
import pytest

from lakes import T, reader_calls
from millrace import _native, _parquet_archive, _parquet_target, parquet
from millrace._parquet_export import Pass, claim
from millrace._parquet_file import Reader, Schema, Writer
from millrace._parquet_layout import (DAY_NS as DAY, FIELD, FILE_NAME, HOUR_NS as HOUR, INTEGER, Column, ExportError,
                                      Partition, State)
from millrace._parquet_merge import Merge
from millrace._parquet_target import InUseError, Target

SEED = int(os.environ.get("SEED", 1))


class Killed(BaseException):
    pass


class Storage:
    """A file system that calls `on_step` before each change."""

    def __init__(self, is_s3, on_step):
        self.local, self.is_s3, self.on_step = pyarrow.fs.LocalFileSystem(), is_s3, on_step
        self.get_file_info, self.open_input_file = self.local.get_file_info, self.local.open_input_file
        self.uploaded = 0

    @contextlib.contextmanager
    def open_output_stream(self, path):
        self.on_step()
        stream = pyarrow.BufferOutputStream()
        if not self.is_s3:
            open(path, "wb").close()
            self.on_step()
        yield stream
        self.put(path, data := stream.getvalue())
        self.uploaded += len(data)

    def put(self, path, data):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb") as file:
            file.write(data)

    def move(self, source, path):
        self.on_step()
        if not self.is_s3:
            return self.local.move(source, path)
        with open(source, "rb") as file:
            self.put(path, file.read())
        self.delete_file(source)

    def delete_file(self, path):
        self.on_step()
        self.local.delete_file(path)


class World:
    """A site, a target, and what both must have. Rows map (site, device, time) to fields."""

    def __init__(self, db, address, folder, is_s3):
        self.db, self.folder, self.is_s3 = db, folder, is_s3
        self.wanted = State(address.rpartition("/")[2], "site", [])
        self.target = Target(str(folder), None, None)
        self.site, self.exported, self.pruned = {}, {}, {}
        self.versions = collections.defaultdict(set)  # Every value that a field of a row has had.
        self.contents = {}  # The bytes and the rows of every name that was ever published.
        self.guards = 0

    def write(self, rows):
        self.db.write_lines("\n".join(
            f"t,site={site}{device and ',device=' + device} {','.join(f'{k}={v}i' for k, v in fields.items())} {time}"
            for (site, device, time), fields in rows.items()))
        for key, fields in rows.items():
            self.site[key] = self.site.get(key, {}) | fields
            for name, value in fields.items():
                self.versions[key, name].add(value)

    def prune(self, before):
        self.db.query(f"DELETE FROM t WHERE time < {before}")
        self.pruned |= {key: fields for key, fields in self.site.items() if key[2] < before}
        self.site = {key: fields for key, fields in self.site.items() if key[2] >= before}

    def delete(self, site, first):
        self.db.query(f"DELETE FROM t WHERE site = '{site}' AND time >= {first}")
        gone = {key for key in self.site if key[0] == site and key[2] >= first}
        self.site = {key: fields for key, fields in self.site.items() if key not in gone}
        self.pruned = {key: fields for key, fields in self.pruned.items() if key not in gone}

    def is_kept(self, key):
        return key[2] < State.decode((self.folder / "_millrace/state.json").read_bytes()).tables[b"t"].kept_before

    def read(self):
        """Return what a reader gets now, or None if it fails."""
        rows, is_guarded = {}, False
        for path in self.folder.glob("t/*/*/*"):
            if "unfinished" in path.name:
                is_guarded = True
                continue
            if path not in self.contents:
                self.contents[path] = path.read_bytes(), pq.ParquetFile(path).read(use_threads=False).to_pylist()
            assert path.read_bytes() == self.contents[path][0], "a name has other content"
            for row in self.contents[path][1]:
                key = row["site_tag"], row.get("device") or "", row["time_ns"]
                assert key not in rows, "a row is there twice"
                rows[key] = {name: row[name] for name in "uvw" if row.get(name) is not None}
        self.guards += is_guarded
        return None if is_guarded else rows

    def check(self, verify):
        if (rows := self.read()) is not None:
            assert all(value in self.versions[key, name] for key in rows for name, value in rows[key].items())
            for key, fields in self.exported.items():
                kept = fields.keys() & self.site.get(key, {}).keys() if verify else fields.keys()
                kept |= self.pruned.get(key, {}).keys()
                assert kept <= rows.get(key, {}).keys(), "a value is missing, and the reader does not fail"

    def expected(self, verify):
        kept = {key: fields for key, fields in self.exported.items() if not verify or self.is_kept(key)}
        return kept | {key: kept.get(key, {}) | fields for key, fields in self.site.items()}

    def start(self, on_step):
        """Return the target of a new exporter."""
        target = copy.copy(self.target)
        target._token, target._is_local = secrets.token_hex(16), not self.is_s3
        target._fs = Storage(self.is_s3, on_step)
        return target

    def export(self, verify, fault=None, at=None):
        """Run an exporter, and return whether the fault has happened."""
        steps, is_hit = itertools.count(), False

        def on_step():
            nonlocal is_hit
            if is_hit and fault == "kill":
                raise Killed
            self.check(verify)
            if next(steps) == at:
                is_hit = True
                if fault != "takeover":
                    raise {"kill": Killed, "signal": KeyboardInterrupt, "outage": OSError}[fault]
                self.export(verify)

        target = self.start(on_step)
        try:
            claim(self.db, target, self.wanted, rebuild=False)
            Pass(self.db, target).run(verify)
        except (Killed, KeyboardInterrupt, OSError, InUseError):
            if not is_hit:
                raise
        self.check(verify)
        if fault == "signal":
            assert self.read() is not None
        if not is_hit or fault == "takeover":
            assert self.read() == self.expected(verify)
        if not is_hit:
            own_files = {path.name for path in (self.folder / "_millrace").iterdir()}
            assert own_files == {"commit.json", "lock", "owner", "state.json"}
        return is_hit

    def finish(self, verify=False):
        self.export(verify)
        self.exported = self.expected(verify)


@pytest.fixture
def world(request, db, address, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)  # The test of power cuts has its own model of a disk.
    return World(db, address, tmp_path / "lake", getattr(request, "param", "s3") == "s3")


@pytest.mark.parametrize("world, fault", [("folder", "kill"), ("s3", "takeover"),
                                          pytest.param("s3", "kill", marks=pytest.mark.sweep),
                                          pytest.param("folder", "signal", marks=pytest.mark.sweep)],
                         indirect=["world"])
def test_fault_at_each_step(world, fault, tmp_path, monkeypatch):
    """The pass appends to a day, overwrites a row, compacts a day and applies a delete."""
    world.write({("b", "", T - 1): {"v": 1}, ("b", "", T - 5): {"v": 2}, ("c", "", T - 9): {"v": 3},
                 ("d", "", T - 9): {"v": 4}, ("d", "", T - 2): {"v": 5}})
    for turn in range(3):
        world.write({("a", "", T + turn): {"v": turn}})
        world.finish()
    world.write({("b", "", T - 1): {"v": 7}, ("b", "", T + DAY): {"w": 8}})
    world.prune(T - 6)
    world.delete("d", T - 3)
    shutil.copytree(world.folder, tmp_path / "saved")
    monkeypatch.setattr(_native, "commit", lambda _: False)  # Each attempt gets the same rows from the feed.
    for at in itertools.count():
        shutil.rmtree(world.folder)
        shutil.copytree(tmp_path / "saved", world.folder)
        if not world.export(True, fault, at):
            break
        world.export(True)
    assert at > 30 and world.guards and len(list(world.folder.glob("t/site=a/*/*"))) == 1
    assert [key for key in world.read() if key[0] == "d"] == [("d", "", T - 9)]


@pytest.mark.parametrize("world", ["folder", pytest.param("s3", marks=pytest.mark.sweep)], indirect=True)
def test_random_history(world, monkeypatch):
    print(f"SEED={SEED}")
    rng, now = random.Random(f"{SEED} {world.is_s3}"), 0
    monkeypatch.setattr(_parquet_archive, "_FILES_MAX", 4)
    monkeypatch.setattr(_parquet_archive, "_MERGE_BYTES", 200)
    for turn in range(30):
        now += rng.randrange(3)
        slots = [now if rng.random() < 0.6 else rng.randint(0, now) for _ in range(rng.randint(1, 8))]
        world.write({(rng.choice("ab"), rng.choice(["", "x", "y"][:1 + turn // 3]), T + slot * 5 * HOUR):
                     {name: rng.randrange(3) for name in rng.sample("uvw"[:1 + turn // 5], 1 + (turn > 9))}
                     for slot in slots})
        verify = rng.random() < 0.3
        for _ in range(rng.randrange(3)):
            world.export(verify, rng.choice(["kill", "outage"]), rng.randrange(50))
        world.finish(verify)
        if rng.random() < 0.2:
            world.prune(T + rng.randint(0, now) * 5 * HOUR)
        if rng.random() < 0.2:
            world.delete(rng.choice("ab"), T + rng.randint(0, now) * 5 * HOUR)
    assert world.guards


def test_series_with_the_same_tags_in_a_file_keep_their_rows():
    """Stored tags can be Latin-1, and then equal those of another series once they are decoded."""
    def rows(*values):
        return schema.pack(pyarrow.record_batch([[0] * len(values)] * 2 + [list(values)], schema=schema.arrow))

    schema = Schema({Column(b"v", FIELD, INTEGER): "v"})
    for is_all in True, False:
        with contextlib.closing(Merge(schema, ["old"], lambda _: [rows(1)])) as merge:
            merge.add(rows(1, 2), is_all)
            assert list(merge.new_rows()) == [rows(2)] and not merge.changed
        with contextlib.closing(Merge(schema, ["old"], lambda _: [rows(1), rows(2)])) as merge:
            merge.add(rows(1, 3), is_all)
            assert not merge.has_new_rows and list(merge.patched("old")) == [rows(1), rows(), rows(3)]


def kill_without_rows(world):
    """Overwrite a row, and die after its old file is deleted."""
    def die_without_rows():
        if not list(world.folder.glob("t/site=a/*/millrace-*-000000-*")):
            raise Killed

    world.write({("a", "", T): {"v": 1}})
    world.finish()
    world.write({("a", "", T): {"v": 2}})
    target = world.start(die_without_rows)
    target.take_over()
    with pytest.raises(Killed):
        Pass(world.db, target).run(verify=False)


def test_guard_fails_every_reader(world, monkeypatch):
    world.write({("b", "", T - DAY): {"v": 1}, ("b", "", T + DAY): {"v": 1}})
    kill_without_rows(world)
    monkeypatch.chdir(world.folder.parent)
    calls = {reader: code.replace("pump", "t") for reader, code in reader_calls().items()}
    for code in [calls["duckdb"] + "rows.count('*').fetchall()", calls["pandas"], calls["polars"],
                 "duckdb.sql(\"SELECT count(*) FROM 'lake/t/**/*.parquet'\").fetchall()",
                 "duckdb.sql(\"SELECT site, max(v) FROM read_parquet('lake/t/**/*.parquet', union_by_name = true) \"\n"
                 "           \"WHERE date = '2024-10-04' GROUP BY site\").fetchall()",
                 "import pandas; pandas.read_parquet('lake/t')", "pq.read_table('lake/t')",
                 "import polars; polars.scan_parquet('lake/t').select(polars.len()).collect()",
                 "import polars; polars.read_parquet('lake/t/**/*.parquet')"]:
        with pytest.raises(Exception, match="(?i)magic bytes|PAR1"):
            exec(code, dict(globals()))


@pytest.mark.parametrize("lost, error", [("tmp", "has disappeared"), ("intent", "only copy")])
def test_guard_stays_if_a_file_of_the_replacement_is_lost(world, lost, error):
    kill_without_rows(world)
    next(world.folder.glob(f"_millrace/*.{lost}")).unlink()
    others = set(world.folder.glob("_millrace/*"))
    with pytest.raises(ExportError, match=error):
        world.export(False)
    assert world.read() is None and others == set(world.folder.glob("_millrace/*"))


@pytest.mark.parametrize("world", ["folder"], indirect=True)
def test_guard_is_never_empty_while_rows_are_missing(world):
    """Spark skips empty files."""
    def check():
        assert all(path.stat().st_size for path in world.folder.glob("t/*/*/*"))

    kill_without_rows(world)
    world.start(check).take_over()
    assert world.read() == world.site


def test_replacement_is_completed_without_the_site(world, tmp_path):
    kill_without_rows(world)
    copied = shutil.copytree(world.folder, tmp_path / "copy")  # This process has the lock of the original.
    assert parquet.main([str(copied), "--db", "gone", "--node", str(tmp_path / "gone.sock")]) == 1
    assert duckdb.read_parquet(f"{copied}/t/**/*.parquet").select("v").fetchall() == [(2,)]


@pytest.mark.parametrize("world", ["folder"], indirect=True)
def test_power_cut_at_each_step(world, tmp_path, monkeypatch):
    """A disk is sure to have only what was synced. It may have any other change, also from an exporter that died."""
    def sync(path):
        nonlocal steps
        steps -= 1
        if steps == 0:
            raise Killed
        durable[os.stat(path).st_ino] = ({entry.name: entry.inode() for entry in os.scandir(path)}
                                         if os.path.isdir(path) else os.path.getsize(path))

    def is_durable(path):
        names = durable.get(path.parent.stat().st_ino, {})
        return (names.get(path.name) == path.stat().st_ino and (path.parent == world.folder or is_durable(path.parent))
                and (path.is_dir() or durable.get(path.stat().st_ino) == path.stat().st_size > 0))

    def delete(target, path):
        file = world.folder / path
        if file.exists() and FILE_NAME.fullmatch(file.name):
            needed = [*file.parent.glob("*unfinished*"), *world.folder.glob("_millrace/" + "?" * 32 + ".*")]
            assert len(needed) == 3 and all(map(is_durable, needed))
        elif file.exists() and ("unfinished" in path or path.endswith(".intent")):
            assert all(is_durable(own) for own in world.folder.glob("t/*/*/*") if FILE_NAME.fullmatch(own.name))
        really_delete(target, path)

    world.write({("a", "", T): {"v": 1}})
    world.finish()
    world.write({("a", "", T): {"v": 2}, ("b", "", T): {"v": 3}})
    shutil.copytree(world.folder, tmp_path / "saved")
    really_delete = Target._delete
    monkeypatch.setattr(_native, "commit", lambda _: False)
    monkeypatch.setattr(_parquet_target, "_sync", sync)
    monkeypatch.setattr(Target, "_delete", delete)
    for at in itertools.count(1):
        shutil.rmtree(world.folder)
        shutil.copytree(tmp_path / "saved", world.folder)
        durable, steps = {}, 0
        for path in world.folder, *world.folder.rglob("*"):
            sync(path)
        steps = at
        with contextlib.suppress(Killed):
            world.export(False, "kill")
            break
        world.export(False)
    assert at > 20


def test_verify_keeps_pruned_rows_despite_late_ones(world):
    """The late row is older than all others, so the site's oldest row does not show how far it was pruned."""
    world.write({(site, "", T + hour * 8 * HOUR): {"v": hour} for site in "ab" for hour in range(12)})
    world.finish()
    archived = dict(world.site)
    world.prune(T + DAY + 9 * HOUR)
    world.write(late := {("a", "", T): {"v": -1}, ("a", "", T - 1): {"v": -2}})
    world.delete("b", 0)
    world.finish()
    kept = {key: fields for key, fields in archived.items() if key[0] == "a" or key[2] < T + DAY + 16 * HOUR} | late
    for _ in range(2):
        files = set(world.folder.rglob("*.parquet"))
        world.finish(verify=True)
        assert world.read() == kept
    assert files == set(world.folder.rglob("*.parquet"))
    world.prune(T + 9 * DAY)
    world.finish(verify=True)
    assert world.read() == kept


def test_pruning_and_a_late_row_during_verify(world, monkeypatch):
    def count_site(archive, table):
        world.prune(T + 5)
        world.write({("a", "", T): {"v": 0}})
        return really_count(archive, table)

    world.write({("a", "", T + at): {"v": at} for at in range(9)})
    world.finish()
    really_count = _parquet_archive.Archive.count_site
    monkeypatch.setattr(_parquet_archive.Archive, "count_site", count_site)
    target = world.start(lambda: None)
    target.take_over()
    Pass(world.db, target).run(verify=True)
    assert world.read() == world.exported


def test_large_merge_reads_and_writes_a_file_once(world, monkeypatch):
    def write(value):
        world.write({("a", device, T + at * HOUR // 40): {"v": value + at} for device in "xyz" for at in range(900)})

    def read_file(archive, table, path):
        reads.append(path)
        return really_read(archive, table, path)

    write(0)
    world.finish()
    write(1)
    world.write({("a", "w", T + at * HOUR): {"w": at} for at in range(24)})
    reads, really_read, target = [], _parquet_archive.Archive._read_file, world.start(lambda: None)
    monkeypatch.setattr(_parquet_archive.Archive, "_read_file", read_file)
    monkeypatch.setattr(_parquet_archive, "_MERGE_BYTES", 10_000)
    target.take_over()
    assert Pass(world.db, target).run(verify=False).written == 2 and world.read() == world.site
    assert len(reads) == 2  # One is for the comparison, and one for the rows that stay.


def test_sparse_table_is_not_expanded_in_memory(tmp_path):
    """In a row group of 100,000 rows, 400 fields that have no value would take 320 MB."""
    schema, partition = Schema({Column(b"%d" % n, FIELD, INTEGER): str(n) for n in range(400)}), Partition(b"t", b"", 0)
    times, pool = pyarrow.array(range(100_000)), pyarrow.default_memory_pool()
    batch = schema.widen(pyarrow.record_batch({"time": times.cast(schema.arrow[0].type), "time_ns": times, "0": times}))
    with contextlib.closing(Writer(tmp_path / "file", partition, schema, sorts=False)) as writer:
        writer.add(batch)
        writer.finish()
    before = pool.bytes_allocated()
    assert max(pool.bytes_allocated() for _ in Reader(tmp_path / "file", "").batches(schema)) - before < 100 << 20


@pytest.mark.parametrize("passes", [24, pytest.param(144, marks=pytest.mark.sweep)])
def test_passes_upload_at_most_three_times_the_data(world, passes):
    """Ten devices report every ten seconds. Each is a little later than the one before, so the passes overlap."""
    rng, target, step = random.Random(SEED), world.start(lambda: None), 8640 // passes
    for turn in range(passes + 1):
        slots = [(device, slot) for device in range(10)
                 for slot in range(max(0, turn * step - device), min(8640, (turn + 1) * step - device))]
        world.db.write_columns("t", [T + slot * 10**10 for _, slot in slots], {"v": [rng.random() for _ in slots]},
                               {"site": "a", "device": [str(device) for device, _ in slots]})
        if turn == 0:
            claim(world.db, target, world.wanted, rebuild=False)
        Pass(world.db, target).run(verify=False)
    world.write({("a", "", T + DAY): {"w": 1}})
    Pass(world.db, target).run(verify=False)
    day, = world.folder.glob("t/*/date=2024-10-04/*")
    uploaded, size = target._fs.uploaded, day.stat().st_size
    print(f"{passes} passes uploaded {uploaded} bytes for a file of {size}")
    assert pq.read_metadata(day).num_rows == 86400 and uploaded <= 3 * size
    world.write({("a", "late", T + HOUR): {"w": 1}})
    for _ in range(2):
        Pass(world.db, target).run(verify=False)
        world.write({("a", "", T + DAY + 1): {"w": 1}})
    assert day.exists() and target._fs.uploaded - uploaded < size / 10
