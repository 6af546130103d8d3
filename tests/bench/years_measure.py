"""What the parts of bench_years.py share: the rows of its table, and measuring the CPU time of a node."""
import json
import time
import urllib.parse
from typing import Any, Callable, NamedTuple, Optional


class Row(NamedTuple):
    """One load on a young site and on an aged one. Without a target, it is only reported."""
    load: str
    unit: str
    young: float
    aged: float
    ratio_max: Optional[float] = None
    aged_max: Optional[float] = None

    def ratio(self) -> float:
        return self.aged / self.young if self.young else float("inf")

    def is_met(self) -> bool:
        return ((self.ratio_max is None or self.aged <= self.ratio_max * self.young)
                and (self.aged_max is None or self.aged <= self.aged_max))

    def text(self) -> str:
        target = (f"at most {self.ratio_max:g} times" if self.ratio_max is not None
                  else f"at most {self.aged_max:g} {self.unit}" if self.aged_max is not None else "")
        return (f"{self.load:36} {self.unit:5} {self.young:10.2f} {self.aged:10.2f} {self.ratio():6.1f}  {target}"
                + ("" if self.is_met() else ": MISSED"))


HEADER = f"{'Load':36} {'Unit':5} {'Young':>10} {'Aged':>10} {'Ratio':>6}  Target"


def cpu_ms(node: Any) -> float:
    """The CPU time of all threads of a node, from the clock that clock_getcpuclockid(3) returns."""
    return time.clock_gettime(~node.process.pid << 3 | 2) * 1000


def cost_ms(node: Any, work: Callable[[], object], times: int = 1) -> float:
    """The node's mean CPU time for one call of `work`."""
    before = cpu_ms(node)
    for _ in range(times):
        work()
    return (cpu_ms(node) - before) / times


def values(node: Any, database: str, q: str) -> list[list[Any]]:
    """The rows of all series of an InfluxQL statement, with timestamps in seconds."""
    status, body = node.post("/query?" + urllib.parse.urlencode({"db": database, "epoch": "s", "q": q}), b"")
    assert status == 200, body
    result = json.loads(body)["results"][0]
    assert "error" not in result, (q, result)
    return [row for series in result.get("series", []) for row in series.get("values", [])]
