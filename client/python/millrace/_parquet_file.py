"""Parts of a feed or a scan as Arrow arrays, and the Parquet files that are made of them.

A file's footer names its partition and counts its values in each hour. That proves whose file it is, and lets the
exporter compare it with the site without reading its rows.
"""
import collections
import json
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq

from ._parquet_layout import (BOOLEAN, FLOAT, HOUR_NS, INTEGER, STRING, TAG, TIME, UNSIGNED, Column, Partition,
                              from_json_text, to_json_text, to_text)

RawColumn = tuple[bytes, int, int, bytes, bytes, bytes]
Counts = collections.Counter[int]  # Values by the hour of the day.

_FOOTER_KEY = b"millrace"
_ROW_GROUP_BYTES = 32 << 20
# Spark has neither unsigned integers nor nanoseconds.
_TYPES = {FLOAT: pa.float64(), INTEGER: pa.int64(), UNSIGNED: pa.decimal128(20, 0), BOOLEAN: pa.bool_(),
          STRING: pa.string()}
_TIMES = [pa.field("time", pa.timestamp("us", "UTC")), pa.field("time_ns", pa.int64())]


def _floor_divide(values: Any, divisor: int) -> Any:
    """Arrow rounds toward zero, which is upward before 1970."""
    quotients = pc.divide(values, divisor)
    if pc.min(values).as_py() >= 0:
        return quotients
    return pc.subtract(quotients, pc.less(values, pc.multiply(quotients, divisor)).cast(pa.int64()))


class Part:
    """Rows of one table, as native_parts.c delivers them. There is at least one."""

    def __init__(self, table: bytes, rows: int, columns: list[RawColumn]) -> None:
        self.table, self.rows = table, rows
        self.times = next(pa.Array.from_buffers(pa.int64(), rows, [None, pa.py_buffer(values)])
                          for _, kind, _, _, values, _ in columns if kind == TIME)
        self.columns = {Column(name, kind, type_): (valid, values, text)
                        for name, kind, type_, valid, values, text in columns if kind != TIME and 1 in valid}

    def _valid(self, column: Column) -> Any:
        return pa.Array.from_buffers(pa.uint8(), self.rows, [None, pa.py_buffer(self.columns[column][0])])

    def _stored(self, column: Column) -> Any:
        _, values, text = self.columns[column]
        buffers = [self._valid(column).cast(pa.bool_()).buffers()[1], pa.py_buffer(values)]
        if column.type == STRING:
            return pa.Array.from_buffers(pa.large_binary(), self.rows, [*buffers, pa.py_buffer(text)])
        stored_type = {FLOAT: pa.float64(), INTEGER: pa.int64()}.get(column.type, pa.uint64())
        return pa.Array.from_buffers(stored_type, self.rows, buffers)

    def array(self, column: Column) -> Any:
        """Return a column with its type in a file."""
        stored = self._stored(column)
        try:
            return stored.cast(_TYPES[column.type])
        except pa.ArrowInvalid:  # Some text is not UTF-8.
            return pa.array([None if raw is None else to_text(raw) for raw in stored.to_pylist()], pa.string())

    def has_tag(self, tag: bytes, value: bytes) -> Any:
        """Return a mask of the rows with this value, which is not empty."""
        if (column := Column(tag, TAG, STRING)) not in self.columns:
            return pa.repeat(False, self.rows)
        return pc.equal(self._stored(column), pa.scalar(value, pa.large_binary()))

    def count_into(self, counts: dict[Partition, Counts], tag: bytes) -> None:
        """Add the values of the fields to the counts of their partitions."""
        values = pa.repeat(pa.scalar(0, pa.int32()), self.rows)
        for column in self.columns:
            if column.kind != TAG:
                values = pc.add(values, self._valid(column))
        keys = {"hour": _floor_divide(self.times, HOUR_NS)}
        if (column := Column(tag, TAG, STRING)) in self.columns:
            keys["tag"] = self._stored(column)
        groups = pa.table({**keys, "values": values}).group_by(list(keys), use_threads=False)
        for group in groups.aggregate([("values", "sum")]).to_pylist():
            day, hour = divmod(group["hour"], 24)
            partition = Partition(self.table, group.get("tag") or b"", day)
            counts.setdefault(partition, Counts())[hour] += group["values_sum"]


class Footer(NamedTuple):
    partition: Partition
    counts: Counts


def read_footer(file: Any, check_rows: bool) -> Footer | None:
    """Return None if the file is corrupt, or not one of an export. With `check_rows`, read all of it to find out."""
    try:
        reader = pq.ParquetFile(file, page_checksum_verification=True)
        table, value, day, counts = json.loads((reader.metadata.metadata or {})[_FOOTER_KEY])
        for group in range(reader.num_row_groups if check_rows else 0):
            if len(reader.read_row_group(group, use_threads=False)) != reader.metadata.row_group(group).num_rows:
                return None
        return Footer(Partition(from_json_text(table), from_json_text(value), day), +Counts(dict(enumerate(counts))))
    except (ValueError, KeyError, TypeError, AttributeError):
        return None
    except OSError as error:  # pyarrow raises it both for corrupt pages and for failures of the storage.
        if error.errno is not None or "AWS Error" in str(error):
            raise
        return None


class Writer:
    """Writes one partition to a stream. It holds one row group in memory, and all parts must fit `names`."""

    def __init__(self, stream: Any, partition: Partition, names: dict[Column, str]) -> None:
        self._partition = partition
        self._columns = sorted(names, key=lambda column: (column.kind, names[column]))
        self._schema = pa.schema(_TIMES + [pa.field(names[column], _TYPES[column.type]) for column in self._columns])
        self._writer = pq.ParquetWriter(
            stream, self._schema, compression="zstd", use_dictionary=list(names.values()), store_schema=False,
            column_encoding={field.name: "DELTA_BINARY_PACKED" for field in _TIMES}, write_page_checksum=True)
        self._batches: list[Any] = []
        self._bytes = 0

    def add(self, part: Part, mask: Any = None) -> None:
        missing = {column.type for column in self._columns if column not in part.columns}
        nulls = {type_: pa.nulls(part.rows, _TYPES[type_]) for type_ in missing}
        arrays = [_floor_divide(part.times, 1000).cast(_TIMES[0].type), part.times]
        arrays += [part.array(column) if column in part.columns else nulls[column.type] for column in self._columns]
        batch = pa.record_batch(arrays, schema=self._schema)
        self._batches.append(batch if mask is None else batch.filter(mask))
        self._bytes += self._batches[-1].get_total_buffer_size()
        if self._bytes >= _ROW_GROUP_BYTES:
            self._flush()

    def _flush(self) -> None:
        if any(self._batches):
            self._writer.write_table(pa.Table.from_batches(self._batches))
        self._batches, self._bytes = [], 0

    def finish(self, counts: Counts) -> None:
        """Write the last rows, and prepare the footer."""
        self._flush()
        table, value, day = self._partition
        footer = [to_json_text(table), to_json_text(value), day, [counts[hour] for hour in range(24)]]
        self._writer.add_key_value_metadata({_FOOTER_KEY: json.dumps(footer)})

    def close(self) -> None:
        self._writer.close()
