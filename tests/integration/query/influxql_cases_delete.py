"""DELETE, DROP SERIES and DROP MEASUREMENT for influxql_topics.py. Most have a table to themselves."""
from harness.influxql import Case
from query.influxql_oracle import HINT

DATABASE = "deletes"
CONDITIONS = [
    "h = 'a'", "'b' = h", "h != 'a'", "h <> ''", "h = ''", "nothing = 'a'", "h::tag = 'a' AND r = 'eu'",
    "h = 'b' OR h = 'a' OR r = 'us'", "h != 'a' AND h != 'b'", "(h = 'a' OR h = 'b') AND r != 'eu'",
    "h =~ /a/", "h !~ /a/", "h =~ /^(a|b)$/", "h =~ /^.$/", "h =~ /^$/", "h =~ /x/", "h =~ /(?i)B/ OR r !~ /./",
    "time < 2s", "time <= 2s", "time > 1s AND time < 3s", "time = 2000000000ns", "time > now()", "time < 0",
    "time >= '1970-01-01T00:00:02Z' AND h =~ /b/", "time > 3s AND time < 1s", "h = 'a' AND h = 'b'", "false"]
TABLES = [*(f"t{i}" for i in range(len(CONDITIONS))), "s", "u1", "u2", "u3", "u4", "w"]
LINES = [f"{table}{tags} v={2**i}i {second * 10**9}" for table in TABLES
         for tags in [",h=a,r=eu", ",h=a,r=us", ",h=b", ",h=ab,r=eu", ",h=ü", ",r=us", ""]
         for i, second in enumerate([-1, 1, 2, 3, 4102444800])]


def left(table: str) -> str:
    """Each row has a bit of the sum."""
    return f"SELECT sum(v) FROM {table} GROUP BY h, r"


CASES = [
    *[Case(f"DELETE FROM t{i} WHERE {condition}; {left(f't{i}')}") for i, condition in enumerate(CONDITIONS)],
    *map(Case, [
        "DROP SERIES FROM s WHERE h = 'b'; SHOW SERIES FROM s; SHOW TAG VALUES FROM s WITH KEY = h",
        "DROP SERIES FROM s WHERE r =~ /./; SHOW TAG KEYS FROM s",
        "DROP SERIES FROM s WHERE h =~ /.*/; SHOW MEASUREMENTS WITH MEASUREMENT = s; SHOW FIELD KEYS FROM s",
        f"DELETE FROM /^u[12]/ WHERE time < 2s; {left('/^u/')}",
        f"DROP SERIES FROM u1, u3 WHERE h = 'a'; {left('/^u/')}",
        f"DROP SERIES WHERE h = 'ü'; DELETE WHERE time = 3s; {left('/^u/')}",
        f"DELETE WHERE _name = 'u4' AND h = 'b'; {left('/^u/')}",
        "DELETE FROM u1; DROP SERIES FROM /u[23]/; SHOW MEASUREMENTS WITH MEASUREMENT =~ /^u/",
        'DROP MEASUREMENT "°C"; SHOW FIELD KEYS FROM "°C"; SHOW SERIES FROM "°C"; SELECT count(*) FROM "°C"',
        "DROP MEASUREMENT nothing; DELETE FROM nothing; DROP SERIES FROM /nothing/",
        "DROP SERIES FROM w WHERE time < 2s",
        "DELETE", "DROP SERIES", "DROP MEASUREMENT", "DROP MEASUREMENT w, s",
        "DELETE FROM w LIMIT 1", "DELETE FROM w WHERE time != 1s", left("w")]),
    Case(f"DELETE FROM w WHERE h = $h; {left('w')}", url="params=%7B%22h%22:%22ab%22%7D"),
    Case("DELETE FROM w", url="db=nothing"),
    Case("DELETE FROM w", HINT, url="db="),
    Case("DELETE FROM w WHERE v = 0", "an extension: InfluxDB refuses a condition on a field"),
    Case("DROP SERIES FROM u4 WHERE v != 'x'", "refused: InfluxDB takes the field for a missing tag, and drops all"),
    Case("DELETE FROM w WHERE h = 5", HINT),
    Case("DELETE FROM w WHERE time < 1s OR time > 2s", "refused; InfluxDB intersects the ranges"),
    Case('DELETE FROM w WHERE h != "a"', "refused: InfluxDB compares two tags, and deletes what was to stay"),
    Case("DELETE FROM net WHERE time < now(); SHOW SERIES FROM net"),
    Case("DELETE FROM autogen.w WHERE h = 'b'", "an extension: InfluxDB refuses a policy"),
    Case("DELETE FROM t0 WHERE H != 'b'", "refused: InfluxDB takes the name for a missing tag, and deletes all"),
    Case("DELETE FROM t1 WHERE time > 1767830400", "refused: InfluxDB reads the seconds as nanoseconds"),
]
