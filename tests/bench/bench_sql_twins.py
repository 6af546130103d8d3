"""SQL as people and BI tools write it, beside a twin that is written for Millrace: bench_sql_twins [--before BIN]

20 devices report every 10 seconds to two tables: in 14 days, 2.4 million rows each. Each figure is the least CPU time
of several runs in milliseconds, summed over the backend and the node. MILLRACE_BIN names the programs, and --before
those of an older build, whose results must be the same. A statement with a target should cost at most three times its
twin, or 50 ms.
"""
import argparse
import json
import math
import pathlib
import random
import re
import tempfile
from datetime import datetime, timedelta, timezone
from typing import Any, NamedTuple

from bench_sql import measure
from harness import BIN, Cluster, must
from harness.postgresql import Postgresql

START = datetime(2024, 1, 1, tzinfo=timezone.utc)
DEVICES, STEP = 20, timedelta(seconds=10)
TARGET_FACTOR, TARGET_MS = 3, 50
SETUP = f"""
SET timezone = 'Europe/Berlin';
CREATE TABLE asset AS SELECT 'p' || n AS device, 'v' || n % 4 AS vendor FROM generate_series(0, {DEVICES}) n;
CREATE VIEW minutes AS SELECT millrace.time_bucket('1m', time) AS time, device, avg(temp) FROM sensor GROUP BY 1, 2;
ANALYZE asset
"""


class Pair(NamedTuple):
    statement: str
    twin: str
    has_target: bool = True


def within(column: str, start: datetime, length: timedelta) -> str:
    return f"{column} >= '{start}' AND {column} < '{start + length}'"


def join_pair(rows: int) -> Pair:
    join = ("SELECT corr(a.temp, b.kw) FROM sensor a JOIN power b USING (time, hall, device) WHERE hall = 'h1' AND "
            f"device = 'p1' AND {within('a.time', START, rows * STEP)} AND {within('b.time', START, rows * STEP)}")
    return Pair(join, f"SET LOCAL enable_nestloop = off; {join}")


def range_pairs(end: datetime) -> dict[str, Pair]:
    hour = timedelta(hours=1)
    early, late = within("time", START + hour, hour), within("time", end - 2 * hour, hour)
    join = f"SELECT a.temp, b.kw FROM sensor a JOIN power b USING (time, device) WHERE {late}"
    raw = "SELECT time, temp FROM sensor WHERE"
    top = (f"SELECT millrace.time_bucket('1m', time) AS minute, max(temp) FROM sensor WHERE time < '{end}' {{}} "
           "GROUP BY minute ORDER BY minute DESC LIMIT 5")
    return {
        "an hour of a join USING (time, device)": Pair(join, f"{join} AND {within('b.time', end - 2 * hour, hour)}"),
        "an hour from a view of one-minute means": Pair(
            f"SELECT * FROM minutes WHERE {late}",
            f"SELECT millrace.time_bucket('1m', time), device, avg(temp) FROM sensor WHERE {late} GROUP BY 1, 2"),
        "OR of two hours": Pair(f"{raw} {early} OR {late}", f"{raw} {early} UNION ALL {raw} {late}"),
        "raw rows with device ~ '^(p1)$'": Pair(f"{raw} device ~ '^(p1)$'", f"{raw} device = 'p1'"),
        "TSBS groupby-orderby-limit": Pair(top.format(""), top.format(f"AND time >= '{end - timedelta(minutes=5)}'")),
    }


def grouped(key: str, result: str = "avg(temp)") -> str:
    return f"SELECT {key}, {result} FROM sensor GROUP BY 1"


def influxql(function: str) -> str:
    return (f"SELECT * FROM millrace.influxql('SELECT {function}(temp) AS v FROM sensor GROUP BY device') "
            "AS (device text, v float8)")


TIME_GROUP = "floor(extract(epoch FROM time) / 300) * 300"
LAST = "SELECT DISTINCT ON (device) device, {} time, temp FROM sensor {} ORDER BY device, time DESC"
BY_VENDOR = "SELECT vendor, avg(temp) FROM asset {} JOIN sensor USING (device) GROUP BY 1"
FORMS = {
    "last row of each device, with its asset": Pair(
        LAST.format("vendor,", "JOIN asset USING (device)"),
        f"SELECT * FROM ({LAST.format('', '')}) last JOIN asset USING (device)"),
    "Metabase's week from Sunday": Pair(grouped("date_trunc('week', time + interval '1 day') + interval '-1 day'"),
                                        grouped("date_trunc('week', time)")),
    "Power BI's sum of a decimal": Pair(grouped("device", "sum(cast(parts AS decimal))"),
                                        grouped("device", "sum(parts)")),
    "count(DISTINCT device)": Pair("SELECT count(DISTINCT device) FROM sensor",
                                   "SELECT count(*) FROM (SELECT DISTINCT device FROM sensor) devices"),
    "asset LEFT JOIN sensor": Pair(BY_VENDOR.format("LEFT"), BY_VENDOR.format("")),
    "state = 'Störung'": Pair("SELECT count(*) FROM sensor WHERE state = 'Störung'",
                              "SELECT count(*) FROM sensor WHERE state = 'fault'"),
    "sum(CASE WHEN temp > 80 ...)": Pair(grouped("device", "sum(CASE WHEN temp > 80 THEN 1 ELSE 0 END)"),
                                         "SELECT device, count(*) FROM sensor WHERE temp > 80 GROUP BY 1", False),
    "avg(temp * 1.8 + 32) in $__timeGroup": Pair(grouped(TIME_GROUP, "avg(temp * 1.8 + 32)"),
                                                 grouped(TIME_GROUP, "avg(temp) * 1.8 + 32"), False),
    "stddev": Pair(grouped("device", "stddev(temp)"), influxql("stddev"), False),
    "the median": Pair(grouped("device", "percentile_cont(0.5) WITHIN GROUP (ORDER BY temp)"), influxql("median"),
                       False),
    "FILTER on a tag": Pair("SELECT avg(temp) FILTER (WHERE hall = 'h0'), avg(temp) FILTER (WHERE hall = 'h1') "
                            "FROM sensor", grouped("hall"), False),
    "ROLLUP": Pair("SELECT hall, device, avg(temp) FROM sensor GROUP BY ROLLUP (1, 2)",
                   "SELECT hall, device, avg(temp) FROM sensor GROUP BY 1, 2", False),
    "UNION ALL": Pair("SELECT device, max(v) FROM (SELECT device, temp FROM sensor UNION ALL SELECT device, kw "
                      "FROM power) together(device, v) GROUP BY 1",
                      f"{grouped('device', 'max(temp)')} UNION ALL SELECT device, max(kw) FROM power GROUP BY 1",
                      False),
    "to_char(time)": Pair(grouped("to_char(time, 'YYYY-MM-DD')"), grouped("time::date"), False),
    "time::time": Pair(grouped("time::time >= '06:00'"), grouped("extract(hour FROM time) >= 6"), False),
    "GROUP BY a text field": Pair(grouped("state", "count(*)"), " UNION ALL ".join(
        f"SELECT count(*) FROM sensor WHERE state = '{state}'" for state in ("run", "idle", "fault", "Störung")),
        False),
}


def write_rows(path: pathlib.Path, steps: int) -> None:
    noise = random.Random(1).random
    states = ["run"] * 7 + ["fault", "idle", "Störung"]
    with path.open("w", encoding="utf-8") as out:
        for step in range(steps):
            stamp, wave = int((START + step * STEP).timestamp()), 70 + 12 * math.sin(step / 500)
            for i in range(DEVICES):
                tags, state = f"device=p{i},hall=h{i % 2}", states[(step // 90 + i) % len(states)]
                out.write(f'sensor,{tags} temp={wave + noise():.4f},parts={int(noise() * 9)}i,state="{state}" {stamp}\n'
                          f"power,{tags} kw={wave / 10 + noise():.3f} {stamp}\n")


def is_same(left: list[Any], right: list[Any]) -> bool:
    def key(row: Any) -> list[str]:
        return [f"{value:.6g}" if isinstance(value, float) else str(value) for value in row]

    def close(a: Any, b: Any) -> bool:
        return math.isclose(a, b) if isinstance(a, float) and isinstance(b, float) else bool(a == b)

    return len(left) == len(right) and all(all(map(close, a, b))
                                           for a, b in zip(sorted(left, key=key), sorted(right, key=key)))


class Figures(NamedTuple):
    statement_ms: float
    twin_ms: float
    result: list[Any]


def run_build(programs: pathlib.Path, rows: pathlib.Path, pairs: dict[str, Pair]) -> dict[str, Figures]:
    figures = {}
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, nodes=1, programs=programs) as site, \
            Postgresql(tree=programs.parent / "postgresql") as server:
        must(site.start().run("write", "--db", "plant", "--precision", "s", rows, timeout=1800))
        sql = server.new_database()
        sql("CALL millrace.attach(%s, 'plant')", site.natives())
        sql(SETUP)
        pids = [sql.connection.get_backend_pid(), site.nodes[0].process.pid]
        for name, pair in pairs.items():
            twin_ms = sum(measure(sql, pair.twin, pids))
            figures[name] = Figures(sum(measure(sql, pair.statement, pids)), twin_ms, sql.cursor.fetchall())
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--before", type=pathlib.Path, help="the folder bin of a build that has the extension too")
    parser.add_argument("--days", type=float, default=14)
    parser.add_argument("--only", default="", help="a regular expression for the names of statements")
    parser.add_argument("--json", type=pathlib.Path)
    options = parser.parse_args()
    steps = int(timedelta(days=options.days) / STEP)
    tables = {"Join on time": {f"{rows:,} rows on each side": join_pair(rows) for rows in (360, 1440, 8640)
                               if rows <= steps},
              "Narrow question": range_pairs(START + steps * STEP), "Form": FORMS}
    pairs = {name: pair for table in tables.values() for name, pair in table.items() if re.search(options.only, name)}
    with tempfile.TemporaryDirectory() as folder:
        rows = pathlib.Path(folder, "rows.txt")
        write_rows(rows, steps)
        before = run_build(options.before.resolve(), rows, pairs) if options.before else {}
        after = run_build(BIN, rows, pairs)
    results = {}
    for title, table in tables.items():
        print(f"\n| {title} | Before | Its twin | After | Its twin | Target |\n|---|---|---|---|---|---|")
        for name in filter(pairs.__contains__, table):
            old, new = before.get(name), after[name]
            is_met = new.statement_ms <= max(TARGET_FACTOR * new.twin_ms, TARGET_MS)
            results[name] = {"before": old and old[:2], "after": new[:2], "is_met": is_met}
            cells = [f"{ms:,.1f}" for ms in old[:2]] if old else ["", ""]
            cells += [f"{ms:,.1f}" for ms in new[:2]]
            print("|", " | ".join([name, *cells, ("met" if is_met else "MISSED") * pairs[name].has_target]), "|")
    if options.json:
        options.json.write_text(json.dumps(results, indent=1) + "\n")
    wrong = [name for name, old in before.items() if not is_same(old.result, after[name].result)]
    if wrong:
        raise SystemExit(f"The builds give different results for: {'; '.join(wrong)}")


if __name__ == "__main__":
    main()
