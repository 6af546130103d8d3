"""Rows that a large merge sets aside, in a temporary file that has no name.

Parquet files are ordered by series, but a merge proceeds by time. Without a copy in that order, each of its slices
would read the whole day again.
"""
import collections
import tempfile
from collections.abc import Hashable, Iterator
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.compute as pc

from ._parquet_file import concatenate
from ._parquet_layout import TIME_MAX, TIME_MIN, Span

_BATCH_BYTES = 8 << 20  # Pieces are joined up to this size, and a smaller spool stays in memory.
_PIECES, _PIECE_ROWS_MIN = 64, 256


class _Piece(NamedTuple):
    span: Span
    offset: int
    size: int
    raw_size: int
    schema: Any


class Spool:
    """Batches with the column `time_ns`, grouped by labels. A full disk raises OSError."""

    def __init__(self) -> None:
        self._file = tempfile.SpooledTemporaryFile(_BATCH_BYTES)
        self._pieces: dict[Hashable, list[_Piece]] = collections.defaultdict(list)

    def close(self) -> None:
        self._file.close()

    def has(self, label: Hashable) -> bool:
        return bool(self._pieces[label])

    def add(self, label: Hashable, batch: Any) -> None:
        if len(batch):
            raw, span = batch.serialize(), Span(*pc.min_max(batch["time_ns"]).as_py().values())
            data, pieces = pa.compress(raw, "lz4"), self._pieces[label]
            schema = pieces[0].schema if pieces else batch.schema
            pieces.append(_Piece(span, self._file.seek(0, 2), len(data), len(raw), schema))
            self._file.write(data)

    def add_by_time(self, label: Hashable, batch: Any) -> None:
        """Cut a batch into pieces of short spans. Rows with the same time keep their order."""
        batch = batch.take(pc.sort_indices(batch["time_ns"]))
        rows = max(len(batch) // _PIECES, _PIECE_ROWS_MIN)
        for start in range(0, len(batch), rows):
            self.add(label, batch.slice(start, rows))

    def read(self, label: Hashable, span: Span = Span(TIME_MIN, TIME_MAX)) -> Iterator[Any]:
        """Yield at least the rows in a span, each of them once."""
        batches, size = [], 0
        for piece in self._pieces[label]:
            if piece.span.overlaps(span):
                self._file.seek(piece.offset)
                raw = pa.decompress(self._file.read(piece.size), piece.raw_size, "lz4")
                batches.append(pa.ipc.read_record_batch(raw, piece.schema))
                size += piece.raw_size
            if size >= _BATCH_BYTES:
                yield concatenate(batches)
                batches, size = [], 0
        if batches:
            yield concatenate(batches)
