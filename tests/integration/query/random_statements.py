"""Random InfluxQL statements and PromQL expressions over the rows of random_rows.py."""
import random
import re
import urllib.parse
from typing import NamedTuple

from query.random_rows import ODD_TICK, ODD_TIMES, SECONDS, START

NUMBERS = ["f", "f", "g", "i"]
PLAIN = ["count", "sum", "mean", "min", "max", "first", "last", "spread"]
TRANSFORMS = ["derivative({}, 1s)", "non_negative_derivative({}, 10s)", "difference({})", "non_negative_difference({})",
              "moving_average({}, 3)", "cumulative_sum({})", "elapsed({}, 1s)"]
IS_TRANSFORM = re.compile("|".join(text.split("(")[0] for text in TRANSFORMS))
RANGE_FUNCTIONS = ["rate(", "delta(", "deriv(", "changes(", "quantile_over_time(0.9, ",
                   *(f"{name}_over_time(" for name in "avg sum min max count last stddev stdvar".split())]

# InfluxDB 1.6 applies LIMIT to the input of top() and bottom(), ignores DESC for them, and leaves negative integers
# unchanged in abs(). It loses windows after one that has too few points for a percentile. Results of floor() and
# elapsed() have ties, among which a selector may choose.
NOT_PORTABLE = re.compile(r"(top|bottom)\(.*(LIMIT|DESC)|abs\(i\)|percentile\(\w+, 1\)|\(SELECT (floor|elapsed)")

# Releases before 0.8.0 take the next higher bound for none, and end its windows at the present.
LAST_BOUND = 2**63 - 3


class Request(NamedTuple):
    path: str
    text: str
    is_portable: bool  # InfluxDB must return the same. The manual lists why it otherwise may not.
    accept: str = "*/*"


class Generator:
    def __init__(self, seed: int) -> None:
        self.dice = random.Random(seed)
        self.is_portable = True

    def pick(self, *texts: str) -> str:
        return self.dice.choice(texts)

    def maybe(self, chance: float, *texts: str, portable: bool = True) -> str:
        if self.dice.random() >= chance:
            return ""
        self.is_portable &= portable
        return self.pick(*texts)

    def table(self) -> str:
        return self.maybe(0.3, "even", "even", "/room/", "/.*/", "even, uneven", portable=False) or "uneven"

    def span(self, longest: int) -> tuple[str, int]:
        length = self.dice.choice([length for length in (35, 400, 3000, 12_000, SECONDS) if length <= longest])
        first = START + self.dice.randrange(-50, SECONDS - length + 50)
        return f"time >= {first}s AND time < {first + length}s", length

    def comparison(self) -> str:
        operator = self.pick("<", "<=", ">", ">=", ">", "<")
        return self.pick(
            f"f {operator} {self.pick('0', '20', '50', '59.5', '99', '100')}", f"g {operator} {self.pick('0', '2.5')}",
            f"i {operator} {self.pick('0', '3', '5000000.5')}", f"f * 10 {operator} g", f"f + i / 2 {operator} 60",
            f"b = {self.pick('true', 'false')}", "s = 'on'", "s =~ /^o/", "f = 50", "host = 'h2'", "dc = 'east'",
            self.maybe(0.3, "g != 0", "s != 'on'", "s !~ /f/", "i % 2 = 1", "abs(g) > 2", portable=False) or "f > 80")

    def condition(self) -> str:
        tags = self.maybe(0.4, "host = 'h1'", "host =~ /[0-3]/", "dc != 'west'", "dc = ''", "host = 'h6'")
        fields = self.maybe(0.35, "{}", "{}", "({} AND {})", "({} OR {})", "(({} OR {}) AND {})")
        fields = fields.format(*(self.comparison() for _ in range(fields.count("{}"))))
        return "".join(f" AND {part}" for part in (tags, fields) if part)

    def call(self, fields: list[str]) -> str:
        field, percent = self.pick(*fields), self.pick("1", "50", "90", "99.9", "100")
        if self.dice.random() < 0.45:
            return f"{self.pick(*PLAIN)}({field})"
        return (self.maybe(0.1, f"mode({field})", portable=False) or
                self.pick(f"median({field})", f"stddev({field})", f"percentile({field}, {percent})",
                          f"count(distinct({field}))"))

    def formula(self, fields: list[str]) -> str:
        a, b = self.pick(*fields), self.pick(*fields)
        return self.pick(a, f"{a} + {b}", f"{a} * 2 - {b}", f"{a} / ({b} * {b} + 1)", f"abs({a})",
                         f"floor({a} / 7)", f"{a} - 0.5")

    def groups(self, length: int, windows: float) -> tuple[str, bool]:
        """The clauses GROUP BY and fill(), and whether there are windows."""
        width = max(7, length // self.dice.choice([1, 3, 10, 40]))
        time = self.maybe(windows, f"time({width}s)", f"time({width}s, {self.dice.randrange(width)}s)")
        names = ", ".join(name for name in (time, self.maybe(0.6, "host", "host", "dc", "*")) if name)
        fill = self.maybe(0.5 * bool(time), " fill(none)", " fill(previous)", " fill(0)", " fill(linear)")
        return (names and f" GROUP BY {names}") + fill, bool(time)

    def each_series(self) -> str:
        """InfluxDB and releases up to 0.14.0 mix the series of a group in a transform of raw rows."""
        return self.pick(" GROUP BY host", " GROUP BY *")

    def ending(self) -> str:
        return (self.maybe(0.2, " ORDER BY time DESC") +
                self.maybe(0.3, " LIMIT 1", " LIMIT 20", " LIMIT 3 OFFSET 2") +
                self.maybe(0.1, " SLIMIT 2", " SLIMIT 2 SOFFSET 1", portable=False) +
                self.maybe(0.1, " tz('Asia/Kathmandu')"))

    def raw(self) -> str:
        span, length = self.span(self.dice.choice([400, 3000, 3000, SECONDS]))
        self.is_portable &= length < SECONDS  # InfluxDB marks a response of over 10,000 rows as partial.
        columns = self.pick("*", "f", "g, host", "s, b, dc", "f, g, i", f"{self.formula(NUMBERS)}, host",
                            self.pick(*TRANSFORMS).format(self.pick(*NUMBERS)))
        groups = self.each_series() if IS_TRANSFORM.match(columns) else self.groups(0, 0)[0]
        return f"SELECT {columns} FROM {self.table()} WHERE {span}{self.condition()}{groups}{self.ending()}"

    def aggregate(self) -> str:
        span, length = self.span(SECONDS)
        # With several series or with windows, InfluxDB and releases up to 0.14.0 have other integrals.
        if unit := self.maybe(0.1, "1s", "1m", portable=False):
            return (f"SELECT integral({self.pick(*NUMBERS)}, {unit}) FROM {self.table()} "
                    f"WHERE {span}{self.condition()}{self.each_series()}")
        groups, has_windows = self.groups(length, 0.7)
        calls = [self.call(NUMBERS) for _ in range(self.dice.choice([1, 1, 2, 4]))]
        if has_windows and self.dice.random() < 0.15:
            calls = [self.pick(*TRANSFORMS).format(f"{self.pick(*PLAIN)}({self.pick(*NUMBERS)})")]
        other = self.maybe(0.2, "stddev(*)", "count(*)", "median(/[fg]/)", "last(s)", "count(distinct(s))", "mode(b)",
                           portable=False)
        return (f"SELECT {', '.join(calls + [other] * bool(other))} FROM {self.table()} "
                f"WHERE {span}{self.condition()}{groups}{self.ending()}")

    def latest(self) -> str:
        """The latest windows of a long range, which may have no start."""
        self.is_portable = False
        start = self.maybe(0.4, f"time >= {START + self.dice.randrange(SECONDS // 2)}s AND ")
        end = START + self.dice.choice([SECONDS + 900, self.dice.randrange(SECONDS), self.dice.randrange(600)])
        calls = [f"{self.pick(*PLAIN)}({self.pick(*NUMBERS)})" for _ in range(self.dice.choice([1, 1, 3]))]
        calls += [self.pick("count(s)", "last(s)", "first(b)", "count(*)")] * (self.dice.random() < 0.2)
        return (f"SELECT {', '.join(calls)} FROM {self.table()} WHERE {start}time < {end}s{self.condition()} "
                f"GROUP BY time({self.pick('7s', '1m', '1m, 11s', '5m')}){self.maybe(0.7, ', host', ', dc', ', *')}"
                f"{self.maybe(0.5, ' fill(previous)', ' fill(0)', ' fill(none)', ' fill(linear)')} ORDER BY time DESC "
                f"LIMIT {self.pick('1', '5', '3 OFFSET 2')}{self.maybe(0.2, ' SLIMIT 2', ' SLIMIT 2 SOFFSET 1')}"
                + self.maybe(0.1, " tz('Asia/Kathmandu')"))

    def selector(self) -> str:
        span, length = self.span(SECONDS)
        field, count = self.pick(*NUMBERS), self.pick("1", "3", "25")
        call = self.pick(f"{self.pick('min', 'max', 'first', 'last')}({field})", f"percentile({field}, 75)",
                         f"{self.pick('top', 'bottom')}({field}, {self.pick('', 'host, ', 'dc, host, ')}{count})")
        columns = self.maybe(0.1, "distinct(s)", "distinct(b)", portable=False) or \
            call + self.maybe(0.6, ", host", ", dc, g", ", s, i", ", *")
        return (f"SELECT {columns} FROM {self.table()} WHERE {span}{self.condition()}"
                f"{self.groups(length, 0.4)[0].split(' fill')[0]}{self.ending()}")

    def subquery(self) -> str:
        span, length = self.span(12_000)
        tags, rows = self.maybe(0.6, "host", "*", "dc"), f"FROM {self.table()} WHERE {span}{self.condition()}"
        by = tags and f" GROUP BY {tags}"
        kind = self.dice.randrange(3)
        if kind == 0:
            inner = f"{self.formula(NUMBERS)} AS x, {self.pick(*NUMBERS)} AS y {rows}{by}"
        elif kind == 1:
            inner = f"{self.pick(*TRANSFORMS).format(self.pick(*NUMBERS))} AS x {rows}{self.each_series()}"
        else:
            self.is_portable = False  # The series have rows with equal timestamps, which InfluxDB does not sort.
            inner = (f"{self.call(NUMBERS)} AS x, {self.call(NUMBERS)} AS y {rows} "
                     f"GROUP BY time({max(20, length // 50)}s){tags and ', ' + tags}")
        fields, where = ["x"] if kind == 1 else ["x", "x", "y"], self.maybe(0.3, " AND x > 1", " AND host != 'h3'")
        inner += self.maybe(0.1, " LIMIT 30", portable=False)
        if self.dice.random() < 0.2 and length <= 3000:
            self.is_portable = False  # InfluxDB returns the inner series one after the other.
            return f"SELECT {self.formula(fields)} FROM (SELECT {inner}) WHERE {span}{where}{self.ending()}"
        calls = ", ".join(self.call(fields) for _ in range(self.dice.choice([1, 1, 2])))
        return f"SELECT {calls} FROM (SELECT {inner}) WHERE {span}{where}{self.groups(length, 0.6)[0]}"

    def show(self) -> str:
        what = self.pick("SERIES{}", "TAG VALUES{} WITH KEY = host", "TAG VALUES{} WITH KEY IN (dc, host)")
        return ("SHOW " + what.format(self.maybe(0.6, " FROM uneven", " FROM /room/")) +
                self.maybe(0.5, " WHERE dc = 'east'", " WHERE host =~ /[2-5]/", " WHERE host != 'h0' AND dc != ''") +
                self.maybe(0.5, " LIMIT 1", " LIMIT 4", " LIMIT 3 OFFSET 2", " OFFSET 5", portable=False))

    def promql(self) -> Request:
        def series() -> str:
            metric = self.pick("uneven_f", "uneven_g", "even_f", "even_i")
            return self.pick(metric, metric, metric + '{dc="east"}', '{__name__=~"even_[fgi]",host="h1"}')

        def window() -> str:
            return f"{self.pick(*RANGE_FUNCTIONS)}{series()}[{self.pick('25s', '5m', '1h', '6h')}])"

        text = self.pick(series(), window(), window(), f"{self.pick('sum', 'max', 'count')} by (dc) ({window()})",
                         f"predict_linear({series()}[20m], 60)", f"{series()} - {series()} offset 5m",
                         f"sum by (dc) ({series()} > 3 {self.pick('or', 'and', 'unless')} {series()} offset 1h)",
                         f"max_over_time({window()}[30m:1m])", f"topk(2, {series()})")
        step, first = self.dice.choice([10, 60, 700]), START + self.dice.randrange(-500, SECONDS)
        form = {"query": text, "start": first, "end": first + step * self.dice.randrange(60), "step": step}
        return Request("/prometheus/d/api/v1/query_range?" + urllib.parse.urlencode(form), text, False)

    def request(self) -> Request:
        if self.dice.random() < 0.12:
            return self.promql()
        self.is_portable = True
        make, = self.dice.choices([self.raw, self.aggregate, self.selector, self.subquery, self.show, self.latest],
                                  [5, 7, 4, 5, 1, 2])
        text = make()
        accept = self.maybe(0.15 * (make == self.raw), "text/csv", portable=False) or "*/*"
        path = "/query?" + urllib.parse.urlencode({"db": "d", "epoch": "s", "q": text})
        return Request(path, text, self.is_portable and not NOT_PORTABLE.search(text), accept)


class OddGenerator(Generator):
    """Statements over the database "odd"."""

    def table(self) -> str:
        """Only one, since releases up to 0.14.0 convert the fields of several tables to one type."""
        return self.maybe(0.15, "b") or "a"

    def field(self) -> str:
        return self.pick("f", "i", "u", "z", "value", "value") + self.maybe(0.15, "::float", "::integer", "::unsigned")

    def period(self) -> tuple[str, list[str]]:
        """A condition on the time, and the windows that suit it."""
        if self.dice.random() < 0.25:
            return f"time <= {LAST_BOUND}", ["1000w", "5000w, 3d", "120mo"]
        middle, ticks = self.dice.choice(ODD_TIMES), self.dice.choice([20, 200, 600])
        ends = [(middle + side * self.dice.randrange(ticks * ODD_TICK)) * 10**9 for side in (-1, 1)]
        return (f"time >= {max(ends[0], 2 - 2**63)}ns AND time <= {min(ends[1], LAST_BOUND)}ns",
                [f"{ticks * 10}s", f"{ticks * 13}s, 77s", "1h", "1d", "1mo"])

    def test(self, a: str) -> str:
        number = self.pick("0", "1", "-1", "6.5", str(2**53 + 1), str(2**63 - 1), "10000000000000000000.0")
        return f" AND {a} {self.pick('<', '>=', '=', '!=')} {number}"

    def term(self, a: str, b: str) -> str:
        return self.pick(a, a, a, f"{a} {self.pick(*'+-*/%')} ({b} * {b} + 1)", f"{a} * 2", f"({a} - 5) * 0.5", f"-{a}",
                         f"{self.pick('abs', 'sqrt', 'ln', 'round')}({a})", f"pow({a}, 0)")

    def exact_call(self, a: str) -> str:
        return self.maybe(0.7, *(f"{name}({a})" for name in PLAIN)) or self.pick(
            f"median({a})", f"mode({a})", f"percentile({a}, 40)", f"count(distinct({a}))")

    def inner(self, span: str, windows: list[str]) -> str:
        transform, plain = self.maybe(0.35, *TRANSFORMS) or "{}", self.pick(*PLAIN)
        time = self.maybe(0.45, *(f"time({window}), " for window in windows[:2]))
        fields = [self.field() for _ in range(3)]
        if re.search("derivative|non_negative|average", transform):  # Up to 0.14.0, signed integers wrap in these.
            fields = [re.sub("^i$", "i::float", field).replace("::integer", "::float") for field in fields]
        a, b, c = (transform.format(f"{plain}({field})" if time else field) for field in fields)
        groups = self.each_series() if transform != "{}" and not time else \
            f" GROUP BY {time}{self.pick('host', '*', '*', 'dc')}"
        return (f"SELECT {self.term(a, b)} AS x, {c} AS y FROM {self.table()} WHERE {span}"
                f"{self.maybe(0.2, self.test(self.field()))}{groups}")

    def request(self) -> Request:
        (span, windows), source, a, b = self.period(), self.table(), self.field(), self.field()
        if self.dice.random() < 0.6:
            source, a, b = f"({self.inner(span, windows)})", "x", self.pick("x", "y")
            columns = self.pick(self.exact_call(a), f"{self.exact_call(a)}, {self.exact_call(b)}")
        else:
            columns = self.pick(
                f"{self.exact_call(a)}, median({b}), mode(s)", f"distinct({self.pick(a, 's')})",
                f"stddev({self.pick('near', 'value')})",
                f"{self.pick('top', 'bottom')}({a}, {self.pick('', 'host, ', 'z, ', 's, ')}3), {b}",
                f"{self.pick('min', 'max', 'first', 'last')}({a}), {self.pick('host', '*')}",
                f"percentile({a}, 60){self.pick('', ', host', ', s, value')}")
        time = self.maybe(0.6, *(f"time({window})" for window in windows))
        names = ", ".join(name for name in (time, self.maybe(0.4, "host", "dc")) if name)
        zone = self.maybe(0.25, "Europe/Berlin")
        text = (f"SELECT {columns} FROM {source} WHERE {span}{self.maybe(0.25, self.test(b))}"
                f"{names and ' GROUP BY ' + names}{self.maybe(0.1, ' ORDER BY time DESC')}{zone and f' tz({zone!r})'}")
        if time and self.dice.random() < 0.15:
            text = (f"SELECT {self.pick(*PLAIN)}({self.field()}) FROM {self.table()} WHERE {span} GROUP BY {names} "
                    f"ORDER BY time DESC LIMIT 1{self.maybe(0.3, ' SLIMIT 2')}{zone and f' tz({zone!r})'}")
        return Request("/query?" + urllib.parse.urlencode({"db": "odd", "epoch": "ns", "q": text}), text, False)
