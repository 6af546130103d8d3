"""One pass of an export to Parquet.

The change feed only marks partitions. Each is rewritten from a scan, and the feed's position is committed after the
last file is durable, so a pass that dies is repeated. A row that arrives during a scan is still ahead of the position.

A file may be the last copy of its rows. It loses values only if the site has the history that the export was made
from, and retention cannot be the cause. Memory grows with the number of marked partitions, but not with their rows.
"""
import dataclasses
import json
import os
import re
import secrets
import time
from collections.abc import Callable

from . import _native
from ._client import Client
from ._errors import DeniedError, LimitError, UnavailableError
from ._parquet_file import Counts, Footer, Part, RawColumn, Writer, read_footer
from ._parquet_layout import DAY_NS, HOUR_NS, STRING, TAG, Column, ExportError, Partition, State, digest
from ._parquet_target import STATE, Target

_TIME_MIN, _TIME_MAX = -2**63, 2**63 - 1
_UNKNOWN_SIZE = -1  # The database may have a size limit, so it is treated as if it had one.
_UNITS_NS = {"h": HOUR_NS, "m": 60 * 10**9, "s": 10**9}
_REMEDY = ("The files may hold rows that the site has lost. Export to a new target to keep them, or pass --rebuild "
           "once to make them match the site")


@dataclasses.dataclass
class Report:
    written: int = 0
    removed: int = 0
    values: int = 0
    warnings: list[str] = dataclasses.field(default_factory=list)  # Each is about rows that the files lack.
    notes: list[str] = dataclasses.field(default_factory=list)  # These do not affect the exit code.


def claim(target: Target, wanted: State, rebuild: bool) -> None:
    """Take over a target, and give it a state if it is new. Wrong options do not disturb a running exporter."""
    def load() -> State | None:
        if (data := target.read(STATE)) is None:
            if files := target.files():
                raise ExportError(f"{target.location} has {files[0]} of another export, but no {STATE}: restore that "
                                  "file, or use a new target")
            return None
        state = State.decode(data)
        if (state.database, state.tag, state.only) != (wanted.database, wanted.tag, wanted.only):
            if state.position is None and not target.files():  # Nothing was exported, as after a typo.
                return None
            options = [f"--db {state.database}", *[f"--table {table}" for table in state.only]]
            options += [f"--partition-by {state.tag}"] if state.tag else []
            raise ExportError(f"{target.location} was exported with {' '.join(options)}: use the same options, or a "
                              "new target")
        return state

    load()
    target.take_over()
    state = load()
    if state is None or rebuild:
        target.write(STATE, dataclasses.replace(state or wanted, position=None, is_complete=False).encode())


def _query_retention(client: Client, database: str) -> tuple[int, int] | None:
    """A client that is limited to some databases may not list them, and InfluxQL tells it only the age."""
    owner, _, policy = database.partition("/")
    quoted = owner.replace("\\", "\\\\").replace('"', '\\"')  # ON takes no parameter.
    for name, duration, *_, is_default in client.query(f'SHOW RETENTION POLICIES ON "{quoted}"'):
        if name == policy if policy else is_default:
            parts = re.findall(r"([\d.]+)([a-zµ]+)", duration)
            return sum(int(float(count) * _UNITS_NS.get(unit, 1)) for count, unit in parts), _UNKNOWN_SIZE
    return None


def read_retention(client: Client, database: str) -> tuple[int, int]:
    """Return the limits of age and size. A default policy is listed under the name of its database."""
    try:
        limits = {os.fsdecode(name): (age, size) for name, age, size in client._call(_native.databases)}
        found = limits.get(database) or limits.get(database.rpartition("/")[0])
    except DeniedError:
        found = _query_retention(client, database)
    if found is None:
        raise ExportError(f'database "{database}" does not exist, or this client may not read it: check --db')
    if 0 < found[0] < 2 * DAY_NS:
        raise ExportError(f'database "{database}" keeps rows for less than two days, so a day could expire before its '
                          "file is complete: raise it with `millrace db alter --retention`")
    return found


def read_clock(client: Client) -> int:
    """Return the site's time, which retention follows. A wrong time would remove files, or freeze them for good."""
    clock = json.loads(client._call(_native.status))["clock"]
    now_ns = int(clock["unix_ms"]) * 10**6
    if (clock["retention_waits"] or not clock["trusted"]) and abs(now_ns - time.time_ns()) > HOUR_NS:
        raise UnavailableError("the site is not sure of its time, which differs from this machine's: correct the "
                               "clocks, and see `millrace status`")
    return now_ns


class Pass:
    """Use it once, on a target that is claimed, with a client of its own. After any exception, a new pass is safe."""

    def __init__(self, client: Client, target: Target) -> None:
        target.check_owner()
        self._client, self._target = client, target
        self._saved = target.read(STATE) or b""
        self._state = State.decode(self._saved)
        self._tag = os.fsencode(self._state.tag)
        # A copy of the target must not move the position of the original.
        self._prefix = "parquet-" + digest(os.fsencode(f"{self._state.id} {target.location}"))
        self._report = Report()
        self._kept: set[Partition] = set()  # Retention has forbidden their update.

    def run(self, verify: bool) -> Report:
        is_first = not self._state.is_complete
        self._note_retention()
        feed = self._start_feed() if self._state.position is None else self._resume_feed()
        changed = self._read_feed(feed)
        if is_first and (typos := self._find_typos()) and not self._target.files():
            self._abandon()
            raise ExportError("; ".join(typos))
        self._save_state()
        for partition in sorted(changed):
            self._update(partition, has_news=True)
        if verify or is_first:
            for table in sorted(self._state.tables):
                self._verify(table, changed, compare=not is_first)
            self._add_notes()
        self._target.check_owner()
        if self._commit(feed) and not is_first:
            self._report.warnings.append("retention has removed rows before they were exported: export more often")
        self._state.is_complete = True
        self._save_state()
        return self._report

    def _find_typos(self) -> list[str]:
        tables = self._state.tables
        typos = [f'table "{name}" has no rows: check --table' for name in self._state.only
                 if os.fsencode(name) not in tables]
        if self._tag and tables and all(Column(self._tag, TAG, STRING) not in own.columns for own in tables.values()):
            typos.append(f'no table has the tag "{self._state.tag}": check --partition-by')
        return typos

    def _abandon(self) -> None:
        """Leave a target without files free for other options."""
        position, self._state.position, self._state.tables = self._state.position or "", None, {}
        self._save_state()
        self._client._call(_native.drop_position, position)

    def _add_notes(self) -> None:
        notes = self._report.notes
        notes += self._find_typos()
        if self._kept and self._retention[1] == _UNKNOWN_SIZE:
            notes.append("this client cannot see size limits, so deletes do not reach the files: that takes a reader "
                         "of all databases, and a new target")
        if self._kept:
            notes.append(f"files that keep rows which may have expired or been deleted: {len(self._kept)}")

    def _save_state(self) -> None:
        if (data := self._state.encode()) != self._saved:
            self._target.write(STATE, data)
            self._saved = data

    def _note_retention(self) -> None:
        self._retention = read_retention(self._client, self._state.database)
        if any(self._retention):
            self._state.note_retention(read_clock(self._client), *self._retention)

    # ---- The feed -----------------------------------------------------------------------------------------------

    def _start_feed(self) -> object:
        """Create a position whose name no earlier backup has.

        Two restores of one backup have the same generation, so only the missing name reveals the second.
        """
        names = self._client._call(_native.positions)
        drop = f"millrace tail --db {self._state.database} --drop"
        for name in names:
            if name.startswith(self._prefix):
                try:
                    self._client._call(_native.drop_position, name)
                except DeniedError:
                    self._report.notes.append(f"the target's former position belongs to another client: have that "
                                              f"client or an admin run `{drop} {name}`")
        self._state.position = f"{self._prefix}-{secrets.token_hex(4)}"
        try:
            feed, _, self._state.generation = self._client._call(_native.open_feed, self._state.position)
        except LimitError as error:
            raise ExportError(f"{error}. A deleted target leaves its position behind: run `{drop} NAME` for those "
                              f"that no {STATE} names. The positions are: {', '.join(names)}") from None
        return feed

    def _commit(self, feed: object) -> bool:
        """Return whether retention has overtaken the feed."""
        try:
            return bool(_native.commit(feed))
        except DeniedError as error:
            # Listing takes the same role as a commit, so if that is allowed, the position is not this client's.
            self._client._call(_native.positions)
            raise ExportError(f"another client has exported to this target: use its credentials, or pass --rebuild "
                              f"once to continue as this one. The site says: {error}") from None

    def _resume_feed(self) -> object:
        """Open the position, if the site still has the history that the files were made from.

        Opening creates a missing position, which would hide the loss from the next run, so the list comes first.
        """
        position = self._state.position or ""
        if not position.startswith(self._prefix):
            raise ExportError(f"the target was moved or copied since the last export. {_REMEDY}")
        if position in self._client._call(_native.positions):
            feed, is_new, generation = self._client._call(_native.open_feed, position)
            if generation != self._state.generation:
                raise ExportError(f"the site was restored or recovered since the last export. {_REMEDY}")
            if not is_new:
                return feed
            self._client._call(_native.drop_position, position)
        raise ExportError(f'database "{self._state.database}" has no position "{position}": it was dropped or '
                          f"restored, or its default policy has changed. {_REMEDY}")

    def _read_feed(self, feed: object) -> set[Partition]:
        only = set(map(os.fsencode, self._state.only))
        changed: set[Partition] = set()

        def mark(table: bytes, rows: int, columns: list[RawColumn]) -> None:
            if rows and (not only or table in only):
                part = Part(table, rows, columns)
                counts: dict[Partition, Counts] = {}
                part.count_into(counts, self._tag)
                changed.update(counts)
                self._state.learn(table, part.columns)

        _native.catch_up(feed, mark)
        return changed

    # ---- Files --------------------------------------------------------------------------------------------------

    def _scan(self, table: bytes, on_part: Callable[[Part], None], day: int | None = None, tag: bytes = b"",
              value: bytes = b"") -> None:
        def deliver(_: bytes, rows: int, columns: list[RawColumn]) -> None:
            if rows:
                on_part(Part(table, rows, columns))

        times = (0, 0) if day is None else (max(day * DAY_NS, _TIME_MIN), min((day + 1) * DAY_NS, _TIME_MAX))
        self._client._call(_native.scan, table, tag, value, *times, deliver)

    def _footer(self, path: str, check_rows: bool = False) -> Footer | None:
        """Return None if there is no such file."""
        if (file := self._target.open(path)) is None:
            return None
        with file:
            footer = read_footer(file, check_rows)
        if footer is None:
            raise ExportError(f"{self._target.location}/{path} is corrupt, or another program has written it: move it "
                              "away, and export with --verify")
        return footer

    def _stage(self, partition: Partition) -> Counts:
        """Write a partition to the staged file. If its rows have columns that are newer than the feed, start over."""
        names = self._state.tables[partition.table].columns
        unknown: set[Column] = set()
        counts = {partition: Counts()}
        # A tag value may have a NUL byte, but a condition may not. Such rows are picked from those of the whole day.
        where = () if b"\0" in partition.value else (self._tag, partition.value)

        def add(part: Part) -> None:
            unknown.update(part.columns.keys() - names.keys())
            if not unknown:
                writer.add(part, None if where else part.has_tag(self._tag, partition.value))
                part.count_into(counts, self._tag)

        while True:
            with self._target.stage() as stream:
                writer = Writer(stream, partition, names)
                try:
                    self._scan(partition.table, add, partition.day, *where)
                    writer.finish(counts[partition])
                finally:
                    writer.close()
            if not unknown:
                return counts[partition]
            self._state.learn(partition.table, unknown)
            self._save_state()
            unknown.clear()
            counts[partition].clear()

    def _update(self, partition: Partition, has_news: bool) -> None:
        """Update a file, or report it as kept. With `has_news`, the site has values that it may lack."""
        if partition in self._kept or self._replace(partition):
            return
        self._kept.add(partition)
        if has_news:
            self._report.warnings.append(
                f"{self._state.path(partition)} is kept as it is, because retention may have removed some of its rows "
                "from the site. It may lack later rows: to get those, move it away and export with --verify")

    def _replace(self, partition: Partition) -> bool:
        """Make a partition's file match the site. Returns False if retention forbids that."""
        path = self._state.path(partition)
        old = self._footer(path)
        if old and self._state.must_keep(partition.day, shrinks=False):
            return False
        try:
            counts = self._stage(partition)
            shrinks = bool(old and old.counts - counts)
            if shrinks:  # The cause may have arisen during the scan.
                self._resume_feed()
            if shrinks or old and self._retention[0]:
                self._note_retention()
            if old and self._state.must_keep(partition.day, shrinks):
                return False
            if counts:
                self._target.publish(path)
                self._report.written += 1
                self._report.values += counts.total()
            elif old:
                self._target.remove(path)
                self._report.removed += 1
            return True
        finally:
            self._target.discard()

    def _verify(self, table: bytes, done: set[Partition], compare: bool) -> None:
        """Update the files whose counts differ from the site's, or without `compare`, all that are not done."""
        in_site: dict[Partition, Counts] = {}
        in_files: dict[Partition, Counts] = {}
        if compare:
            self._scan(table, lambda part: part.count_into(in_site, self._tag))
        done_paths = set() if compare else {self._state.path(other) for other in done if other.table == table}
        for path in set(self._target.files(self._state.tables[table].folder)) - done_paths:
            footer = self._footer(path, check_rows=compare)
            if footer and footer.partition.table == table and self._state.path(footer.partition) == path:
                in_files[footer.partition] = footer.counts
        for partition in sorted(in_site.keys() | in_files.keys()):
            if in_site.get(partition) != in_files.get(partition):
                self._update(partition, bool(in_site.get(partition, Counts()) - in_files.get(partition, Counts())))
