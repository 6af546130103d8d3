"""Runs files of PromQL cases against a node, in the format of Prometheus's promqltest.

    load 1m                                 samples from time 0 on; loads add up until `clear`
      m{a="b"} 1 2+3x2 _ stale              1, then 2 5 8, a gap and a staleness marker
    eval instant at 3m m                    or: eval range from 0 to 3m step 1m m
      expect no_warn                        also fail, ordered, warn, info, no_info, string and range vector
      m{a="b"} 8                            the series of the result

Samples go in by remote write and queries through the HTTP API, so the shards evaluate what they can. An instant
query is repeated as a range query. A case is out of scope if it expects or selects native histograms or start
timestamps, or if the node refuses it as experimental.
"""
import ast
import dataclasses
import itertools
import json
import math
import pathlib
import re
import urllib.parse
from typing import Any, Iterator, NamedTuple, Optional, Union

from . import prometheus_wire as wire
from .waiting import wait_until

STRING = r'"(?:\\.|[^"\\])*"' + r"|'(?:\\.|[^'\\])*'|`[^`]*`"
BRACES = rf"\{{(?!\{{)(?:{STRING}|[^}}\"'`])*\}}"
NUMBER = r"(?:(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?|inf|nan)"
UNITS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000, "w": 604_800_000, "y": 31_536_000_000}
PASSED, FAILED, HISTOGRAMS, EXPERIMENTAL = "passed", "failed", "native histograms", "experimental"
TOLERANCE = 1e-6

Points = list[tuple[int, float]]
Result = list[tuple[wire.Labels, Points]]


class Outcome(NamedTuple):
    line: int
    expression: str
    verdict: str
    reason: str = ""


def milliseconds(text: str) -> int:
    if re.fullmatch(r"[\d.]+", text):
        return round(float(text) * 1000)
    return sum(int(count) * UNITS[unit] for count, unit in re.findall(r"(\d+)(ms|[smhdwy])", text))


def unquote(text: str) -> str:
    return text[1:-1] if text[0] == "`" else ast.literal_eval(text) if text[0] in "\"'" else text


def matchers(name: str, braces: str) -> list[wire.Matcher]:
    found = [("__name__", "=", name)] if name else []
    for label, operator, value in re.findall(rf"({STRING}|\w+)\s*(?:(=~|!~|!=|=)\s*({STRING}))?", braces):
        found.append((unquote(label), operator, unquote(value)) if operator else ("__name__", "=", unquote(label)))
    return found


def selects(expression: str, labels: wire.Labels) -> bool:
    """Whether a selector matches the series. Any word that is not called counts as the name of a metric."""
    def fits(name: str, operator: str, text: str) -> bool:
        value = dict(labels).get(name, "")
        return bool(re.fullmatch(text, value) if "~" in operator else text == value) != (operator[0] == "!")

    terms = re.findall(rf"{STRING}|[\w:]+\(|([\w:]+)?({BRACES})?", expression)
    return any(all(fits(*matcher) for matcher in each) for each in itertools.starmap(matchers, terms) if each)


def split_series(line: str) -> tuple[wire.Labels, str]:
    match = re.fullmatch(rf"([A-Za-z_:][\w:]*)?\s*({BRACES})?\s*(.*)", line)
    assert match is not None, line
    pairs = ((name, value) for name, _, value in matchers(match[1], match[2] or "") if value)
    return tuple(sorted(pairs)), match[3]


def expand(text: str) -> Iterator[Union[float, str]]:
    """Yield floats, and the words for a gap and a staleness marker. A native histogram is a gap."""
    for term in re.sub(r"\{\{.*?\}\}", "H", text).split():
        first, _, count = term.partition("x")
        if first in ("_", "stale") or first[0] == "H":
            yield from ["stale" if first == "stale" else "_"] * (int(count) + (first != "_") if count else 1)
            continue
        match = re.fullmatch(rf"([-+]?{NUMBER})(?:\+?([-+]?{NUMBER}))?", first, re.IGNORECASE)
        assert match is not None, term
        yield from itertools.accumulate([float(match[1])] + [float(match[2] or 0)] * int(count or 0))


def close(left: float, right: float, tolerance: float = TOLERANCE) -> bool:
    return (math.isnan(left) and math.isnan(right)) or math.isclose(left, right, rel_tol=tolerance)


def result_of(data: dict[str, Any]) -> Result:
    """The series of a response of the HTTP API. A scalar has no labels."""
    series = [{"metric": {}, "value": data["result"]}] if data["resultType"] == "scalar" else data["result"]
    return [(tuple(sorted(each["metric"].items())),
             [(round(time * 1000), float(value)) for time, value in each.get("values") or [each["value"]]])
            for each in series]


def difference(expected: Result, found: Result, tolerance: float = TOLERANCE) -> str:
    """The first difference between two results in the same order, or an empty text."""
    if [labels for labels, _ in expected] != [labels for labels, _ in found]:
        return f"expected the series {[dict(each) for each, _ in expected]}, got {[dict(each) for each, _ in found]}"
    for (labels, wanted), (_, points) in zip(expected, found):
        for left, right in itertools.zip_longest(wanted, points):
            if left is None or right is None or left[0] != right[0] or not close(left[1], right[1], tolerance):
                return f"{dict(labels)}: expected {left}, got {right}"
    return ""


@dataclasses.dataclass
class Case:
    expression: str
    form: dict[str, float]
    start_ms: int  # Of the expected values.
    step_ms: int
    expectations: list[tuple[str, str]]
    series: list[str]

    @classmethod
    def parse(cls, head: str, body: list[str]) -> "Case":
        match = re.fullmatch(r"eval(?:_(\w+))?\s+(?:instant\s+at\s+(\S+)|range\s+from\s+(\S+)\s+to\s+(\S+)\s+"
                             r"step\s+(\S+))\s+(.+)", head)
        assert match is not None, head
        times = {name: milliseconds(text) for name, text in zip(("time", "start", "end", "step"), match.groups()[1:5])
                 if text}
        case = cls(match[6], {name: ms / 1000 for name, ms in times.items()}, times.get("time", times.get("start", 0)),
                   times.get("step", 0), [(match[1], "")] if match[1] else [], [])
        for line in body:
            if grid := re.fullmatch(r"expect range vector from (\S+) to \S+ step (\S+)", line):
                case.start_ms, case.step_ms = milliseconds(grid[1]), milliseconds(grid[2])
            elif expectation := re.fullmatch(r"expect\s+(\w+)\s*(.*)", line):
                case.expectations.append((expectation[1], expectation[2]))
            else:
                case.series.append("{} " + line if re.fullmatch(rf"[-+]?{NUMBER}", line, re.IGNORECASE) else line)
        return case

    def expects(self, kind: str) -> list[str]:
        return [text for each, text in self.expectations if each == kind]

    def expected(self) -> Result:
        result = [(labels, [(self.start_ms + at * self.step_ms, value) for at, value in enumerate(expand(values))
                            if isinstance(value, float)]) for labels, values in map(split_series, self.series)]
        return [(labels, points) for labels, points in result if points]

    def check_texts(self, kind: str, texts: list[str]) -> str:
        """`msg:` is a part of the text, because errors and annotations also give positions and advice."""
        for wanted in self.expects(kind):
            form, _, part = wanted.partition(":")
            if not any(re.search(part.strip() if form == "regex" else re.escape(part.strip()), text) for text in texts):
                return f"expected {kind} {wanted}, got {texts}"
        return f"expected no {kind}, got {texts}" if texts and self.expects("no_" + kind) else ""

    def check(self, response: dict[str, Any]) -> str:
        if self.expects("fail"):
            return self.check_texts("fail", [response["error"]] if "error" in response else [])
        if "error" in response:
            return str(response["error"])
        data = response["data"]
        if self.expects("string") or data["resultType"] == "string":
            return "" if list(map(unquote, self.expects("string"))) == data["result"][1:] else f"got {data}"
        expected, found = self.expected(), result_of(data)
        if not self.expects("ordered"):
            expected, found = sorted(expected), sorted(found)
        # Prometheus gives no warning for an unknown name.
        warnings = [text for text in response.get("warnings", []) if not text.startswith("no metric is named")]
        return (difference(expected, found) or self.check_texts("warn", warnings)
                or self.check_texts("info", response.get("infos", [])))


def commands(path: pathlib.Path) -> Iterator[tuple[int, str, list[str]]]:
    """Yield the line number, first line and further lines of each command."""
    current: Optional[tuple[int, str, list[str]]] = None
    for number, line in enumerate(map(str.strip, path.read_text().splitlines()), 1):
        if re.match(r"(load(_with_nhcb)?|eval(_\w+)?)\s|clear$", line):
            yield from [current] if current else []
            current = number, line, []
        elif line and not line.startswith("#"):
            assert current is not None, f"{path}:{number}: expected a command"
            current[2].append(line)
    yield from [current] if current else []


def send(port: int, *request: Any) -> wire.Response:
    """Retry while the site has no leader or is busy."""
    def attempt() -> Optional[wire.Response]:
        response = wire.send(port, *request)
        return None if response.status == 503 else response

    return wait_until(attempt, f"{request[0]} keeps responding with 503")


def query(port: int, base: str, expression: str, **form: Any) -> dict[str, Any]:
    body = urllib.parse.urlencode({"query": expression, **form}).encode()
    response = send(port, f"{base}/api/v1/query{'_range' if 'step' in form else ''}", body,
                    {"Content-Type": "application/x-www-form-urlencoded", "Content-Encoding": "identity"})
    return json.loads(response.body)


class Database:
    """What has been loaded since the last `clear`."""
    numbers = itertools.count()

    def __init__(self, port: int) -> None:
        self.port, self.base = port, f"/prometheus/cases{next(self.numbers)}"
        self.exists = False
        self.beyond: dict[wire.Labels, str] = {}  # Series that put a case out of scope, with the reason.

    def write(self, series: list[wire.Series]) -> None:
        response = send(self.port, self.base + "/api/v1/write", wire.pack(wire.write_message(series)))
        assert response.status == 204, response
        self.exists = True

    def load(self, head: str, body: list[str]) -> None:
        step_ms, series = milliseconds(head.split()[1]), []
        for labels, values in map(split_series, body):
            if values.startswith("@st"):
                self.beyond[labels] = EXPERIMENTAL
                continue
            if "{{" in values:
                self.beyond[labels] = HISTOGRAMS
            if head.startswith("load_with_nhcb") and "le" in dict(labels):
                self.beyond[tuple((name, value.removesuffix("_bucket") if name == "__name__" else value)
                                  for name, value in labels if name != "le")] = HISTOGRAMS
            series.append((labels, [(at * step_ms, wire.bits(value) if isinstance(value, float) else wire.STALE)
                                    for at, value in enumerate(expand(values)) if value != "_"]))
        if any(samples for _, samples in series):
            self.write(series)

    def check_as_range(self, case: Case, response: dict[str, Any]) -> str:
        """An instant query has to give what a range query gives at that step."""
        if ("time" not in case.form or response.get("data", {}).get("resultType") not in ("scalar", "vector")
                or re.search(r"\b(start|end|step|range)\(\)", case.expression, re.IGNORECASE)):
            return ""
        time = case.form["time"]
        steps = query(self.port, self.base, case.expression, start=time - 60, end=time + 60, step=60)
        if "error" in steps:
            return f"as a range query: {steps['error']}"
        middle = [(labels, [point]) for labels, points in result_of(steps["data"]) for point in points
                  if point[0] == case.start_ms]
        reason = difference(sorted(result_of(response["data"])), sorted(middle))
        return reason and f"as a range query: {reason}"

    def check_case(self, case: Case) -> tuple[str, str]:
        if any("{{" in line for line in case.series):
            return HISTOGRAMS, ""
        for labels, verdict in self.beyond.items():
            if selects(case.expression, labels):
                return verdict, ""
        if not self.exists:
            self.write([(wire.labels("creates_the_database"), [(0, wire.STALE)])])
        response = query(self.port, self.base, case.expression, **case.form)
        error = response.get("error", "")
        if not any(text.partition(":")[2].strip() in error for text in case.expects("fail") if text):
            for verdict, words in (EXPERIMENTAL, "is experimental"), (HISTOGRAMS, "needs native histograms"):
                if words in error:
                    return verdict, error
        reason = case.check(response) or self.check_as_range(case, response)
        return FAILED if reason else PASSED, reason


def run_file(port: int, path: pathlib.Path) -> Iterator[Outcome]:
    """Run the cases of a file through the HTTP port of a node. Each `clear` starts another database."""
    database = Database(port)
    for number, head, body in commands(path):
        if head == "clear":
            database = Database(port)
        elif head.startswith("load"):
            database.load(head, body)
        else:
            case = Case.parse(head, body)
            yield Outcome(number, case.expression, *database.check_case(case))
