"""What rows of the site add to the files of their partition.

A row is identified by its time and its tags. Each value of the site replaces that of the files, also if it is a
staleness marker. A value that only the files have stays, because the site may have been pruned.

Memory is a small multiple of the site's rows, plus one row group of a file.
"""
import collections
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.compute as pc

from ._parquet_file import Schema, concatenate, without_markers

_SEPARATOR = b"\xff"  # UTF-8 never has this byte.


class Patch(NamedTuple):
    """New versions of rows in one file."""

    positions: Any
    rows: Any

    def apply(self, batches: Iterable[Any]) -> Iterator[Any]:
        for positions, batch in _with_positions(batches):
            yield batch.filter(pc.invert(pc.is_in(positions, self.positions)))
        yield self.rows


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


def _is_same(left: Any, right: Any) -> Any:
    """Floats are compared by their bits, except that Parquet does not keep those of a NaN."""
    if left.type == pa.float64():
        same = pc.or_(pc.equal(left.view(pa.int64()), right.view(pa.int64())), pc.and_(left.is_nan(), right.is_nan()))
    else:
        same = pc.equal(left, right)
    return pc.coalesce(same, pc.and_(left.is_null(), right.is_null()))


def compare(schema: Schema, site: Any, files: dict[str, Iterable[Any]]) -> tuple[Any, dict[str, Patch]]:
    """Return the rows of the batch `site` that no file has, and a patch for each file that has other values."""
    keys, times = _keys(schema, site), pc.unique(site["time_ns"])
    found, origins = [], []
    for number, batches in enumerate(files.values()):
        for positions, batch in _with_positions(batches):
            near = pc.is_in(batch["time_ns"], times)  # This is much cheaper than keys.
            positions, batch = positions.filter(near), batch.filter(near)
            if len(batch) and (mask := pc.is_in(_keys(schema, batch), keys)).true_count:
                found.append(batch.filter(mask))
                origins.append(pa.record_batch([pa.repeat(number, mask.true_count), positions.filter(mask)],
                                               names=["file", "position"]))
    if not found:
        return site, {}
    old = concatenate(found)
    matches = pc.index_in(_make_unique(keys), _make_unique(_keys(schema, old)))
    new, site, matches = site.filter(matches.is_null()), site.filter(matches.is_valid()), matches.drop_null()
    old, origin = old.take(matches), concatenate(origins).take(matches)

    columns, is_same = dict(zip(site.schema.names, site.columns)), pa.repeat(True, len(site))
    for name in schema.fields:
        columns[name] = without_markers(pc.coalesce(site[name], old[name]))
        is_same = pc.and_(is_same, _is_same(columns[name], old[name]))
    differs = pc.invert(is_same)
    rows, origin = pa.record_batch(list(columns.values()), schema=schema.arrow).filter(differs), origin.filter(differs)
    masks = {path: pc.equal(origin["file"], number) for number, path in enumerate(files)}
    return new, {path: Patch(origin["position"].filter(mask), rows.filter(mask))
                 for path, mask in masks.items() if mask.true_count}
