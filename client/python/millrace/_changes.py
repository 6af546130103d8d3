"""Subscriptions: the change feed of the extension module, as lists of rows.

The position is saved only when the caller has come back for more after the last part that the feed has delivered, and
after the client's writes are acknowledged. So it never passes a row whose processing could still fail.
"""
import itertools
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from ._errors import InvalidError, make
from ._http.result import decode
from ._params import Identifier
from ._parquet_layout import BOOLEAN, FIELD, FLOAT, INTEGER, STRING, TAG, TIME, UNSIGNED

if TYPE_CHECKING:
    from ._client import Client
    from ._parquet_file import RawColumn

_POLL_SECONDS = 0.1
_COMMIT_SECONDS = 1.0  # Each commit is a durable write to every shard that has advanced.
_FORMATS: dict[int, Any] = {FLOAT: "d", INTEGER: "q", UNSIGNED: "Q", BOOLEAN: "Q"}


class Change(NamedTuple):
    """Values that were written to one row. The row may have more fields. `time` is in nanoseconds since 1970."""

    table: str
    fields: dict[str, Any]
    tags: dict[str, str]
    time: int


def _to_list(type_: int, values: bytes, text: bytes) -> list[Any]:
    if type_ == STRING:
        return [decode(text[start:end]) for start, end in itertools.pairwise(memoryview(values).cast("Q"))]
    numbers: list[Any] = memoryview(values).cast(_FORMATS[type_]).tolist()
    return list(map(bool, numbers)) if type_ == BOOLEAN else numbers


def _to_changes(table: bytes, columns: list["RawColumn"]) -> list[Change]:
    """Convert a part, as native_parts.c delivers it."""
    table_name = decode(table)
    times = next(values for _, kind, _, _, values, _ in columns if kind == TIME)
    changes = [Change(table_name, {}, {}, at) for at in memoryview(times).cast("q")]
    members = {TAG: [change.tags for change in changes], FIELD: [change.fields for change in changes]}
    for raw_name, kind, type_, valid, values, text in columns:
        if kind != TIME:
            name = decode(raw_name)
            for member, value in itertools.compress(zip(members[kind], _to_list(type_, values, text)), valid):
                member[name] = value
    return changes


def _follow(client: "Client", feed: object, name: str, once: bool) -> Iterator[list[Change]]:
    from . import _native

    parts: list[tuple[bytes, list["RawColumn"]]] = []

    def keep(table: bytes, rows: int, columns: list["RawColumn"]) -> None:
        if rows:
            parts.append((table, columns))

    committed = time.monotonic()
    while True:
        parts.clear()
        is_current = client._call(lambda _: _native.read_feed(feed, keep))
        yield from itertools.starmap(_to_changes, parts)
        is_last = once and is_current
        if is_last or time.monotonic() - committed >= _COMMIT_SECONDS:
            client.flush()
            if client._call(lambda _: _native.commit(feed)):
                raise make("too old", f'rows were removed before position "{name}" had passed them. The position is '
                           "saved, so the next call continues. To prevent this, read more often, or keep rows longer")
            committed = time.monotonic()
        if is_last:
            return
        if is_current:
            time.sleep(_POLL_SECONDS)


def subscribe(client: "Client", name: str, table: str | None, once: bool) -> Iterator[list[Change]]:
    """Open the feed at once, so that the call raises its errors, and not the first iteration."""
    if client.transport != "native":
        raise InvalidError("changes() is not available over HTTP: install the extension module, as with the package "
                           "python3-millrace, and connect to the native port")
    from . import _native

    feed, _, _ = client._call(_native.open_feed, name, table)
    if table is not None:  # It may be yet to come, or be misspelled. The query then warns, and names a similar one.
        client.query("SELECT row() FROM $table ORDER BY time DESC LIMIT 1", {"table": Identifier(table)})
    return _follow(client, feed, name, once)
