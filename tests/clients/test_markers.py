"""Every reader makes the same of rows with staleness markers, gaps and a clock change."""
import bisect
import json
import random
import urllib.parse
from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from harness import SEED, must, output_of, prometheus_wire as wire, wait_until
from harness.postgresql import Postgresql
from harness.python_package import ARROW_PYTHON, built_package
from .tools import require

MARKER = {"float": hex(wire.STALE)}
PATHS = ["a", "b", "c"]

# The shifts in Berlin start at 06:00, 14:00 and 22:00. The second one here has nine hours.
SHIFTS = [int(datetime(2024, 10, day, hour, tzinfo=ZoneInfo("Europe/Berlin")).timestamp())
          for day, hour in [(26, 14), (26, 22), (27, 6), (27, 14)]]
SINCE, UNTIL, STEP = SHIFTS[0], SHIFTS[-1], 600
STEPS = range(SINCE, UNTIL, STEP)
RANGE = f"FROM opcua WHERE time >= {SINCE}s AND time < {UNTIL}s"

# It prints what pyarrow sees through both transports, and what DuckDB sees in the Parquet files.
ARROW_READER = """
import duckdb, json, millrace, pyarrow, sys
native, http, lake, statements = sys.argv[1:]

def rows(address, statement):
    table = pyarrow.table(millrace.connect(address).query(statement))
    return list(zip(table["path"].to_pylist(), (time.value // 10**9 for time in table["time"]), table[-1].to_pylist()))

print(json.dumps({
    "arrow": [[rows(address, one) for one in statements.split(";")] for address in (native, http)],
    "parquet": duckdb.sql(f'''SELECT path, epoch(time)::bigint, value, value_string
                              FROM read_parquet('{lake}/opcua/**/*.parquet', union_by_name = true)
                              ORDER BY 1, 2''').fetchall()}))
"""


class Model:
    """The rows of each series, as OPC UA stores them. The series c has texts, and the others numbers."""

    def __init__(self):
        chance = random.Random(SEED)
        self.rows = {}
        for path in PATHS:
            # The last row before the range is a reading for a, and a marker for the others.
            time, rows = SINCE + STEP, {SINCE - 3 * STEP: 7, SINCE - STEP: 5 if path == "a" else MARKER}
            while time < UNTIL:
                rows[time] = MARKER if len(rows) % 5 == 4 else chance.randrange(4)
                time += STEP * chance.choice([1, 1, 2, 9])
            self.rows[path] = {time: value if value is MARKER else str(value) if path == "c" else float(value)
                               for time, value in rows.items()}

    def stored(self):
        return [(path, time, value) for path, rows in self.rows.items() for time, value in rows.items()]

    def readings(self, paths):
        return [row for row in self.stored() if row[0] in paths and row[1] >= SINCE and row[2] is not MARKER]

    def steps(self, paths):
        """The value at each step, or None while it is unknown."""
        def at(rows, time):
            value = list(rows.values())[bisect.bisect_right(list(rows), time) - 1]
            return None if value is MARKER else value
        return [(path, time, at(self.rows[path], time)) for path in paths for time in STEPS]

    def by_shift(self, rows, weigh):
        totals = {}
        for path, time, value in rows:
            key = path, SHIFTS[bisect.bisect_right(SHIFTS, time) - 1]
            if value is not None:
                totals[key] = totals.get(key, 0) + weigh(value)
        return [(*key, total) for key, total in totals.items()]

    def sums(self):
        return self.by_shift(self.readings("ab"), float)

    def seconds_in(self, state):
        return self.by_shift(self.steps("c"), lambda value: STEP * (value == state))

    def to_json(self):
        return "\n".join(json.dumps({"table": "opcua", "tags": {"path": path}, "time": time * 10**9,
                                     "fields": {"value_string" if isinstance(value, str) else "value": value}})
                         for path, time, value in self.stored())


def get(node, path, **parameters):
    response = wire.send(node.http, f"{path}?{urllib.parse.urlencode(parameters)}")
    assert response.status == 200, response
    return json.loads(response.body)


def influxql(node, db, statement):
    result, = get(node, "/query", db=db, epoch="s", q=statement)["results"]
    return [(series["tags"]["path"], *row) for series in result.get("series", []) for row in series["values"]]


def statements(model):
    """InfluxQL statements, and their rows."""
    shifts, steps = "GROUP BY path, time(8h, 6h) fill(none) tz('Europe/Berlin')", f"GROUP BY path, time({STEP}s)"
    return {f"SELECT value {RANGE} GROUP BY path": model.readings("ab"),
            f"SELECT value_string {RANGE} GROUP BY path": model.readings("c"),
            f"SELECT last(value) {RANGE} {steps} fill(previous, 1d)": model.steps("ab"),
            f"SELECT last(value_string) {RANGE} {steps} fill(previous, 1d)": model.steps("c"),
            f"SELECT sum(value) {RANGE} {shifts}": model.sums(),
            f"SELECT time_in_state(value_string, '1') {RANGE} {shifts}": model.seconds_in("1")}


def check_influxql(node, db, model):
    for statement, rows in statements(model).items():
        assert influxql(node, db, statement) == rows, statement


def check_prometheus(node, model):
    data = get(node, "/prometheus/plant/api/v1/query_range", query="opcua", start=SINCE, end=UNTIL - STEP, step=STEP,
               lookback_delta="1d")["data"]
    assert [(series["metric"]["path"], time, float(value)) for series in data["result"]
            for time, value in series["values"]] == [row for row in model.steps("ab") if row[2] is not None]
    # Remote read passes the markers on to a Prometheus, which knows them.
    request = wire.pack(wire.read_message([[("__name__", "=", "opcua")]], False))
    found, = wire.results(wire.send(node.http, "/api/v1/read?db=plant", request))
    assert [(dict(labels)["path"], ms // 1000, bits) for labels, samples in found for ms, bits in samples] == [
        (path, time, wire.STALE if value is MARKER else wire.bits(value))
        for path, time, value in model.stored() if not isinstance(value, str)]


def check_native(site, model):
    output = must(site.run("query", "--db", "plant", "--table", "opcua", "--field", "value", "--where", "path=a",
                           "--agg", "count,sum,mean", "--from", f"{SINCE}s", "--format", "csv"))
    values = [value for _, _, value in model.readings("a")]
    stored = sum(time >= SINCE for time in model.rows["a"])  # This count is that of the rows, with their markers.
    assert [float(cell) for cell in output.split()[-1].split(",")[-3:]] == [
        stored, sum(values), pytest.approx(sum(values) / len(values))]


def check_sql(sql, model):
    bounds = f"to_timestamp({SINCE}), to_timestamp({UNTIL})"
    shift = "extract(epoch FROM millrace.time_bucket('8h', time, 'Europe/Berlin', '2024-01-01 06:00'))::int"
    rows = sql("SELECT path, extract(epoch FROM time)::int, value, value_string FROM opcua ORDER BY 1, 2")
    assert rows == nulled(model)
    assert sql(f"""SELECT path, {shift}, sum(value) FROM opcua WHERE time >= to_timestamp({SINCE}) AND path <> 'c'
                   GROUP BY 1, 2 HAVING count(value) > 0 ORDER BY 1, 2""") == model.sums()
    for field, column, paths in ("value", "value", "ab"), ("value_string", "state", "c"):
        assert sql(f"""SELECT tags ->> 'path', extract(epoch FROM time)::int, {column} FROM millrace.held_steps(
                           'opcua', '{field}', NULL, {bounds}, '{STEP}s', per => '{{path}}')""") == model.steps(paths)
    for function in ("held", "held_runs"):
        assert sql(f"""SELECT tags ->> 'path', since, coalesce(sum(seconds) FILTER (WHERE state = '1'), 0)
                       FROM unnest(%s, %s) shift(since, until),
                            millrace.{function}('opcua', 'value_string', NULL, to_timestamp(since), to_timestamp(until))
                       GROUP BY 1, 2 ORDER BY 2""", SHIFTS[:-1], SHIFTS[1:]) == model.seconds_in("1")


def nulled(model):
    """A table shows a marker as a row of nulls."""
    return [(path, time, value if isinstance(value, float) else None, value if isinstance(value, str) else None)
            for path, time, value in model.stored()]


def check_arrow_and_parquet(site, folder, model):
    environment = built_package()
    output_of(ARROW_PYTHON, "-B", "-m", "millrace.parquet", folder, "--db", "plant", "--node", site.natives(),
              environment=environment)
    seen = json.loads(output_of(ARROW_PYTHON, "-B", "-c", ARROW_READER, f"millrace://{site.natives()}/plant",
                                f"http://127.0.0.1:{site.nodes[0].http}/plant", folder, ";".join(statements(model)),
                                environment=environment))
    assert seen["arrow"] == json.loads(json.dumps([list(statements(model).values())] * 2))
    assert [tuple(row) for row in seen["parquet"]] == nulled(model)


def check_rollup(site, model):
    """A rollup has results only for readings, but it can count the markers."""
    must(site.run("query", "--db", "plant", """CREATE DATABASE shifts; CREATE CONTINUOUS QUERY shifts ON plant BEGIN
        SELECT sum(value), count(stale(value)) AS failures INTO shifts..opcua FROM opcua
        GROUP BY path, time(8h, 6h) tz('Europe/Berlin') END"""))
    must(site.run("import", "--db", "plant", "--format", "jsonl", "-", data=model.to_json()))
    markers = [row for row in model.stored() if row[1] >= SINCE and row[2] is MARKER]
    expected = [model.sums(), model.by_shift(markers, lambda _: 1)]
    wait_until(lambda: [influxql(site.nodes[0], "shifts", f"SELECT {field} {RANGE} GROUP BY path")
                        for field in ("sum", "failures")] == expected, site.nodes[0].tail)


def check_copies(site, model):
    """Whatever copies rows keeps the markers, so that the copy reads the same."""
    for copy, command, form in [("json", ["export"], "jsonl"), ("csv", ["export"], "csv"),
                                ("tail", ["tail", "--all", "--once"], "jsonl")]:
        options = "--table", "opcua", "--format", form
        text = must(site.run(*command, "--db", "plant", *options))
        must(site.run("import", "--db", copy, *options, "-", data=text))
        check_influxql(site.nodes[0], copy, model)
    must(site.run("import", "--db", "lines", "-", data=must(site.run("export", "--db", "plant", "--table", "opcua"))))
    check_influxql(site.nodes[0], "lines", model)


def test_all_readers_agree_with_the_model(make_cluster, tmp_path):
    require("arrow", ARROW_PYTHON)
    model, site = Model(), make_cluster(nodes=1, shards=2).start()
    must(site.run("import", "--db", "plant", "--format", "jsonl", "-", data=model.to_json()))
    check_influxql(site.nodes[0], "plant", model)
    check_prometheus(site.nodes[0], model)
    check_native(site, model)
    check_copies(site, model)
    with Postgresql() as server:
        sql = server.new_database()
        sql("CALL millrace.attach(%s, 'plant')", site.natives())
        check_sql(sql, model)
    check_arrow_and_parquet(site, tmp_path / "lake", model)
    check_rollup(site, model)
