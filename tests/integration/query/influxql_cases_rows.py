"""SELECT of rows, and the functions that need all points: for influxql_topics.py."""
from harness.influxql import Case

T = "time >= 1704844800s AND time < 1704844980s"  # The first three minutes.
ALL = "time >= 1704844800s AND time < 1704845400s"

COLUMNS = [
    *[f"SELECT * FROM {table}" for table in ["mem", '"°C"', "events", "edge", "nothing"]],
    *[f"SELECT {fields} FROM cpu LIMIT 7" for fields in [
        "*", "usage", "idle, state", "state, host, region", "host", "nothing", "usage, nothing", "usage, usage",
        "*::field", "*::tag, up", "/^u/", "*, usage", "time, up", "usage AS u, host AS h", "time AS t, usage",
        "usage::integer, procs::float", "usage::string", "host::tag, up::field", "usage + idle", "procs / 2, procs % 3",
        "-usage * (procs + 1), host", "procs & 5, up | false", "round(usage), abs(usage), sqrt(idle)",
        "usage + nothing"]],
    "SELECT both::tag, both::field, both FROM edge", 'SELECT "with space" FROM edge',
    "SELECT * FROM cpu, mem LIMIT 2", "SELECT usage FROM /^(cpu|mem|net)$/ LIMIT 2",
    "SELECT used FROM cpu, mem LIMIT 1", 'SELECT used FROM d."autogen".mem LIMIT 1',
    *[f"SELECT idle, procs, state, region, idle + usage FROM cpu {fill} LIMIT 6"
      for fill in ["fill(7)", "fill(1.5)", "fill(previous)", "fill(null)", "fill(none)", "fill(linear)"]],
]
CONDITIONS = [
    *[f"SELECT usage, host FROM cpu WHERE {where} LIMIT 6" for where in [
        "host = 'b'", "host = ''", "host != 'a' AND region = 'eu'", "host =~ / /", "region !~ /u/", "usage > 20",
        "idle >= 50", "procs = 7 OR host = 'c'", "state = 'down'", "state = ''", "state =~ /w/ AND up = true",
        "usage * 2 > idle", "usage > 1000", "nothing = 1", "time = 1704844820s", "time > 1704844820s",
        "time <= '2024-01-10T00:00:06Z'", "time > now()", "time > 2s AND time < 1s"]],
    "SELECT idle FROM cpu WHERE usage > 10 ORDER BY time DESC LIMIT 3", "SELECT host FROM cpu WHERE usage > 10",
    "SELECT f FROM edge WHERE time < 0", "SELECT f FROM edge WHERE time > now()",
    f"SELECT title, text, kind FROM events WHERE {ALL} ORDER BY time DESC LIMIT 100",
    "SELECT kwh FROM meter WHERE time >= '2024-03-31T00:00:00Z' LIMIT 4 tz('Europe/Berlin')",
]
ORDERS = [
    *[f"SELECT {what} ORDER BY time {order} {limits}" for order in ["ASC", "DESC"] for what, limits in [
        ("* FROM net", "LIMIT 6"), ("* FROM net", "LIMIT 3 OFFSET 5"), ("f FROM edge", ""),
        ("* FROM cpu GROUP BY host", "LIMIT 2"), ("* FROM cpu GROUP BY *", "LIMIT 1"),
        ("idle FROM cpu GROUP BY region, nothing", "LIMIT 2 OFFSET 3"), ("rx FROM net GROUP BY host, dev", "LIMIT 1"),
        ("usage, host FROM cpu, mem GROUP BY /^h/", "LIMIT 1"), ('value FROM "°C" GROUP BY entity_id', ""),
        ("usage FROM cpu GROUP BY host", "LIMIT 2 SLIMIT 2"), ("usage FROM cpu GROUP BY *", "LIMIT 1 SLIMIT 5"),
        ("usage FROM cpu, mem GROUP BY host", "LIMIT 2 SLIMIT 2 SOFFSET 2"), ("usage FROM cpu", "LIMIT 2 SLIMIT 1"),
        ("usage FROM cpu GROUP BY host", "SLIMIT 1 SOFFSET 5"), ("usage FROM cpu", "SLIMIT 1 SOFFSET 1"),
        ("usage FROM cpu GROUP BY host", "LIMIT 2 OFFSET 18")]],
]
TRANSFORMS = [
    *[f"SELECT {call} FROM cpu WHERE {T} AND host = 'a' {order}" for order in ["", "ORDER BY time DESC"] for call in [
        "derivative(usage)", "non_negative_derivative(procs, 1m) * 8", "difference(procs)", "cumulative_sum(idle)",
        "non_negative_difference(usage)", "moving_average(procs, 3)", "elapsed(state, 1s)"]],
    "SELECT difference(*) FROM net GROUP BY * LIMIT 2 OFFSET 10", "SELECT moving_average(used, 99) FROM mem",
    *[f"SELECT difference(idle), difference(usage) FROM cpu WHERE host = 'a' {fill} LIMIT 3 OFFSET 1"
      for fill in ["", "fill(9)", "fill(previous)"]],
]
FUNCTIONS = [
    *[f"SELECT {call} FROM cpu {rest}" for call in [
        "count(distinct(procs))", "median(usage)", "percentile(usage, 90)", "stddev(procs)",
        "top(usage, 2)", "bottom(procs, 2), host", "last(idle), host, state", "max(usage), *"]
      for rest in ["", f"WHERE {T} GROUP BY region", f"WHERE {T} GROUP BY time(50s), region"]],
    *[f"SELECT {call} FROM cpu WHERE {T}" for call in [
        "distinct(procs)", "DISTINCT state", "distinct(up)", "distinct(host)", "count(DISTINCT state)", "median(*)",
        "mode(usage), mode(up)", "percentile(usage, 0)", "percentile(usage, 100), host, up", "percentile(procs, 99.9)",
        "percentile(usage, 50), percentile(usage, 95), mean(usage)", "median(usage) - stddev(usage)",
        "top(usage, host, 3)", "bottom(usage, region, host, 9), procs", "top(idle, 99)",
        "first(state), usage", "min(procs) + usage", "last(up), region", "median(nothing)", "last(usage), nothing"]],
    *[f"SELECT {call} FROM cpu WHERE {T} AND host = 'a' GROUP BY {groups}" for call, groups in [
        ("distinct(state)", "time(1m)"), ("stddev(usage)", "time(15s) fill(7)"), ("integral(usage)", "time(40s)"),
        ("integral(usage)", "time(1m, 10s)"), ("count(distinct(idle))", "time(30s)"),
        ("median(idle)", "time(30s) fill(linear)"), ("derivative(median(usage))", "time(1m)"),
        ("percentile(usage, 50)", "time(1m) ORDER BY time DESC LIMIT 2"), ("first(idle), procs", "time(30s)")]],
    f"SELECT mode(*) FROM cpu WHERE {T} GROUP BY time(30s)", "SELECT mode(total) FROM mem",
    "SELECT integral(usage) FROM cpu WHERE host = 'b'",
    f"SELECT integral(procs, 1m) FROM cpu WHERE {T} AND host = 'a'",
    "SELECT last(tx), host, dev FROM net", "SELECT first(tx), dev FROM net GROUP BY host",
    "SELECT last(usage), up FROM cpu GROUP BY *", "SELECT top(rx, 3), dev FROM net WHERE tx < 9000 GROUP BY host",
    "SELECT median(usage) FROM cpu, mem", "SELECT median(f), percentile(i, 1), percentile(i, 100) FROM edge",
    *[f"SELECT {call}(kwh::float) FROM meter WHERE time >= '2024-03-29T23:00:00Z' AND time < '2024-04-02T00:00:00Z' "
      "GROUP BY time(1d) tz('Europe/Berlin')" for call in ["stddev", "integral"]],
]
CASES = [
    *[Case(q, url="epoch=s") for q in CONDITIONS[:-1] + ORDERS + TRANSFORMS + FUNCTIONS],
    *map(Case, COLUMNS + CONDITIONS[-1:]),
    Case("SELECT used FROM mem GROUP BY host LIMIT 3", url="chunked=true&chunk_size=2"),
    Case("SELECT * FROM events GROUP BY kind", accept="text/csv"),
    *[Case(q, "InfluxDB compares the values of different series", url="epoch=s") for q in [
        "SELECT derivative(usage) FROM cpu LIMIT 5",
        "SELECT cumulative_sum(usage) FROM cpu, mem GROUP BY region LIMIT 3"]],
    Case("SELECT i + 1, f * f FROM edge", "refused: InfluxDB wraps around"),
    Case("SELECT usage / 0 FROM cpu LIMIT 7", "InfluxDB gives 0, which passes for a reading"),
    Case("SELECT used FROM mem WHERE host = 'a' OFFSET 8", "InfluxDB loses rows if OFFSET has no LIMIT"),
    Case("SELECT used FROM mem GROUP BY host LIMIT 1 SOFFSET 2", "InfluxDB gives nothing if SOFFSET has no SLIMIT"),
    Case("SELECT idle FROM cpu GROUP BY host LIMIT 1 SLIMIT 2 SOFFSET 2", "InfluxDB counts groups without rows"),
    Case("SELECT tx FROM net LIMIT 8", "rows of one time are in the order of their tags, in InfluxDB in none"),
    Case("SELECT integral(usage) FROM cpu", "InfluxDB joins the points of all series into one line"),
    Case(f"SELECT integral(usage) FROM cpu WHERE {T} AND host = 'a' GROUP BY time(7s)",
         "InfluxDB gives the area of empty windows to the next one"),
    Case("SELECT integral(used) FROM mem WHERE host = 'a' ORDER BY time DESC", "InfluxDB turns the sign with DESC"),
    Case(f"SELECT integral(usage) FROM cpu WHERE {T} AND host = 'a'",
         "InfluxDB dates the integral of floats 1970, not at the start"),
    Case(f"SELECT integral(usage) FROM cpu WHERE {T} GROUP BY time(50s), host",
         "InfluxDB gives the last window of each group as one more series"),
    Case(f"SELECT integral(procs) FROM cpu WHERE {T} AND host = 'a' GROUP BY time(50s)",
         "integers are interpolated at the edges of windows as floats are, so the windows add up to the whole"),
]
