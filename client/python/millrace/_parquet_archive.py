"""The files of each partition, and the ways in which they change.

A row is in exactly one file of its partition. New rows go to a new file, so they are uploaded once, and disturb no
reader. An overwrite replaces the file that has the row. Compaction joins small files, which uploads their rows a second
time. Only match() removes values. Each change keeps these rules by itself, so work can stop between any two.
"""
import collections
import contextlib
import functools
import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import pyarrow.compute as pc

from . import _native
from ._client import Client
from ._parquet_file import Counts, Part, RawColumn, Reader, Schema, Writer, concatenate
from ._parquet_layout import Partition, Span, State, day_of_folder, times_in_path
from ._parquet_merge import Merge
from ._parquet_target import STATE, File, Target

_MERGE_BYTES = 8 << 20  # Of the site's rows in memory. More are merged in slices.
_FILES_MAX = 150  # For a day that still gets rows. A pass every ten minutes stays below it.
_COMPACTION_BYTES = 1 << 30

_Sink = Callable[[Any], None]


class _NewColumns(Exception):
    """A scan has found columns that are newer than the feed. The state now has them, so the work can start over."""


class _TooLarge(Exception):
    """The rows of a scan exceed _MERGE_BYTES."""


def _halve(spans: list[Span]) -> tuple[list[Span], list[Span]]:
    if len(spans) > 1:
        return spans[:len(spans) // 2], spans[len(spans) // 2:]
    (first, last), = spans
    return [Span(first, (first + last) // 2)], [Span((first + last) // 2 + 1, last)]


def _unpack(schema: Schema, packed: Iterable[Any]) -> Iterator[Any]:
    """Small batches are joined first, because each one costs every column of the table."""
    batches: list[Any] = []
    size = 0
    for batch in filter(len, packed):
        batches.append(batch)
        if (size := size + batch.nbytes) > _MERGE_BYTES:
            yield from schema.unpack(concatenate(batches))
            batches, size = [], 0
    if batches:
        yield from schema.unpack(concatenate(batches))


def choose_for_compaction(files: Iterable[File]) -> list[File]:
    """A file that is larger than all smaller ones together stays, so that late rows do not upload a day again."""
    chosen = sorted(files, key=lambda file: file.size)
    total = sum(file.size for file in chosen)
    while chosen and (2 * chosen[-1].size > total or total > _COMPACTION_BYTES):
        total -= chosen.pop().size
    return chosen


class Archive:
    """It serves one pass. `check_history` raises if the site was restored, whose values must not replace later ones."""

    def __init__(self, client: Client, target: Target, check_history: Callable[[], object]) -> None:
        self._client, self._target, self._check_history = client, target, check_history
        self._saved = target.read(STATE) or b""
        self.state = State.decode(self._saved)
        self.written = self.values = 0
        self.removed = 0  # Files that no other has replaced.
        self._last_schema: tuple[bytes, int, Schema] | None = None

    def save_state(self) -> None:
        if (data := self.state.encode()) != self._saved:
            self._target.write(STATE, data)
            self._saved = data

    # ---- Reading ------------------------------------------------------------------------------------------------

    def _schema(self, table: bytes) -> Schema:
        """A table only ever gains columns, so their number tells whether its schema has changed."""
        columns = self.state.tables[table].columns
        if self._last_schema is None or self._last_schema[:2] != (table, len(columns)):
            self._last_schema = table, len(columns), Schema(columns)
        return self._last_schema[2]

    def _scan(self, table: bytes, on_part: Callable[[Part], None], span: Span | None = None, tag: bytes = b"",
              value: bytes = b"") -> None:
        held: list[Part] = []  # The next part may have further fields of the same rows.

        def deliver(_: bytes, rows: int, columns: list[RawColumn]) -> None:
            if rows:
                part = Part(table, rows, columns)
                if held and held[0].join(part):
                    return
                if held:
                    on_part(held.pop())
                held.append(part)

        self._client._call(_native.scan, table, tag, value, *((span.first, span.last + 1) if span else (0, 0)), deliver)
        if held:
            on_part(held.pop())

    def _read_site(self, partition: Partition, spans: list[Span], sink: _Sink) -> None:
        table, value, _ = partition
        schema, tag = self._schema(table), self.state.tag_of(table)
        # A tag value may have a NUL byte, but a condition may not. Such rows are picked from those of all series.
        where = () if b"\0" in value else (tag, value)

        def add(part: Part) -> None:
            if not part.columns.keys() <= self.state.tables[table].columns.keys():
                self.state.learn(table, part.columns)
                self.save_state()
                raise _NewColumns
            batch = schema.convert(part)
            sink(batch if where else batch.filter(part.has_tag(tag, value)))

        for span in spans:
            self._scan(table, add, span, *where)

    def _list(self, partition: Partition) -> list[File]:
        folder = self.state.folder(partition)
        return [file for file in self._target.files(folder)
                if os.path.dirname(file.path) == folder and partition.span_of(file.path)]

    @contextlib.contextmanager
    def _open(self, path: str) -> Iterator[Reader]:
        if (file := self._target.open(path)) is None:
            self._target.check_owner()
            raise FileNotFoundError(f"{path} has disappeared during the pass")
        with file:
            yield Reader(file, f"{self._target.location}/{path}")

    def _read_file(self, table: bytes, path: str) -> Iterator[Any]:
        with self._open(path) as reader:
            yield from reader.batches(self._schema(table))

    def _walk(self, table: bytes) -> Iterator[tuple[str, Reader]]:
        """Open each file of a table. Copies that someone has put into other folders are left alone."""
        for path, _ in self._target.files(self.state.tables[table].folder):
            with self._open(path) as reader:
                own = reader.partition
                if own.table == table and self.state.folder(own) == os.path.dirname(path) and own.span_of(path):
                    yield path, reader

    def spans(self, table: bytes) -> list[tuple[int, Span]]:
        """Return the day and the times of each file, in order."""
        files = self._target.files(self.state.tables[table].folder)
        return sorted(filter(None, (times_in_path(path) for path, _ in files)))

    def empty_days(self, table: bytes) -> dict[str, int]:
        """Return the folders of partitions that have no file, with their days."""
        folders = self._target.folders_without_files(self.state.tables[table].folder)
        return {folder: day for folder in folders if (day := day_of_folder(folder)) is not None}

    def oldest_in_site(self, table: bytes, span: Span) -> int | None:
        times: list[int] = []
        self._scan(table, lambda part: times.append(pc.min(part.times).as_py()), span)
        return min(times, default=None)

    def count_site(self, table: bytes) -> dict[Partition, Counts]:
        counts: dict[Partition, Counts] = collections.defaultdict(Counts)

        def add(part: Part) -> None:
            for partition, hour, values, _ in part.hours(self.state.tag_of(table), counts_values=True):
                counts[partition][hour] += values

        self._scan(table, add)
        return counts

    def count_files(self, table: bytes) -> dict[Partition, Counts]:
        """It reads all rows, to find corrupt files."""
        counts: dict[Partition, Counts] = collections.defaultdict(Counts)
        for _, reader in self._walk(table):
            collections.deque(reader.batches(self._schema(table)), maxlen=0)
            counts[reader.partition] += reader.counts
        return counts

    # ---- Writing ------------------------------------------------------------------------------------------------

    def _stage(self, partition: Partition, fill: Callable[[_Sink], None], sorts: bool = False) -> tuple[str, Writer]:
        with (self._target.stage() as (key, stream),
              contextlib.closing(Writer(stream, partition, self._schema(partition.table), sorts)) as writer):
            fill(writer.add)
            writer.finish()
        return key, writer

    def _publish(self, partition: Partition, key: str, writer: Writer, replaced: Sequence[str] = ()) -> None:
        if writer.span:
            self._target.publish(key, f"{self.state.folder(partition)}/{partition.new_name(writer.span)}", replaced)
            self.written += 1
            self.values += writer.counts.total()
            return
        self._target.discard(key)
        for path in replaced:
            self._target.remove(path)
            self.removed += 1

    def _write(self, partition: Partition, batches: Iterable[Any], replaced: Sequence[str] = ()) -> None:
        def fill(sink: _Sink) -> None:
            for batch in batches:
                sink(batch)

        self._publish(partition, *self._stage(partition, fill, sorts=bool(replaced)), replaced)

    def merge(self, partition: Partition, spans: list[Span]) -> None:
        """Bring the values that the site has at these times into the files."""
        files = self._list(partition)
        if len(files) >= _FILES_MAX:
            self.compact(partition)
            files = self._list(partition)
        while True:
            near = {path: own for path, _ in files
                    if (own := partition.span_of(path)) and any(map(own.overlaps, spans))}
            with contextlib.suppress(_NewColumns):
                return self._merge_into(partition, spans, near)
            files = self._list(partition)

    def _read_slices(self, partition: Partition, spans: list[Span]) -> Iterator[tuple[list[Span], Any]]:
        """Yield the site's rows in packed batches of limited size, with their times. No two share a time."""
        batches: list[Any] = []
        schema, size = self._schema(partition.table), 0

        def collect(batch: Any) -> None:
            nonlocal size
            batches.append(schema.pack(batch))
            size += batches[-1].nbytes
            if size > _MERGE_BYTES and spans[0].first < spans[-1].last:
                raise _TooLarge

        try:
            self._read_site(partition, spans, collect)
        except _TooLarge:
            batches.clear()
        else:
            if any(map(len, batches)):
                batches[:] = [concatenate(batches)]
                yield spans, batches.pop()
            return
        for half in _halve(spans):
            yield from self._read_slices(partition, half)

    def _merge_into(self, partition: Partition, spans: list[Span], near: dict[str, Span]) -> None:
        """Rows before and after the times of these files are new, and need no comparison."""
        def fill(sink: _Sink) -> None:
            for batch in _unpack(schema, merge.new_rows()):
                sink(batch)
            self._read_site(partition, outside, sink)

        table, covered = partition.table, [functools.reduce(Span.cover, near.values())] if near else []
        outside = [part for span in spans for part in span.without(covered)]
        inside = [part for span in spans for part in span.without(outside)]
        schema = self._schema(table)
        merge = Merge(schema, list(near), lambda path: map(schema.pack, self._read_file(table, path)))
        with contextlib.closing(merge):
            for times, site in self._read_slices(partition, inside):
                merge.add(site, is_all=times == inside)
            if merge.changed:
                self._check_history()
            # Joining these files would make each pass upload the day again, if a rollup overwrites its latest rows.
            for path in merge.changed:
                self._write(partition, _unpack(schema, merge.patched(path)), [path])
            if merge.has_new_rows or outside:
                self._publish(partition, *self._stage(partition, fill))

    def compact(self, partition: Partition) -> None:
        if paths := sorted(path for path, _ in choose_for_compaction(self._list(partition))):
            self._write(partition, (batch for path in paths for batch in self._read_file(partition.table, path)), paths)

    def match(self, partition: Partition, counts: Counts, may_shrink: Callable[[Partition], bool]) -> Counts:
        """Replace the rows from `kept_before` on with the site's, unless `may_shrink` forbids that after the scan.

        `counts` are those of the files, and the result is what they have afterwards.
        """
        first = max(self.state.tables[partition.table].kept_before, partition.span.first)
        paths = [path for path, _ in self._list(partition)]

        def fill(sink: _Sink) -> None:
            for path in paths if first > partition.span.first else []:
                for batch in self._read_file(partition.table, path):
                    sink(batch.filter(pc.less(batch["time_ns"], first)))
            self._read_site(partition, [Span(first, partition.span.last)], sink)

        while True:
            with contextlib.suppress(_NewColumns):
                key, writer = self._stage(partition, fill)
                break
        self._check_history()
        if writer.counts == counts or not may_shrink(partition):
            self._target.discard(key)
            return counts
        self._publish(partition, key, writer, paths)
        return writer.counts

    def remove_nan_markers(self, table: bytes) -> None:
        """Replace the files of format 1 that have staleness markers. It does not need the site."""
        schema = self._schema(table)
        for path, reader in self._walk(table):
            if any(schema.count_hours(batch)[1] for batch in reader.batches(schema)):
                self._write(reader.partition, reader.batches(schema), [path])
