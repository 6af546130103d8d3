"""Random SQL, which must give the same rows on a Millrace table `t` and on its copy in PostgreSQL.

The rows have missing tags and fields, hostile and Latin-1 tag values, NULs, extreme numbers, nanoseconds, and times
before 1970, in the future, and around the clock changes of the zones below. All sums of their floats are exact.
"""
import math
import random
from datetime import datetime, timedelta, timezone
from typing import Any, Iterator

from .postgresql import Session

ZONES = ["UTC", "Europe/Berlin", "Asia/Kathmandu", "Australia/Lord_Howe", "America/St_Johns", "Atlantic/Azores", "-3.5"]
MOMENTS = [-3000000000, -86400, 0, 1162089060, 1711846800, 1712415600, 1729990800, 1735689600, 4102444800]
DEVICES = ["a", "B", "b", "it's", 'x"y', "Kühler", "a\\b", "a.|/$", "' OR 1=1 --", "温度", None]
LINES = ["l1", "l2", "Süd", None]
STRINGS = ["", "on", "it's", "für", "a\0b"]

KEYS = ["device", "line", "lower(device)", "time::date", "date_trunc('hour', time)", "date_trunc('day', time)",
        "date_trunc('week', time)", "date_trunc('month', time)", "date_trunc('day', time, 'Asia/Kolkata')",
        "date_trunc('day', time, 'MSK')", "date_trunc('hour', time AT TIME ZONE 'America/St_Johns')",
        "(time AT TIME ZONE 'CET')::date", "(time AT TIME ZONE 'Europe/Berlin')::date", "extract(hour FROM time)",
        "date_part('dow', time::timestamp)", "date_bin('8h', time, '2024-01-01 06:00+01')",
        "date_bin('7m', time, '1800-01-01Z')", "millrace.time_bucket('90m', time, 'Europe/Berlin')",
        "millrace.time_bucket('20m', time, 'Australia/Lord_Howe')",
        "millrace.time_bucket('1d', time)", "floor(extract(epoch FROM time) / 300) * 300", "b",
        "date_trunc('week', time + interval '1 day') + interval '-1 day'", "to_char(time, 'IYYY-IW Dy')",
        "to_char(time AT TIME ZONE 'Europe/Berlin', 'DD HH12:MI am')", "to_char(time, 'A.M.')",
        "to_char(time, 'MI:SS')", "millrace.time_bucket('8h', time, 'Europe/Berlin', '2024-01-01 02:30')",
        "millrace.time_bucket('45m', time - interval '1 day', 'America/St_Johns', '2000-01-01 06:00')",
        "(time::time >= '02:30' AND time::time < '14:00')", "date_part('hour', time - interval '6 months 1 day')",
        "date_trunc('hour', (time::timestamp + interval '25 minutes') AT TIME ZONE 'Australia/Lord_Howe')"]
AGGREGATES = ["count(*)", "count(1)", "count(f)", "count(s)", "count(line)", "sum(f)", "sum(i)", "sum(u)", "avg(f)",
              "avg(i)", "avg(u)", "min(f)", "max(i)", "min(u)", "max(f) - min(f)", "max(time)", "min(time)",
              "max(time_ns)", "max(line)", "bool_or(b)", "every(b)", "min(s)", "millrace.first(f, time)",
              "millrace.last(s, time)", "millrace.last(u, time)", "count(*) FILTER (WHERE b)"]
# Conditions and values within aggregates. None of them can fail, and all sums of the floats are exact.
TESTS = ["f > 0", "f > 50", "f <= -20.25", "f <> 0", "b", "NOT b", "b IS NOT TRUE", "i = 3", "i BETWEEN -5 AND 5",
         "u < 4", "i IN (1, 2, NULL)", "i NOT IN (1, 2)", "s = 'on'", "s = 'für'", "s <> ''", "s IS NULL",
         "f IS NOT NULL", "f < 'NaN'", "f > i", "device = 'a'", "line IS NULL", "line LIKE 'l%'",
         "extract(dow FROM time) < 3"]
FLOATS = ["f", "f", "f * 1.5 + 32", "(f - 32) * 5 / 8", "-f", "abs(f) * f", "coalesce(f, 1)", "0.25::float8", "f * 0",
          "length(device)::float8", "CASE WHEN i BETWEEN -9 AND 9 THEN f * i END"]
INTEGERS = ["1", "0", "NULL::int", "i", "u", "1.50", "i::decimal", "i * 0.125", "length(line)", "coalesce(i, u, 7)",
            "b::int", "CASE s WHEN 'on' THEN 2 WHEN '' THEN i END", "CASE WHEN i BETWEEN -9 AND 9 THEN 3 - i * i END",
            "CASE WHEN i BETWEEN -9 AND 9 THEN i / 2 END"]
JOINS = ["device = d", "lower(device) = d", "device = d AND time > since", "time::date = since::date",
         "device = d AND f > 0", "device = d OR line = d", "device LIKE d || '%'"]
# Expressions that follow the time. `~` stands for the time, or for one of STEPS.
STEPS = ["~ + interval '1 day'", "~ - interval '1 month 90 minutes'", "~ + interval '1 year -3 days'", "~::timestamp",
         "~ AT TIME ZONE 'Europe/Berlin'", "~ AT TIME ZONE 'America/St_Johns'", "~ AT TIME ZONE 'MSK'", "~::date",
         "~::timestamptz", "~::date + 3", "~::date - interval '1h'", "date_trunc('minute', ~)", "date_trunc('hour', ~)",
         "date_trunc('day', ~)", "date_trunc('week', ~)", "date_trunc('month', ~)", "date_trunc('quarter', ~)",
         "date_trunc('year', ~)", "date_trunc('day', ~, 'Australia/Lord_Howe')", "millrace.time_bucket('450s', ~)",
         "date_bin('7h', ~::timestamp, '2030-01-01')", "millrace.time_bucket('2h', ~, 'Europe/Berlin')",
         "millrace.time_bucket('20m', ~, 'Australia/Lord_Howe')", "millrace.time_bucket('1d', ~, 'Atlantic/Azores')",
         "to_timestamp(floor(extract(epoch FROM ~) / 900) * 900)"]
MEASURES = ["~", "~", "~", "~", "extract(epoch FROM ~)", "date_part('epoch', ~) * -1000", "extract(year FROM ~)",
            "floor(extract(epoch FROM ~) / 300) * 300", "extract(epoch FROM ~)::int8 / 3600", "time_ns / 1000000000",
            "round(date_part('epoch', ~) / 7 - 0.1)", "timestamptz '2024-06-01Z' - ~::timestamptz"]
TAG_TESTS = ["device ~ '^(a|Kühler)$'", "device !~* 'b'", "line LIKE 'S_d'", "line NOT LIKE 'l%'", "device < 'b'",
             "upper(line) = 'SÜD'", "device IS DISTINCT FROM 'a'", "coalesce(line, 'l1') = 'l1'", "length(device) > 2",
             "device LIKE ANY ('{a%,%y}')", "device SIMILAR TO '(a|b)%'", "left(device, 1) = 'z'", "device < line",
             "device ~ (SELECT '\\.|温')"]


def make_rows(rng: random.Random, count: int) -> dict[int, dict[str, Any]]:
    """Rows by their time. No two share a microsecond, so that the first and the last are well defined."""
    rows: dict[int, dict[str, Any]] = {}
    for number in range(count):
        ns = (rng.choice(MOMENTS) + rng.randrange(-200, 200) * 450) * 10**9 + rng.choice([-1, 1]) * number * 1001
        fields = {"f": rng.randrange(-400, 400) / 4, "i": rng.choice([rng.randrange(-9, 9), 2**63 - 1, -2**63]),
                  "u": rng.choice([3, 2**64 - 1]), "b": rng.random() < 0.5, "s": rng.choice(STRINGS)}
        rows[ns] = {"device": rng.choice(DEVICES), "line": rng.choice(LINES),
                    **{name: fields[name] for name in rng.sample(sorted(fields), rng.randrange(1, 4))}}
    return rows


def line_of(ns: int, row: dict[str, Any]) -> bytes:
    """Half of the lines and strings are stored as Latin-1."""
    encoding = "latin-1" if ns % 2 else "utf-8"
    tags = b"".join(f",{name}=".encode() + row[name].replace(" ", "\\ ").replace("=", "\\=").encode(used)
                    for name, used in (("device", "utf-8"), ("line", encoding)) if row[name])
    forms = {"f": "{}", "i": "{}i", "u": "{}u", "b": "{}", "s": '"{}"'}
    fields = ",".join(f"{name}={form.format(row[name])}" for name, form in forms.items() if name in row)
    return b"t" + tags + f" {fields} {ns}\n".encode(encoding)


def time_of(ns: int) -> datetime:
    return datetime(1970, 1, 1, tzinfo=timezone.utc) + timedelta(microseconds=ns // 1000)


def literal(text: Any) -> str:
    return "'" + (text or "").replace("'", "''").replace("\0", "\ufffd") + "'"


class Copy:
    """Writes the rows to a site's database "copy", and attaches it. The Millrace table is `remote`."""

    remote = "millrace_public.t"

    def __init__(self, sql: Session, cluster: Any, seed: int, count: int) -> None:
        print(f"seed {seed}")
        self.sql, self.rng = sql, random.Random(seed)
        rows = make_rows(self.rng, count)
        self.times = list(rows)
        done = cluster.run("write", "--db", "copy", "--precision", "ns", "--encoding", "bytes", text=False,
                           data=b"".join(map(line_of, rows, rows.values())))
        assert done.returncode == 0, done.stderr
        sql("CALL millrace.attach(%s, 'copy')", cluster.natives())
        sql("""CREATE TABLE copy (time timestamptz, time_ns int8, device text, line text, f float8, i int8, u numeric,
                                  b bool, s text);
               CREATE TABLE asset (d text, since timestamptz);
               INSERT INTO asset VALUES ('a', '2024-04-01Z'), ('a', NULL), ('it''s', NULL), (NULL, now()),
                                        ('', '1970-01-01Z'), ('Kühler', '1970-01-01Z');
               CREATE TABLE hall AS SELECT * FROM (VALUES ('l1', 1), ('l1', 2), ('Süd', 2)) hall(l, floor)""")
        sql("INSERT INTO copy VALUES " + ", ".join(["%s"] * len(rows)),
            *((time_of(ns), ns, *map(row.get, ["device", "line", *"fiub"]),
               row["s"].replace("\0", "\ufffd") if "s" in row else None) for ns, row in rows.items()))
        sql("ANALYZE copy, asset, hall")

    def trend(self, measures: list[str]) -> str:
        expression = "time"
        for step in self.rng.sample(STEPS, self.rng.randrange(3)):
            expression = f"({step.replace('~', expression)})"
        return f"({self.rng.choice(measures).replace('~', expression)})"

    def value_of(self, expression: str) -> str:
        """The value of an expression in some row, so that this row lies exactly on the edge of a comparison."""
        return f"(SELECT {expression} FROM copy WHERE time_ns = {self.rng.choice(self.times)})"

    def time_condition(self) -> str:
        pick = self.rng.choice
        trend, moment, start = self.trend(MEASURES), self.trend(["~"]), time_of(pick(self.times))
        test, cast = pick(["<", "<=", ">", ">=", "="]), pick(["date", "timestamp", "timestamptz"])
        return pick([
            f"{trend} {test} {self.value_of(trend)}", f"{self.value_of(trend)} {test} {trend}",
            f"{trend} {pick(['', 'NOT'])} BETWEEN {self.value_of(trend)} AND {self.value_of(trend)}",
            f"{trend} IN ({self.value_of(trend)}, NULL, {self.value_of(trend)})",
            f"{moment} {test} {self.value_of(moment)}::{cast}", f"{moment} {test} '{pick(['', '-'])}infinity'",
            f"time BETWEEN '{start}' AND '{start + timedelta(hours=pick([0, 1, 30, 9000]))}'",
            f"time = ANY (ARRAY(SELECT time FROM copy WHERE time_ns % {pick([2, 50])} = 0))"])

    def condition(self) -> str:
        pick, part = self.rng.choice, self.time_condition
        return pick([
            self.plain_condition, self.plain_condition, self.plain_condition, part, part, lambda: pick(TAG_TESTS),
            lambda: f"({part()} OR {part()} OR {part()})", lambda: f"({pick(TAG_TESTS)} OR {self.plain_condition()})",
            lambda: f"({part()} AND {self.plain_condition()} OR {part()} AND {pick(TAG_TESTS + ['f + i > 0'])})"])()

    def plain_condition(self) -> str:
        pick = self.rng.choice
        test, ns = pick(["<", "<=", ">", ">=", "=", "<>"]), pick(self.times)
        time, one, other, negation = time_of(ns), literal(pick(DEVICES)), literal(pick(DEVICES)), pick(["", "NOT"])
        many = ", ".join([one, other, *(f"'x{number}'" for number in range(60))])
        return pick([
            f"time {test} '{time}'", f"'{time}' {test} time", f"time {test} date '{time.date()}'",
            f"time {test} now() - interval '1 day'", f"time {test} timestamp '{time.replace(tzinfo=None)}'",
            f"time {test} '{pick(['infinity', '-infinity', '0001-01-01', '9999-01-01'])}'", f"time_ns {test} {ns}",
            f"time::date {test} '{time.date()}'", f"time AT TIME ZONE 'Europe/Berlin' {test} '{time.date()} 02:30'",
            f"time >= '{time}' AND time < '{time + timedelta(days=2)}'",
            f"extract(hour FROM time) {test} 2", f"device {test} {one}", f"line {test} {literal(pick(LINES))}",
            f"device {negation} IN ({one}, {other}{pick(['', ', NULL'])})", f"device {negation} IN ({many})",
            f"line {negation} IN ('Süd', 'l1')", f"device = (SELECT {one})", "device ILIKE 'b%'",
            f"device {pick(['= ANY', '<> ALL'])} ((SELECT '{{}}'::text[])::text[])",
            f"(device = {one} OR line {test} {literal(pick(LINES))})", f"(device IS NULL OR f {test} 0 AND b)",
            f"{pick(['device', 'line', 'f', 'i', 's', 'b', 'u'])} IS {negation} NULL",
            f"f {test} {self.rng.randrange(-400, 400) / 4}", f"f {test} '{pick(['NaN', '-infinity', '1e-300'])}'",
            f"i {test} {pick([3, -2, 2**63 - 1, -2**63, 2.5])}", f"i {negation} IN (1, 2, 3)",
            f"u {test} {pick([3, 3.5, -1, 2**64 - 1, 2**64])}", f"s {test} {literal(pick(STRINGS))}",
            f"{negation} b", f"b IS {negation} {pick(['TRUE', 'FALSE'])}", "(f > 0 OR i > 0)", "now() IS NOT NULL"])

    def test(self) -> str:
        one, other = self.rng.sample(TESTS, 2)
        return self.rng.choice([one, one, one, f"{one} AND {other}", f"({one} OR {other})", f"NOT ({one} AND {other})"])

    def key(self) -> str:
        moment = self.trend(["~"])
        return self.rng.choice([f"({self.test()})", f"CASE WHEN {self.test()} THEN line ELSE 'other' END",
                                f"{moment}::date", f"extract(hour FROM {moment}::timestamptz)",
                                *self.rng.sample(KEYS, 8)])

    def aggregate(self) -> str:
        """The result of a sum of integers is text, which shows its scale."""
        pick = self.rng.choice
        values = pick([FLOATS, INTEGERS])
        value = pick([pick(values), f"CASE WHEN {self.test()} THEN {pick(values)} ELSE {pick(values)} END"])
        where, shown = pick(["", "", f" FILTER (WHERE {self.test()})"]), "::text" if values is INTEGERS else ""
        return pick([
            *self.rng.sample(AGGREGATES, 6), f"sum({value}){where}{shown}", f"avg({value}){where}{shown}",
            f"{pick(['min', 'max', 'count'])}({value}){where}", f"count(*){where}",
            f"millrace.{pick(['first', 'last'])}({value}, time){where}",
            f"{pick(['min', 'max'])}({pick(['f * 1.8 + 32', 'i::float8 / 3', 'f / 7 - i', 'time::date'])}){where}",
            f"{pick(['count', 'array_agg'])}(DISTINCT {pick(['device', 'line', 'time::date', 'b', 'i'])}){where}",
            f"{pick(['bool_or', 'every', 'count'])}({self.test()})"])

    def query(self) -> str:
        """A query in which @ stands for the table."""
        rng, pick = self.rng, self.rng.choice
        where = " AND ".join(self.condition() for _ in range(rng.randrange(3))) or "true"
        source, order, side = f"FROM @ WHERE {where}", pick(["", "DESC"]), pick(["", "LEFT", "RIGHT", "FULL"])
        keys = ", ".join(self.key() for _ in range(rng.randrange(1, 3)))
        results = ", ".join(self.aggregate() for _ in range(rng.randrange(1, 4)))
        columns = ", ".join(rng.sample(["time", "time_ns", "device", "line", "f", "i", "u", "b", "s"], 2))
        grouped = f"SELECT {keys}, {results} {source} GROUP BY {keys}"
        join = JOINS[0] if side == "FULL" else pick(JOINS)
        trend, day = self.trend(MEASURES), pick(["time", "time::date", "date_trunc('hour', time)", "time_ns"])
        limit = pick(["LIMIT 1", "LIMIT 3", "LIMIT 4 OFFSET 5", "LIMIT (SELECT 20)", "FETCH FIRST 2 ROWS WITH TIES"])
        tag_join = pick([JOINS[0], join])
        return pick([
            f"SELECT {trend}, {results} {source} GROUP BY 1 ORDER BY 1 {order} {limit}",
            f"SELECT {trend}, line, {results} {source} GROUP BY 1, 2 ORDER BY 1 {order}, 2 {limit}",
            f"SELECT {pick(['', 'DISTINCT'])} {trend} {source} ORDER BY 1 {order} {limit}",
            f"SELECT x.i, y.f FROM (SELECT * {source}) x {side} JOIN @ y USING (time)",
            f"SELECT x.i, y.f, z.u FROM @ x {side} JOIN @ y USING (time, line) {pick(['', 'LEFT', 'RIGHT'])} JOIN @ z "
            f"ON z.time = y.time WHERE x.time < {self.value_of('time')}",
            f"SELECT d, {results} FROM (SELECT DISTINCT {day} FROM copy OFFSET 0) days(d) {side} JOIN @ ON {day} = d "
            f"WHERE d {pick(['<', '>='])} {self.value_of(day)} GROUP BY 1",
            f"SELECT i FROM {pick(['@', 'copy'])} x WHERE {self.time_condition()} AND {pick(['', 'NOT'])} EXISTS "
            f"(SELECT {source} AND time = x.time)",
            f"SELECT DISTINCT ON (d, line) d, line, {columns}, since FROM @ {side} JOIN asset "
            f"ON {join if side == 'FULL' else tag_join} WHERE {where} ORDER BY 1, 2, time {order}, since",
            f"SELECT {columns} {source}", f"SELECT {results} {source}", grouped, grouped, grouped,
            f"{grouped} HAVING count(i) > 1", f"SELECT {keys} {source} GROUP BY {keys}",
            f"SELECT DISTINCT {pick(['device', 'line, lower(device)'])} {source}",
            f"SELECT {columns} {source} ORDER BY time {order} LIMIT 7 OFFSET 2",
            f"SELECT count(*) FROM (SELECT {columns} {source} LIMIT 5) some_rows",
            f"SELECT DISTINCT ON (line) line, {columns} {source} ORDER BY 1, time {order}",
            f"SELECT since, {keys}, {results} FROM @ {side} JOIN asset ON {join} WHERE {where} GROUP BY since, {keys}",
            f"SELECT {results} FROM asset JOIN @ ON {join} WHERE {where}",
            f"SELECT d, {results}, sum(length(d)) FILTER (WHERE since IS NULL OR {self.test()}) FROM asset LEFT JOIN @ "
            f"ON {join} AND {where} GROUP BY 1",
            f"SELECT floor, {keys}, {results} FROM hall LEFT JOIN (@ {side} JOIN asset ON {join}) ON l = line "
            f"GROUP BY floor, {keys}",
            f"SELECT {keys}, GROUPING({keys}), {results} {source} GROUP BY {pick(['ROLLUP', 'CUBE'])} ({keys})",
            f"SELECT floor, d, {results} FROM @ {side} JOIN asset ON {join} {pick(['', 'LEFT'])} JOIN hall "
            f"ON l = line WHERE {where} GROUP BY 1, 2",
            f"SELECT {results} {source} AND {pick(['', 'NOT'])} EXISTS (SELECT FROM asset WHERE {join})",
            f"SELECT d, (SELECT {self.aggregate()} {source} AND device = d) FROM asset",
            f"SELECT d, f FROM asset LEFT JOIN (SELECT * {source}) x ON device = d AND time > since",
            f"SELECT d, x.* FROM asset, LATERAL (SELECT {columns} {source} AND device = d AND time <= since "
            "ORDER BY time DESC LIMIT 1) x",
            f"SELECT x.i, y.f FROM (SELECT * {source}) x JOIN @ y USING (time, line)"])

    def result(self, text: str) -> list[Any]:
        return sorted(self.sql(text), key=lambda row: repr([round(value, 6) + 0.0 if isinstance(value, float)
                                                            else value for value in row]))

    def differs(self, query: str) -> bool:
        def close(a: Any, b: Any) -> bool:
            return bool(a == b or (isinstance(a, float) and isinstance(b, float) and math.isclose(a, b)))

        got, expected = (self.result(query.replace("@", table)) for table in (self.remote, "copy"))
        return len(got) != len(expected) or not all(all(map(close, a, b)) for a, b in zip(got, expected))

    def differences(self, count: int) -> Iterator[str]:
        """Run random queries, with one kind of join or another disabled, and describe those that differ."""
        for _ in range(count):
            disabled = self.rng.sample(["hashjoin", "nestloop", "mergejoin", "memoize", "material", "hashagg"], 2)
            setup = f"RESET ALL; SET timezone = '{self.rng.choice(ZONES)}'; " + "".join(
                f"SET enable_{kind} = off; " for kind in disabled)
            query = self.query()
            self.sql(setup)
            try:
                if self.differs(query):
                    yield setup + query
            except self.sql.connection.DatabaseError as error:
                yield f"{setup}{query}: {error}"
        self.sql("RESET ALL")
