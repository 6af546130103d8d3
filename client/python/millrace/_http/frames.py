"""Writes a frame with the guards of client/lib/arrow/arrow_import.c, whose messages these are.

    assign roles --> check timestamps --> check for repeats --> check strings --> write

Batches are checked before any of their rows is written: all at once if they are in memory, and otherwise one at a time.
If the timestamps of each series ascend or descend, no row can repeat another, and that check is skipped.

Memory: one slice of values, the series, and the time and series of each row of the batches that are being checked. For
rows out of order, a key for each row of a frame in memory, and the recent values of a stream.
"""
import array
import fractions
import functools
import itertools
import math
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from .._errors import Error, InvalidError, make
from .._values import BARE_END_NS, likely_unit
from . import arrow, blocks, items, lines
from .arrow import Batch, Field
from .blocks import Block, Values
from .lines import FLOAT, INTEGER, NUMBERS, STRING, UNSIGNED
from .nodes import Nodes
from .query import first_columns, quote
from .sender import BATCH_BYTES
from .writer import Writer

_SLICE_VALUES = 1 << 15
_EXPANSION_MAX = 4  # A node counts names and heads for each row, and so up to this many times BATCH_BYTES.
_FIELDS_MAX = 8192  # Rows are divided if they have more values than a line.
_REMEMBERED_VALUES, _REMEMBERED_ROWS = 1 << 21, 1 << 18  # Of a stream.
_TEXTS_SAMPLED, _HINTS_MAX = 16, 3
_NUMERIC = re.compile(rb"[-+]?[., ]*\d[\d., ]*")
_Key = tuple[bytes, int]


class Target(NamedTuple):
    table: str
    time: str
    tags: tuple[str, ...] | None
    unit_ns: int
    in_memory: bool
    warn: Callable[[str], None]


class _Slice(NamedTuple):
    row: int  # The number of its first row.
    times: Sequence[Any]  # In nanoseconds. It is an array, unless one is None because it is missing or out of range.
    heads: list[bytes]
    series: "array.array[int]"  # The index of each row's head.
    stamps: Callable[[], list[Any]]  # The times as they are in the frame.
    fields: Callable[[], list[Values]]

    def keys(self) -> Iterator[_Key]:
        return zip(map(self.heads.__getitem__, self.series), self.times)


def _bad_column(name: str, why: str) -> InvalidError:
    return InvalidError(f'column "{name}" {why}')


def _at_row(row: int, error: Error) -> Error:
    return make(error.code, f"row {row}: {error}")


def _names_zone(name: str) -> bool:
    """Whether a name such as "Time (CET)" or "Date Time, GMT+01:00" has a zone other than UTC."""
    if utc := re.search("UTC(.*)", name) or re.search("GMT(.*)", name):
        return bool(re.search("[-+]", utc[1]) and re.search("[1-9]", utc[1]))
    return bool(re.search(r"\([A-Z/]{2,}T\)$", name))


def _tag_text(name: str, value: Any) -> str:
    if not isinstance(value, bytes):
        return "" if value is None else str(value).lower()
    try:
        return value.decode()
    except UnicodeDecodeError:
        raise _bad_column(name, "has text that is not UTF-8, which a tag cannot contain") from None


class _Spans(dict[bytes, list[int]]):
    """The first and the last timestamp of each series."""

    def extend(self, head: bytes, time: int) -> bool:
        """Returns whether the time was within the span already."""
        if (span := self.get(head)) is None:
            self[head] = [time, time]
        elif time > span[1]:
            span[1] = time
        elif time < span[0]:
            span[0] = time
        else:
            return True
        return False

    def extend_all(self, part: _Slice) -> bool:
        """As extend() for each row, up to the first one that is within its span."""
        spans: list[Any] = list(map(self.get, part.heads))
        for series, time in zip(part.series, part.times):
            if time is None:
                continue
            if (span := spans[series]) and time > span[1]:
                span[1] = time
            elif self.extend(part.heads[series], time):
                return True
            else:
                spans[series] = self[part.heads[series]]
        return False


class _Import:
    def __init__(self, nodes: Nodes, writer: Writer, target: Target) -> None:
        self.taken = 0
        self._nodes, self._writer, self._target = nodes, writer, target
        self._columns: list[Field] = []
        self._time = 0
        self._tags: list[int] = []
        self._fields: list[int] = []
        self._heads: dict[tuple[Any, ...], bytes] = {}
        self._spans, self._dropped = _Spans(), _Spans()
        self._seen: dict[_Key, tuple[Any, Any]] = {}  # The values of a series and time, and the row of each.
        self._packed: Batch | None = None
        self._packers: list[Callable[[int, int], Values]] = []  # Those of that batch.
        self._warned: set[str] = set()
        self._sampled: dict[int, list[bytes]] = {}

    def _warn(self, topic: str, text: str) -> None:
        if topic not in self._warned:
            self._warned.add(topic)
            self._target.warn(text)

    # ---- Columns ----------------------------------------------------------------------------------------------------

    def _default_tags(self) -> list[str]:
        """The dictionaries, and the columns that the table has only as tags."""
        table, columns = quote(self._target.table), self._columns
        tags = [column.name for column in columns if column.index_format]
        names = {column.name for column in columns if column.kind != FLOAT} - {self._target.time, *tags}
        try:
            listed = {row[0] for row in first_columns(self._nodes, f"SHOW TAG KEYS FROM {table}")} if names else set()
        except Error as error:
            raise make(error.code, f"cannot read the tag keys of the table: {error}; specify the tags") from None
        return tags + [name for name in sorted(names & listed)
                       if not first_columns(self._nodes, f"SELECT {quote(name)}::field FROM {table} LIMIT 1")]

    def _check_time_column(self, time: Field) -> None:
        if not time.unit_ns and time.format != "l" and not (time.kind in NUMBERS and self._target.unit_ns):
            remedy = ("; other numbers need a precision" if time.kind in NUMBERS else
                      "; parse its strings first" if time.kind == STRING else "")
            raise _bad_column(time.name, f"must be a timestamp, or int64 nanoseconds since 1970{remedy}")

    def assign_roles(self, columns: list[Field]) -> None:
        target, names = self._target, [column.name for column in columns]
        self._columns = columns
        lines.name(target.table, "table")
        if len(names) > 1 + lines.TAGS_MAX + _FIELDS_MAX:
            raise make("limit", f"the columns exceed the limit of {_FIELDS_MAX} fields")
        if len(set(names)) < len(names):
            twice = [name for at, name in enumerate(names) if name in names[:at]]
            raise _bad_column(twice[0], "occurs twice")
        if target.time not in names:
            raise _bad_column(target.time, "is missing: name the column that has the timestamps")
        tags = self._default_tags() if target.tags is None else target.tags
        if missing := [name for name in tags if name not in names]:
            raise _bad_column(missing[0], "is named as a tag, but is missing")
        self._time = names.index(target.time)
        for at, column in enumerate(columns):
            if at == self._time:
                self._check_time_column(column)
            elif column.unit_ns:
                raise _bad_column(column.name, "is a second timestamp: cast it to an integer, or drop it")
            elif column.name in tags and column.kind == FLOAT:
                raise _bad_column(column.name, "has floats, which cannot be a tag: cast it to strings")
            else:
                (self._tags if column.name in tags else self._fields).append(at)
        for role, places, most in ("tags", self._tags, lines.TAGS_MAX), ("fields", self._fields, _FIELDS_MAX):
            if len(places) > most:
                raise make("limit", f"the columns exceed the limit of {most} {role}")
        if not self._fields:
            raise InvalidError("there is no field: all columns are tags or the time")
        if columns[self._time].format.endswith(":") and _names_zone(target.time):
            raise _bad_column(target.time, "names a time zone, but its timestamps have none and would be read as UTC: "
                                           "give them their zone")

    # ---- Slices -----------------------------------------------------------------------------------------------------

    def _times(self, stamps: list[Any]) -> Sequence[Any]:
        column = self._columns[self._time]
        unit, times = column.unit_ns or self._target.unit_ns or 1, stamps
        if column.kind == FLOAT:  # The digits of 1767600000.123 count, not its binary value.
            times = [None if stamp is None or math.isinf(stamp) else round(fractions.Fraction(repr(stamp)) * unit)
                     for stamp in stamps]
        elif unit != 1:
            times = [stamp and stamp * unit for stamp in stamps]
        try:
            return array.array("q", times)
        except (TypeError, OverflowError):
            return [time if time is not None and -2**63 <= time < 2**63 else None for time in times]

    def _head(self, values: tuple[Any, ...], row: int) -> bytes:
        names = [self._columns[at].name for at in self._tags]
        try:
            tags = [(name, text) for name, value in zip(names, values) if (text := _tag_text(name, value))]
            return self._heads.setdefault(values, lines.head(self._target.table, tags))
        except Error as error:
            raise _at_row(row, error) from None

    def _values(self, batch: Batch, start: int, count: int) -> list[Values]:
        if self._packed is not batch:  # A packer holds the entries of a dictionary, so only one batch has them.
            self._packed, self._packers = batch, [arrow.packer(self._columns[at], batch, at) for at in self._fields
                                                  if self._columns[at].kind]
        return [pack(start, count) for pack in self._packers]

    def _slices(self, batch: Batch, row: int) -> Iterator[_Slice]:
        step, columns = min(max(16, _SLICE_VALUES // len(self._columns)), items.ROWS_MAX), self._columns
        stamps, *tags = (arrow.reader(columns[at], batch, at) for at in (self._time, *self._tags))
        for start in range(0, batch.rows, step):
            count = min(step, batch.rows - start)
            distinct, series = blocks.dictionary(zip(*(read(start, count) for read in tags)) if tags else [()] * count)
            heads: list[Any] = list(map(self._heads.get, distinct))
            at = 0
            for number in range(len(heads)) if None in heads else ():
                at = series.index(number, at)
                heads[number] = heads[number] or self._head(distinct[number], row + start + at)
            yield _Slice(row + start, self._times(stamps(start, count)), heads, series,
                         functools.partial(stamps, start, count), functools.partial(self._values, batch, start, count))

    # ---- Guards -----------------------------------------------------------------------------------------------------

    def _check_unit(self, part: _Slice) -> None:
        """pandas.to_datetime() takes numbers as nanoseconds too. Of such timestamps only the first is checked, because
        relative times that begin at 0 pass through the suspicious ranges."""
        column = self._columns[self._time]
        if self._target.unit_ns or column.unit_ns > 1:
            return
        times = part.times if not column.unit_ns else part.times[:1] if part.row == 0 else []
        for row, time in enumerate(times, part.row):
            if time and time < BARE_END_NS and (unit := likely_unit(time)):
                remedy = (f"convert the numbers to timestamps with their unit, probably {unit}, or specify" if
                          column.unit_ns else f"specify the precision {unit}, or")
                raise InvalidError(f'row {row}: column "{column.name}": timestamp {time} ns is in 1970: {remedy} the '
                                   "precision ns to store it in 1970")

    def _report_repeat(self, row: int, earlier: int) -> None:
        fields = [self._columns[at] for at in self._fields]
        strings, signed, unsigned = ([f'"{field.name}"' for field in fields if field.kind == kind]
                                     for kind in (STRING, INTEGER, UNSIGNED))
        likely = (strings or signed or unsigned)[:_HINTS_MAX]
        raise InvalidError(f"row {row}: it has the same timestamp as row {earlier} and would overwrite it: specify the "
                           f"tags that distinguish rows{', such as ' if likely else ''}{', '.join(likely)}, or "
                           "drop one of the two")

    def _check_repeats(self, part: _Slice, twice: set[_Key] | None) -> None:
        """Only the keys in `twice` can repeat. For a stream it is None, and values are forgotten in time."""
        keys = list(part.keys())
        if twice is not None and twice.isdisjoint(keys):
            return
        columns = [[(hash(value) if field.kind == STRING else value) if has else None
                    for value, has in zip(field.cells(), field.present)] for field in part.fields()]
        if not columns:
            return
        if twice is None and len(self._seen) >= min(_REMEMBERED_ROWS, _REMEMBERED_VALUES // len(columns)):
            self._seen, self._dropped = {}, _Spans({head: span.copy() for head, span in self._spans.items()})
        for row, key, values in zip(itertools.count(part.row), keys, zip(*columns)):
            if key[1] is None or (twice is not None and key not in twice):
                continue
            if (known := self._seen.get(key)) is None:
                self._seen[key] = values, itertools.repeat(row)
                if twice is None and self._spans.extend(*key) and (span := self._dropped.get(key[0])):
                    if span[0] <= key[1] <= span[1]:
                        raise InvalidError(f"row {row}: it is out of time order, and the stream is too long to check "
                                           "whether such rows overwrite earlier ones: sort it by time, or load it "
                                           "into memory")
                continue
            for value, old, earlier in zip(values, *known):
                if value is not None and old is not None and value != old:
                    return self._report_repeat(row, earlier)
            merged = [(old, earlier) if value is None else (value, row) for value, old, earlier in zip(values, *known)]
            self._seen[key] = [value for value, _ in merged], [earlier for _, earlier in merged]

    def _keys_that_repeat(self, parts: list[_Slice]) -> set[_Key]:
        """Hashes take less memory than keys. If two are equal by chance, one more key is checked."""
        hashes: set[int] = set()
        twice: set[_Key] = set()
        for part in parts:
            for key in part.keys():
                if hash(key) in hashes:
                    twice.add(key)
                hashes.add(hash(key))
        return twice

    def _check_texts(self, batch: Batch) -> None:
        """A CSV reader yields strings for a column with decimal commas, or with one word among numbers."""
        for at in self._fields:
            column, texts = self._columns[at], self._sampled.setdefault(at, [])
            if column.kind != STRING or len(texts) >= _TEXTS_SAMPLED:
                continue
            read = arrow.reader(column, batch, at)
            found = (text for start in range(0, batch.rows, 1024) for text in read(start, min(1024, batch.rows - start))
                     if text is not None)
            texts += itertools.islice(found, _TEXTS_SAMPLED - len(texts))
            if texts and 2 * sum(bool(_NUMERIC.fullmatch(text)) for text in texts) >= len(texts):
                self._warn(f"text {at}", f'column "{column.name}" is stored as strings, not numbers: cast it, or '
                                         "specify it as a tag")
            elif texts and self._target.tags is None:
                self._warn(f"text {at}", f'column "{column.name}" is stored as a string field: specify it as a tag if '
                                         "it identifies a device, or specify the tags without it")

    def check(self, batches: list[Batch], row: int) -> list[_Slice]:
        in_memory, parts = self._target.in_memory, []
        may_repeat = not in_memory
        for batch in batches:
            for part in self._slices(batch, row):
                self._check_unit(part)
                may_repeat = may_repeat or self._spans.extend_all(part)
                parts.append(part)
            row += batch.rows
        if may_repeat:
            twice = self._keys_that_repeat(parts) if in_memory else None
            for part in parts:
                self._check_repeats(part, twice)
        for batch in batches:
            self._check_texts(batch)
        return parts

    # ---- Writing ----------------------------------------------------------------------------------------------------

    def _first_unusual(self, part: _Slice, fields: list[Values], start: int) -> int:
        """The first row from `start` on that needs the site or is an error, or else the number of rows."""
        types, end = self._writer.types(self._target.table), len(part.times)
        for field in fields:
            if (kind := types.get(field.name)) is None:
                end = at if (at := field.present.find(1, start, end)) >= 0 else end
            elif kind != field.kind:
                cells = field.cells()
                end = next((at for at in range(start, end)
                            if field.present[at] and lines.convert(cells[at], field.kind, kind) is None), end)
        if isinstance(part.times, list):
            has_values = blocks.rows_with_values(fields, len(part.times))
            end = next((at for at in range(start, end) if has_values[at] and part.times[at] is None), end)
        return end

    def _queue(self, part: _Slice, fields: list[Values], start: int, end: int, row_size: int) -> None:
        heads, series, times = part.heads, part.series, part.times[start:end]
        if end - start < len(series):
            heads, series = blocks.dictionary(map(heads.__getitem__, series[start:end]))
            fields = [field.cut(start, end) for field in fields if field.present.find(1, start, end) >= 0]
        block = Block(heads, series, times if isinstance(times, array.array) else
                      array.array("q", [time or 0 for time in times]), fields)
        rows = blocks.rows_with_values(fields, end - start).count(1)
        if block.is_worth_encoding():
            self._writer.sender.add_block(block, rows, max(block.size(), (end - start) * row_size // _EXPANSION_MAX))
        elif rows:
            self._writer.sender.add(block.lines())
        self.taken += rows

    def _write_alone(self, part: _Slice, fields: list[Values], at: int) -> None:
        try:
            if part.times[at] is None:
                raise _bad_column(self._target.time, "has no timestamp" if part.stamps()[at] is None else
                                  "is outside the years 1678 to 2261")
            row = [(field.name, field.kind, field.cut(at, at + 1).cells()[0]) for field in fields if field.present[at]]
            for first in range(0, len(row), lines.FIELDS_MAX):
                self._writer.write_row(self._target.table, part.heads[part.series[at]],
                                       row[first:first + lines.FIELDS_MAX], part.times[at])
        except Error as error:
            raise _at_row(part.row + at, error) from None
        self.taken += 1

    def write(self, parts: Iterable[_Slice]) -> None:
        for part in parts:
            fields = [field for field in part.fields() if 1 in field.present]
            row_size = max(map(len, part.heads)) + sum(field.size_max() for field in fields)
            start, step = 0, max(1, BATCH_BYTES // row_size)
            while start < len(part.times):
                end = self._first_unusual(part, fields, start)
                for first in range(start, end, step):
                    self._queue(part, fields, first, min(first + step, end), row_size)
                if end < len(part.times):
                    self._write_alone(part, fields, end)
                start = end + 1


def write(nodes: Nodes, writer: Writer, target: Target, source: arrow.Source) -> int:
    """Queue the rows, and return their number."""
    job, row = _Import(nodes, writer, target), 0
    try:
        job.assign_roles(next(source))
        batch = next(source)
        while batch:
            batches = [batch, *itertools.takewhile(bool, source)] if target.in_memory else [batch]
            job.write(job.check(batches, row))
            row += batch.rows
            batch = None if target.in_memory else source.send(True)
    except Error as error:
        error.rows_taken = job.taken
        raise
    return job.taken
