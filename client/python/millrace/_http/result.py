"""One result, from the events of its decoder to batches in Arrow's layout.

    result = { Shape }, { Series, { Rows } }, End

A result has one schema, which follows from its announced shape and a survey of its first rows. The rules are those of
client/lib/arrow/arrow_shape.c.

Memory: the surveyed rows, and one batch.
"""
import array
import collections
import dataclasses
import itertools
from collections.abc import Iterator
from typing import Any, NamedTuple

from .._columns import bitmap
from .._errors import InvalidError, make

# These numbers are those of the protocol.
FLOAT, INTEGER, UNSIGNED, BOOLEAN, STRING, TIME, TAG, TAG_COLUMN = 1, 2, 3, 4, 5, 15, 17, 23
NUMBERS = {FLOAT, INTEGER, UNSIGNED}

_FORMATS = {FLOAT: "g", INTEGER: "l", UNSIGNED: "L", BOOLEAN: "b", STRING: "u", TIME: "tsn:UTC", TAG: "i"}
_LETTERS = {FLOAT: "d", INTEGER: "q", UNSIGNED: "Q", TIME: "q"}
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


class Rows(NamedTuple):
    columns: list[Cells]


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


def _strings(values: list[Any]) -> tuple[memoryview, memoryview]:
    texts = [value.encode() if value else b"" for value in values]
    offsets = array.array("i", itertools.accumulate(map(len, texts), initial=0))
    return memoryview(offsets).cast("B"), memoryview(b"".join(texts))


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
    values: list[Any] = dataclasses.field(default_factory=list)  # Those that are not in a batch yet.

    def survey(self, cells: Cells) -> None:
        self.kinds |= cells.kinds
        if cells.kinds & {INTEGER, UNSIGNED}:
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

    def add(self, cells: Cells) -> None:
        fitting = {STRING, TAG_COLUMN} if self.is_tag or self.kind == STRING else {self.kind}
        if self.kind in NUMBERS:
            fitting |= {INTEGER, UNSIGNED}
        if not cells.kinds <= fitting and any(value is not None for value in cells.values):
            raise self.misfit()
        self.values += [value or None for value in cells.values] if self.is_tag else cells.values

    def cut(self, rows: int, entries: dict[str, int]) -> list[Any]:
        """Take the first rows as buffers. The new values of a tag are added to `entries`."""
        values, self.values = self.values[:rows], self.values[rows:]
        valid = bitmap([value is not None for value in values]) if None in values else None
        if self.kind == STRING:
            return [valid, None, *_strings(values)]
        if self.kind == BOOLEAN:
            return [valid, bitmap([bool(value) for value in values]), None, None]
        if self.kind == TAG:
            values = [0 if value is None else entries.setdefault(value, len(entries)) for value in values]
        elif valid:
            values = [0 if value is None else value for value in values]
        try:
            return [valid, memoryview(array.array(_LETTERS.get(self.kind, "i"), values)).cast("B"), None, None]
        except OverflowError:
            raise self.misfit() from None


class Reading:
    """Reads events up to the End of the result that begins with `first`. Without a shape, it surveys `blind_cells`."""

    def __init__(self, first: Event, events: Iterator[Event], plain_tags: bool, blind_cells: float) -> None:
        self.warnings: list[str] = []
        self._events = events
        self._columns: list[_Column] = []
        self._named: dict[tuple[int, str], list[_Column]] = {}
        self._hides_table = self._is_settled = self._has_ended = False
        self._labels: list[tuple[_Column, str]] = []  # The table and the tags of the current series.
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

        self._labels = [(find(_OF_TABLE, "table"), series.name)] if series.name and not self._hides_table else []
        self._labels += [(find(_OF_TAG, name), value) for name, value in series.tags]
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
                    cells += len(found.values) + _text_size(found) // 8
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
        count = len(rows.columns[0].values)
        for column, cells in zip(self._cells, rows.columns):
            column.add(cells)
            self._text_size += _text_size(cells) if column.kind == STRING else 0
        for column, text in self._labels:
            column.values += [text or None] * count
            self._text_size += count * len(text) if column.kind == STRING else 0
        self._rows += count
        for column in self._columns:
            column.values += [None] * (self._rows - len(column.values))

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
        rows = min(self._rows, self._rows_max)
        self._rows, self._text_size = self._rows - rows, 0
        return rows

    def read(self, most: float) -> Stored:
        """Up to `most` batches, which share one dictionary for each tag."""
        entries: list[dict[str, int]] = [{} for _ in self._columns]
        batches: list[tuple[int, list[Any]]] = []
        while len(batches) < most and (rows := self._fill()):
            batches.append((rows, [column.cut(rows, own) for column, own in zip(self._columns, entries)]))
        for at, column in enumerate(self._columns):
            if column.kind == TAG:
                dictionary = _strings(list(entries[at]))
                for _, buffers in batches:
                    buffers[at][2:] = dictionary
        return Stored(self.schema, batches)


def _text_size(cells: Cells) -> int:
    return sum(map(len, filter(None, cells.values))) if cells.kinds == {STRING} else 0
