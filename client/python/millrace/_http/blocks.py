"""Rows as columns of bytes, which a node takes as node/write/decode/decode_blocks.h describes."""
import array
import collections
import itertools
import struct
from collections.abc import Hashable, Iterable
from typing import Any, NamedTuple, TypeVar

from . import items, lines, result

_Key = TypeVar("_Key", bound=Hashable)
LETTERS = {lines.FLOAT: "d", lines.INTEGER: "q", lines.UNSIGNED: "Q", lines.BOOLEAN: "Q"}
_KINDS = {lines.FLOAT: result.FLOAT, lines.INTEGER: result.INTEGER, lines.UNSIGNED: result.UNSIGNED,
          lines.BOOLEAN: result.BOOLEAN}


class Values(NamedTuple):
    """Those of one field."""

    name: str
    kind: str
    present: bytes  # 1 for each row that has a value, and otherwise 0.
    data: Any  # Eight bytes for each row, or a list of strings.

    def cut(self, start: int, end: int) -> "Values":
        width = 1 if self.kind == lines.STRING else 8
        return Values(self.name, self.kind, self.present[start:end], self.data[width * start:width * end])

    def cells(self) -> list[Any]:
        """Those of nulls are undefined."""
        cells = self.data if self.kind == lines.STRING else memoryview(self.data).cast(LETTERS[self.kind])
        return list(map(bool, cells) if self.kind == lines.BOOLEAN else cells)

    def size_max(self) -> int:
        """What a node counts at most for one value."""
        return len(self.name.encode()) + 8 + (max(map(len, self.data)) if self.kind == lines.STRING else 0)


def dictionary(keys: Iterable[_Key]) -> tuple[list[_Key], "array.array[int]"]:
    """The distinct keys, and the index of each key among them."""
    distinct: dict[_Key, int] = collections.defaultdict(itertools.count().__next__)
    indexes = array.array("H", list(map(distinct.__getitem__, keys)))
    return list(distinct), indexes


def rows_with_values(fields: Iterable[Values], rows: int) -> bytes:
    found = 0
    for field in fields:
        if 0 not in field.present:
            return field.present
        found |= int.from_bytes(field.present)
    return found.to_bytes(rows)


def _strings(indexes: "array.array[int]", entries: list[bytes]) -> list[Any]:
    return [indexes, struct.pack(f"<H{len(entries)}I", len(entries), *itertools.accumulate(map(len, entries))),
            *entries]


class Block(NamedTuple):
    """At most items.ROWS_MAX rows. Each field has a value, and a row without any is not written."""

    heads: list[bytes]
    series: "array.array[int]"  # The index of each row's head.
    times: "array.array[int]"
    fields: list[Values]

    def is_worth_encoding(self) -> bool:
        """Lines can share a request with single rows, take no space for nulls, and can divide a wide row."""
        values = sum(field.present.count(1) for field in self.fields)
        return (values >= max(64, len(self.times) * len(self.fields) // 4) and len(self.times) > 1
                and len(self.fields) <= lines.FIELDS_MAX)

    def size(self) -> int:
        """About that of its encoding."""
        texts = [self.heads, *(field.data for field in self.fields if field.kind == lines.STRING)]
        return (len(self.times) * (10 + 9 * len(self.fields)) + sum(len(field.name.encode()) for field in self.fields)
                + sum(4 * len(own) + sum(map(len, own)) for own in texts))

    def encode(self) -> bytes:
        names, rows = bytearray(), len(self.times)
        columns = [bytes([result.TIME, 0]), self.times, bytes([result.STRING, 0]), *_strings(self.series, self.heads)]
        for name, kind, present, data in self.fields:
            size = len(text := name.encode())
            names += bytes([items.COLUMN, *([size] if size < 0x80 else [size & 0x7f | 0x80, size >> 7])]) + text
            columns += bytes([_KINDS.get(kind, result.STRING)]), b"\1" + present if 0 in present else b"\0"
            columns += _strings(array.array("H", range(rows)), data) if kind == lines.STRING else [data]
        body = b"".join(columns)
        return b"".join([names, struct.pack("<BQI", items.BLOCK, rows, len(body)), body])

    def lines(self) -> list[bytes]:
        rows: list[list[bytes]] = [[] for _ in self.times]
        for field in self.fields:
            cells = lines.cells(field.name, field.kind, itertools.compress(field.cells(), field.present))
            for row, cell in zip(itertools.compress(rows, field.present), cells):
                row.append(cell)
        return [lines.line(self.heads[series], row[at:at + lines.FIELDS_MAX], time)
                for series, time, row in zip(self.series, self.times, rows)
                for at in range(0, len(row), lines.FIELDS_MAX)]
