"""The PostgreSQL extension. tests/sql has its slow and exhaustive tests."""
import math
import re
import signal
from datetime import timedelta

import pytest

from harness import ROOT, SEED, must, release_ports, repetitions, reserve_ports
from harness.postgresql import Postgresql
from harness.sql_copy import Copy


@pytest.fixture(scope="module")
def server():
    # If the extension took anything from its environment or a client file, this would break every connection.
    environment = {"MILLRACE_TLS_CA": "/nonexistent", "MILLRACE_TOKEN": "wrong", "MILLRACE_CONFIG": "/nonexistent"}
    with Postgresql(environment) as server:
        yield server


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=2).start()


@pytest.fixture(scope="module")
def copy(server, site):
    return Copy(server.new_database(), site, SEED, 600)


class Attached:
    """A database of the site and one of PostgreSQL, for one test."""

    def __init__(self, sql, site, name):
        self.sql, self.site, self.name = sql, site, name

    def write(self, lines):
        done = self.site.run("write", "--db", self.name, "--encoding", "bytes", "--precision", "s", text=False,
                             data=lines if isinstance(lines, bytes) else lines.encode())
        assert done.returncode == 0, done.stderr

    def attach(self, lines):
        self.write(lines)
        self.sql("CALL millrace.attach(%s, %s)", self.site.natives(), self.name)
        return self.sql

    def influxql(self, statement):
        must(self.site.run("query", "--db", self.name, statement))


@pytest.fixture
def db(server, site):
    sql = server.new_database()
    return Attached(sql, site, sql.value("SELECT current_database()"))


# ---- Pushdown ----


def test_random_queries_equal_those_on_a_local_copy(copy):
    differences = list(copy.differences(repetitions("MILLRACE_SQL_QUERIES", 200)))
    assert not differences, "\n".join(differences[:10])


def test_comparison_with_the_copy_can_fail(copy):
    copy.sql("BEGIN; DELETE FROM copy WHERE time = (SELECT max(time) FROM copy)")
    differs = copy.differs("SELECT count(*) FROM @")
    copy.sql("ROLLBACK")
    assert differs


RECENT = "time >= '2024-01-01Z' AND time < '2025-01-01Z'"
FORMS = {
    f"SELECT f FROM @ WHERE {RECENT}": "WHERE time >= 1704067200000000000 AND time < 1735689600000000000 GROUP BY *",
    "SELECT f FROM @ WHERE time <= '1970-01-01Z'": "WHERE time < 1000ns ",
    "SELECT f FROM @ WHERE time > now()": "WHERE time >= ",
    "SELECT f FROM @ WHERE time::date = '1970-01-02'": "WHERE time >= 86400000000000ns AND time < 172800000000000ns",
    "SELECT f FROM @ WHERE device = 'it''s'": '"device"::tag = $p1 ...{"p1":"it\'s"}',
    "SELECT f FROM @ WHERE device = 'Kühler'": '"device"::tag = $p1',
    "SELECT f FROM @ WHERE device = ''": "(no rows)",
    "SELECT f FROM @ WHERE device <> 'a'": '("device"::tag != \'\' AND "device"::tag != $p1)',
    "SELECT f FROM @ WHERE device IN ('a', 'b')": '("device"::tag = $p1 OR "device"::tag = $p2)',
    "SELECT f FROM @ WHERE device = 'a' OR line IS NULL": '("device"::tag = $p1 OR "line"::tag = \'\')',
    "SELECT f FROM @ WHERE device = ANY (ARRAY(SELECT n::text FROM generate_series(1, 10000) n))": "=~ $p1",
    "SELECT count(*) FROM @ WHERE device = ANY (ARRAY(SELECT md5(n::text) FROM generate_series(1, 10000) n))":
        'count(row()) FROM "t" GROUP BY "device" ...Rechecked Conditions: 1',
    "SELECT count(*) FROM @ WHERE line = 'Süd'": r"""("line"::tag = $p1 OR "line"::tag = 'S\xFCd') fill""",
    "SELECT f FROM @ WHERE f > 1 AND b AND u < 5": 'SELECT "f"::field FROM ... = true AND ... > $p1 AND ... < 5',
    "SELECT f FROM @ WHERE f < 'NaN'": "Rechecked Conditions: 1",
    "SELECT f FROM @ WHERE device < line": "Filter: ",
    "SELECT f FROM @ ORDER BY time DESC LIMIT 3 OFFSET 1": "ORDER BY time DESC LIMIT 4",
    "SELECT max(time) FROM @": "ORDER BY time DESC LIMIT 1",
    "SELECT device, max(time) FROM @ GROUP BY 1": 'last_time(row()) FROM "t" GROUP BY "device"',
    "SELECT DISTINCT device FROM @": "GROUP BY * ORDER BY time DESC LIMIT 1",
    "SELECT DISTINCT ON (device) f FROM @ ORDER BY device, time": "GROUP BY * LIMIT 1",
    "SELECT count(*), avg(i), sum(u) FROM @": 'count(row()), exact_sum("i"::field), count("i"::field), exact_sum',
    "SELECT millrace.last(f, time) FROM @": 'last("f"::field), last_time("f"::field)',
    "SELECT millrace.time_bucket('5m', time), avg(f) FROM @ GROUP BY 1": "GROUP BY time(300s) fill(none)",
    f"SELECT millrace.time_bucket('5m', time, 'Europe/Berlin'), avg(f) FROM @ WHERE {RECENT} GROUP BY 1": "time(300s)",
    "SELECT date_trunc('day', time), max(f) FROM @ GROUP BY 1": "time(86400s)",
    "SELECT date_trunc('day', time, 'Europe/Berlin'), max(f) FROM @ GROUP BY 1": "time(8s)...time(3600s)",
    f"SELECT (time AT TIME ZONE 'Asia/Kathmandu')::date, min(f) FROM @ WHERE {RECENT} GROUP BY 1": "time(900s)",
    "SELECT extract(hour FROM time), count(f) FROM @ GROUP BY 1": "time(3600s)",
    "SELECT floor(extract(epoch FROM time) / 60) * 60, sum(f) FROM @ GROUP BY 1": "time(60s)",
    "SELECT lower(device), sum(f) FROM @ WHERE line > device GROUP BY 1": 'GROUP BY "device", "line" fill',
    "SELECT since, sum(f) FROM @ LEFT JOIN asset ON device = d GROUP BY 1": 'Join...GROUP BY "device" fill',
    "SELECT d, sum(f) FROM @ JOIN asset ON time::date = since::date GROUP BY 1": "time(86400s)",
    "SELECT since, floor, sum(f) FROM @ LEFT JOIN asset ON device = d LEFT JOIN hall ON line = l GROUP BY 1, 2":
        'sum("f"::field)',
    "SELECT d, sum(f) FROM asset JOIN @ ON device = d AND time >= since WHERE d > 'J' AND d < 'L' GROUP BY 1":
        'Nested Loop...sum("f"::field)...WHERE time >= 0 AND ("device"::tag = $p1',
    "SELECT * FROM hall, LATERAL (SELECT f FROM @ WHERE device = l ORDER BY time LIMIT 1) x": "$p1 ... LIMIT 1",
}


def test_each_form_is_pushed_down(copy):
    def fails(query, promised):
        plan = copy.sql.plan(query.replace("@", "t"))
        return not re.search(".*".join(map(re.escape, promised.split("..."))), plan, re.DOTALL) and plan

    plans = [f"{query}\n{plan}" for query, promised in FORMS.items() if (plan := fails(query, promised))]
    assert not plans, "\n".join(plans)


UNUSUAL = [
    "SELECT count(*) FROM @ WHERE false",
    "SELECT 1 FROM @ HAVING true",
    "SELECT 1 FROM @ GROUP BY device",
    "SELECT DISTINCT 1 FROM @ WHERE device = 'none'",
    "SELECT device, count(*) FROM @ WHERE device = 'a' GROUP BY 1",
    "SELECT device, line, sum(f) FROM @ GROUP BY ROLLUP (1, 2)",
    "SELECT device, sum(sum(f)) OVER (ORDER BY device) FROM @ GROUP BY 1 ORDER BY avg(f) LIMIT 4",
    "SELECT date_trunc('day', time) + '1h', generate_series(1, 2), count(*) FROM @ GROUP BY date_trunc('day', time)",
    "SELECT CASE device WHEN 'a' THEN 1 END, count(DISTINCT line), stddev(f), avg(f) FROM @ GROUP BY 1",
    "SELECT count(x.*), count(DISTINCT tableoid) FROM @ x",
    "SELECT device, sum(f) FROM (SELECT * FROM @ UNION ALL SELECT * FROM @) twice GROUP BY 1",
    "SELECT time FROM (SELECT * FROM @ UNION ALL SELECT * FROM @) twice ORDER BY 1 LIMIT 3",
    "SELECT device FROM @ ORDER BY time DESC FETCH FIRST 3 ROWS WITH TIES",
    "SELECT time FROM @ ORDER BY time, f LIMIT (SELECT 3)",
    "SELECT x.device, sum(x.f), max(x.time) FROM @ x JOIN @ y USING (device) WHERE y.f > 90 GROUP BY 1",
    "SELECT one, count(*) FROM @ LEFT JOIN (SELECT d, 1 AS one FROM asset) a ON d = device GROUP BY 1",
    "SELECT n, sum(f) FROM @, LATERAL generate_series(1, length(device)) n GROUP BY 1",
    "SELECT sum(f) FROM @ WHERE device NOT IN (SELECT d FROM asset WHERE d IS NOT NULL)",
    "SELECT count(*) FROM asset WHERE d IN (SELECT device FROM @ WHERE f > 0)",
    "SELECT (SELECT max(x.f) + count(*) FROM asset) FROM @ x GROUP BY device",
    "SELECT d, f FROM asset JOIN @ ON d = device FOR SHARE OF asset",
    "SELECT k.d, name, sum(f) FROM @ JOIN keyed k ON k.d = device GROUP BY k.d",
    "SELECT count(*) FROM @ JOIN keyed ON d = device AND time < since",
    "SELECT count(*) FROM @ WHERE device = 'none' GROUP BY now()",
    "SELECT count(*) FROM (SELECT FROM @ GROUP BY device, random()) groups",
    "SELECT DISTINCT device, count(*) OVER () FROM @",
    "SELECT d, (SELECT count(*) FROM @ WHERE d IS NULL) FROM asset",
]


def test_unusual_queries_equal_those_on_a_local_copy(copy):
    copy.sql("CREATE TABLE keyed (d text PRIMARY KEY, name text, since timestamptz); "
             "INSERT INTO keyed VALUES ('a', 'first', '2000-01-01Z'), ('b', 'second', now())")
    for settings in "", "; SET enable_hashjoin = off; SET enable_seqscan = off", "; SET geqo_threshold = 2":
        copy.sql("RESET ALL" + settings)
        assert [query for query in UNUSUAL if copy.differs(query)] == []
    copy.sql("RESET ALL")


def test_foreign_table_can_be_a_partition(db):
    sql = db.attach("t,d=a f=1 1\nt,d=a f=2 2\n")
    sql("""CREATE TABLE whole (time timestamptz, f float8) PARTITION BY RANGE (time);
           CREATE FOREIGN TABLE old PARTITION OF whole FOR VALUES FROM (MINVALUE) TO ('2000-01-01Z')
               SERVER millrace_public OPTIONS (name 't');
           CREATE TABLE new PARTITION OF whole DEFAULT; INSERT INTO whole VALUES (now(), 4);
           SET enable_partitionwise_aggregate = on; ANALYZE whole""")
    assert sql("SELECT sum(f) FROM whole") == [(7,)]
    assert sql("SELECT f FROM whole WHERE f > 1 ORDER BY time LIMIT 2") == [(2,), (4,)]


def test_generic_plan_follows_its_parameters(copy):
    copy.sql("SET plan_cache_mode = force_generic_plan")
    query = "SELECT date_trunc($1, time, $2), sum(f) FROM {} WHERE line = $3 GROUP BY 1 ORDER BY 1"
    copy.sql(f"PREPARE remote AS {query.format('t')}; PREPARE local AS {query.format('copy')}")
    for values in ["'day', 'Asia/Kathmandu', 'l1'", "'milliseconds', 'UTC', 'Süd'", "NULL, 'UTC', 'l2'"]:
        assert copy.sql(f"EXECUTE remote({values})") == copy.sql(f"EXECUTE local({values})") != []
    copy.sql("RESET ALL")


def test_collation_that_ignores_case_is_respected(copy):
    copy.sql("CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false)")
    assert not copy.differs("SELECT device, count(*) FROM @ WHERE device COLLATE any_case = 'b' GROUP BY 1")


def test_analyze_finds_the_rows_and_the_tags(db):
    sql = db.attach("".join(f"t,d=d{n % 7} f={n} {n}\n" for n in range(1000)))
    sql("SET default_statistics_target = 1; ANALYZE millrace_public.t")
    assert sql.value("SELECT reltuples FROM pg_class WHERE oid = 'millrace_public.t'::regclass") == 1000
    assert sql.value("SELECT n_distinct FROM pg_stats WHERE tablename = 't' AND attname = 'd'") == 7


def test_range_may_start_just_after_a_clock_change(db):
    """The clocks changed at 01:00 UTC, which is within the first bin."""
    sql = db.attach("t f=1 1711848600\n")
    source = "FROM t WHERE time >= '2024-03-31 01:15Z' AND time < '2024-04-05Z'"
    sql("SET timezone = 'Atlantic/Azores'")
    assert sql(f"SELECT time::date::text, count(*) {source} GROUP BY 1") == [("2024-03-31", 1)]
    assert sql(f"SELECT count(*) {source} AND time::date = '2024-03-31'") == [(1,)]
    assert sql(f"SELECT date_bin('2h', time AT TIME ZONE 'Europe/Berlin', '2024-01-01')::text, count(*) {source} "
               "GROUP BY 1") == [("2024-03-31 02:00:00", 1)]


def test_infinities_and_the_ends_of_time_are_aggregated(db):
    must(db.site.run("import", "--db", db.name, "--table", "t", "-", data="time,d:tag,f:float\n"
                     "2024-01-01T00:00:00Z,a,inf\n2024-01-02T00:00:00Z,a,-inf\n2024-01-01T00:00:00Z,b,inf\n"))
    must(db.site.run("write", "--db", db.name, data=f"ends f=1 {2 - 2**63}\nends f=2 0\nends f=4 {2**63 - 2}\n"))
    sql = db.attach("other f=1 1\n")
    (_, a_sum, a_mean, a_max), b = sql("SELECT d, sum(f), avg(f), max(f) FROM t GROUP BY 1 ORDER BY 1")
    assert math.isnan(a_sum) and math.isnan(a_mean) and a_max == math.inf and b == ("b", *[math.inf] * 3)
    assert sql("SELECT count(*) FROM t WHERE f = 'infinity'") == sql("SELECT count(*) FROM t WHERE f > 0") == [(2,)]
    for unit in "minute", "day":
        query = f"SELECT date_trunc('{unit}', time), sum(f) FROM {{}} GROUP BY 1 ORDER BY 1"
        assert sql(query.format("ends")) == sql(query.format("(SELECT * FROM ends OFFSET 0) raw"))


# ---- Tables ----


def test_hostile_and_clashing_names_are_readable(db):
    table, long = "x\";DROP'%I\\n--", "ü" * 40
    sql = db.attach(f"{table},a\"b=';\\ DROP xmin=1,{long}1=2,{long}2=3,time_ns=4,a\"b=5,time=6 1\n"
                    f"{long}1 f=1 1\n{long}2 f=2 1\n".encode() + b"latin,\xe4=1 \xf6=1,f=2 1\n")
    warnings = sql.warnings()
    assert all(f'omits the {what}' in warnings for what in ['field "time"', 'tag "ä"', 'field "ö"'])
    quoted = '"' + table.replace('"', '""') + '"'
    assert sql(f'''SELECT * FROM {quoted} WHERE "a""b" = $$'; DROP$$''')[0][1:] == ("'; DROP", 5, 4, 1, 2, 3)
    assert [column.name for column in sql.cursor.description][:5] == [
        "time", 'a"b', 'a"b_field', "time_ns_field", "xmin_field"]
    assert sql("SELECT value FROM millrace.held(%s, 'xmin_field', %s, '1970-01-01Z', now())",
               quoted, '{"a\\"b": "\'; DROP"}') == [(1,)]
    views = sql("SELECT viewname FROM pg_views WHERE viewname LIKE 'ü%'")
    assert sorted(sql.value(f'SELECT f FROM "{view}"') for view, in views) == [1, 2]


def test_table_with_too_many_columns_is_imported_in_part(db):
    sql = db.attach("".join(f"wide {','.join(f'f{n:04}=1' for n in range(at, at + 850))} {at}\n" for at in (0, 850)))
    assert "omits 102 columns" in sql.warnings()
    assert sql("SELECT count(*), sum(f1597) FROM wide") == [(2, 1)]


def test_refresh_keeps_views_and_grants(db):
    db.sql("CREATE TABLE taken (mine int)")
    sql = db.attach("t,d=a m=1 1\ntaken f=1 1\n")
    assert "taken has no view" in sql.warnings()
    sql("CREATE VIEW mine AS SELECT m FROM t; GRANT SELECT ON t TO pg_monitor")
    db.write("t,c=x a=2 2\nnew f=3 1\n")
    sql("CALL millrace.refresh()")
    assert [row[1:] for row in sql("SELECT * FROM t ORDER BY time")] == [("a", 1, None, None), (None, None, "x", 2)]
    assert sql("SELECT sum(m), (SELECT f FROM new), has_table_privilege('pg_monitor', 't', 'SELECT') FROM mine") == [
        (1, 3, True)]


def test_dropped_table_has_no_rows_and_changed_type_is_an_error(db):
    sql = db.attach("t f=1,g=1 1\n")
    db.influxql("DROP MEASUREMENT t")
    assert sql("SELECT count(*), sum(f) FROM t") == [(0, None)] and 'table "t" has no rows' in sql.warnings()
    assert sql("ANALYZE millrace_public.t; TABLE t") == []
    db.write('t f="text",g=2 1\n')
    for query in "SELECT f FROM t", "SELECT g FROM t WHERE f > 0", "SELECT avg(f) FROM t":
        assert '"f" of table "t" is not of type double precision' in sql.error(query)
    sql("CALL millrace.refresh()")
    assert "has changed its type" in sql.warnings() and sql("SELECT g FROM t") == [(2,)]
    sql("DROP FOREIGN TABLE millrace_public.t CASCADE; CALL millrace.refresh()")
    assert sql("SELECT f FROM t") == [("text",)]


def test_tag_that_becomes_a_field_or_the_reverse_is_an_error(db):
    sql = db.attach('t,d=a f=1,s="x" 1\ngone f=1 1\n')
    db.influxql("DROP MEASUREMENT t; DROP MEASUREMENT gone")
    db.write('t,s=x d="a",f=2 1\n')
    for column, kind in ("d", "field"), ("s", "tag"):
        for query in "SELECT @ FROM t", "SELECT count(*) FROM t WHERE @ = 'a'", "SELECT @, sum(f) FROM t GROUP BY 1":
            assert f"is a {kind} in Millrace" in sql.error(query.replace("@", column))
    sql("CALL millrace.refresh()")
    warnings = sql.warnings()
    assert all(text in warnings for text in ["has become a field", "has become a tag"])
    sql("CREATE FOREIGN TABLE own (s text, f float8, typo float8) SERVER millrace_public OPTIONS (name 't')")
    assert "OPTIONS (kind 'tag')" in sql.error("TABLE own")
    sql.warnings()
    assert sql("SELECT f, typo FROM own") == [(2, None)] and sql.warnings().count('no field "typo"') == 1


def test_field_of_another_policy_does_not_hide_that_a_column_is_a_tag(db):
    sql = db.attach('t d="a",f=1 1\n')
    db.influxql(f"CREATE RETENTION POLICY two ON {db.name} DURATION INF REPLICATION 1 DEFAULT")
    db.write("t,d=b f=2 1\n")
    assert "is a tag in Millrace" in sql.error("SELECT d FROM t") and sql("SELECT f FROM t") == [(2,)]


def test_wrong_definitions_are_errors(db):
    sql = db.attach('t,d=a f=1,s="x" 1\n')
    for columns, message in [("f int4", "cannot have the type integer"), ("f text", "is not of type text"),
                             ("s float8", "is not of type"), ("d int8 OPTIONS (kind 'tag')", "cannot have the type"),
                             ("f text OPTIONS (kind 'time')", "cannot have the type"), ("time int8", "cannot be read"),
                             ("f float8 OPTIONS (kind 'x')", "expected time, tag or field"),
                             ("f float8 OPTIONS (name '')", "must not be empty"),
                             (f"f float8 OPTIONS (name '{'x' * 2000}')", "exceeds 1024 bytes"),
                             ("f float8 OPTIONS (other 'x')", "Valid options here: name, kind")]:
        assert message in sql.error(f"CREATE FOREIGN TABLE own ({columns}) SERVER millrace_public OPTIONS (name 't'); "
                                    "SELECT * FROM own")
    sql("CREATE FOREIGN TABLE own (gone int, absent bool) SERVER millrace_public OPTIONS (name 't'); "
        "ALTER FOREIGN TABLE own DROP gone; ANALYZE own")
    assert sql("SELECT own::text, tableoid::regclass FROM own") == [("()", "own")]
    assert "cannot insert" in sql.error("INSERT INTO t (f) VALUES (1)")


@pytest.mark.parametrize("encoding", ["LATIN1", "SQL_ASCII"])
def test_database_of_another_encoding_converts_text(server, site, encoding):
    db = Attached(server.new_database(f"ENCODING {encoding} LOCALE 'C'"), site, encoding)
    sql = db.attach("tür,größe=groß ü=1 1\ntür,größe=klein ü=2 2\nt,d=温度 f=1 1\n")
    assert sql("SELECT größe, sum(ü) FROM tür WHERE größe = 'groß' GROUP BY 1") == [("groß", 1)]
    if encoding == "LATIN1":
        assert "has no equivalent" in sql.error("SELECT d FROM t")


# ---- Functions ----


def test_influxql_returns_records_and_changes_nothing(db):
    sql = db.attach("t,d=a f=1.5 1\n")
    assert sql("""SELECT * FROM millrace.influxql('SELECT f, d FROM t WHERE d = $d', '{"d": "a"}')
                  AS (d varchar, f numeric)""") == [("a", 1.5)]
    for statement, message in [("DROP MEASUREMENT t", "read-only"), ("SELECT f INTO u FROM t", "read-only"),
                               ("SELECT f FROM t; DELETE FROM t", "read-only"), ("SELEC", "SELEC"),
                               ("SELECT f FROM t; SELECT f FROM t", "one statement"),
                               ("SELECT f AS g FROM t", "Its columns are: time, g")]:
        assert message in sql.error("SELECT * FROM millrace.influxql(%s) AS (f float8)", statement)
    assert sql("SELECT * FROM millrace.influxql('SHOW MEASUREMENTS') AS (name text)") == [("t",)]
    assert sql.value("SELECT count(*) FROM t") == 1


def test_held_starts_before_the_range_and_ends_at_the_maximum_age(db):
    sql = db.attach("t,d=a f=1 0\nt,d=a g=0 105\nt,d=a f=2 110\nt,d=a f=3 200\nt,d=b f=4 90\nplain on=true 100\n")
    query = ("SELECT tags ->> 'd', value, seconds FROM millrace.held(%s, %s, %s, to_timestamp(100), to_timestamp(200), "
             "%s::interval, per => %s)")

    def held(table, field, matching, max_age):
        return sql(query, table, field, matching, max_age, ["d"] if table == "t" else None)
    assert held("t", "f", None, None) == [("a", 1, 10), ("a", 2, 90), ("b", 4, 100)]
    assert held("t", "f", "{}", timedelta(seconds=30)) == [("a", 2, 30), ("b", 4, 20)]
    assert held("t", "f", '{"d": "b"}', None) == [("b", 4, 100)]
    assert held("plain", "on", None, None) == [(None, 1, 100)]
    assert 'has no tag "e"' in sql.error(query, "t", "f", '{"e": "b"}', None, None)
    assert "only one value" in sql.error(query, "t", "f", '{"d": ["a", "b"]}', None, None)
    assert sql("SELECT FROM millrace.held('t', 'f', NULL, to_timestamp(100), NULL, '1d')") == []
    assert sql("SELECT value, seconds FROM millrace.held('t', 'f', NULL, '-infinity', 'infinity', NULL, '{d}')") == [
        (1, 110), (2, 90), (3, math.inf), (4, math.inf)]


def test_held_never_guesses_how_the_series_of_a_thing_relate(db):
    sql = db.attach("t,d=a,fw=1 f=100 0\nt,d=a,fw=2 f=20 50\nt,d=a,fw=1 f=30 150\n"
                    "m,d=a,phase=1 f=1 0\nm,d=a,phase=2 f=5 0\nlate,d=a f=10 0\n")

    def held(table, tags=""):
        return (f"""SELECT tags, value, seconds FROM millrace.held('{table}', 'f', '{{"d": "a"}}', """
                f"to_timestamp(100), to_timestamp(200) {tags})")
    assert "the tags {fw}" in sql.error(held("t")) and "the tags {phase}" in sql.error(held("m"))
    assert sql(held("t", ", across => '{fw}'")) == [({"d": "a"}, 20, 50), ({"d": "a"}, 30, 50)]
    assert sql(held("m", ", per => '{phase}'")) == [({"d": "a", "phase": "1"}, 1, 100),
                                                    ({"d": "a", "phase": "2"}, 5, 100)]
    assert "two values" in sql.error(held("m", ", across => '{phase}'"))
    assert "cannot also be" in sql.error(held("m", ", across => '{d}'"))
    assert 'has no tag "e"' in sql.error(held("m", ", per => '{e}'"))
    db.write("late,d=a,new=x f=90 50\n")
    assert 'lacks the tag "new"' in sql.error(held("late"))
    assert sql(held("late", ", across => '{new}'")) == [({"d": "a"}, 90, 100)]
    sql("CALL millrace.refresh()")
    assert sql(held("late", ", across => '{new}'")) == [({"d": "a"}, 90, 100)]
    assert [row[1] for row in sql(held("late", ", per => '{new}'"))] == [10, 90]


def test_short_buckets_keep_a_repeated_hour_apart(db):
    """Both rows are from 02:20 in Berlin."""
    sql = db.attach("t f=1 1729988400\nt f=2 1729992000\n")
    query = "SELECT to_char(millrace.time_bucket(%s, time, 'Europe/Berlin'), 'HH24:MI'), sum(f) FROM t GROUP BY 1"
    assert sorted(sql(query, "15m")) == [("00:15", 1), ("01:15", 2)]
    assert sorted(sql(query, "1h")) == [("00:00", 1), ("01:00", 2)]
    assert sql(query, "1d") == [("22:00", 3)]


def test_windows_end_at_the_highest_time_if_that_is_their_bound(db):
    sql = db.attach("t f=1 1\nt f=2 4102444800\n")
    select, end = "SELECT sum(f) AS f FROM t {} GROUP BY time(1d) fill(none)", 2**63 - 1
    for statement, total in [(select.format(""), 1), (select.format(f"WHERE time < {end}"), 3),
                             (select.format(f"WHERE time >= 0 AND time <= {end - 1}") + " ORDER BY time DESC", 3),
                             (select.format(f"WHERE time < {end} OR time > 5"), 1),
                             (f"SELECT f FROM ({select.format('')}) WHERE time <= {end}", 3)]:
        assert sql.value("SELECT sum(f) FROM millrace.influxql(%s) AS (f float8)", statement) == total, statement


def test_examples_of_the_manual_print_what_it_shows(db):
    """A block "sql run" may be followed by a block "text" with what psql prints, without the count of rows."""
    page = (ROOT / "docs/query/sql.md").read_text()
    db.write(re.search(r"^```text rows\n(.*?)^```", page, re.DOTALL | re.M)[1])
    examples = re.findall(r"^```sql run\n(.*?)^```\n(?:\n```text\n(.*?)^```)?", page, re.DOTALL | re.M)
    assert len(examples) >= 8
    for code, shown in examples:
        code = code.replace("10.0.0.1:7400,10.0.0.2:7400", db.site.natives()).replace("'plant'", f"'{db.name}'")
        rows = db.sql(code)
        if shown:
            header, _, *lines = [[cell.strip() for cell in line.split("|")] for line in shown.splitlines()]
            assert header == [column.name for column in db.sql.cursor.description]
            assert [["" if value is None else f"{value:g}" if isinstance(value, float) else str(value)
                     for value in row] for row in rows] == lines, code


# ---- Credentials and failures ----


def test_roles_need_a_mapping_and_a_token_for_the_database(server, make_cluster):
    site = make_cluster(nodes=1, settings="access: {required: true}\n").start()
    node, tokens = site.nodes[0], {}
    for name in "plant", "other":
        must(node.run("write", "--db", name, data="t f=1\n"))
        must(node.run("role", "set", name, "reader", "--db", name))
        tokens[name] = must(node.run("token", "add", name)).strip()
    sql = server.new_database()
    sql("CALL millrace.attach(%s)", f"millrace://{site.natives()}/pl%61nt?token={tokens['plant']}&timeout=20s")
    sql("CREATE ROLE guest LOGIN; GRANT USAGE ON SCHEMA millrace_public TO guest; "
        "GRANT SELECT ON t, millrace_public.t TO guest")
    guest = server.connect(sql.value("SELECT current_database()"), "guest")
    reports = [sql.plan("SELECT * FROM t"), guest.error("SELECT * FROM t")]
    assert "user mapping not found" in reports[-1]
    for options in "", f"OPTIONS (token '{tokens['other']}')", f"OPTIONS (token '{tokens['plant'][:-4]}0000')":
        sql(f"CREATE USER MAPPING FOR guest SERVER millrace_public {options}")
        reports.append(guest.error("SELECT * FROM t"))
        assert 'server "millrace_public"' in reports[-1]
        sql("DROP USER MAPPING FOR guest SERVER millrace_public")
    sql("CREATE USER MAPPING FOR guest SERVER millrace_public OPTIONS (token %s)", tokens["plant"])
    assert guest("SELECT f FROM t") == [(1,)]
    assert guest("SELECT value FROM millrace.held('t', 'f', NULL, '-infinity', 'infinity')") == [(1,)]
    sql("REVOKE SELECT ON millrace_public.t FROM guest")
    assert "permission denied" in guest.error("SELECT millrace._site_tags('millrace_public.t')")
    assert "permission denied for foreign server" in guest.error(
        "SELECT * FROM millrace.influxql('SHOW MEASUREMENTS') AS (name text)")
    assert "permission denied" in guest.error("SELECT millrace._selected('', 1, now())")

    sql("GRANT USAGE ON FOREIGN DATA WRAPPER millrace TO guest")
    for connection, message in [(str(node.dir / "admin.sock"), "only superusers"),
                                (f"millrace://{site.natives()}?tls-ca=ca.crt", "only superusers"),
                                (f"millrace://{site.natives()}?tls-key=my.key", "only superusers"),
                                (f"millrace://{site.natives()}?token-file=token", "unknown or empty parameter"),
                                (f"millrace://{site.natives()}?timeout=1m", "whole seconds"),
                                (f"{site.natives()}?token-file=token", "expected HOST:PORT"),
                                (tokens["plant"], "a token belongs in")]:
        reports.append(guest.error("CALL millrace.attach(%s, 'plant', 'own', %s)", connection, tokens["plant"]))
        assert message in reports[-1]
    assert [report for report in reports if any(token[4:20] in report for token in tokens.values())] == []


def test_unreachable_site_is_an_error(server):
    port = reserve_ports(1)
    sql = server.new_database()
    report = sql.error(f"CALL millrace.attach('millrace://127.0.0.1:{port}?timeout=20', 'plant')")
    assert f"127.0.0.1:{port}" in report and "_refresh_server" not in report
    release_ports(port)
    assert sql("SELECT FROM pg_foreign_server") == []


def test_canceled_and_failed_queries_free_their_clients(db):
    sql = db.attach("".join(f"t f={n} {n}\n" for n in range(300)))
    db.site.nodes[0].freeze()
    try:
        assert "statement timeout" in sql.error("SET statement_timeout = 100; SELECT * FROM t")
    finally:
        db.site.nodes[0].thaw()
    for _ in range(70):  # More than a session can have.
        assert "division by zero" in sql.error("SELECT 1 / f FROM t")
    assert sql(f"SELECT {', '.join(f'(SELECT f FROM t WHERE f > {n} LIMIT 1)' for n in range(70))}")
    others = [task for task in sql.process().glob("task/*") if task.name != sql.process().name]
    assert 1 <= len(others) <= 4
    for thread in others:
        blocked = int(re.search(r"SigBlk:\s*(\w+)", (thread / "status").read_text())[1], 16)
        assert all(blocked >> (number - 1) & 1 for number in (signal.SIGINT, signal.SIGTERM, signal.SIGALRM,
                                                              signal.SIGUSR1, signal.SIGURG, signal.SIGQUIT))
