"""Which values each row may have, by the rules of docs/concepts/replication.md. It does no I/O.

Each write stores a number that no other write has, so a value names the operation that it came from. A read may return
the value of an operation unless that is *superseded*: another one began after the last moment at which it could take
effect, and is known to have taken effect.
"""
import collections
import dataclasses
import math
from typing import Iterator, NamedTuple, Optional

Rows = dict[int, int]  # The value at each time of a series.


@dataclasses.dataclass
class Operation:
    """A write or a delete of some rows of one series."""
    series: str
    times: range
    value: Optional[int]  # None for a delete.
    began: float
    client: str = ""
    node: str = ""  # The one that the client has turned to.
    has_new_field: bool = False
    names_series: bool = True  # Otherwise, a delete names only its times, at which no other series has rows.
    padding: str = ""  # A further field of each row, which makes it large.

    ended: float = math.inf
    result: str = "in flight"
    is_acknowledged: bool = False
    is_reported: bool = True  # The site or the library has given it a result.
    effective_until: float = math.inf  # It takes effect by then, or never.

    def __str__(self) -> str:
        what = "delete" if self.value is None else f"write of {self.value}" + " with a new field" * self.has_new_field
        return f"{what} by {self.client} at {self.node} from {self.began:.3f} to {self.ended:.3f}: {self.result}"


class WrongRow(NamedTuple):
    series: str
    time: int
    value: Optional[int]
    superseded: list[Operation]  # Those that would explain the value, had they taken effect too late.
    history: list[Operation]

    def __str__(self) -> str:
        shown = [*self.superseded[-1:], *(each for each in self.history[-3:] if each not in self.superseded[-1:])]
        found = "is missing" if self.value is None else f"is {self.value}"
        return f"the row {self.time} of {self.series} {found}, after: " + "; ".join(map(str, shown))


class Row:
    def __init__(self) -> None:
        self.history: list[Operation] = []
        self.last_seen_began = -math.inf  # Of the latest write whose value a read has returned.

    def horizon(self) -> float:
        """Operations that could not take effect after this moment are superseded."""
        return max([self.last_seen_began, *(each.began for each in self.history if each.is_acknowledged)])

    def accept(self, value: Optional[int]) -> bool:
        """Whether a read may return this value. If so, later reads must not go back behind it."""
        horizon = self.horizon()
        sources = [each for each in self.history if each.value == value and each.effective_until > horizon]
        if sources and value is not None:
            self.last_seen_began = max(self.last_seen_began, sources[0].began)
        return bool(sources) or (value is None and horizon == -math.inf)


class Ledger:
    def __init__(self) -> None:
        self.series: dict[str, dict[int, Row]] = collections.defaultdict(lambda: collections.defaultdict(Row))
        self.operations: list[Operation] = []

    def next_value(self) -> int:
        return len(self.operations) + 1

    def add(self, operation: Operation) -> None:
        """Enter an operation before it is sent. Its sender fills in the result."""
        self.operations.append(operation)
        for time in operation.times:
            self.series[operation.series][time].history.append(operation)

    def rows_sent(self, client: Optional[str] = None) -> int:
        return sum(len(each.times) for each in self.operations
                   if each.value is not None and client in (None, each.client))

    def wrong_rows(self, series: str, found: Rows) -> Iterator[WrongRow]:
        """Check a linearizable read of a whole series, during which none of its operations began or ended."""
        rows = self.series[series]
        for time in sorted(rows.keys() | found.keys()):
            row, value = rows[time], found.get(time)
            if not row.accept(value):
                yield WrongRow(series, time, value, [each for each in row.history if each.value == value], row.history)
