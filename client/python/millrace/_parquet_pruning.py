"""Which archived rows may have been pruned in the site, and so must never be erased.

Pruning deletes all rows of a table before some time, and the change feed reports no deletes. But a row that is still in
the site, and was not written since the last pass, proves that no pruning has passed its time since then. A table's
`kept_before` follows the oldest such row. It only advances, and does so before a late row reaches the files: by the
next pass, nothing would tell that row from one that was never pruned.
"""
import collections

from . import _native
from ._parquet_archive import Archive
from ._parquet_file import Part, RawColumn
from ._parquet_layout import TIME_MAX, Span


class Pruning:
    """It changes the archive's state, which the caller saves."""

    def __init__(self, archive: Archive) -> None:
        self._archive = archive
        self.written: dict[bytes, set[Span]] = collections.defaultdict(set)  # By table, since the last pass.

    def read_feed(self, feed: object) -> None:
        hours: dict[tuple[bytes, int, int], Span] = {}

        def mark(table: bytes, rows: int, columns: list[RawColumn]) -> None:
            if rows and table in self._archive.state.tables:
                for partition, hour, _, span in Part(table, rows, columns).hours(b""):
                    key = table, partition.day, hour
                    hours[key] = span.cover(hours.get(key, span))

        _native.catch_up(feed, mark)
        for (table, _, _), span in hours.items():
            self.written[table].add(span)

    def _oldest_unwritten(self, table: bytes, span: Span) -> int | None:
        times = (self._archive.oldest_in_site(table, gap) for gap in span.without(self.written[table]))
        return next((time for time in times if time is not None), None)

    def advance(self, table: bytes) -> None:
        """It usually takes one scan of one nanosecond."""
        state = self._archive.state
        own = state.tables[table]
        if self._oldest_unwritten(table, Span(own.kept_before, own.kept_before)) is not None:
            return
        for day, span in self._archive.spans(table):
            if span.last >= own.kept_before and not state.must_keep(day):
                oldest = self._oldest_unwritten(table, Span(max(span.first, own.kept_before), span.last))
                own.kept_before = min(span.last + 1, TIME_MAX) if oldest is None else oldest
                if oldest is not None:
                    return

    def is_current(self, table: bytes, feed: object | None) -> bool:
        """Whether no pruning has passed `kept_before` by now. The feed comes last, in case the row is a new one."""
        span = Span(*[self._archive.state.tables[table].kept_before] * 2)
        exists = self._archive.oldest_in_site(table, span) is not None
        if feed is not None:
            self.read_feed(feed)
        return exists and not any(map(span.overlaps, self.written[table]))
