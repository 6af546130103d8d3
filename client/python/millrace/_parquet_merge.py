"""What rows of the site add to the files of their partition.

A row is identified by its time and its tags. Each value of the site replaces that of the files, also if it is a
staleness marker. A value that only the files have stays, because the site may have been pruned.

All batches here are packed (Schema.pack()), so a sparse table costs only its values.

Memory is a small multiple of the site's rows, plus eight bytes for each row that changes.
"""
import collections
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.compute as pc

from ._parquet_file import PACKED, Schema, concatenate, overlay
from ._parquet_layout import Span
from ._parquet_spool import Spool

_SEPARATOR = b"\xff"  # UTF-8 never has this byte.


class _Patch(NamedTuple):
    """New versions of rows in one file."""

    positions: Any
    rows: Any


def _with_positions(batches: Iterable[Any]) -> Iterator[tuple[Any, Any]]:
    start = 0
    for batch in batches:
        yield pc.add(pc.indices_nonzero(pa.repeat(True, len(batch))).cast(pa.int64()), start), batch
        start += len(batch)


def _keys(schema: Schema, batch: Any) -> Any:
    texts = [batch["time_ns"].cast(pa.string()), *(batch[tag] for tag in schema.tags)]
    return pc.binary_join_element_wise(*(text.cast(pa.binary()) for text in texts), _SEPARATOR, null_handling="replace")


def _make_unique(keys: Any) -> Any:
    """Two series have the same tags in a file if one is UTF-8 and the other Latin-1. Their rows are paired in order."""
    if pc.count_distinct(keys).as_py() == len(keys):
        return keys
    seen = collections.Counter[bytes]()
    unique = []
    for key in keys.to_pylist():
        unique.append(key + _SEPARATOR * seen[key])
        seen[key] += 1
    return pa.array(unique, pa.binary())


def _compare(schema: Schema, site: Any, files: dict[str, Iterable[tuple[Any, Any]]]) -> tuple[Any, dict[str, _Patch]]:
    """Return the rows of the batch `site` that no file has, and a patch for each file that has other values."""
    keys, times = _keys(schema, site), pc.unique(site["time_ns"])
    found, origins = [], []
    for number, batches in enumerate(files.values()):
        for positions, batch in batches:
            near = pc.is_in(batch["time_ns"], times)  # This is much cheaper than keys.
            if not near.true_count:
                continue
            positions, batch = positions.filter(near), batch.filter(near)
            if (mask := pc.is_in(_keys(schema, batch), keys)).true_count:
                found.append(batch.filter(mask))
                origins.append(pa.record_batch([pa.repeat(number, mask.true_count), positions.filter(mask)],
                                               names=["file", "position"]))
    if not found:
        return site, {}
    old = concatenate(found)
    matches = pc.index_in(_make_unique(keys), _make_unique(_keys(schema, old)))
    new, site, matches = site.filter(matches.is_null()), site.filter(matches.is_valid()), matches.drop_null()
    old, origin = old.take(matches), concatenate(origins).take(matches)

    fields = overlay(site[PACKED], old[PACKED])
    differs = pc.not_equal(fields, old[PACKED])
    rows, origin = site.set_column(site.num_columns - 1, PACKED, fields).filter(differs), origin.filter(differs)
    masks = {path: pc.equal(origin["file"], number) for number, path in enumerate(files)}
    return new, {path: _Patch(origin["position"].filter(mask), rows.filter(mask))
                 for path, mask in masks.items() if mask.true_count}


class Merge:
    """Collects what the site's rows change in some files. `read` returns the batches of a file. Close it after use."""

    def __init__(self, schema: Schema, paths: list[str], read: Callable[[str], Iterable[Any]]) -> None:
        self._schema, self._paths, self._read = schema, paths, read
        self._spool, self._has_copies = Spool(), False
        self.changed: dict[str, list[Any]] = {}  # The positions of the rows that each file has in an older version.

    def close(self) -> None:
        self._spool.close()

    def _read_copy(self, path: str, span: Span) -> Iterator[tuple[Any, Any]]:
        for batch in self._spool.read(("copy", path), span):
            yield batch.column(0), batch.remove_column(0)

    def add(self, site: Any, is_all: bool) -> None:
        """Compare a batch, which has all rows of its times. `is_all` says that there is no other."""
        if not is_all and not self._has_copies:
            for path in self._paths:
                for positions, batch in _with_positions(self._read(path)):
                    self._spool.add_by_time(("copy", path), batch.add_column(0, "", positions))
            self._has_copies = True
        span = Span(*pc.min_max(site["time_ns"]).as_py().values())
        new, patches = _compare(self._schema, site, {
            path: _with_positions(self._read(path)) if is_all else self._read_copy(path, span) for path in self._paths})
        self._spool.add("new", new)
        for path, patch in patches.items():
            self.changed.setdefault(path, []).append(patch.positions)
            self._spool.add(("patch", path), patch.rows)

    @property
    def has_new_rows(self) -> bool:
        return self._spool.has("new")

    def new_rows(self) -> Iterator[Any]:
        return self._spool.read("new")

    def patched(self, path: str) -> Iterator[Any]:
        """Yield all rows of a changed file, in their new versions."""
        stale = pa.chunked_array(self.changed[path])
        for positions, batch in _with_positions(self._read(path)):
            near = stale.filter(pc.and_(pc.greater_equal(stale, positions[0]), pc.less_equal(stale, positions[-1])))
            yield batch.filter(pc.invert(pc.is_in(positions, near.combine_chunks()))) if len(near) else batch
        yield from self._spool.read(("patch", path))
