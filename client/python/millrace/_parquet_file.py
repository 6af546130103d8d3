"""Parts of a feed or a scan as Arrow arrays, and the Parquet files that are made of them.

A file's footer names its partition and counts its values in each hour. That proves whose file it is, and lets the
exporter compare it with the site without reading its rows. A staleness marker is written as null. It is no value, but
a row that has nothing else counts as one, so that every row is counted.
"""
import collections
import contextlib
import json
from collections.abc import Iterator
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from . import _native
from ._parquet_layout import (BOOLEAN, FLOAT, INTEGER, STRING, TAG, TIME, UNSIGNED, Column, ExportError, Partition,
                              Span, from_json_text, to_json_text, to_text)

RawColumn = tuple[bytes, int, int, bytes, bytes, bytes]
Counts = collections.Counter[int]  # Values by the hour of the day.

PACKED = ""  # No tag has this name.

_FOOTER_KEY = b"millrace"
_ROW_GROUP_BYTES = 32 << 20
_ARRAY_BYTES = 128  # About what pyarrow needs for a column of a batch, besides its buffers.
_BATCH_CELLS = 1 << 20
_WIDE_BATCH_CELLS = 1 << 22  # With few rows in a batch, pyarrow's work for each column exceeds that for the cells.
_WIDE_FIELDS = 1024  # A table with more is nearly always sparse.
_MARKER_BITS = 0x7ff0000000000002  # The NaN that is a staleness marker.
# Spark has neither unsigned integers nor nanoseconds.
_TYPES = {FLOAT: pa.float64(), INTEGER: pa.int64(), UNSIGNED: pa.decimal128(20, 0), BOOLEAN: pa.bool_(),
          STRING: pa.string()}
_STORED_TYPES = {**_TYPES, UNSIGNED: pa.uint64(), BOOLEAN: pa.uint64(), STRING: pa.large_binary()}
_TIMES = [pa.field("time", pa.timestamp("us", "UTC")), pa.field("time_ns", pa.int64())]


def _floor_divide(values: Any, divisor: int) -> Any:
    """Arrow rounds toward zero, which is upward before 1970."""
    quotients = pc.divide(values, divisor)
    if pc.min(values).as_py() >= 0:
        return quotients
    return pc.subtract(quotients, pc.less(values, pc.multiply(quotients, divisor)).cast(pa.int64()))


def _without_markers(array: Any) -> Any:
    if array.type != pa.float64() or array.null_count == len(array):
        return array
    return pc.if_else(pc.equal(array.view(pa.int64()), _MARKER_BITS), None, array)


def concatenate(batches: list[Any]) -> Any:
    """Return one batch. There must be at least one row."""
    return pa.Table.from_batches([batch for batch in batches if len(batch)]).combine_chunks().to_batches()[0]


def _stored(type_: int, flags: bytes, values: bytes, text: bytes) -> Any:
    """Return a column of a part with its type in the site."""
    valid = pa.Array.from_buffers(pa.uint8(), len(flags), [None, pa.py_buffer(flags)]).cast(pa.bool_()).buffers()[1]
    buffers = [valid, pa.py_buffer(values), pa.py_buffer(text)]
    return pa.Array.from_buffers(_STORED_TYPES[type_], len(flags), buffers[:3 if type_ == STRING else 2])


def _array(type_: int, flags: bytes, values: bytes, text: bytes) -> Any:
    """Return a column of a part with its type in a file. It still has its staleness markers."""
    stored = _stored(type_, flags, values, text)
    try:
        return stored if type_ in (FLOAT, INTEGER) else stored.cast(_TYPES[type_])
    except pa.ArrowInvalid:  # Some text is not UTF-8.
        return pa.array([None if raw is None else to_text(raw) for raw in stored.to_pylist()], pa.string())


def _packed(rows: int, buffers: tuple[bytes, bytes]) -> Any:
    return pa.Array.from_buffers(pa.large_binary(), rows, [None, *map(pa.py_buffer, buffers)])


def overlay(newer: Any, older: Any) -> Any:
    """Of two columns of packed fields, return each value of the first and the others of the second, but no marker."""
    return _packed(len(newer), _native.overlay(pa.record_batch([newer, older], names=["", ""]).__arrow_c_array__()))


class Hour(NamedTuple):
    """A summary of the rows that a partition has in one hour of its day."""

    partition: Partition
    hour: int
    values: int
    span: Span


class Part:
    """Rows of one table, as native_parts.c delivers them. There is at least one."""

    def __init__(self, table: bytes, rows: int, columns: list[RawColumn]) -> None:
        self.table, self.rows = table, rows
        self.times = next(pa.Array.from_buffers(pa.int64(), rows, [None, pa.py_buffer(values)])
                          for _, kind, _, _, values, _ in columns if kind == TIME)
        self.columns = {Column(name, kind, type_): (valid, values, text)
                        for name, kind, type_, valid, values, text in columns if kind != TIME}

    def join(self, other: "Part") -> bool:
        """Take the fields of the next part of a scan, if it has the same rows."""
        def tags(part: Part) -> dict[Column, object]:
            return {column: data for column, data in part.columns.items() if column.kind == TAG}

        if not self.times.equals(other.times) or tags(self) != tags(other):
            return False
        self.columns |= other.columns
        return True

    def _stored(self, column: Column) -> Any:
        return _stored(column.type, *self.columns[column])

    def has_tag(self, tag: bytes, value: bytes) -> Any:
        """Return a mask of the rows with this value, which is not empty."""
        if (column := Column(tag, TAG, STRING)) not in self.columns:
            return pa.repeat(False, self.rows)
        return pc.equal(self._stored(column), pa.scalar(value, pa.large_binary()))

    def hours(self, tag: bytes, counts_values: bool = False) -> Iterator[Hour]:
        """Without `counts_values`, each row counts as one value. A feed's fields have none to count."""
        tags = [self._stored(column)] if (column := Column(tag, TAG, STRING)) in self.columns else []
        arrays = [self.times, *tags, *(self._stored(own) for own in self.columns if counts_values and own.kind != TAG)]
        batch = pa.record_batch(arrays, names=[""] * len(arrays))
        groups, _ = _native.count_hours(batch.__arrow_c_array__(), 0, len(tags), 1 + len(tags))
        for (value, hour), (values, first, last) in groups.items():
            yield Hour(Partition(self.table, value, hour // 24), hour % 24, values, Span(first, last))


class Schema:
    """The columns that a table has now."""

    def __init__(self, names: dict[Column, str]) -> None:
        self._columns = sorted(names, key=lambda column: (column.kind, names[column]))
        self.arrow = pa.schema(_TIMES + [pa.field(names[column], _TYPES[column.type]) for column in self._columns])
        self.tags = [names[column] for column in self._columns if column.kind == TAG]
        self.fields = [names[column] for column in self._columns if column.kind != TAG]
        self.is_wide = len(self.fields) > _WIDE_FIELDS
        self.batch_rows = max(1, (_WIDE_BATCH_CELLS if self.is_wide else _BATCH_CELLS) // len(self.arrow))

    def _batch(self, times_ns: Any, arrays: list[Any]) -> Any:
        """None stands for a column of nulls. Those of one type share their memory."""
        times = [_floor_divide(times_ns, 1000).cast(_TIMES[0].type), times_ns]
        missing = {column.type for column, array in zip(self._columns, arrays) if array is None}
        nulls = {type_: pa.nulls(len(times_ns), _TYPES[type_]) for type_ in missing}
        return pa.record_batch(times + [nulls[column.type] if array is None else array
                                        for column, array in zip(self._columns, arrays)], schema=self.arrow)

    def count_hours(self, batch: Any) -> tuple[dict[tuple[bytes, int], tuple[int, int, int]], bool]:
        return _native.count_hours(batch.__arrow_c_array__(), 1, 0, len(_TIMES) + len(self.tags))

    def convert(self, part: Part) -> Any:
        """Return a batch of a part's rows. The schema must have all of its columns."""
        return self._batch(part.times, [_array(column.type, *part.columns[column]) if column in part.columns else None
                                        for column in self._columns])

    def widen(self, batch: Any) -> Any:
        """Add the columns that a batch of an older file lacks, and let the empty ones share their memory."""
        arrays = {name: own for name, own in zip(batch.schema.names, batch.columns) if own.null_count < len(batch)}
        return self._batch(arrays["time_ns"], list(map(arrays.get, self.tags + self.fields)))

    def pack(self, batch: Any) -> Any:
        """Return `time_ns`, the tags, and then all fields in the column PACKED, which takes no space for nulls."""
        first_field = len(_TIMES) + len(self.tags)
        fields = _packed(len(batch), _native.pack(batch.__arrow_c_array__(), first_field))
        return batch.select([*range(1, first_field)]).append_column(PACKED, fields)

    def unpack(self, packed: Any) -> Iterator[Any]:
        """Reverse pack(), in batches of limited size. Markers become nulls, and sparse columns share their memory."""
        types = bytes(column.type for column in self._columns if column.kind != TAG)
        for start in range(0, len(packed), self.batch_rows):
            batch = packed.slice(start, self.batch_rows)
            times_ns, *tags, _ = batch.columns
            fields = _native.unpack(batch.__arrow_c_array__(), types)
            yield self._batch(times_ns, tags + [raw and _array(*raw[2:]) for raw in fields])


class Reader:
    """A published file. If it is corrupt, or not one of an export, that raises ExportError."""

    def __init__(self, file: Any, name: str) -> None:
        self._name = name
        with self._checked():
            self._file = pq.ParquetFile(file, page_checksum_verification=True)
            table, value, day, counts = json.loads((self._file.metadata.metadata or {})[_FOOTER_KEY])
            self.partition = Partition(from_json_text(table), from_json_text(value), day)
            self.counts = +Counts(dict(enumerate(counts)))

    @contextlib.contextmanager
    def _checked(self) -> Iterator[None]:
        try:
            yield
        except (ValueError, KeyError, TypeError, AttributeError, OSError) as error:
            # pyarrow raises OSError both for corrupt pages and for failures of the storage.
            if isinstance(error, OSError) and (error.errno is not None or "AWS Error" in str(error)):
                raise
            raise ExportError(f"{self._name} is corrupt, or another program has written it: move it away, and pass "
                              "--rebuild once to get what the site still has") from None

    def batches(self, schema: Schema) -> Iterator[Any]:
        """Read all rows, and check them. A whole row group of a sparse table would take too much memory."""
        if unknown := set(self._file.schema_arrow) - set(schema.arrow):
            raise ExportError(f'{self._name} has the column "{unknown.pop().name}", which _millrace/state.json lacks: '
                              "restore the latest version of that file, or use a new target")
        for group in range(self._file.num_row_groups):
            missing = self._file.metadata.row_group(group).num_rows
            with self._checked():
                for batch in self._file.iter_batches(schema.batch_rows, [group], use_threads=False):
                    missing -= len(batch)
                    yield schema.widen(batch)
                if missing:
                    raise ValueError("rows are missing")


class Writer:
    """Writes rows of one partition to a stream. It holds one row group in memory, and can sort each by series."""

    def __init__(self, stream: Any, partition: Partition, schema: Schema, sorts: bool) -> None:
        self._partition, self._schema = partition, schema
        self._sorts = sorts and not schema.is_wide  # Sorting fills in every null, so row groups would be tiny.
        self._writer = pq.ParquetWriter(
            stream, schema.arrow, compression="zstd", use_dictionary=schema.tags + schema.fields, store_schema=False,
            column_encoding={field.name: "DELTA_BINARY_PACKED" for field in _TIMES}, write_page_checksum=True)
        self._batches: list[Any] = []
        self._bytes = 0
        self.counts = Counts()
        self.span: Span | None = None  # None while there is no row.

    def add(self, batch: Any) -> None:
        if not len(batch):
            return
        groups, has_markers = self._schema.count_hours(batch)
        if has_markers:
            batch = pa.record_batch(list(map(_without_markers, batch.columns)), schema=batch.schema)
        for (_, hour), (values, *ends) in groups.items():
            self.span = Span(*ends).cover(self.span or Span(*ends))
            self.counts[hour % 24] += values
        self._batches.append(batch)
        # Empty and sparse columns share their memory, until they are sorted.
        self._bytes += max(batch.get_total_buffer_size(), self._sorts * 8 * batch.num_columns * len(batch))
        self._bytes += _ARRAY_BYTES * batch.num_columns
        if self._bytes >= _ROW_GROUP_BYTES:
            self._flush()

    def _flush(self) -> None:
        if self._batches:
            rows = pa.Table.from_batches(self._batches)
            if self._sorts:  # By position, because Arrow takes a name that starts with a dot for a path.
                keys = [rows[name] for name in (*self._schema.tags, "time_ns")]
                names = list(map(str, range(len(keys))))
                rows = rows.take(pc.sort_indices(pa.table(keys, names), [(name, "ascending") for name in names]))
            self._writer.write_table(rows)
        self._batches, self._bytes = [], 0

    def finish(self) -> None:
        """Write the last rows, and prepare the footer."""
        self._flush()
        table, value, day = self._partition
        footer = [to_json_text(table), to_json_text(value), day, [self.counts[hour] for hour in range(24)]]
        self._writer.add_key_value_metadata({_FOOTER_KEY: json.dumps(footer)})

    def close(self) -> None:
        self._writer.close()
