"""Two OPC UA servers, one for each way in which the manual promises that a gateway's failure loses no sample.

    line      keeps the history of its counter, from which the next gateway fills the gap
    presses   has no history, so a second gateway stands by
"""
import bisect
import contextlib
import pathlib
from typing import Any, Iterable

from harness import opcua, wait_until

from .comparing import differences
from .site import CONTROLLER, DATABASE, PATIENCE, Row, Site

SENSORS = 50
REPEAT = 60 * 10**9  # The default of the setting `repeat`.
FILES = {"plc.password": "example\n"}


class Plcs:
    def __init__(self, site: Site, folder: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.site = site
        self.servers = {name: stack.enter_context(opcua.Server(folder / name, host=CONTROLLER, **options))
                        for name, options in {"line": {"history": 1}, "presses": {"sensors": SENSORS}}.items()}

    def sections(self) -> list[dict[str, Any]]:
        """With `every: 0s`, a server reports each change, so that its own record says what must be stored."""
        own: dict[str, dict[str, Any]] = {"line": {"paths": ["Plant/Line/Tick"]},
                                          "presses": {"paths": ["Plant/Press0/#"], "standby": True}}
        return [{"name": name, "table": name, "database": DATABASE, "url": server.url, "server_sha256": server.sha256,
                 "user": "historian", "password_file": "plc.password", "every": "0s", **own[name]}
                for name, server in self.servers.items()]

    def collector(self, name: str) -> str:
        return wait_until(lambda: self.site.gateways_with("opcua_collecting", name), f"no gateway collects {name}",
                          PATIENCE, pause_max=1)[0]

    def standby(self) -> str:
        return wait_until(lambda: self.site.gateways_with("opcua_standby", "presses"), "no gateway stands by",
                          PATIENCE, pause_max=1)[0]

    def wait_protected(self) -> None:
        """Returns when the failure of any one gateway would lose nothing: a standby has all that is not yet stored."""
        self.standby()
        for name in self.servers:
            self.collector(name)
            newest = max(self.changes(name).values())
            wait_until(lambda: list(self.site.rows(name, f"--from {newest + 1}")), f"{name} has no new rows", PATIENCE,
                       pause_max=2)

    def changes(self, name: str) -> dict[int, int]:
        return dict(self.servers[name].ledger("tick" if name == "line" else "round"))

    def faults(self, name: str, rows: Iterable[Row], began: int, ended: int) -> list[str]:
        offsets = {"Plant/Line/Tick": 0} if name == "line" else {f"Plant/Press0/Sensor{n}": n for n in range(SENSORS)}
        return faults(self.changes(name), offsets, rows, began, ended)


def faults(changes: dict[int, int], offsets: dict[str, int], rows: Iterable[Row], began: int, ended: int) -> list[str]:
    """At each of the times of `changes`, each variable became the number of that change plus its offset.

    Every change of the period must be a row. The only other rows may be earlier changes, and repeats of the value that
    held at a full minute.
    """
    numbers, times = list(changes), list(changes.values())
    exact = set(times)

    def is_optional(row: Row) -> bool:
        held = numbers[bisect.bisect_right(times, row.time) - 1] + offsets[row.tags["path"]]
        is_due = row.time < began if row.time in exact else row.time % REPEAT == 0
        return is_due and row.fields == {"value": held, "quality": 0}

    return differences(((path, moment, ("quality", 0), ("value", number + offset))
                        for number, moment in changes.items() if began <= moment < ended
                        for path, offset in offsets.items()),
                       ((row.tags["path"], row.time, *sorted(row.fields.items()))
                        for row in rows if row.time < ended and not is_optional(row)))
