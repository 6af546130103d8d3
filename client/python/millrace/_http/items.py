"""Decodes a response of /query in the binary format, whose items client/common/protocol/statement.h defines.

Every length is checked against the bytes that arrive, and the response must end with its end byte.
"""
import itertools
import struct
from collections.abc import Iterator, Sequence
from typing import Any

from .._errors import make
from .nodes import Response
from .result import (BOOLEAN, FLOAT, INTEGER, STRING, TAG, TIME, UNSIGNED, Cells, End, Event, Packed, Rows, Series,
                     Shape, decode)

TYPE = "application/vnd.millrace.items"

_NULL, _SERIES, COLUMN, _WARNING, _RESULT, _SHAPE, _TYPE, BLOCK, _END = 0, 16, 18, 19, 20, 21, 22, 24, 255
_LETTERS = {FLOAT: "d", INTEGER: "q", UNSIGNED: "Q", BOOLEAN: "Q", TIME: "q"}
_CELLS = {kind: struct.Struct(f"<{letter}{'4x' if kind == TIME else ''}") for kind, letter in _LETTERS.items()}
_CODES = dict(enumerate(
    ["no memory", "i/o", "corrupt", "invalid", "not found", "not leader", "busy", "timeout", "canceled", "unavailable",
     "type conflict", "limit", "too large", "disk full", "sequence", "version", "too old", "denied"], 2))
ROWS_MAX = 1024  # In a block, and in an event.
_ITEM_MAX = 2**28
_BYTES, _FLAGS = bytes(range(256)), b"\0" + b"\1" * 255


class _Reader:
    def __init__(self, data: bytes, response: Response | None = None) -> None:
        self._data, self._at, self._response = data, 0, response

    def _fill(self, size: int) -> None:
        pieces = [self._data[self._at:]]
        missing = size - len(pieces[0])
        while missing > 0:
            if self._response is None or size > _ITEM_MAX:
                raise ValueError("an item has a wrong size")
            if not (piece := self._response.read(missing)):
                raise self._response.broken("its end is missing")
            pieces.append(piece)
            missing -= len(piece)
        self._data, self._at = b"".join(pieces), 0

    def take(self, size: int) -> bytes:
        if self._at + size > len(self._data):
            self._fill(size)
        self._at += size
        return self._data[self._at - size:self._at]

    def view(self, size: int) -> memoryview:
        """As take(), without a copy."""
        if self._at + size > len(self._data):
            self._fill(size)
        self._at += size
        return memoryview(self._data)[self._at - size:self._at]

    def byte(self) -> int:
        if self._at == len(self._data):
            self._fill(1)
        self._at += 1
        return self._data[self._at - 1]

    def numbers(self, letter: str, count: int = 1) -> tuple[Any, ...]:
        return struct.unpack(f"<{count}{letter}", self.take(count * struct.calcsize(f"<{letter}")))

    def text(self) -> str:
        size = 0
        for shift in range(0, 35, 7):
            size |= ((byte := self.byte()) & 0x7f) << shift
            if byte < 0x80:
                return decode(self.take(size))
        raise ValueError("a text has a wrong size")

    def is_done(self) -> bool:
        return self._at == len(self._data) and not (self._response and self._response.read())


def _block_strings(block: _Reader, rows: int) -> tuple[Sequence[int], list[bytes]]:
    """The indexes are bytes if they fit, since those can be translated without an object for each."""
    raw, count = block.take(2 * rows), block.numbers("H")[0]
    ends = (0, *block.numbers("I", count))
    text = block.take(ends[-1])
    entries = [text[start:end] for start, end in itertools.pairwise(ends)]
    try:
        (text if text.isascii() else b"\0".join(entries)).decode()
    except UnicodeDecodeError:
        entries = [decode(entry).encode() for entry in entries]
    if count <= 256 and raw[1::2] == bytes(rows) and not raw[::2].translate(None, _BYTES[:count]):
        return raw[::2], entries
    if max(indexes := memoryview(raw).cast("H")) >= count:
        raise ValueError("a string has no entry")
    return indexes, entries


def _block_column(block: _Reader, kind: int, full: bytes) -> Packed:
    """`full` has a 1 for each row."""
    present = block.take(len(full)).translate(_FLAGS) if block.byte() else full
    kinds = {kind} if 1 in present else set()
    if kind == STRING:
        return Packed(kinds, present, *_block_strings(block, len(full)))
    if kind not in _LETTERS:
        raise ValueError(f"a column has the kind {kind}")
    return Packed(kinds, present, block.view(8 * len(full)))


def _block(reader: _Reader, columns: int) -> Rows:
    rows, size = reader.numbers("Q")[0], reader.numbers("I")[0]
    if not 0 < rows <= ROWS_MAX:
        raise ValueError("a block has a wrong number of rows")
    block, full, empty = _Reader(reader.take(size)), b"\1" * rows, Packed(set(), bytes(rows), None)
    found = Rows(rows, [empty if (kind := block.byte()) == _NULL else _block_column(block, kind, full)
                        for _ in range(columns)])
    if not block.is_done():
        raise ValueError("a block has too many columns")
    return found


def _cells(reader: _Reader, kind: int, columns: int) -> tuple[Rows, int]:
    """Rows that come cell by cell, from one of this kind on. Also returns the kind of the next item."""
    found = [Cells(set(), []) for _ in range(columns)]
    for _ in range(ROWS_MAX):
        for kinds, values in found:
            if kind == _NULL:
                values.append(None)
            else:
                kinds.add(kind)
                values.append(reader.text() if kind == STRING else
                              _CELLS[kind].unpack(reader.take(_CELLS[kind].size))[0])
            kind = reader.byte()
        if kind > TIME:
            break
    return Rows(len(found[0].values), found), kind


def _events(reader: _Reader) -> Iterator[Event]:
    columns, warnings, is_open, kind = 0, [], False, reader.byte()
    while kind != _END:
        is_open = kind != _RESULT
        if kind <= TIME and columns:
            rows, kind = _cells(reader, kind, columns)
            yield rows
        elif kind == _SERIES:
            series = Series(reader.text(), [], [])
            while (kind := reader.byte()) == TAG:
                series.tags.append((reader.text(), reader.text()))
            while kind == COLUMN:
                series.columns.append(reader.text())
                kind = reader.byte()
            columns = len(series.columns)
            yield series
        elif kind == _SHAPE:
            shape = Shape(bool(reader.numbers("Q")[0]), [])
            while (kind := reader.byte()) == _TYPE:
                shape.types.append((reader.numbers("Q")[0], reader.text()))
            yield shape
        else:
            if kind == BLOCK and columns:
                yield _block(reader, columns)
            elif kind == _WARNING:
                warnings.append(reader.text())
            elif kind == _RESULT:
                code, text = reader.numbers("Q")[0], reader.text()
                if code:
                    raise make(_CODES.get(code, "invalid"), text)
                yield End(warnings)
                columns, warnings = 0, []
            else:
                raise ValueError(f"an item of kind {kind} is out of place")
            kind = reader.byte()
    if is_open or not reader.is_done():
        raise ValueError("its end is out of place")


def events(response: Response) -> Iterator[Event]:
    try:
        yield from _events(_Reader(b"", response))
    except (KeyError, IndexError, ValueError) as error:
        if hasattr(error, "code"):  # The site's errors derive from these classes too.
            raise
        raise make("corrupt", f"{response.node}: the response cannot be decoded: {error!r}") from None
