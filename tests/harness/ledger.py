"""The oracle of the model test (model.py): which values may disappear, and which must arrive.

Each write stores a number that is higher than all before it. A value thus shows when it was written, a lower one in its
place is a regression, and a sum can only fall if a row was removed.

The ledgers do no I/O. `observe` takes what a site has now, and raises Violation if something has disappeared that no
command covered. `missing` lists what is still to arrive; the model waits until that list is empty.
"""
import collections
import dataclasses
from typing import Iterable, NamedTuple, Optional

DAY = 86400


class Violation(Exception):
    """A value is gone or has gone back, although no command covered it and no status counts it."""


class Key(NamedTuple):
    site: str
    table: str
    device: str
    field: str
    time: int  # Unix seconds.


Values = dict[Key, int]
Gap = Optional[dict[str, int]]  # `lost` or `refused` of a status.


def is_counted(gap: Gap, key: Key) -> bool:
    return gap is not None and gap["first_ns"] <= key.time * 10**9 <= gap["last_ns"]


def window_of(key: Key) -> Key:
    return key._replace(table="daily", time=key.time - key.time % DAY)


def is_rolled_up(key: Key) -> bool:
    return key.table == "pump" and key.field == "v"


def windows_of(keys: Iterable[Key], whole_rows: bool = True) -> set[Key]:
    """The windows that lose a row or a value. A whole row counts even if it no longer has the field that is summed."""
    return set(map(window_of, filter(is_rolled_up, (key._replace(field="v") if whole_rows else key for key in keys))))


def sums_of(values: Values) -> Values:
    sums: Values = collections.Counter()
    for key, value in values.items():
        if is_rolled_up(key):
            sums[window_of(key)] += value
    return dict(sums)


@dataclasses.dataclass
class RollupLedger:
    """The daily sums that a continuous query keeps of one database."""
    place: str
    seen: Values = dataclasses.field(default_factory=dict)
    deleted: set[Key] = dataclasses.field(default_factory=set)  # A delete has removed a row of these windows.
    frozen: set[Key] = dataclasses.field(default_factory=set)  # These have lost raw rows, and keep their sums.
    horizon: int = -1  # So do all windows up to this one, which pruning or retention has reached.
    owed: Values = dataclasses.field(default_factory=dict)  # The sums that frozen windows had at that moment.
    late: set[Key] = dataclasses.field(default_factory=set)  # Frozen windows with new rows, to sum up or to count.
    orphans: set[Key] = dataclasses.field(default_factory=set)  # Their rows were dropped with the database.

    def is_frozen(self, window: Key) -> bool:
        return window in self.frozen or window.time <= self.horizon

    def delete(self, keys: Iterable[Key], whole_rows: bool = True) -> None:
        for window in windows_of(keys, whole_rows):
            self.deleted.add(window)
            self.late.discard(window)
            self.owed.pop(window, None)

    def freeze(self, keys: Iterable[Key]) -> None:
        self.frozen |= windows_of(keys)

    def discard(self, keys: Iterable[Key], before: Values, horizon: int = -1) -> None:
        """Raw rows are removed in a way that must not reach their rollups."""
        windows, sums = windows_of(keys), sums_of(before)
        self.owed |= {window: sums[window] for window in windows & sums.keys() if not self.is_frozen(window)}
        self.frozen |= windows
        self.late -= windows
        self.horizon = max(self.horizon, horizon)

    def drop_source(self, before: Values) -> None:
        """The rollups are in another policy, and stay. The next source begins without frozen windows."""
        self.discard(before, before)
        self.orphans |= self.seen.keys() | self.frozen | self.deleted
        self.frozen, self.horizon = set(), -1

    def write(self, keys: Values) -> None:
        # The drop has covered the earlier rows of an orphan, so the sum of the new ones replaces it.
        self.delete(key for key in keys if window_of(key) in self.orphans)
        self.late |= set(filter(self.is_frozen, windows_of(keys)))

    def observe(self, now: Values) -> None:
        for window, value in self.seen.items():
            if now.get(window, 0) < value and window not in self.deleted:
                raise Violation(f"at {self.place}, the rollup {window} went from {value} to {now.get(window)}")
        # The query never fails here, so it can always compute a window before its rows are removed.
        for window, value in self.owed.items():
            if now.get(window, 0) < value:
                raise Violation(f"at {self.place}, the rollup {window} is {now.get(window)}, but had rows of {value}")
        self.seen = now

    def missing(self, raw: Values, lost: Gap) -> list[str]:
        sums = sums_of(raw)
        return [f"at {self.place}, the rollup {window} is {self.seen.get(window)}, but its rows are {sums.get(window)}"
                for window in sums.keys() | (self.deleted - self.orphans)
                if self.seen.get(window) != sums.get(window)
                and (not self.is_frozen(window) or window in self.late and not is_counted(lost, window))]

    def settle(self, raw: Values) -> None:
        """Every delete so far has had its effect."""
        self.deleted.clear()
        self.late.clear()
        self.orphans -= sums_of(raw).keys()


@dataclasses.dataclass
class UplinkLedger:
    """The values that a center has of one site."""
    place: str
    seen: Values = dataclasses.field(default_factory=dict)
    covered: Values = dataclasses.field(default_factory=dict)  # A forwarded delete may remove values up to these.
    to_delete: Values = dataclasses.field(default_factory=dict)  # Those that the center must remove, or report.
    discarded: Values = dataclasses.field(default_factory=dict)  # The site has removed these, but not forwarded that.
    # Values below this may have gone to an earlier center. Until the refill, the site takes them for delivered.
    refills_below: int = 0

    def discard(self, removed: Values) -> None:
        """A value that a forwarded delete has covered was sent too, even if a restore has brought it back."""
        self.discarded |= {key: value for key, value in removed.items()
                           if value > max(self.refills_below, self.covered.get(key, 0))}

    def forward(self, removed: Values, now: int) -> None:
        self.covered |= dict.fromkeys(removed, now)
        self.to_delete |= removed
        for key in removed:
            self.discarded.pop(key, None)

    def forget_history(self) -> None:
        """The operator has replaced the data of one end, and with it whatever was in flight."""
        self.to_delete.clear()
        self.discarded.clear()

    def observe(self, now: Values) -> None:
        for key, value in self.seen.items():
            # A value that a forwarded delete has removed is gone, so any other may take its place.
            if now.get(key, 0) < value and value > self.covered.get(key, 0):
                raise Violation(f"at the center, {key} of {self.place} went from {value} to {now.get(key)}")
        self.seen = now

    def missing(self, at_site: Values, lost: Gap, refused: Gap) -> list[str]:
        # A restore brings deleted rows back at the site. Whether they return to the center is left open.
        wanted = {key: value for key, value in at_site.items() if value > self.covered.get(key, 0)}
        return [
            *(f"the center has {self.seen.get(key)} for {key}, and {self.place} {value}"
              for key, value in wanted.items()
              if self.seen.get(key, 0) < value and not (key in self.seen and is_counted(refused, key))),
            *(f"{self.place} removed {key} before it was sent, and does not count it"
              for key, value in self.discarded.items()
              if self.seen.get(key, 0) < value and not is_counted(lost, key) and not is_counted(refused, key)),
            *(f"the center still has the deleted {key} of {self.place}" for key, value in self.to_delete.items()
              if self.seen.get(key) == value and not is_counted(refused, key))]
