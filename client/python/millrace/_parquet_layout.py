"""The names in an export to Parquet, and the state that keeps them stable. This module does not need pyarrow.

Names and tag values are the site's bytes. A partition's folder depends only on the state, and each file in it gets a
name that is never used again. Once a table or a column has a name in the export, it keeps it, and no other gets one
that differs only in case.
"""
import dataclasses
import datetime
import functools
import hashlib
import json
import os
import re
import secrets
import time
import unicodedata
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

HOUR_NS = 3600 * 10**9
DAY_NS = 24 * HOUR_NS
TIME_MIN, TIME_MAX = -2**63, 2**63 - 2
TIME, TAG, FIELD = 1, 2, 3  # As in enum millrace_kind.
FLOAT, INTEGER, UNSIGNED, BOOLEAN, STRING = 1, 2, 3, 4, 5  # As in enum millrace_type.
# A hash of the table and the tag value, the first and the last second of the rows, and a random number. Format 1 has
# only the hash.
FILE_NAME = re.compile(r"millrace-([0-9a-f]{16})(?:-([0-9]{6})-([0-9]{6})-[0-9a-f]{16})?\.parquet")

_FORMAT = 2  # An exporter that knows only format 1 would write rows a second time, so it must refuse the target.
_EPOCH = datetime.date(1970, 1, 1)
_NULL_FOLDER = "__HIVE_DEFAULT_PARTITION__"
_NAME_BYTES = 180  # File systems allow 255, which must also hold a key or a suffix.
_OWN_COLUMNS = ("time", "time_ns", "date")
# Readers take these folder values for numbers, dates or nulls, unless a character is escaped.
_NOT_TEXT = re.compile(rf"[-+\d]|(null|nan|inf|infinity|epoch|{_NULL_FOLDER})\Z", re.IGNORECASE | re.ASCII)


class ExportError(Exception):
    """The export cannot continue until someone acts. The message says how."""

    exit_code = 1


class Span(NamedTuple):
    """Times in nanoseconds. Both ends are included."""

    first: int
    last: int

    def overlaps(self, other: "Span") -> bool:
        return self.first <= other.last and other.first <= self.last

    def cover(self, other: "Span") -> "Span":
        return Span(min(self.first, other.first), max(self.last, other.last))

    def without(self, holes: Iterable["Span"]) -> Iterator["Span"]:
        first = self.first
        for hole in sorted(filter(self.overlaps, holes)):
            if first < hole.first:
                yield Span(first, hole.first - 1)
            first = max(first, hole.last + 1)
        if first <= self.last:
            yield Span(first, self.last)


class Partition(NamedTuple):
    """The rows of one folder. `value` is empty if they lack the partition tag, and `day` counts from 1970."""

    table: bytes
    value: bytes
    day: int

    @property
    def span(self) -> Span:
        return Span(max(self.day * DAY_NS, TIME_MIN), min((self.day + 1) * DAY_NS - 1, TIME_MAX))

    @property
    def _hash(self) -> str:
        """It keeps files apart whose folders coincide, as on a file system that ignores case."""
        return digest(self.table + b"\0" + self.value)

    def new_name(self, span: Span) -> str:
        first, last = (time.strftime("%H%M%S", time.gmtime(end % DAY_NS // 10**9)) for end in span)
        return f"millrace-{self._hash}-{first}-{last}-{secrets.token_hex(8)}.parquet"

    def span_of(self, path: str) -> Span | None:
        """Return the times that a file in this partition's folder may have, or None if it is not this partition's."""
        match = FILE_NAME.fullmatch(path.rpartition("/")[2])
        return _span_in_name(self.day, match) if match and match[1] == self._hash else None


def _span_in_name(day: int, name: re.Match[str]) -> Span:
    first, last = (day * DAY_NS + (int(text[:2]) * 3600 + int(text[2:4]) * 60 + int(text[4:])) * 10**9
                   for text in (name[2] or "000000", name[3] or "235959"))
    return Span(max(first, TIME_MIN), min(last + 10**9 - 1, TIME_MAX))


def day_of_folder(folder: str) -> int | None:
    """Return None if it is not named like the folder of a partition."""
    try:
        return (datetime.date.fromisoformat(folder.rpartition("/date=")[2]) - _EPOCH).days
    except ValueError:
        return None


def times_in_path(path: str) -> tuple[int, Span] | None:
    """Return the day of a file and the times that it may have, or None if its path is not that of an export."""
    folder, _, name = path.rpartition("/")
    day, match = day_of_folder(folder), FILE_NAME.fullmatch(name)
    return (day, _span_in_name(day, match)) if match and day is not None else None


class Column(NamedTuple):
    """A tag or a field. A field that returns with another type, after its table was dropped, is another column."""

    name: bytes
    kind: int
    type: int


def to_text(raw: bytes) -> str:
    """A text that is not UTF-8 is Latin-1 as a whole. Paths and merges of existing exports depend on that."""
    try:
        return raw.decode()
    except UnicodeDecodeError:
        return raw.decode("latin-1")


def to_json_text(raw: bytes) -> str:
    """Decode without loss, for JSON."""
    return raw.decode(errors="surrogateescape")


def from_json_text(text: str) -> bytes:
    return text.encode(errors="surrogateescape")


def escape(text: str, *, first: bool = False) -> str:
    """Return one folder name, with the first character escaped on request.

    Only ASCII is escaped, because Hive decodes each %XX as a character, but Arrow and DuckDB as a byte of UTF-8. Text
    that is too long is cut, and ends with a hash.
    """
    def is_plain(at: int, char: str) -> bool:
        return not char.isascii() or not (first and at == 0) and (
            char.isalnum() or char in "-_" or char == "." and 0 < at < len(text) - 1)

    name = "".join(char if is_plain(at, char) else f"%{ord(char):02X}" for at, char in enumerate(text))
    if len(name.encode()) <= _NAME_BYTES:
        return name
    start = re.sub(r"%.?\Z", "", name.encode()[:_NAME_BYTES - 17].decode(errors="ignore"))
    return f"{start}~{digest(text.encode())}"


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:16]


@functools.cache  # All names of a table are folded whenever it gains a column.
def _fold(name: str) -> str:
    return unicodedata.normalize("NFD", name.upper().casefold())


def _unused(name: str, folded: set[str], suffix: Callable[[int], str]) -> str:
    """Return a name whose folded form is not in the set, and add that form."""
    candidate, attempt = name, 0
    while _fold(candidate) in folded:
        attempt += 1
        candidate = name + suffix(attempt)
    folded.add(_fold(candidate))
    return candidate


@dataclasses.dataclass
class Table:
    folder: str
    columns: dict[Column, str] = dataclasses.field(default_factory=dict)
    # It lacked the partition tag at first, so it has no folders for it. That is final: readers reject mixed depths.
    is_flat: bool = False
    kept_before: int = TIME_MIN  # Older rows may have been pruned in the site.


@dataclasses.dataclass
class State:
    """What a target remembers. It must be saved before a file uses one of its names."""

    database: str
    tag: str  # The partition tag, or empty.
    only: list[str]  # The tables to export, or empty for all.
    id: str = dataclasses.field(default_factory=lambda: secrets.token_hex(16))
    position: str | None = None  # The feed's. It is None before the first pass, and after --rebuild.
    generation: int = 0  # The site's, when that position was created.
    is_complete: bool = False  # Whether a pass has committed that position.
    must_match: bool = False  # --rebuild was given for a site with another history, and no pass has completed since.
    has_nan_markers: bool = False  # Files of format 1 may still have staleness markers as NaN.
    expired_day: int | None = None  # Retention by age has reached this day and all before it.
    size_limited_day: int | None = None  # The last day on which the database had a size limit.
    tables: dict[bytes, Table] = dataclasses.field(default_factory=dict)
    uncompacted: set[Partition] = dataclasses.field(default_factory=set)  # These may have many small files.

    @property
    def key(self) -> str:
        """The partition tag's name in paths. Not all readers decode escapes there."""
        is_plain = re.fullmatch(r"[A-Za-z]\w{0,63}", self.tag, re.ASCII) and self.tag.lower() not in _OWN_COLUMNS
        return self.tag if is_plain else "tag"

    def learn(self, table: bytes, columns: Iterable[Column]) -> None:
        """Give names to a table and to columns that have none yet."""
        if table not in self.tables:
            text = to_text(table)
            folder = escape(text, first=text.startswith("_"))  # Readers skip folders that start with an underscore.
            taken = {_fold(other.folder) for other in self.tables.values()}
            self.tables[table] = Table(_unused(folder, taken, lambda attempt: f"~{attempt + 1}"))
        names = self.tables[table].columns
        reserved = [*_OWN_COLUMNS, self.key] if self.tag else _OWN_COLUMNS
        # As in InfluxQL, a name refers to the field rather than the tag.
        new = sorted((column for column in set(columns) if column not in names), key=lambda own: (-own.kind, own))
        taken = set(map(_fold, [*reserved, *names.values()])) if new else set()
        for column in new:
            kind = "_tag" if column.kind == TAG else "_field"
            names[column] = _unused(to_text(column.name), taken,
                                    lambda attempt: kind if attempt == 1 else f"{kind}{attempt}")

    def tag_of(self, table: bytes) -> bytes:
        """Return the tag that divides a table into partitions, which may be empty."""
        return b"" if table in self.tables and self.tables[table].is_flat else os.fsencode(self.tag)

    def folder(self, partition: Partition) -> str:
        parts = [self.tables[partition.table].folder]
        if self.tag_of(partition.table):
            text = to_text(partition.value)
            parts.append(f"{self.key}={escape(text, first=bool(_NOT_TEXT.match(text))) or _NULL_FOLDER}")
        parts.append(f"date={_EPOCH + datetime.timedelta(partition.day)}")
        return "/".join(parts)

    def note_retention(self, now_ns: int, retention_ns: int, retention_bytes: int) -> None:
        """Both days only advance, because a longer retention does not bring rows back.

        The clocks of nodes differ, so a day counts as reached an hour early.
        """
        if retention_ns:
            day = (now_ns + HOUR_NS - retention_ns) // DAY_NS
            self.expired_day = day if self.expired_day is None else max(day, self.expired_day)
        if retention_bytes:
            self.size_limited_day = max(now_ns // DAY_NS, self.size_limited_day or 0)

    def must_keep(self, day: int) -> bool:
        """Whether a day's files may hold rows that retention has removed from the site."""
        return any(last is not None and day <= last for last in (self.expired_day, self.size_limited_day))

    def encode(self) -> bytes:
        tables = {to_json_text(name): {
            "folder": table.folder, "is_flat": table.is_flat, "kept_before": table.kept_before,
            "columns": {text: [to_json_text(raw), kind, type_] for (raw, kind, type_), text in table.columns.items()}}
            for name, table in self.tables.items()}
        days = [[to_json_text(table), to_json_text(value), day] for table, value, day in sorted(self.uncompacted)]
        return json.dumps({"format": _FORMAT, **vars(self), "tables": tables, "uncompacted": days}).encode() + b"\n"

    @classmethod
    def decode(cls, data: bytes) -> "State":
        try:
            members = json.loads(data)
            version = members.pop("format")
            if version not in (1, _FORMAT):
                raise ExportError("the target was written by a later release: upgrade this package")
            members["tables"] = {from_json_text(name): Table(table["folder"], {
                Column(from_json_text(raw), kind, type_): text
                for text, (raw, kind, type_) in table["columns"].items()},
                table.get("is_flat", False), int(table.get("kept_before", TIME_MIN)))
                for name, table in members["tables"].items()}
            members["uncompacted"] = {Partition(from_json_text(table), from_json_text(value), day)
                                      for table, value, day in members.get("uncompacted", [])}
            members.setdefault("has_nan_markers", version == 1)
            state = cls(**members)
            if any("/" in table.folder or table.folder[:1] in "._" for table in state.tables.values()):
                raise ValueError("a table's folder is not valid")
            return state
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise ExportError(f"_millrace/state.json is corrupt ({error}): restore it, or use a new target") from None
