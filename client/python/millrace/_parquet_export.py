"""One pass of an export to Parquet.

The change feed only marks times. Their rows are scanned and merged into the files, and the feed's position is committed
after the last file is durable, so a pass that dies is repeated. A row that arrives during a scan is still ahead of the
position.

A file may be the last copy of its rows. They are removed only by --verify, or by --rebuild for a site with another
history, and never if retention or pruning can be the cause. Memory grows with the number of marked hours, but not with
their rows.
"""
import collections
import dataclasses
import json
import os
import re
import secrets
import time
from collections.abc import Callable

from . import _native
from ._client import Client
from ._errors import DeniedError, Error, LimitError, NotFoundError, UnavailableError
from ._parquet_archive import Archive
from ._parquet_file import Counts, Part, RawColumn
from ._parquet_layout import (DAY_NS, FLOAT, HOUR_NS, STRING, TAG, Column, ExportError, Partition, Span, State, digest,
                              to_text)
from ._parquet_pruning import Pruning
from ._parquet_target import COMMIT, STATE, Target

_REFUSED_LOGINS = "_audit/refusals", "_millrace_audit/refusals"
_UNKNOWN_SIZE = -1  # The database may have a size limit, so it is treated as if it had one.
_UNITS_NS = {"h": HOUR_NS, "m": 60 * 10**9, "s": 10**9}


@dataclasses.dataclass
class Report:
    written: int = 0
    removed: int = 0
    values: int = 0
    warnings: list[str] = dataclasses.field(default_factory=list)  # Each is about rows that the files lack.
    notes: list[str] = dataclasses.field(default_factory=list)  # These do not affect the exit code.
    failures: dict[bytes, str] = dataclasses.field(default_factory=dict)  # The tables that could not be exported.


class _LostHistory(ExportError):
    def __init__(self, cause: str) -> None:
        super().__init__(f"{cause}. The files may hold rows that the site has lost. Export to a new target to keep "
                         "them, or pass --rebuild once to erase the rows that the site lacks, except those that may "
                         "have expired or been pruned")


def _committed_version(target: Target, position: str) -> int:
    """Return the version that the position had after its last commit, or 0 if that is unknown."""
    try:
        return int(json.loads(target.read(COMMIT) or b"{}").get(position, 0))
    except (ValueError, TypeError, AttributeError) as error:
        raise ExportError(f"{COMMIT} is corrupt ({error}): restore it, or remove it if the site was not rolled back "
                          "since the last export") from None


def _open_position(client: Client, target: Target, state: State) -> object:
    """Return the feed, if the site still has the history that the files were made from.

    Opening creates a missing position, which would hide the loss from the next run, so the list comes first.
    """
    position = state.position or ""
    if position in client._call(_native.positions):
        feed, is_new, generation = client._call(_native.open_feed, position)
        if not is_new:
            if generation != state.generation:
                raise _LostHistory("the site was restored or recovered since the last export")
            if _native.feed_state(feed)[0] < _committed_version(target, position):
                raise _LostHistory("the site's disks were rolled back to a time before the last export")
            return feed
        client._call(_native.drop_position, position)
    raise _LostHistory(f'database "{state.database}" has no position "{position}": it was dropped or restored, or its '
                       "default policy has changed")


def _note_pruning(client: Client, target: Target, feed: object) -> State:
    """Return the state with what only this feed can tell. A new one delivers late rows like all others."""
    archive = Archive(client, target, lambda: None)
    pruning = Pruning(archive)
    pruning.read_feed(feed)
    for table in sorted(pruning.written):
        pruning.advance(table)
    return archive.state


def claim(client: Client, target: Target, wanted: State, rebuild: bool) -> None:
    """Take over a target, and give it a state of this format. Wrong options do not disturb a running exporter."""
    def load() -> State | None:
        if (data := target.read(STATE)) is None:
            if files := target.files():
                raise ExportError(f"{target.location} has {files[0].path} of another export, but no {STATE}: restore "
                                  "that file, or use a new target")
            return None
        state = State.decode(data)
        owner, _, policy = wanted.database.rpartition("/")
        if state.database == owner and _list_policies(client, owner).get(policy):
            state.database = wanted.database  # The same policy, by its own name.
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
    state = load() or dataclasses.replace(wanted)
    if rebuild and state.position is not None:
        try:
            feed = _open_position(client, target, state)
        except _LostHistory:
            state.must_match = True
        else:
            if state.is_complete:
                state = _note_pruning(client, target, feed)
        state.position, state.is_complete = None, False
    if (data := state.encode()) != target.read(STATE):
        target.write(STATE, data)


def _quote(name: str) -> str:
    """ON and a policy in FROM take no parameter."""
    return '"' + name.replace("\\", "\\\\").replace('"', '\\"') + '"'


def _list_policies(client: Client, database: str) -> dict[str, bool]:
    """Return whether each policy is the default. The name of a first policy is not that of a database, and has none."""
    try:
        return {row[0]: row[-1] for row in client.query(f"SHOW RETENTION POLICIES ON {_quote(database)}")}
    except NotFoundError:
        return {}


def check_policies(client: Client, database: str, tables: list[str]) -> None:
    """Refuse a name that would leave out another policy, or with `tables` another one that has any of them."""
    def has_tables(policy: str) -> bool:
        sources = ", ".join(f"{_quote(database)}.{_quote(policy)}.{_quote(table)}" for table in tables)
        return not tables or any(True for _ in client.query(f"SHOW FIELD KEYS FROM {sources} LIMIT 1"))

    policies = {name: is_default for name, is_default in _list_policies(client, database).items()
                if name != "_rejected" and f"{database}/{name}" not in _REFUSED_LOGINS}
    if any(not is_default and has_tables(name) for name, is_default in policies.items()):
        choices = ", ".join(f"--db {database}/{name}" + " (the default)" * is_default
                            for name, is_default in policies.items())
        raise ExportError(f'a target holds one retention policy, and database "{database}" has several: give each a '
                          f"target of its own, with {choices}. An existing target continues with the default one")


def _query_retention(client: Client, database: str) -> tuple[int, int] | None:
    """A client that is limited to some databases may not list them, and InfluxQL tells it only the age."""
    owner, _, policy = database.partition("/")
    for name, duration, *_, is_default in client.query(f"SHOW RETENTION POLICIES ON {_quote(owner)}"):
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
    return found


def read_clock(client: Client) -> int:
    """Return the site's time, which retention follows. A wrong time would let --verify erase expired rows."""
    clock = json.loads(client._call(_native.status))["clock"]
    now_ns = int(clock["unix_ms"]) * 10**6
    if (clock["retention_waits"] or not clock["trusted"]) and abs(now_ns - time.time_ns()) > HOUR_NS:
        raise UnavailableError("the site is not sure of its time, which differs from this machine's: correct the "
                               "clocks, and see `millrace status`")
    return now_ns


def _join_hours(hours: dict[int, Span]) -> list[Span]:
    """Return one span for each run of hours. A late row does not make a pass read all the hours since."""
    spans: list[Span] = []
    for hour, span in sorted(hours.items()):
        spans.append(spans.pop().cover(span) if hour - 1 in hours else span)
    return spans


class Pass:
    """Use it once, on a claimed target, with a client of its own. After an exception, recover the target first."""

    def __init__(self, client: Client, target: Target) -> None:
        self._client, self._target = client, target
        self._archive = Archive(client, target, self._resume_feed)
        self._state = self._archive.state
        self._tag = os.fsencode(self._state.tag)
        # A copy of the target must not move the position of the original.
        self._prefix = "parquet-" + digest(os.fsencode(f"{self._state.id} {target.location}"))
        self._report = Report()
        self._pruning = Pruning(self._archive)
        self._kept = 0  # Partitions with rows that the site lacks, but that may have expired or been pruned.

    def run(self, verify: bool) -> Report:
        state, archive = self._state, self._archive
        is_first = not state.is_complete
        self._note_retention()
        feed = self._start_feed() if state.position is None else self._resume_feed()
        changed = self._read_feed(feed)
        _, interruptions = _native.feed_state(feed)
        if is_first and (typos := self._find_typos()) and not self._target.files():
            self._abandon()
            raise ExportError("; ".join(typos))
        if not is_first:  # A first pass writes whole days.
            state.uncompacted.update(changed)
            for partition, hours in changed.items():
                self._pruning.written[partition.table].update(hours.values())
        if not self._retention[1]:  # Under a size limit, nothing is erased anyway.
            for table in sorted(state.tables if verify or state.must_match else {table for table, _, _ in changed}):
                self._try(table, self._pruning.advance, table)
        archive.save_state()
        empty_days = {table: archive.empty_days(table) for table in state.tables if verify or state.must_match}
        for partition, hours in sorted(changed.items()):
            self._try(partition.table, archive.merge, partition, _join_hours(hours))
        self._compact(set(changed))
        if state.has_nan_markers:
            self._remove_nan_markers()
        if verify or state.must_match:
            # Rows that arrive from here on must not be committed, so they get another feed. In a first pass, it would
            # deliver all rows again.
            watch = None if is_first else self._resume_feed()
            for table in sorted(state.tables):
                self._try(table, self._verify, table, watch)
                self._try(table, self._report_lost_files, table, empty_days[table])
        if verify or is_first:
            self._add_notes()
        self._target.check_owner()
        if not self._report.failures:  # Otherwise, the next pass has to get the same changes again.
            if self._commit(feed) and not is_first:
                self._report.warnings.append("retention has removed rows before they were exported: export more often")
            # After an interruption, the feed has returned to its saved position, so the next pass repeats this one.
            state.is_complete |= _native.feed_state(feed)[1] == interruptions
            state.must_match = False
        archive.save_state()
        return dataclasses.replace(self._report, written=archive.written, removed=archive.removed,
                                   values=archive.values)

    def _try(self, table: bytes, work: Callable[..., None], *arguments: object) -> None:
        """Do some work for a table, unless it has failed. A table that the site cannot read stops no other."""
        try:
            if table not in self._report.failures:
                work(*arguments)
        except Error as error:
            if error.code not in ("limit", "type conflict", "corrupt"):
                raise
            self._report.failures[table] = f'table "{to_text(table)}" is not up to date: {error}'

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
        self._archive.save_state()
        self._client._call(_native.drop_position, position)

    def _add_notes(self) -> None:
        notes = self._report.notes
        notes += self._find_typos()
        if self._kept and self._retention[1] == _UNKNOWN_SIZE:
            notes.append("this client cannot see size limits, so deletes do not reach the files: that takes a reader "
                         "of all databases, and a new target")
        if self._kept:
            notes.append(f"folders that keep rows which may have expired or been deleted: {self._kept}. To get only "
                         "what the site has now, move them out of the target and pass --verify")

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
            is_overtaken = bool(_native.commit(feed))
        except DeniedError as error:
            # Listing takes the same role as a commit, so if that is allowed, the position is not this client's.
            self._client._call(_native.positions)
            raise ExportError(f"another client has exported to this target: use its credentials, or pass --rebuild "
                              f"once to continue as this one. The site says: {error}") from None
        position, (version, _) = self._state.position or "", _native.feed_state(feed)
        if version != _committed_version(self._target, position):
            self._target.write(COMMIT, json.dumps({position: version}).encode() + b"\n")
        return is_overtaken

    def _resume_feed(self) -> object:
        feed, position = _open_position(self._client, self._target, self._state), self._state.position or ""
        if not position.startswith(self._prefix):
            raise ExportError("the target was moved or copied since the last export: pass --rebuild once to continue "
                              f'here. If it was moved, drop the position "{position}" only after that')
        return feed

    def _read_feed(self, feed: object) -> dict[Partition, dict[int, Span]]:
        """Return the times that have changed in each hour."""
        state = self._state
        only, known = set(map(os.fsencode, state.only)), set(state.tables)
        changed: dict[Partition, dict[int, Span]] = collections.defaultdict(dict)

        def mark(table: bytes, rows: int, columns: list[RawColumn]) -> None:
            if rows and (not only or table in only):
                part = Part(table, rows, columns)
                for partition, hour, _, span in part.hours(state.tag_of(table)):
                    changed[partition][hour] = span.cover(changed[partition].get(hour, span))
                state.learn(table, part.columns)

        _native.catch_up(feed, mark)
        for table in state.tables.keys() - known:
            state.tables[table].is_flat = Column(self._tag, TAG, STRING) not in state.tables[table].columns
        return changed

    # ---- Files --------------------------------------------------------------------------------------------------

    def _compact(self, changed: set[Partition]) -> None:
        """Compact the days that the writers have left for a later one.

        Going by the clock alone would rewrite a day at each pass while a backlog arrives. It only serves to ignore
        devices that write in the future.
        """
        today = time.time_ns() // DAY_NS
        latest = max((partition.day for partition in changed if partition.day <= today), default=None)
        for partition in sorted(self._state.uncompacted - changed):
            if latest is not None and partition.day < latest:
                self._archive.compact(partition)
                self._state.uncompacted.remove(partition)

    def _remove_nan_markers(self) -> None:
        for name, table in sorted(self._state.tables.items()):
            if any(column.type == FLOAT for column in table.columns):
                self._archive.remove_nan_markers(name)
        self._state.has_nan_markers = False

    def _may_shrink(self, partition: Partition, feed: object) -> bool:
        self._note_retention()
        return not self._state.must_keep(partition.day) and self._pruning.is_current(partition.table, feed)

    def _report_lost_files(self, table: bytes, empty_before: dict[str, int]) -> None:
        """A partition's folder without a file is the only trace of rows that neither the files nor the site have.

        An exporter that dies while it erases a deleted day leaves one too, so only days that it keeps are a warning.
        """
        state, report, still_empty = self._state, self._report, self._archive.empty_days(table)
        for folder, day in empty_before.items():
            lost = f"{self._target.location}/{folder} has lost its files"
            if folder in still_empty:
                is_kept = state.must_keep(day) or (day + 1) * DAY_NS <= state.tables[table].kept_before
                (report.warnings if is_kept else report.notes).append(
                    f"{lost}, and the site no longer has their rows: restore the files, or remove the folder")
            elif state.must_keep(day):
                report.notes.append(f"{lost}. It now has the site's rows, but retention may have removed others")

    def _verify(self, table: bytes, feed: object) -> None:
        """Update the partitions whose counts differ from the site's."""
        in_site, in_files = self._archive.count_site(table), self._archive.count_files(table)
        first_hour = self._state.tables[table].kept_before // HOUR_NS
        for partition in sorted(in_site.keys() | in_files.keys()):
            site, files = in_site.get(partition, Counts()), in_files.get(partition, Counts())
            if (not self._state.must_keep(partition.day)
                    and any(partition.day * 24 + hour >= first_hour for hour in files - site)):
                files = self._archive.match(partition, files, lambda own: self._may_shrink(own, feed))
            self._kept += bool(files - site)
            if site - files:
                self._archive.merge(partition, [partition.span])
