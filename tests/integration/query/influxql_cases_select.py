"""SELECT with aggregates, for influxql_topics.py: panels as dashboards have them, and the awkward corners."""
from harness.influxql import Case
from query.influxql_oracle import HINT

T = "time >= 1704844800000ms and time <= 1704845400000ms"  # All of cpu, as Grafana writes it.
ODD = "time > 1704844873s AND time < 1704845311s"
WIDE = "time >= 1704844680s AND time < 1704845520s"
B = f"FROM cpu WHERE host = 'b' AND {WIDE} GROUP BY time(1m)"  # Gaps at both ends and in the middle.
NET = f"FROM net WHERE dev = 'eth0' AND {ODD} GROUP BY time(1m), host"
SPRING = "time >= '2024-03-29' AND time < '2024-04-03'"
AUTUMN = "time >= '2024-10-25' AND time < '2024-10-30'"
NIGHTS = ["time >= '2024-03-30T20:00:00Z' AND time < '2024-03-31T08:00:00Z'",
          "time >= '2024-10-26T20:00:00Z' AND time < '2024-10-27T08:00:00Z'"]
BERLIN = "tz('Europe/Berlin')"
AGGREGATES = ["count", "sum", "mean", "min", "max", "first", "last", "spread"]
FILLS = ["null", "none", "previous", "linear", "0", "-2.5"]
TRANSFORMS = ["derivative({})", "derivative({}, 1s)", "non_negative_derivative({}, 10s)", "difference({})",
              "non_negative_difference({})", "moving_average({}, 3)", "cumulative_sum({})", "elapsed({}, 1s)"]

PANELS = [
    f'SELECT mean("usage") FROM "cpu" WHERE ("host"::tag =~ /^(a|b)$/) AND {T} GROUP BY time(2m), "host"::tag '
    'fill(null)',
    f'SELECT mean("idle") * -1 + 100 AS "busy" FROM "autogen"."cpu" WHERE {T} GROUP BY time(2m) ORDER BY time ASC',
    f'SELECT 100 - last("idle") FROM "cpu" WHERE "host" =~ /^a$/ AND {T}',
    f'SELECT mean(used) as used, mean(total) as total FROM "mem" WHERE host =~ /a$/ AND {T} GROUP BY time(5m), *',
    f'SELECT last("used") / last("total") * 100 FROM "mem" WHERE {T} AND "total" > 0 GROUP BY "host"',
    f'SELECT non_negative_derivative(mean(rx),1s)*8 as "in", non_negative_derivative(mean(tx),1s)*-8 as "out" '
    f'FROM "net" WHERE dev !~ /lo/ AND {T} GROUP BY time(2m), * fill(none)',
    f'SELECT non_negative_derivative(max("rx"), 1s) / 125000 {NET} fill(null)',
    f'SELECT last("tx") - first("tx") FROM "net" WHERE {T} GROUP BY "dev", "host"',
    f'SELECT count("state") FROM "cpu" WHERE "state" != \'ok\' AND {T} GROUP BY time(2m) fill(0)',
    f'SELECT sum("procs") / 120 FROM "cpu" WHERE ("host" = \'a\' OR "usage" > 10) AND {T} GROUP BY time(2m)',
    f'SELECT last("state"), last("up") FROM "cpu" WHERE {T} GROUP BY "host"',
    f'SELECT last(*) FROM /^mem$/ WHERE {T} GROUP BY *',
    f'SELECT min("usage"), mean("usage"), max("usage") FROM "cpu" WHERE {T} GROUP BY time(200s), "region"',
    f'SELECT round(mean("value") * 10) / 10 FROM "°C" WHERE {T} GROUP BY time(5m), "entity_id" fill(none)',
    "select mean(value) as value from \"°C\" where entity_id = 'küche'",
    f'SELECT max("usage") FROM "cpu" WHERE {T} GROUP BY time(1m), "host" ORDER BY time DESC limit 3 slimit 9 {BERLIN}',
    f'SELECT last("usage"), "host" FROM "cpu" WHERE {T}',
    f'SELECT count(distinct("state")), percentile("usage", 95), mean("usage") FROM "cpu" WHERE {T} GROUP BY time(5m)',
]

FUNCTIONS = [
    *[q for f in AGGREGATES for q in [
        f"SELECT {f}(usage) FROM cpu", f"SELECT {f}(procs) FROM cpu WHERE {ODD} GROUP BY host",
        f"SELECT {f}(*) FROM cpu WHERE {ODD} GROUP BY time(3m)",
        f"SELECT {f}(usage) FROM cpu, mem, net GROUP BY region",
        f"SELECT {f}(nothing), {f}(idle) FROM cpu WHERE {T} GROUP BY time(10m) fill(7)"]],
    *[f"SELECT {what} {B} fill({fill}){order}" for fill in FILLS for what, order in [
        ("mean(usage), sum(procs), count(idle), spread(procs)", ""), ("last(state), max(up)", ""),
        ("mean(usage) + min(procs)", " ORDER BY time DESC"), ("derivative(mean(usage)), mean(usage)", "")]],
    *[f"SELECT {t.format(inner)} {rest}" for t in TRANSFORMS for inner, rest in [
        ("max(rx)", NET), ("mean(rx)", f"{NET} ORDER BY time DESC"), ("count(idle)", B), ("sum(*)", f"{B} fill(1)")]],
    *[f"SELECT {what} {NET}" for what in [
        "derivative(derivative(max(rx)))", "moving_average(non_negative_derivative(last(rx), 1s), 2)",
        "cumulative_sum(non_negative_difference(last(rx)))", "difference(spread(rx)) / difference(max(tx))",
        "abs(difference(mean(rx)))", "elapsed(max(rx))", "moving_average(max(rx), 100)", "derivative(median(rx))"]],
    *[f"SELECT {f}(mean(usage) / 20), {f}(max(procs)) FROM cpu WHERE host =~ /b|c/ GROUP BY host"
      for f in "abs floor ceil round sqrt exp ln log2 log10 sin cos tan asin acos atan".split()],
    *[f"SELECT {what} FROM cpu WHERE host =~ /a|c/ GROUP BY host" for what in [
        "pow(max(usage), 2), pow(2, min(procs)), log(sum(usage), 3), atan2(min(usage), max(procs))",
        "sum(procs) / count(procs), 1 / 2 * max(procs)",
        "sum(procs) % 7, max(usage) % 2.5, max(usage) % 0, sqrt(min(procs))",
        "max(procs) & 6, max(procs) | 16, min(procs) ^ max(procs)", "min(up) | max(up), last(up) & true",
        "-max(usage), -(min(usage) - 1) * (2 + 3)", "max(usage) * 2", "max(usage) + max(usage)", "round(min(usage))",
        "max(usage), min(usage)", "max(usage) + max(nothing)", "max(usage::integer), sum(procs::float)",
        "count(host)", "last(host)", "count(time)", "max(usage::field), count(state::string), count(up::float)",
        "max(usage) * sqrt(4)", "max(usage), procs * 2, region", "first(usage), *"]],
]

NAMES = [f"SELECT {what} FROM cpu" for what in [
    "mean(usage), mean(idle), mean(procs)", "mean(usage), mean(idle) AS mean, mean(procs) AS mean_1",
    "min(usage) AS x, max(usage) AS x", "mean(*) AS m, max(*)", "mean(/^[ui]/), count(/t/)", "mean(/nothing/)",
    "mean(*::field), mean(*)", "time, max(usage)", "max(usage), time AS t", "(mean(usage))", "MEAN(usage) + Max(idle)",
    "round(mean(*))", "max(/usage/)", 'count(usage) AS "a \\"b\\" °"']]

GROUPS = [
    *[f"SELECT count(usage) FROM cpu WHERE {ODD} GROUP BY {by}" for by in [
        "*", "/o/", "/^r/, host", "/nothing/", "region, host", "nothing", "usage", "*, nothing", "time(97s)",
        "time(2m, 15s)", "time(2m, -15s)", "time(2m, 5m)", "time(1m30s)", "time(1w)", "time(1w, 4d)", "time(0s)",
        "time(1m * 2)", "region, time(1h)", "time(1ms) fill(none) LIMIT 3", "time(1s) LIMIT 2 OFFSET 300"]],
    *[f"SELECT max(usage), count(procs) FROM cpu, mem WHERE host != '' AND {T} GROUP BY time(5m), host {end}"
      for end in ["LIMIT 1", "LIMIT 1 OFFSET 1", "LIMIT 5 OFFSET 3", "OFFSET 2", "SLIMIT 1", "SLIMIT 2 SOFFSET 1",
                  "SLIMIT 1 SOFFSET 9", "ORDER BY time DESC LIMIT 2", "ORDER BY time DESC SLIMIT 2 SOFFSET 1",
                  "fill(none) LIMIT 1", "fill(3) LIMIT 1"]],
    *[f"SELECT sum(usage) FROM cpu WHERE {where}" for where in [
        "time > 1704844800s", "time >= 1704844803s", "time < 1704844806s", "time = 1704844820s",
        "time > 1704845000s AND time < 1704844900s", "time > now() - 1h GROUP BY time(1m)",
        "time < 1704845100s GROUP BY time(1m), host", "time < 1704845100s GROUP BY time(1m), host ORDER BY time DESC",
        "host = 'nobody'", "host = '' GROUP BY *"]],
    f"SELECT mean(usage), moving_average(mean(usage), 3) {B} LIMIT 3",
    *[f"SELECT difference(difference(max(rx))){more} FROM net WHERE time >= 1704845040s AND time < 1704845220s "
      "GROUP BY time(1m) fill(0)" for more in ["", ", moving_average(max(tx), 2)"]],
    "SELECT count(*) FROM /./", "SELECT count(usage) FROM /m|c/ GROUP BY * ORDER BY time DESC",
    "SELECT top(rx, host, 2) * 2 FROM net",
    "SELECT count(x) FROM nothing", "SELECT max(usage), max(idle) FROM cpu GROUP BY host fill(5)",
    "SELECT first(tx), last(tx), first(title) FROM net, events", "SELECT min(rx) FROM net",
    "SELECT min(*), max(*), last(*) FROM edge",
    "SELECT last(f) FROM edge", "SELECT count(f) FROM edge GROUP BY time(5200w) fill(none)",
    "SELECT count(f) FROM edge WHERE time >= -3s AND time < 2s GROUP BY time(1s)",
    "SELECT last(both) FROM edge GROUP BY both",
]

ZONES = [
    *[f"SELECT {what} FROM meter WHERE {days} GROUP BY {rest} {BERLIN}" for days in [SPRING, AUTUMN] for what, rest in [
        ("count(kwh), sum(kwh)", "time(1d)"), ("sum(kwh)", "time(1d) fill(none) ORDER BY time DESC"),
        ("sum(kwh)", "time(12h)"),
        ("elapsed(last(kwh), 1h), derivative(sum(kwh))", "time(1d)"), ("median(kwh)", "time(1d)")]],
    *[f"SELECT count(kwh) FROM meter WHERE {night} GROUP BY time({width}) {BERLIN}"
      for night in NIGHTS for width in ["30m", "1h", "2h", "4h", "6h"]],
    *[f"SELECT sum(kwh) FROM meter WHERE {SPRING} GROUP BY time(1d) tz('{zone}')"
      for zone in ["UTC", "Asia/Kathmandu", "America/St_Johns", "Europe/London", "Pacific/Kiritimati"]],
    f"SELECT sum(kwh) FROM meter GROUP BY time(1d) fill(none) {BERLIN}", f"SELECT max(kwh) FROM meter {BERLIN}",
    f"SELECT sum(kwh) FROM meter {BERLIN}", "SELECT last(f) FROM edge tz('Australia/Lord_Howe')",
]

ERRORS = [
    *[f"SELECT {what} FROM cpu" for what in [
        "mean(usage), idle", "min(usage), max(usage), host", "mean()", "mean(usage, 1)", "mean(1)", "mean(usage * 2)",
        "mean(max(usage))", "pump(usage)", "time", "1 + 2", "mean(*) * 2", "mean(/u/) + 1", "mean(*::tag)", "* + 1",
        "derivative(mean(usage))", "derivative(usage, 1s, 1)", "derivative(usage, 0s)", "moving_average(usage, 1)",
        "pow(mean(usage))", "top(usage, 1), max(usage)", "top(usage, 0)", "distinct(usage), count(usage)",
        "percentile(usage, 'a')", "max(*), host"]],
    *[f"SELECT mean(usage) FROM cpu WHERE {T} GROUP BY {by}" for by in [
        "time", "time()", "time(5)", "time(1m), time(2m)", "time(1m, 5)", "time(1m, pump())", "pump(1m)", "1"]],
    *[f"SELECT {what} {B}" for what in ["usage", "derivative(usage)", "derivative(mean(usage) * 2)"]],
    "SELECT usage FROM cpu fill(none)", "SELECT usage FROM cpu fill(linear)",
]

CASES = [
    *[Case(q, url="epoch=ms") for q in PANELS],
    *[Case(q, url="epoch=s") for q in FUNCTIONS + NAMES],
    *[Case(q, "refused: InfluxDB takes a field for a missing tag" * q.endswith("GROUP BY usage")) for q in GROUPS],
    *map(Case, ZONES + ERRORS),
    *[Case(q, HINT) for q in [
        "SELECT mean(state) FROM cpu", "SELECT sum(up) FROM cpu", f"SELECT difference(last(state)) {B}",
        f"SELECT derivative(mean(usage), 5) {B}", "SELECT last(state) * 2 FROM cpu",
        *[f"SELECT max(kwh) FROM meter tz('{zone}')" for zone in ["Europe", "Mars/Olympus", "../zoneinfo/UTC"]]]],
    Case("SELECT sum(i) FROM edge WHERE i > 0", "a sum that passes 64 bits becomes a float; InfluxDB wraps round"),
    Case("SELECT max(i) + 1, min(i) % -1, abs(min(i)), spread(i) FROM edge", "refused: InfluxDB wraps around"),
    Case("SELECT sum(usage::integer) FROM cpu", "refused: shards add floats as they are"),
    Case(f"SELECT holt_winters(mean(usage), 1, 0) {B}", "left out; the error names the nearest function"),
    Case("SELECT mean(used), difference(used) FROM mem WHERE host = 'a'", "refused: aggregates beside single rows"),
    Case("SELECT max(used) FROM mem GROUP BY host SOFFSET 1", "InfluxDB gives nothing without SLIMIT"),
    Case("SELECT max(procs) FROM cpu WHERE host != '' GROUP BY host SLIMIT 3",
         "InfluxDB counts groups that have no rows, too"),
    Case(f"SELECT max(usage) FROM cpu WHERE {T} GROUP BY time(2m), host fill(previous)"),
    Case("SELECT max(usage), last(state) FROM cpu GROUP BY host fill(7)", "InfluxDB puts the number among strings"),
    Case("SELECT sum(procs) / 0, mean(usage) / 0, min(procs) % 0 FROM cpu",
         "InfluxDB gives 0, which passes for a reading"),
    Case("SELECT abs(min(procs)) FROM cpu", "InfluxDB 1.6 leaves integers negative"),
    Case("SELECT sqrt(last(state)) FROM cpu", "an error names the type; InfluxDB 1.6 gives null"),
    *[Case(f"SELECT sum(kwh) FROM meter WHERE {days} GROUP BY time({window}) fill(none) {BERLIN}",
           "the offset is local time after a clock change too; InfluxDB is an hour off")
      for days in [SPRING, AUTUMN] for window in ["1d, 6h", "1w, 4d"]],
    Case(f"SELECT count(kwh) FROM meter WHERE {NIGHTS[1]} GROUP BY time(3h) {BERLIN}",
         "InfluxDB fills in a window at 02:00, which is inside the one before"),
]
