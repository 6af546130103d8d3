"""One result, from the events of its decoder to batches in Arrow's layout.

    result = { Shape }, { Series, { Rows } }, End

A result has one schema, which follows from its announced shape and a survey of its first rows. The rules are those of
client/lib/arrow/arrow_shape.c.

The numbers of a block have Arrow's layout already, so they are copied as bytes.

Memory: the surveyed rows, and one batch.
"""
import array
import collections
import dataclasses
import itertools
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from .._columns import bitmap
from .._errors import InvalidError, make

# These numbers are those of the protocol.
FLOAT, INTEGER, UNSIGNED, BOOLEAN, STRING, TIME, TAG, TAG_COLUMN = 1, 2, 3, 4, 5, 15, 17, 23
NUMBERS = {FLOAT, INTEGER, UNSIGNED}

_FORMATS = {FLOAT: "g", INTEGER: "l", UNSIGNED: "L", BOOLEAN: "b", STRING: "u", TIME: "tsn:UTC", TAG: "i"}
_LETTERS = {FLOAT: "d", INTEGER: "q", UNSIGNED: "Q", TIME: "q"}
_WIDTHS = {BOOLEAN: 1, STRING: 0, TAG: 4}  # The bytes that a row takes in _Column.data, unless they are eight.
_OF_TABLE, _OF_TAG, _OF_CELLS = 1, 2, 3  # Where a column comes from, in the order of the schema.
_BATCH_ROWS, _BATCH_BYTES = 65536, 8 << 20
_SURVEY_CELLS = 1 << 17  # About a MiB of the response.
# From the surrogate that escapes an invalid byte to the character of that byte.
_WINDOWS_1252 = {0xdc00 + byte: bytes([byte]).decode("cp1252", "ignore") or chr(byte) for byte in range(0x80, 0x100)}


class Shape(NamedTuple):
    has_tables: bool
    types: list[tuple[int, str]]


class Series(NamedTuple):
    name: str
    tags: list[tuple[str, str]]
    columns: list[str]


class Cells(NamedTuple):
    kinds: set[int]
    values: list[Any]

    def part(self, first: int, end: int) -> "Cells":
        return Cells(self.kinds, self.values[first:end])


class Packed(NamedTuple):
    """A column of a block. It has one kind, or none if all its cells are null."""

    kinds: set[int]
    present: bytes  # 0 for each null.
    data: Any  # Eight bytes for each row. For strings, a sequence with the index of each row's entry.
    entries: Sequence[bytes] = ()  # They are valid UTF-8.

    @property
    def values(self) -> list[Any]:
        if not self.kinds:
            return [None] * len(self.present)
        found = (map([entry.decode() for entry in self.entries].__getitem__, self.data) if self.entries else
                 self.data.cast(_LETTERS.get(min(self.kinds), "Q")))
        return [value if has else None for value, has in zip(found, self.present)]

    def part(self, first: int, end: int) -> "Cells | Packed":
        if self.entries:  # A dictionary must not get the entries of the other rows.
            return Cells(self.kinds, self.values[first:end])
        return Packed(self.kinds, self.present[first:end], self.kinds and self.data[8 * first:8 * end])


class Rows(NamedTuple):
    length: int
    columns: Sequence[Cells | Packed]

    def part(self, first: int, end: int) -> "Rows":
        return Rows(end - first, [cells.part(first, end) for cells in self.columns])


class End(NamedTuple):
    warnings: list[str]


Event = Shape | Series | Rows | End


class Stored(NamedTuple):
    """A batch is its number of rows and, for each column, the validity bitmap, the values, the offsets and the text."""

    schema: list[tuple[str, str]]
    batches: list[tuple[int, list[Any]]]


def decode(text: bytes) -> str:
    try:
        return text.decode()
    except UnicodeDecodeError:
        return text.decode(errors="surrogateescape").translate(_WINDOWS_1252)


def both(flags: bytes, others: bytes) -> bytes:
    """Of two sequences of 0 and 1, those that are 1 in both."""
    return (int.from_bytes(flags) & int.from_bytes(others)).to_bytes(len(flags))


def _strings(texts: list[bytes]) -> tuple[memoryview, memoryview]:
    offsets = array.array("i", itertools.accumulate(map(len, texts), initial=0))
    return memoryview(offsets).cast("B"), memoryview(b"".join(texts))


def _look_up(letter: str, table: list[int], indexes: Sequence[int]) -> bytes | bytearray:
    """An array of table[index] for each index."""
    if not isinstance(indexes, bytes):
        return array.array(letter, map(table.__getitem__, indexes)).tobytes()
    items = array.array(letter, table)
    size, raw = items.itemsize, items.tobytes()
    found = bytearray(size * len(indexes))
    for at in range(size):
        found[at::size] = indexes.translate(raw[at::size].ljust(256))
    return found


class _Dictionary(dict[bytes, int]):
    """The index of each value of a tag. Looking one up adds it, unless it is empty."""

    def __missing__(self, text: bytes) -> int:
        return self.setdefault(text, len(self)) if text else 0


@dataclasses.dataclass(eq=False)
class _Column:
    source: int
    name: str
    announced: int = 0
    kinds: set[int] = dataclasses.field(default_factory=set)  # Those of the surveyed cells.
    has_negative: bool = False
    has_huge: bool = False
    is_tag: bool = False  # An empty string is null.
    kind: int = 0
    title: str = ""
    # The rows that are not in a batch yet, except for nulls at their end:
    present: bytearray = dataclasses.field(default_factory=bytearray)
    data: list[Any] = dataclasses.field(default_factory=list)  # Pieces, which are copied only once.
    texts: list[bytes] = dataclasses.field(default_factory=list)
    indexes: _Dictionary = dataclasses.field(default_factory=_Dictionary)

    def survey(self, cells: Cells | Packed) -> None:
        self.kinds |= cells.kinds
        if not cells.kinds & {INTEGER, UNSIGNED}:
            return
        if isinstance(cells, Cells) or not bytes(cells.data)[7::8].isascii():  # Otherwise no top bit is set.
            integers = [value for value in cells.values if type(value) is int]
            self.has_negative |= min(integers, default=0) < 0
            self.has_huge |= max(integers, default=0) >= 2**63

    def choose_kind(self, plain_tags: bool) -> int:
        kinds, expected = self.kinds, {self.announced} & {*_LETTERS, BOOLEAN, STRING}
        self.is_tag = self.source != _OF_CELLS or (
            TAG_COLUMN in {self.announced, *kinds} and kinds <= {STRING, TAG_COLUMN})
        if not kinds or kinds | expected <= NUMBERS:
            kinds = kinds | expected
        if self.is_tag:
            return STRING if plain_tags else TAG
        if len(kinds) == 1:
            return min(kinds)
        if kinds == {INTEGER, UNSIGNED} and not (self.has_negative and self.has_huge):
            return INTEGER if self.has_negative else UNSIGNED
        if kinds <= NUMBERS:
            return FLOAT
        raise make("type conflict", f'the column "{self.name}" has values of several types: cast it, or query one '
                                    "table at a time")

    def misfit(self) -> Exception:
        return make("type conflict", f'the column "{self.title}" has a value that does not fit the type of its first '
                                     "rows: cast it, or multiply it by 1.0")

    def _pad(self, rows: int) -> None:
        if missing := rows - len(self.present):
            self.present += bytes(missing)
            self.data.append(bytes(missing * _WIDTHS.get(self.kind, 8)))
            self.texts += [b""] * missing if self.kind == STRING else []

    def _add_packed(self, cells: Packed) -> None:
        present = cells.present
        if self.is_tag and b"" in cells.entries:
            present = both(present, bytes(_look_up("B", list(map(bool, cells.entries)), cells.data)))
        self.present += present
        if self.kind == TAG:
            self.data.append(_look_up("i", list(map(self.indexes.__getitem__, cells.entries)), cells.data))
        elif self.kind == STRING:
            self.texts += map(cells.entries.__getitem__, cells.data)
        else:
            self.data.append(bytes(cells.data)[::8] if self.kind == BOOLEAN else cells.data)

    def _add_values(self, values: list[Any]) -> None:
        self.present.extend(map(bool, values) if self.is_tag else [value is not None for value in values])
        if self.kind == TAG:
            self.data.append(array.array("i", [self.indexes[value.encode()] if value else 0 for value in values]))
        elif self.kind == STRING:
            self.texts += [value.encode() if value else b"" for value in values]
        elif self.kind == BOOLEAN:
            self.data.append(bytes(map(bool, values)))
        else:
            try:
                self.data.append(array.array(_LETTERS[self.kind], [0 if value is None else value for value in values]))
            except OverflowError:
                raise self.misfit() from None

    def add(self, row: int, cells: Cells | Packed) -> int:
        """Add cells that begin at this row of the batch. Returns the size of their strings."""
        fitting = {STRING, TAG_COLUMN} if self.is_tag or self.kind == STRING else {self.kind}
        self._pad(row)
        if isinstance(cells, Packed) and cells.kinds <= fitting:
            self._add_packed(cells)
        elif cells.kinds <= fitting | ({INTEGER, UNSIGNED} if self.kind in NUMBERS else set()):
            self._add_values(cells.values)
        elif any(value is not None for value in cells.values):
            raise self.misfit()
        return sum(map(len, self.texts[row:])) if self.texts else 0

    def repeat(self, row: int, text: bytes, count: int) -> int:
        """As add(), for the table or a tag of a series."""
        self._pad(row)
        self.present += b"\1" * count
        if self.kind == TAG:
            self.data.append(self.indexes[text].to_bytes(4, "little") * count)
            return 0
        self.texts += [text] * count
        return count * len(text)

    def cut(self, rows: int) -> list[Any]:
        """Take all rows as buffers, but for the dictionary of a tag."""
        self._pad(rows)
        valid, data, texts = bitmap(self.present) if 0 in self.present else None, b"".join(self.data), self.texts
        self.present, self.data, self.texts = bytearray(), [], []
        if self.kind == STRING:
            return [valid, None, *_strings(texts)]
        return [valid, bitmap(data) if self.kind == BOOLEAN else memoryview(data), None, None]


class Reading:
    """Reads events up to the End of the result that begins with `first`. Without a shape, it surveys `blind_cells`."""

    def __init__(self, first: Event, events: Iterator[Event], plain_tags: bool, blind_cells: float) -> None:
        self.warnings: list[str] = []
        self._events = events
        self._columns: list[_Column] = []
        self._named: dict[tuple[int, str], list[_Column]] = {}
        self._hides_table = self._is_settled = self._has_ended = False
        self._labels: list[tuple[_Column, bytes]] = []  # The table and the tags of the current series.
        self._cells: list[_Column] = []
        self._rows = self._text_size = 0
        self._surveyed = self._survey(first, blind_cells)
        for column in self._columns:
            column.kind = column.choose_kind(plain_tags)
        self._columns.sort(key=lambda column: 0 if column.kind == TIME else column.source)
        self._choose_titles()
        self._is_settled = True
        self._rows_max = max(1, min(_BATCH_ROWS, _BATCH_BYTES // 8 // (len(self._columns) + 1)))
        self.schema = [(column.title, _FORMATS[column.kind]) for column in self._columns]

    def _add_column(self, column: _Column) -> None:
        if self._is_settled:
            raise InvalidError(f'the column "{column.name}" first occurs after the start of the result: query one '
                               "table at a time")
        self._columns.append(column)
        self._named.setdefault((column.source, column.name), []).append(column)

    def _begin_series(self, series: Series) -> None:
        used: collections.Counter[tuple[int, str]] = collections.Counter()  # Names may repeat.

        def find(source: int, name: str) -> _Column:
            used[source, name] += 1
            if used[source, name] > len(self._named.get((source, name), ())):
                self._add_column(_Column(source, name))
            return self._named[source, name][used[source, name] - 1]

        labels = [(find(_OF_TABLE, "table"), series.name)] if series.name and not self._hides_table else []
        labels += [(find(_OF_TAG, name), value) for name, value in series.tags]
        self._labels = [(column, text.encode()) for column, text in labels if text]
        self._cells = [find(_OF_CELLS, name) for name in series.columns]

    def _survey(self, event: Event, most: float) -> collections.deque[Event]:
        surveyed: collections.deque[Event] = collections.deque()
        cells = 0
        while True:
            surveyed.append(event)
            if isinstance(event, Shape):
                self._columns, self._named, self._hides_table, most = [], {}, not event.has_tables, _SURVEY_CELLS
                if event.has_tables:
                    self._add_column(_Column(_OF_TABLE, "table"))
                for kind, name in event.types:
                    self._add_column(_Column(_OF_TAG if kind == TAG else _OF_CELLS, name, kind))
            elif isinstance(event, Series):
                self._begin_series(event)
            elif isinstance(event, Rows):
                for column, found in zip(self._cells, event.columns):
                    column.survey(found)
                    cells += event.length + _text_size(found) // 8
            if isinstance(event, End) or cells >= most:
                return surveyed
            event = next(self._events)

    def _choose_titles(self) -> None:
        """Data frames need distinct names."""
        taken: set[str] = set()
        repeats: collections.Counter[str] = collections.Counter()
        for column in self._columns:
            titles = (f"{column.name}_{number}" if number else column.name
                      for number in itertools.count(repeats[column.name]))
            column.title = next(title for title in titles if title not in taken)
            taken.add(column.title)
            repeats[column.name] += 1

    def _add_rows(self, rows: Rows) -> None:
        if rows.length > (room := self._rows_max - self._rows):
            self._surveyed.appendleft(rows.part(room, rows.length))
            rows = rows.part(0, room)
        for column, cells in zip(self._cells, rows.columns):
            self._text_size += column.add(self._rows, cells) if cells.kinds else 0
        for column, text in self._labels:
            self._text_size += column.repeat(self._rows, text, rows.length)
        self._rows += rows.length

    def _fill(self) -> int:
        """Return the number of rows for the next batch, which is 0 at the end."""
        while not self._has_ended and self._rows < self._rows_max and self._text_size < _BATCH_BYTES:
            event = self._surveyed.popleft() if self._surveyed else next(self._events)
            if isinstance(event, Series):
                self._begin_series(event)
            elif isinstance(event, Rows):
                self._add_rows(event)
            elif isinstance(event, End):
                self.warnings, self._has_ended = event.warnings, True
        rows, self._rows, self._text_size = self._rows, 0, 0
        return rows

    def read(self, most: float) -> Stored:
        """Up to `most` batches, which share one dictionary for each tag."""
        batches: list[tuple[int, list[Any]]] = []
        while len(batches) < most and (rows := self._fill()):
            batches.append((rows, [column.cut(rows) for column in self._columns]))
        for at, column in enumerate(self._columns):
            if column.kind == TAG:
                dictionary, column.indexes = _strings(list(column.indexes)), _Dictionary()
                for _, buffers in batches:
                    buffers[at][2:] = dictionary
        return Stored(self.schema, batches)


def _text_size(cells: Cells | Packed) -> int:
    return sum(map(len, filter(None, cells.values))) if cells.kinds == {STRING} else 0
