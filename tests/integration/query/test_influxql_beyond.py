"""SELECT where Millrace corrects or extends InfluxDB. The expected results are computed here."""
import collections
import datetime
import json
import random
import zoneinfo

import pytest

from harness.influxql import Case, send, write
from query.influxql_topics import load

# The time and the host of each row of the table t, whose field v equals the time.
ROWS = [(t, "abc"[t % 3]) for t in range(60)]


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(nodes=1, shards=2, settings="storage: {erase_after: 1s}\n").start()
    load(cluster.nodes[0].http, "d", [f"t,host={host} v={t}i {t}" for t, host in ROWS] +
         [f"cpu,host={i} v=1 1" for i in range(20)], cluster)
    return cluster


def result(site, q, epoch="ns"):
    status, body = send(site.nodes[0].http, Case(q, url=f"db=d&epoch={epoch}" if epoch else "db=d")).split(" ", 1)
    return json.loads(body)["results"][0] if status == "200" else json.loads(body)


def series(site, q, epoch="ns"):
    found = result(site, q, epoch)
    assert "error" not in found, (q, found)
    return found.get("series", [])


def values(site, q, epoch="ns"):
    """The rows of all series, one after the other."""
    return [row for one in series(site, q, epoch) for row in one["values"]]


# ---- Time ranges joined by OR --------------------------------------------------------------------


def random_condition(dice, depth):
    """A condition in InfluxQL, which is also one in Python but for its spelling."""
    if depth > 0:
        word = dice.choice([" AND ", " OR ", " OR "])
        return "(" + word.join(random_condition(dice, dice.randrange(depth)) for _ in range(dice.randint(2, 3))) + ")"
    at, op = dice.randrange(60), dice.choice(["<", "<=", ">", ">=", "="])
    return dice.choice([f"time {op} {at}", f"{at} {op} time", f"(time >= {at} AND time < {at + 7})",
                        f"host = '{'abc'[at % 3]}'", f"v {op} {at}"])


def test_any_condition_on_time_selects_the_rows_that_meet_it(site):
    dice, compared = random.Random(5), 0
    for _ in range(150):
        where = random_condition(dice, 3)
        if "both sides of OR" in result(site, f"SELECT v FROM t WHERE {where}").get("error", ""):
            continue
        code = where.replace(" = ", " == ").replace("AND", "and").replace("OR", "or")
        times = [t for t, host in ROWS if eval(code, {"time": t, "v": t, "host": host})]
        assert values(site, f"SELECT v FROM t WHERE {where}") == [[t, t] for t in times], where
        assert [row[1:] for row in values(site, f"SELECT count(v), sum(v), last(v) FROM t WHERE {where}")] == [
            [len(times), sum(times), t] for t in times[-1:]], where
        assert values(site, f"SELECT v FROM (SELECT * FROM t) WHERE {where}") == [[t, t] for t in times], where
        compared += 1
    assert compared > 100


def test_two_time_ranges_reach_windows_limits_and_subqueries(site):
    where = "WHERE time >= 2 AND time < 5 OR time >= 32 AND time < 35"
    assert values(site, f"SELECT sum(v) FROM t {where} GROUP BY time(10ns)") == [
        [0, 9], [10, None], [20, None], [30, 99]]
    assert values(site, f"SELECT median(v) FROM t {where} GROUP BY time(10ns) fill(none)") == [[0, 3], [30, 33]]
    assert values(site, f"SELECT v FROM t {where} ORDER BY time DESC LIMIT 2 OFFSET 2") == [[32, 32], [4, 4]]
    assert values(site, f"SELECT n FROM (SELECT n FROM (SELECT count(v) AS n FROM t)) {where}") == [[2, 6]]
    assert values(site, f"SELECT s FROM (SELECT sum(v) AS s FROM t GROUP BY time(10ns)) {where}") == [[0, 9], [30, 99]]


@pytest.mark.parametrize("statement", ["SELECT v FROM t WHERE {}", "SELECT v FROM (SELECT v FROM t WHERE {})",
                                       "SELECT v INTO copy FROM t WHERE {} GROUP BY *", "SHOW SERIES WHERE {}"])
def test_a_range_on_one_side_of_or_needs_parentheses(site, statement):
    error = result(site, statement.format("host = 'a' OR host = 'b' AND time > 55"))["error"]
    assert "write (a OR b) AND time" in error
    assert values(site, "SHOW MEASUREMENTS WITH MEASUREMENT = copy") == []
    assert values(site, "SELECT v FROM t WHERE (host = 'a' OR host = 'b') AND time > 55") == [[57, 57], [58, 58]]


def test_show_honours_time_ranges_joined_by_or(site):
    assert values(site, "SHOW SERIES FROM t WHERE time = 3 OR time = 8") == [["t,host=a"], ["t,host=c"]]
    assert values(site, "SHOW TAG VALUES FROM t WITH KEY =~ /h/ WHERE time < 1 OR time > 58") == [
        ["host", "a"], ["host", "c"]]
    assert values(site, "SHOW TAG VALUES FROM t WITH KEY = host "
                        "WHERE host = 'a' AND time < 9 OR host = 'b' AND time > 58") == [["host", "a"]]
    assert values(site, "SHOW MEASUREMENTS WHERE time < 1 OR time > 50") == [["t"]]
    assert values(site, "SHOW TAG KEYS WHERE time < 0 OR time > 99") == []


@pytest.mark.parametrize("where", ["time < 5 OR time > 50", "host = 'a' OR time < 5",
                                   "host = 'a' AND time < 5 OR host = 'b' AND time < 9"])
def test_delete_refuses_time_ranges_joined_by_or(site, where):
    assert "one DELETE for each time range" in result(site, f"DELETE FROM t WHERE {where}")["error"]
    assert values(site, "SELECT count(v) FROM t") == [[0, len(ROWS)]]


# ---- Unsigned fields -----------------------------------------------------------------------------

TOP = 2**64 - 1


@pytest.fixture(scope="module")
def levels(site):
    write(site.nodes[0].http, "d", ["u v=105u,w=1u 1", "u v=100u,w=200u 2", "u v=103u 4", "u w=7u 5",
                                    f"big v={TOP}u 1", f"big v={TOP - 4}u 2", "big v=0u 3"])
    return site


WINDOWS = "FROM u WHERE time >= 1 AND time < 5 GROUP BY time(1ns)"


@pytest.mark.parametrize("q, expected", [
    ("difference(v) FROM u", [-5, 3]),
    ("difference(v) FROM u ORDER BY time DESC", [-3, 5]),
    ("difference(v) * 2 + 1.5 FROM u", [-8.5, 7.5]),
    ("difference(v) / 2 FROM u", [-2, 1]),
    ("abs(difference(v)) FROM u", [5, 3]),
    ("difference(v), difference(w) FROM u fill(previous)", [-5, 3, 3]),
    ("difference(w), difference(v) FROM u WHERE time > 1 fill(-1)", [-1, -193]),
    ("non_negative_difference(v) FROM u", [3]),
    ("derivative(v, 1ns) FROM u", [-5, 1.5]),
    ("v - w FROM u", [104, -100, None, None]),
    ("-v FROM u", [-105, -100, -103]),
    ("v + -101 FROM u", [4, -1, 2]),
    ("(w - v) % 7 FROM u", [-6, 2, None, None]),
    ("v FROM u WHERE v - w < 0", [100]),
    ("v FROM u WHERE abs(v - 104) <= 1", [105, 103]),
    ("min(v) - max(v) FROM u", [-5]),
    (f"max(v) {WINDOWS} fill(-1)", [105, 100, -1, 103]),
    (f"cumulative_sum(difference(max(v))) {WINDOWS}", [-5, -2]),
    (f"moving_average(difference(max(v)), 2) {WINDOWS}", [-1]),
    (f"difference(difference(max(v))) {WINDOWS}", [8]),
    ("min(d) FROM (SELECT v - w AS d FROM u)", [-100]),
    ("sum(d) FROM (SELECT difference(v) AS d FROM u)", [-2]),
    ("v - 1 FROM big", [TOP - 1, TOP - 5, -1]),
    ("v * 2 FROM big", [2.0**65, 2.0**65, 0]),
    ("difference(v) FROM big", [-4, -2.0**64]),
    ("cumulative_sum(v) FROM big", [TOP, 2.0**65, 2.0**65]),
    ("moving_average(v, 2) FROM big", [2.0**64, 2.0**63]),
    ("sum(v) FROM big", [2.0**65]),
    ("spread(v) FROM big", [TOP]),
    ("v::integer FROM big", [2**63 - 1, 2**63 - 1, 0]),
    ("d FROM (SELECT v - 1 AS d FROM big)", [2.0**64, 2.0**64, -1]),
])
def test_unsigned_arithmetic_does_not_wrap(levels, q, expected):
    found = [row[1] for row in values(levels, f"SELECT {q}")]
    # JSON has the shortest digits that give the same float, which Python would take for an exact integer.
    assert [float(a) if isinstance(b, float) else a for a, b in zip(found, expected, strict=True)] == expected


@pytest.fixture(scope="module")
def wide(site):
    write(site.nodes[0].http, "d", [f"wide a=3i,b=2i,v={2**63 - 1}i 1",
                                    f"wide a=4000000000i,b=4000000000i,v={2**62}i 2",
                                    f"wide a=5i,b=2i,v={-2**63}i 3", "wide v=0i 4"])
    return site


@pytest.mark.parametrize("q", [
    "a * b FROM wide", "a * b / 2 FROM wide", "a * b * 0 FROM wide", "v + 1 FROM wide", "v - 1 FROM wide",
    "-v FROM wide", "abs(v) FROM wide", "a + 4000000000 * 4000000000 FROM wide",
    "max(a) * max(b) FROM wide", "spread(v) FROM wide", "difference(v) FROM wide", "cumulative_sum(v) FROM wide",
    "derivative(difference(max(v))) FROM wide WHERE time >= 1 AND time < 5 GROUP BY time(1ns)",
    "max(p) FROM (SELECT a * b AS p FROM wide)", "median(p) FROM (SELECT a * b AS p FROM wide)",
    "count(p) FROM (SELECT a * b AS p FROM wide) WHERE p < 0", "min(d) FROM (SELECT difference(v) AS d FROM wide)",
])
def test_signed_overflow_is_refused(wide, q):
    assert "append ::float" in result(wide, f"SELECT {q}")["error"]


@pytest.mark.parametrize("q, expected", [
    ("a::float * b FROM wide", [6, 1.6e19, 10]),
    ("a * b FROM wide LIMIT 1", [6]),
    ("min(v) % -1 FROM wide", [0]),
    ("spread(v::float) FROM wide", [2.0**64]),
    ("a FROM wide WHERE a * b > 10", [4e9]),
    ("a FROM wide WHERE a * b / 5000000000000000000 > 3.1", [4e9]),
    ("a FROM wide WHERE abs(v) > 0 AND a < 4000000000 * 4000000000", [3, 4e9, 5]),
    ("derivative(v, 1ns) FROM wide", [-2.0**62, -3 * 2.0**62, 2.0**63]),
    ("moving_average(v, 2) FROM wide", [3 * 2.0**61, -2.0**61, -2.0**62]),
    ("non_negative_difference(v) FROM wide WHERE time < 4", None),
    ("sum(p) FROM (SELECT a * b AS p FROM wide WHERE a < 10)", [16]),
])
def test_signed_arithmetic_does_not_wrap(wide, q, expected):
    if expected is None:
        assert result(wide, f"SELECT {q}") == {"statement_id": 0}
    else:
        assert [float(row[1]) for row in values(wide, f"SELECT {q}")] == expected


def test_the_command_prints_unsigned_differences(levels):
    statements = "SELECT v - w FROM u WHERE time < 3; SELECT v - 1 FROM big"
    done = levels.run("query", "--db", "d", "--format", "csv", statements)
    assert [line.split(",")[-1] for line in done.stdout.splitlines() if line[:4] == "1970"] == [
        "104", "-100", str(TOP - 1), str(TOP - 5), "-1"]


def test_a_series_without_tags_is_listed(make_cluster):
    """A shard that has only this series of a table responds with a row that has no columns."""
    cluster = make_cluster(nodes=1, shards=4, workers=1).start()
    keys = [f"t{i}{tags}" for i in range(10) for tags in ("", ",k=a")]
    write(cluster.nodes[0].http, "d", [f"{key} v=1 1" for key in keys])
    assert values(cluster, "SHOW SERIES") == [[key] for key in keys]


# ---- Calendar windows and offsets ----------------------------------------------------------------

# Every 11 hours for 14 months from 2023, and single rows in 1969 and 2000.
METER = [-86400 * 40, 951782400, *range(1672531200, 1709251200 + 86400 * 40, 11 * 3600)]


@pytest.fixture(scope="module")
def meter(site):
    write(site.nodes[0].http, "d", [f"meter v={t}i {t * 10**9}" for t in METER] + [
        f"shift v=1 {t * 10**9}" for t in range(1711756800, 1711756800 + 48 * 3600, 3600)])
    return site


def counts_of_command(site, options):
    done = site.run("query", "--db", "d", "--agg", "count", "--format", "csv", *options.split())
    assert done.returncode == 0, done.stderr
    return [[time, int(count)] for time, count in (line.split(",") for line in done.stdout.splitlines()[1:])]


def by_calendar(zone, months, offset_months=0, offset_hours=0):
    """The times of METER by the local start of their window."""
    windows, offset = collections.defaultdict(list), datetime.timedelta(hours=offset_hours)
    for t in METER:
        local = datetime.datetime.fromtimestamp(t, zoneinfo.ZoneInfo(zone)) - offset
        month = (local.year - 1970) * 12 + local.month - 1
        month -= (month - offset_months) % months
        start = datetime.datetime(1970 + month // 12, month % 12 + 1, 1, tzinfo=local.tzinfo) + offset
        windows[int(start.timestamp())].append(t)
    return windows


@pytest.mark.parametrize("zone", ["UTC", "Europe/Berlin", "America/Asuncion"])  # That skipped 2023-10-01 00:00.
@pytest.mark.parametrize("window, rule", [
    ("1mo", (1,)), ("3mo", (3,)), ("1y", (12,)), ("5y", (60,)), ("1mo, 14d6h", (1, 0, 342)), ("1mo, -1d", (1, 0, -24)),
    ("1y, 3mo", (12, 3)), ("1y, -1mo", (12, -1)), ("1y, 3mo + 5d", (12, 3, 120))])
def test_calendar_windows_hold_the_rows_of_their_months(meter, zone, window, rule):
    windows = by_calendar(zone, *rule)
    assert values(meter, f"SELECT count(v), max(v), mode(v) FROM meter GROUP BY time({window}) fill(none) tz('{zone}')",
                  "s") == [[start, len(times), max(times), min(times)] for start, times in windows.items()]
    every, _, offset = window.partition(", ")
    if "-" not in offset and "+" not in offset:
        rows = counts_of_command(meter, f"--table meter --every {every} --offset {offset or '0s'} --zone {zone}")
        assert [(datetime.datetime.fromisoformat(time).timestamp(), count) for time, count in rows] == [
            (start, len(times)) for start, times in windows.items()]


def test_calendar_windows_are_filled_and_transformed(site):
    write(site.nodes[0].http, "d", [f"bill v={v} {t * 10**9}" for v, t in [
        (10, 1704412800), (41, 1707523200), (101, 1712707200)]])  # In January, February and April 2024.

    def run_query(what, rest="", start="01"):
        return [(row[0][5:10], row[1]) for row in values(
            site, f"SELECT {what} FROM bill WHERE time >= '2024-{start}-01' AND time < '2024-05-01' "
                  f"GROUP BY time(1mo) {rest} tz('Europe/Berlin')", None)]

    months = ["01-01", "02-01", "03-01", "04-01"]
    for fill, march in ("null", None), ("0", 0), ("previous", 41), ("linear", 71):
        assert run_query("max(v)", f"fill({fill})") == list(zip(months, [10, 41, march, 101]))
    assert run_query("max(v)", "ORDER BY time DESC LIMIT 2") == [("04-01", 101), ("03-01", None)]
    assert run_query("derivative(max(v))") == [("02-01", 31), ("04-01", 30)]
    assert run_query("derivative(max(v), 3mo)") == [("02-01", 93), ("04-01", 90)]
    assert run_query("derivative(max(v), 1d)")[0] == ("02-01", 1)
    assert run_query("elapsed(max(v), 1mo)") == [("02-01", 1), ("04-01", 2)]
    assert run_query("difference(max(v))", "fill(previous)", "02") == [("02-01", 31), ("03-01", 0), ("04-01", 60)]
    assert run_query("difference(max(v))", "fill(previous)", "03") == [("03-01", 0), ("04-01", 60)]
    assert values(site, "SELECT sum(m) FROM (SELECT max(v) AS m FROM bill) GROUP BY time(3mo) fill(none)", None) == [
        ["2024-01-01T00:00:00Z", 41], ["2024-04-01T00:00:00Z", 101]]


def test_shifts_keep_their_local_hours_across_a_clock_change(meter):
    shifts = [["2024-03-30T22:00:00+01:00", 7], ["2024-03-31T06:00:00+02:00", 8]]
    assert values(meter, "SELECT count(v) FROM shift WHERE time >= '2024-03-30 22:00:00' AND "
                         "time < '2024-03-31 14:00:00' GROUP BY time(8h, 6h) tz('Europe/Berlin')", None) == shifts
    # The window before the range is read whole, and no other, though it has 23 hours.
    assert values(meter, "SELECT difference(count(v)) FROM shift WHERE time >= '2024-04-01' AND time < '2024-04-02' "
                         "GROUP BY time(1d) tz('Europe/Berlin')", None) == [["2024-04-01T00:00:00+02:00", 2 - 23]]
    options = "--table shift --every 8h --offset 6h --from 2024-03-30T22:00:00 --limit 2"
    assert counts_of_command(meter, f"{options} --zone Europe/Berlin") == shifts
    assert counts_of_command(meter, options) == [["2024-03-30T22:00:00Z", 8], ["2024-03-31T06:00:00Z", 8]]


@pytest.mark.parametrize("options, words", [
    ("--every 0mo", "above 0"), ("--every 1h --offset 1mo", "--offset"), ("--offset 1h", "--offset"),
    ("--every 1mo --offset 28d", "--offset"), ("--every 1h --offset 1h", "--offset"), ("--every 11y", "10y")])
def test_the_command_refuses_impossible_windows(site, options, words):
    done = site.run("query", "--db", "d", "--table", "t", "--agg", "sum", *options.split())
    assert done.returncode == 2 and words in done.stderr, done.stderr


@pytest.mark.parametrize("rest, words", [
    ("max(v) FROM t GROUP BY time(0mo)", "at least one month"),
    ("max(v) FROM t GROUP BY time(101y)", "invalid duration"),
    ("max(v) FROM t GROUP BY time(1mo * 2)", "must have duration argument"),
    ("max(v) FROM t GROUP BY time(1mo, 28d)", "offset of a calendar window"),
    ("max(v) FROM t GROUP BY time(1mo, now())", "offset of a calendar window"),
    ("max(v) FROM t GROUP BY time(1d, 1mo)", "offset must be duration"),
    ("v FROM t WHERE time > now() - 1mo", "invalid duration"),
    ("derivative(v, 1mo) FROM t", "needs calendar windows"),
    ("last(v) FROM t fill(previous, 1h)", "requires GROUP BY time()"),
    ("last(v) FROM t GROUP BY time(1h) fill(previous, 5)", "positive duration"),
    ("last(v) FROM t GROUP BY time(1h) fill(linear, 1h)", "fill requires an argument"),
    ("last(v) FROM (SELECT v FROM t) GROUP BY time(1h) fill(previous, 1h)", "move it into the subquery"),
])
def test_misused_extensions_are_refused(site, rest, words):
    assert words in result(site, f"SELECT {rest}")["error"]


# ---- Arithmetic ----------------------------------------------------------------------------------


@pytest.mark.parametrize("suffix", ["", "i", "u"])
@pytest.mark.parametrize("op", ["/", "%"])
def test_a_division_by_zero_is_null(site, suffix, op):
    table = f"ratio{suffix}"
    write(site.nodes[0].http, "d", [f"{table} a=6{suffix},b={b}{suffix} {b}" for b in (0, 6)])
    assert values(site, f"SELECT a {op} b FROM {table}") == [[0, None], [6, 1 if op == "/" else 0]]
    assert values(site, f"SELECT b FROM {table} WHERE a {op} b < 2") == [[6, 6]]
    assert values(site, f"SELECT b FROM {table} WHERE a {op} 0 != 5") == []


def test_arithmetic_across_tables_joins_aggregates(site):
    write(site.nodes[0].http, "d", ["energy kwh=2 1", "parts good=4i 1", "line kwh=3,good=2i 1"])
    assert values(site, "SELECT sum(kwh) / sum(good) FROM energy, parts") == [[0, 0.5]]
    assert "in different tables" in result(site, "SELECT 1 + abs(kwh) * (good + 1) FROM energy, parts")["error"]
    assert values(site, "SELECT sum(kwh) / sum(good) FROM energy, line") == [[0, None], [0, 1.5]]
    assert values(site, "SELECT kwh * 2, good * 2 FROM energy, parts") == [[1, 4, None], [1, None, 8]]
    assert values(site, "SELECT sum(kwh) + sum(good) FROM energy, parts fill(0)") == [[0, 6]]


def test_a_whole_float_stays_a_float_in_json(site):
    numbers = [0.0, -6.0, 0.5, 2.0**53, -1e20, 1e21, 1e-7, 7]
    write(site.nodes[0].http, "d", [f"whole {'n' if n == 7 else 'f'}={n}{'i' * (n == 7)} {at}"
                                    for at, n in enumerate(numbers)])
    assert [repr(n if f is None else f) for _, f, n in values(site, "SELECT f, n FROM whole")] == [*map(repr, numbers)]


# ---- A fill that starts before the range ---------------------------------------------------------


def test_a_fill_starts_from_the_last_value_within_the_lookback(site):
    write(site.nodes[0].http, "d", [
        'valve,id=a v=1i,s="shut" 10', "valve,id=a v=2i 95", 'valve,id=a v=3i,s="open" 115', "valve,id=a v=9i 200",
        "valve,id=idle v=7i 50", "valve,id=new v=4i 125", "valve,id=old v=5i 49"])

    def run_query(what, lookback="50ns", where="", order=""):
        found = series(site, f"SELECT {what} FROM valve WHERE time >= 100 AND time < 140 {where} "
                             f"GROUP BY time(10ns), id fill(previous, {lookback}) {order}")
        return {one["tags"]["id"]: [row[-1] for row in one["values"]] for one in found}

    levels = {"a": [2, 3, 3, 3], "idle": [7] * 4, "new": [None, None, 4, 4]}
    for what in "last(v)", "mean(v)", "median(v)", "spread(v), count(v), max(v)":
        assert run_query(what) == levels
    assert run_query("last(v)", order="ORDER BY time DESC") == {name: rows[::-1] for name, rows in levels.items()}
    assert run_query("last(v)", order="LIMIT 1 SLIMIT 1 SOFFSET 1") == {"idle": [7]}
    assert run_query("last(v)", "INF") == levels | {"old": [5] * 4}
    assert run_query("last(s)", "1h") == {"a": ["shut", "open", "open", "open"]}
    assert run_query("last(v)", "1h", "AND id = 'a' AND v != 2") == {"a": [1, 3, 3, 3]}
    assert run_query("sum(v)") == {"a": [None, 3, 3, 3], "new": [None, None, 4, 4]}
    assert run_query("difference(last(v))") == {"a": [0, 1, 0, 0], "idle": [0] * 4, "new": [0], "old": [0] * 4}
    assert values(site, "SELECT sum(x) FROM (SELECT last(v) AS x FROM valve GROUP BY id fill(previous, 50ns)) "
                        "WHERE time >= 100 AND time < 130 GROUP BY time(10ns)") == [[100, 9], [110, 10], [120, 14]]
    assert values(site, "SELECT last(v) FROM valve WHERE time < 30 GROUP BY time(10ns) fill(previous, INF)") == [
        [10, 1], [20, 1]]


# ---- sample() and merged tables ------------------------------------------------------------------


def test_a_sample_takes_every_row_equally_often(site):
    write(site.nodes[0].http, "d", [f"dice v={t % 10}i {t}" for t in range(20000)])
    rows = values(site, "SELECT sample(v, 3) FROM dice WHERE time < 20000 GROUP BY time(10ns)")
    assert rows == sorted(rows) and len({t for t, _ in rows}) == 6000
    assert [(t // 10, v) for t, v in rows] == [(i // 3, t % 10) for i, (t, _) in enumerate(rows)]
    counts = collections.Counter(v for _, v in rows)
    assert all(450 < counts[v] < 750 for v in range(10)), counts  # 600, give or take seven deviations.


def test_merged_tables_have_the_results_of_one_table_with_all_rows(site):
    lines = [f"m,host={i % 5} f={i * 37 % 101 / 7},n={i % 11}i,u={2**63 + i}u,s=\"{i % 13}\" {i}" for i in range(30000)]
    for database, part in ("even", lines[::2]), ("odd", lines[1::2]), ("d", lines):
        write(site.nodes[0].http, database, part)
    for what, rest in [
            ("*", ""),
            ("f, host", "WHERE n > 8 GROUP BY host ORDER BY time DESC LIMIT 3 OFFSET 900 SLIMIT 2 SOFFSET 1"),
            ("count(*), sum(*), mean(*), spread(f), first(s), last(s)", "WHERE time < 900 GROUP BY time(7ns), host"),
            ("sum(u)", "WHERE time < 9 AND (time = 1 OR time > 4) GROUP BY time(4ns)"), ("max(f)", "GROUP BY host"),
            ("last(n), s", ""), ("difference(n)", "LIMIT 9"), ("median(f), mode(n)", ""),
            ("last(f)", "WHERE time >= 1u AND time < 1004 GROUP BY time(1ns), host fill(previous, 1s)")]:
        assert series(site, f"SELECT {what} FROM even..m, odd..m {rest}") == series(
            site, f"SELECT {what} FROM m {rest}") != [], what
    # The last digits of a deviation depend on the order of its additions.
    merged, whole = (series(site, f"SELECT stddev(n) FROM {at}")[0]["values"] for at in ("even..m, odd..m", "m"))
    assert merged == [[0, pytest.approx(whole[0][1], rel=1e-13)]]


def test_merged_tables_may_disagree_on_the_types_of_fields(site):
    write(site.nodes[0].http, "even", ['mixed n=1i,x="text" 1', "mixed n=5i 2"])
    write(site.nodes[0].http, "odd", ["mixed n=2.5,x=4 2"])
    assert values(site, "SELECT n, x::float FROM even..mixed, odd..mixed") == [[1, 1, None], [2, 5, None], [2, 2.5, 4]]
    assert values(site, "SELECT sum(n), count(x::float) FROM even..mixed, odd..mixed") == [[0, 8.5, 1]]
    for what in "x", "count(x)":
        assert "would be left out" in result(site, f"SELECT {what} FROM even..mixed, odd..mixed")["error"]
    assert values(site, "SELECT x::string FROM even..mixed, odd..mixed WHERE x::string = 'text'") == [[1, "text"]]
