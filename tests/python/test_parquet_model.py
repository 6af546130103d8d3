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

from lakes import T
from millrace import _native, _parquet_archive
from millrace._parquet_export import Pass, claim
from millrace._parquet_file import Schema
from millrace._parquet_layout import DAY_NS as DAY, FIELD, HOUR_NS as HOUR, INTEGER, Column, ExportError, State
from millrace._parquet_merge import compare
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
        self.site, self.exported = {}, {}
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
        self.site = {key: fields for key, fields in self.site.items() if key[2] >= before}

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
                assert kept <= rows.get(key, {}).keys(), "a value is missing, and the reader does not fail"

    def expected(self, verify):
        if verify:
            return dict(self.site)
        return self.exported | {key: self.exported.get(key, {}) | fields for key, fields in self.site.items()}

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
            assert {path.name for path in (self.folder / "_millrace").iterdir()} == {"lock", "owner", "state.json"}
        return is_hit

    def finish(self, verify=False):
        self.export(verify)
        self.exported = self.expected(verify)


@pytest.fixture
def world(request, db, address, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)  # No test here cuts the power.
    return World(db, address, tmp_path / "lake", getattr(request, "param", "s3") == "s3")


@pytest.mark.parametrize("world, fault", [("folder", "kill"), ("s3", "kill"), ("s3", "takeover"), ("folder", "signal")],
                         indirect=["world"])
def test_fault_at_each_step(world, fault, tmp_path, monkeypatch):
    """The pass appends to a day, overwrites a row, compacts a day and applies a delete."""
    world.write({("b", "", T - 1): {"v": 1}, ("b", "", T - 5): {"v": 2}})
    for turn in range(3):
        world.write({("a", "", T + turn): {"v": turn}})
        world.finish()
    world.write({("b", "", T - 1): {"v": 7}, ("b", "", T + DAY): {"w": 8}})
    world.prune(T - 2)
    shutil.copytree(world.folder, tmp_path / "saved")
    monkeypatch.setattr(_native, "commit", lambda _: False)  # Each attempt gets the same rows from the feed.
    for at in itertools.count():
        shutil.rmtree(world.folder)
        shutil.copytree(tmp_path / "saved", world.folder)
        if not world.export(True, fault, at):
            break
        world.export(True)
    assert at > 30 and world.guards and len(list(world.folder.glob("t/site=a/*/*"))) == 1


@pytest.mark.parametrize("world", ["folder", "s3"], indirect=True)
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
        verify = rng.random() < 0.15
        for _ in range(rng.randrange(3)):
            world.export(verify, rng.choice(["kill", "outage"]), rng.randrange(50))
        world.finish(verify)
        if rng.random() < 0.2:
            world.prune(T + rng.randint(0, now) * 5 * HOUR)
    assert world.guards


def test_series_with_the_same_tags_in_a_file_keep_their_rows():
    """Stored tags can be Latin-1, and then equal those of another series once they are decoded."""
    def rows(*values):
        return pyarrow.record_batch([[0] * len(values), [0] * len(values), list(values)], schema=schema.arrow)

    schema = Schema({Column(b"v", FIELD, INTEGER): "v"})
    assert compare(schema, rows(1, 2), {"old": [rows(1)]}) == (rows(2), {})
    new, patches = compare(schema, rows(1, 3), {"old": [rows(1), rows(2)]})
    assert not new and list(patches["old"].apply([rows(1), rows(2)])) == [rows(1), rows(), rows(3)]


def test_guard_fails_readers_and_stays_if_the_staged_file_is_lost(world):
    def die_without_rows():
        if not list(world.folder.glob("t/*/*/millrace-*-000000-*")):
            raise Killed

    world.write({("a", "", T): {"v": 1}})
    world.finish()
    world.write({("a", "", T): {"v": 2}})
    target = world.start(die_without_rows)
    target.take_over()
    with pytest.raises(Killed):
        Pass(world.db, target).run(verify=False)
    with pytest.raises(duckdb.Error, match="export-is-unfinished"):
        duckdb.read_parquet(f"{world.folder}/t/**/*.parquet").fetchall()
    next(world.folder.glob("_millrace/*.tmp")).unlink()
    with pytest.raises(ExportError, match="has disappeared"):
        world.export(False)
    assert world.read() is None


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
