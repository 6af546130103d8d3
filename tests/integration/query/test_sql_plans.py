"""What a query reads from the site: its cost must follow the question, and not the size of the table."""
import itertools
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import must, wait_until
from harness.postgresql import Postgresql, Session

START, DEVICES, STEPS = 1711497600, 3, 2880  # Every five minutes from 2024-03-27, across a clock change in Berlin.
HOUR = "BETWEEN '2024-03-31 10:00Z' AND '2024-03-31 10:59Z'"
OTHER_HOUR = "BETWEEN '2024-04-04 10:00Z' AND '2024-04-04 10:59Z'"
HOUR_ROWS = 12 * DEVICES
DAY_ROWS = 24 * HOUR_ROWS


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=2).start()


@pytest.fixture(scope="module")
def database(site):
    """The tables `a` and `b`, and their copies in the schema `plain`. Half of the faults are stored as Latin-1."""
    lines = b"".join(
        f'{table},hall=h{device % 2},device=p{device} temp={(step * 7 + device) % 50},'
        f'state="{"run" if step % 100 else "Störung"}" {START + 300 * step}\n'.encode(
            "latin-1" if step % 200 else "utf-8")
        for table in "ab" for device in range(DEVICES) for step in range(STEPS))
    lines += "".join(f"many,id=n{n},kind={n if n % 2 else 'x'} f={n} 1\n" for n in range(400)).encode()
    lines += b"words,w=\x80'\\x f=1 1\nwords,w=\xc3\xb6 f=2 1\nwords,w=\xc3\x83\xc2\xb6 f=4 1\n"
    lines += b"".join(b"mixed,w=%s f=1 1\n" % b"".join(spelling) for word in ("ü温°", "äöü€ß", "ß€")
                      for spelling in itertools.product(*({c.encode(), c.encode("cp1252", "ignore") or c.encode()}
                                                          for c in word)))
    done = site.run("write", "--db", "plant", "--encoding", "bytes", "--precision", "s", text=False, data=lines)
    assert done.returncode == 0, done.stderr
    must(site.run("write", "--db", "plant", "--precision", "s", data="a,device=stray temp=1 4102444800\n"))
    with Postgresql() as server:
        sql = server.new_database()
        sql("CALL millrace.attach(%s, 'plant')", site.natives())
        sql("""CREATE SCHEMA plain; CREATE TABLE plain.a AS TABLE a; CREATE TABLE plain.b AS TABLE b;
               CREATE TABLE plain.many AS TABLE many;
               CREATE TABLE asset AS SELECT 'p' || n AS device, 'v' || n % 2 AS vendor FROM generate_series(1, 4) n;
               CREATE TABLE calendar AS SELECT date '2024-01-01' + n AS day FROM generate_series(0, 365) n;
               ANALYZE plain.a, plain.b, plain.many, asset, calendar""")
        yield sql


@pytest.fixture
def sql(database):
    database("RESET ALL; DEALLOCATE ALL; SET timezone = 'Europe/Berlin'")
    return database


def total(plan, name):
    return sum(map(int, re.findall(rf"{name}: (\d+)", plan)))


def checked_plan(sql, query):
    """The plan of a query that has rows, and the same ones as on the copies."""
    rows = sql(query)
    sql("SET search_path = plain, public")
    assert sorted(rows, key=repr) == sorted(sql(query), key=repr) != []
    sql("RESET search_path")
    return sql.plan(query)


def view(bucket):
    return f"SELECT * FROM (SELECT {bucket} AS time, device, max(temp) FROM a GROUP BY 1, 2) v WHERE time"


ROWS_NEEDED = {
    f"SELECT a.temp, b.temp FROM a JOIN b USING (time, device) WHERE time {HOUR}": 2 * HOUR_ROWS,
    f"SELECT a.temp, b.temp FROM a LEFT JOIN b USING (time, device) WHERE time {HOUR}": 2 * HOUR_ROWS,
    f"SELECT c.temp FROM a LEFT JOIN b USING (time, device) LEFT JOIN a c ON c.time = b.time WHERE a.time {HOUR}":
        3 * HOUR_ROWS,
    f"SELECT temp FROM a WHERE time {HOUR} AND NOT EXISTS (SELECT FROM b WHERE time = a.time AND temp > a.temp)":
        2 * HOUR_ROWS,
    f"SELECT b.temp FROM plain.a JOIN b USING (time) WHERE a.time {HOUR} OR a.time {OTHER_HOUR}": 2 * HOUR_ROWS,
    "SELECT temp FROM a JOIN calendar ON time::date = day WHERE day BETWEEN '2024-04-02' AND '2024-04-03'":
        2 * DAY_ROWS + HOUR_ROWS,
    f"""{view("millrace.time_bucket('10m', time)")} {HOUR}""": 7 * DEVICES,
    f"""{view("millrace.time_bucket('10m', time, 'Asia/Kolkata')")} {HOUR}""": 7 * DEVICES,
    f"""{view("millrace.time_bucket('10m', time, 'Europe/Berlin')")} {HOUR}""": 9 * DEVICES,
    f"""{view("date_trunc('minute', time)")} {HOUR}""": HOUR_ROWS,
    f"""{view("to_timestamp(floor(extract(epoch FROM time) / 600) * 600)")} {HOUR}""": 8 * DEVICES,
    "SELECT temp FROM a WHERE date_trunc('day', time + interval '2h') = '2024-04-02'": DAY_ROWS + 2 * HOUR_ROWS,
    "SELECT temp FROM a WHERE time::date IN ('2024-03-28', '2024-04-04')": 2 * (DAY_ROWS + HOUR_ROWS),
    "SELECT temp FROM a WHERE time::date > timestamptz '2024-04-05 12:00'": DAY_ROWS,
    f"SELECT temp FROM a WHERE extract(epoch FROM time) < {START + 3599}": HOUR_ROWS,
    "SELECT temp FROM a WHERE extract(year FROM time) = 2100": 1,
    "SELECT temp FROM a WHERE timestamptz '2024-05-01' - time < interval '1h'": 1,
    f"SELECT temp FROM a WHERE time {HOUR} OR time {OTHER_HOUR}": 2 * HOUR_ROWS,
    f"SELECT max(temp) FROM a WHERE time {HOUR} OR time {OTHER_HOUR}": 2,
    f"SELECT time FROM a WHERE time {HOUR} OR time {OTHER_HOUR} ORDER BY time DESC LIMIT 2": 2,
    f"SELECT temp FROM a WHERE time {HOUR} AND device = 'p1' OR time {OTHER_HOUR} AND device = 'p2' AND temp + 1 > 5":
        4 * 12,
    "SELECT temp FROM a WHERE device ~ '^(p1)$'": STEPS,
    "SELECT temp FROM a WHERE upper(device) LIKE '_1' OR hall IS NULL": STEPS + 1,
    "SELECT time FROM a WHERE device ILIKE 'P%' ORDER BY time DESC LIMIT 1": 1,
    "SELECT f FROM many WHERE id ~ '^n1'": 111,
    "SELECT count(*) FROM a WHERE state = 'Störung'": 1,
    "SELECT count(*) FROM a WHERE state NOT IN ('Störung', 'für')": 1,
    "SELECT date_trunc('minute', time), max(temp) FROM a GROUP BY 1 ORDER BY 1 DESC LIMIT 5": 10,
    "SELECT time::date, device, min(temp) FROM a GROUP BY 1, 2 ORDER BY 1, 2 LIMIT 1": 3 * 24 * DEVICES,
    "SELECT millrace.time_bucket('1h', time), percentile_disc(0.5) WITHIN GROUP (ORDER BY temp) FROM b GROUP BY 1 "
    "ORDER BY 1 DESC LIMIT 2 OFFSET 1": 7 * HOUR_ROWS,
    "SELECT DISTINCT ON (device) vendor, temp FROM a JOIN asset USING (device) ORDER BY device, time DESC": DEVICES + 1,
    "SELECT DISTINCT ON (vendor) vendor, time FROM asset LEFT JOIN a USING (device) ORDER BY 1, time": DEVICES + 1,
}


@pytest.mark.parametrize("query", ROWS_NEEDED, ids=range(len(ROWS_NEEDED)))
def test_query_reads_only_the_rows_near_its_result(sql, query):
    plan = checked_plan(sql, query)
    assert 0 < total(plan, "Rows Received") <= ROWS_NEEDED[query], plan
    assert total(plan, "Statements") <= 3, plan


@pytest.mark.parametrize("query, values, rows_needed", [
    ("SELECT a.temp FROM a JOIN b USING (time, device) WHERE time >= $1 AND time < $1 + interval '1h'",
     "'2024-04-01'", 2 * HOUR_ROWS),
    (view("millrace.time_bucket($1, time)") + " = $2", "'1h', '2024-04-01'", 2 * DEVICES),
    ("SELECT temp FROM a WHERE time = ANY ($1) OR time > $2", "'{2024-04-01, 2024-04-03}', '2030-01-01'", 7),
    ("SELECT temp FROM a WHERE device ~ $1 AND state = $2", "'1$', 'Störung'", 29),
    ("SELECT date_trunc($1, time), max(temp) FROM b GROUP BY 1 ORDER BY 1 DESC LIMIT $2", "'hour', 3", 7),
], ids=range(5))
def test_generic_plan_reads_as_few_rows(sql, query, values, rows_needed):
    sql(f"SET plan_cache_mode = force_generic_plan; PREPARE generic AS {query}")
    plan = checked_plan(sql, f"EXECUTE generic({values})")
    assert 0 < total(plan, "Rows Received") <= rows_needed, plan


MACHINE = f"hall = 'h1' AND device = 'p1' AND time {HOUR}"
MINUTES = f"(SELECT date_trunc('minute', time) AS time, device, max(temp) FROM b WHERE time {HOUR} GROUP BY 1, 2)"


@pytest.mark.parametrize("is_analyzed", [False, True])
@pytest.mark.parametrize("query", [
    f"SELECT * FROM a JOIN b USING (time, hall, device) JOIN a c USING (time, hall, device) WHERE {MACHINE}",
    f"SELECT * FROM a LEFT JOIN b USING (time, hall, device) LEFT JOIN a c USING (time, hall, device) WHERE {MACHINE}",
    f"SELECT 1 FROM a JOIN b USING (time, hall, device) WHERE {MACHINE} LIMIT 1",
    f"SELECT * FROM {MINUTES} x JOIN {MINUTES} y USING (time, device) JOIN {MINUTES} z USING (time, device)",
], ids=["inner", "left", "limit", "buckets"])
def test_join_on_time_is_linear(sql, is_analyzed, query):
    sql("BEGIN" + "; ANALYZE millrace_public.a, millrace_public.b" * is_analyzed)
    try:
        plan = checked_plan(sql, query)
    finally:
        sql("ROLLBACK")
    assert "Nested Loop" not in plan and total(plan, "Statements") == query.count("JOIN") + 1, plan


@pytest.mark.parametrize("query", [
    "SELECT day, temp FROM calendar, b WHERE day < '2024-01-06' AND temp + 1 > extract(day FROM day) * 10",
    "SELECT day FROM calendar WHERE day < '2024-01-20' AND EXISTS (SELECT FROM b WHERE "
    "temp + 0 = extract(day FROM day) * 3 AND temp - temp = 0)",
    "SELECT (SELECT count(*) FROM calendar LEFT JOIN b ON b.device = asset.device AND temp * 9 > extract(day FROM day) "
    "WHERE day < '2024-01-06') FROM asset"], ids=["inner", "semi", "correlated"])
def test_nested_loop_does_not_repeat_a_statement_for_each_row(sql, query):
    sql("SET enable_material = off; SET enable_hashjoin = off; SET enable_mergejoin = off; SET enable_hashagg = off;"
        "SET enable_sort = off; SET work_mem = 64")
    plan = checked_plan(sql, query)
    assert total(plan, "Statements") <= (2 if "asset" not in query else 5), plan


def test_side_of_an_outer_join_that_is_kept_gets_no_range(sql):
    checked_plan(sql, f"SELECT count(*), count(b.temp) FROM a LEFT JOIN b ON a.time = b.time AND b.time {HOUR}")
    checked_plan(sql, f"SELECT count(*) FROM a FULL JOIN (SELECT * FROM b WHERE time {HOUR}) b USING (time)")
    checked_plan(sql, f"SELECT count(*) FROM a WHERE NOT EXISTS (SELECT FROM b WHERE time = a.time AND time {HOUR})")


@pytest.mark.parametrize("expression", [
    "time::date", "date_trunc('day', time)", "time + interval '1 day'", "time - interval '1 month -2 days'",
    "time::timestamp AT TIME ZONE 'Europe/Lisbon'", "date_trunc('week', time AT TIME ZONE 'UTC', 'Europe/Berlin')",
    "millrace.time_bucket('5h', time, 'Europe/Berlin')", "extract(epoch FROM time::timestamp)::int8 / -3600"])
def test_range_encloses_the_rows_around_a_clock_change(sql, expression):
    """Each value that the expression has in a few hours before and after the change is looked up."""
    query = f"""SELECT v, (SELECT count(*) FROM b WHERE {expression} = v)
                FROM (SELECT DISTINCT {expression} FROM plain.b WHERE time BETWEEN '2024-03-30 00:00' AND
                      '2024-04-01 04:00' AND extract(hour FROM time) < 4 AND extract(minute FROM time) = 0) s(v)"""
    assert sorted(sql(query)) == sorted(sql(query.replace("FROM b", "FROM plain.b")))


def test_last_buckets_are_whole(sql):
    """A bucket that was cut to one row would divide by zero."""
    for minutes in range(10, 60, 10):
        checked_plan(sql, f"SELECT date_bin('{minutes}m', time, '2024-01-01'), 1 / extract(epoch FROM max(time) - "
                          "min(time)) FROM b WHERE time < '2024-04-04 07:59' GROUP BY 1 ORDER BY 1 DESC LIMIT 3")


def test_condition_that_can_fail_sees_only_the_selected_rows(sql):
    assert sql("SELECT count(*) FROM many WHERE kind <> 'x' AND kind::int < 10") == [(5,)]


def test_condition_on_a_tag_finds_a_series_that_was_just_written(sql, site):
    sql("SET plan_cache_mode = force_generic_plan; PREPARE fresh AS SELECT count(*) FROM many WHERE id LIKE 'new%'")
    for count in range(1, 6):
        must(site.run("write", "--db", "plant", data=f"many,id=new{count},kind=x f=1\n"))
        assert sql("EXECUTE fresh") == [(count,)]


def test_plan_does_not_show_tag_values_that_a_view_hides(sql):
    query = "SELECT temp FROM own_hall WHERE device > 'p'"
    sql("BEGIN; CREATE VIEW own_hall WITH (security_barrier) AS SELECT * FROM millrace_public.b WHERE hall = 'h1';"
        "CREATE ROLE tenant; GRANT SELECT ON own_hall TO tenant")
    try:
        assert ':"p0"' in sql.plan(query)
        sql("SET ROLE tenant")
        assert ':"p0"' not in sql.plan(query) and len(sql(query)) == STEPS
    finally:
        sql("ROLLBACK")


def test_both_spellings_of_a_text_match_and_no_other(sql):
    padding = ", ".join(f"'ä{n}'" for n in range(60))
    for word, value in ("€'\\x", 1), ("ö", 2), ("Ã¶", 4):
        for test in "w = %s", f"w IN (%s, {padding})", "w || '' = %s":
            assert sql(f"SELECT sum(f) FROM words WHERE {test}", word) == [(value,)]
        assert sql(f"SELECT sum(f) FROM words WHERE w NOT IN (%s, {padding})", word) == [(7 - value,)]


@pytest.mark.parametrize("word, spellings", [("ü温°", 4), ("äöü€ß", 32), ("ß€", 3)])
def test_text_finds_every_mixture_of_latin1_and_utf8(sql, word, spellings):
    """The two bytes of "ß€" in Latin-1 are another character in UTF-8."""
    assert sql("SELECT count(*) FROM mixed WHERE w = %s", word) == [(spellings,)]
    assert sql("SELECT count(*) FROM mixed WHERE w <> %s", word) == [(40 - spellings,)]


@pytest.mark.parametrize("code", [*range(1, 32), *b"\"#$'/;\\", 127])
def test_latin1_spelling_is_only_text(sql, code):
    word = f"ö{chr(code)}p1 --"
    assert sql("SELECT count(*) FROM a WHERE state = %s OR device = %s", word, word) == [(0,)]


def test_condition_within_or_does_not_overtake_an_earlier_one(sql):
    checked_plan(sql, "SELECT count(*) FROM a WHERE temp + 0 <> 0 AND (hall = 'h0' OR device = 'p1' AND 1 / temp > 0)")


def test_row_security_of_a_parent_table_comes_first(sql):
    sql("""BEGIN; CREATE ROLE tenant; CREATE TABLE parent (LIKE millrace_public.b);
           ALTER TABLE millrace_public.b INHERIT parent; GRANT SELECT ON parent TO tenant;
           ALTER TABLE parent ENABLE ROW LEVEL SECURITY;
           CREATE POLICY own ON parent USING (reverse(device) = '1p')""")
    try:
        server = sql.value("SELECT srvname FROM pg_foreign_server")
        sql(f"CREATE USER MAPPING FOR tenant SERVER {server}; SET ROLE tenant")
        assert sql("SELECT DISTINCT hall FROM parent WHERE hall = 'h1' OR hall = 'h0' AND device::int > 0") == [("h1",)]
        assert sql("SELECT temp FROM parent WHERE device = 'p0' AND to_timestamp(time_ns) > '2000-01-01'") == []
        assert ':"p0"' not in sql.plan("SELECT temp FROM parent WHERE device > 'p'")
    finally:
        sql("ROLLBACK")


EVENTS = "(SELECT * FROM plain.a WHERE device > 'p' ORDER BY time, device LIMIT 2) events"
RECENT = "a.hall = 'h1' AND a.time BETWEEN '2024-04-02 09:59:59Z' AND '2024-04-02 10:00:01Z'"


@pytest.mark.parametrize("query, statements", [
    (f"SELECT * FROM {EVENTS} JOIN a USING (time, device) JOIN b ON b.time = a.time AND b.hall = a.hall", 4),
    ("SELECT * FROM a LEFT JOIN b USING (time, device) WHERE a.hall IS NULL", 2),
    ("SELECT * FROM a JOIN b ON b.device = a.device AND b.time BETWEEN a.time - interval '10m' AND a.time "
     f"WHERE {RECENT}", 3),
    ("SELECT * FROM a LEFT JOIN b ON b.device = a.device AND b.time = a.time - interval '1 day' "
     f"WHERE {RECENT}", 3),
], ids=["local", "rare", "window", "shifted"])
def test_few_rows_do_not_make_a_join_read_a_large_table(sql, query, statements):
    sql("""BEGIN; ANALYZE millrace_public.a, millrace_public.b;
           UPDATE pg_class SET reltuples = 1e6 WHERE relname IN ('a', 'b') AND relkind = 'f'""")
    try:
        plan = checked_plan(sql, query)
    finally:
        sql("ROLLBACK")
    assert total(plan, "Rows Received") <= DAY_ROWS and total(plan, "Statements") <= statements, plan


def test_wide_range_beyond_the_statistics_is_not_taken_for_a_few_rows(sql):
    sql("""BEGIN; ANALYZE millrace_public.a, millrace_public.b;
           UPDATE pg_class SET reltuples = 1e6 WHERE relname IN ('a', 'b') AND relkind = 'f'""")
    try:
        for times in "BETWEEN '2101-01-01' AND '2101-01-02'", "> '2101-01-01'":
            assert "Nested Loop" not in sql.plan("SELECT * FROM a LEFT JOIN b ON b.device = a.device AND "
                                                 f"b.time = a.time - interval '1 day' WHERE a.time {times}")
    finally:
        sql("ROLLBACK")


@pytest.mark.parametrize("order, deleted", [("ASC", 0), ("DESC", 95)])
def test_limit_of_buckets_is_filled_if_rows_are_deleted_after_its_search(sql, site, order, deleted):
    """The scan calls `unit` twice for its search, and then again. That call waits until five hours are deleted."""
    must(site.run("write", "--db", "plant", "--precision", "s",
                  data="".join(f"many,id=gone,kind=gone f=1 {START + 1800 * n}\n" for n in range(200))))
    other = Session(type(sql.connection)(sql.connection.dsn))
    other("SELECT pg_advisory_lock(1)")
    sql("""CREATE OR REPLACE FUNCTION unit() RETURNS text STABLE LANGUAGE plpgsql AS $$ BEGIN
               IF length(set_config('test.calls', current_setting('test.calls') || 'x', false)) = 3 THEN
                   PERFORM pg_advisory_xact_lock(1);
               END IF;
               RETURN 'hour';
           END $$; SET test.calls = 'planning'""")
    sql("PREPARE last AS SELECT extract(epoch FROM date_trunc(unit(), time)), count(*) FROM many WHERE kind = 'gone' "
        f"GROUP BY date_trunc(unit(), time) ORDER BY date_trunc(unit(), time) {order} LIMIT 3")
    sql("EXECUTE last; SET test.calls = ''")
    with ThreadPoolExecutor() as pool:
        rows = pool.submit(sql, "EXECUTE last")
        try:
            wait_until(lambda: other("SELECT 1 FROM pg_locks WHERE NOT granted"), lambda: "the scan did not wait")
            must(site.run("query", "--db", "plant", f"DELETE FROM many WHERE kind = 'gone' AND "
                          f"time >= {START + 3600 * deleted}s AND time < {START + 3600 * (deleted + 5)}s"))
        finally:
            other.connection.close()
    hours = (5, 6, 7) if order == "ASC" else (94, 93, 92)
    assert rows.result() == [(START + 3600 * hour, 2) for hour in hours]


@pytest.mark.parametrize("subquery", ["SELECT max(temp) FROM {}a WHERE device = asset.device",
                                      "SELECT count(*) FROM {}a WHERE device = asset.device AND temp > 20",
                                      "SELECT sum(n) FROM (SELECT count(*) n FROM {}a WHERE device <= asset.device "
                                      "AND temp > 20 GROUP BY device, date_trunc('day', time)) days"])
def test_an_update_that_waits_for_another_has_the_right_aggregates(sql, subquery):
    """PostgreSQL runs the subquery again for the row that has changed, in the mode in which it rechecks rows."""
    other = Session(type(sql.connection)(sql.connection.dsn))
    sql("DROP TABLE IF EXISTS edited; CREATE TABLE edited AS SELECT device, 0::float8 AS result FROM asset")
    update = f"UPDATE edited asset SET result = ({subquery.format('')}) RETURNING device, result"
    other("BEGIN; UPDATE edited SET device = 'p2' WHERE device = 'p1'")
    with ThreadPoolExecutor() as pool:
        rows = pool.submit(sql, update)
        try:
            wait_until(lambda: other("SELECT 1 FROM pg_locks WHERE NOT granted"), lambda: "the update did not wait")
            other("COMMIT")
        finally:
            other.connection.close()
    assert sorted(rows.result()) == sql(f"SELECT device, ({subquery.format('plain.')}) FROM edited asset ORDER BY 1")
    assert "Millrace Aggregates" in sql.plan(update)


def for_each_row(subquery):
    """The 36 outer rows have three devices and null, in turns."""
    return f"""SELECT n, ({subquery}) FROM (SELECT n, 'p' || nullif(n % 4, 3) AS device
                                            FROM generate_series(1, 36) n OFFSET 0) o"""


@pytest.mark.parametrize("subquery", [
    "SELECT max(time) FROM b WHERE device = o.device",
    "SELECT sum(temp) FROM b WHERE device = o.device AND hall = 'h0'",
    "SELECT count(*) FILTER (WHERE temp > ascii(right(o.device, 1)) - 40) FROM b",
    "SELECT state || temp FROM b WHERE device = o.device ORDER BY time DESC LIMIT 1 OFFSET 2",
    f"SELECT array_agg(b ORDER BY time)::text FROM b WHERE device = o.device AND time {HOUR} AND temp + 0 > n",
    f"SELECT sum(temp) FROM b WHERE device = o.device AND time {HOUR} AND temp > (SELECT min(id) FROM (VALUES (9), "
    "(10)) v(id))",
], ids=range(6))
def test_subquery_does_not_repeat_a_statement_for_the_same_values(sql, subquery):
    once = total(sql.plan(f"SELECT ({subquery}) FROM (SELECT 1 AS n, 'p0' AS device OFFSET 0) o"), "Statements")
    plan = checked_plan(sql, for_each_row(subquery))
    assert 0 < total(plan, "Statements") <= 5 * once, plan


@pytest.mark.parametrize("subquery", [
    f"SELECT sum(temp) FROM (SELECT temp FROM b WHERE device = o.device AND time {HOUR} ORDER BY time LIMIT n / 2) s",
    f"SELECT EXISTS (SELECT FROM b WHERE device = o.device AND time {HOUR} AND temp + 0 > n + 12 OFFSET 0)",
    f"SELECT count(*) FROM b WHERE time {HOUR} AND temp > (SELECT max(x) FROM generate_series(1, n) x)",
    "SELECT count(*) FROM b WHERE device = o.device AND (hall = 'h0' OR hall = 'h1' AND temp IN "
    "(SELECT generate_series(1, n) WHERE state > ''))",
    "SELECT max(temp) FROM b WHERE device = o.device GROUP BY time::date ORDER BY time::date DESC LIMIT 1 OFFSET n % 3",
], ids=["limit", "exists", "initplan", "subplan", "buckets"])
def test_result_is_not_reused_if_it_is_partial_or_for_other_values(sql, subquery):
    checked_plan(sql, for_each_row(subquery))


def test_volatile_condition_is_evaluated_for_each_row_of_a_reused_result(sql):
    sql("CREATE TEMPORARY SEQUENCE calls")
    sql(for_each_row(f"SELECT count(*) FROM b WHERE device = o.device AND time {HOUR} AND temp < nextval('calls')"))
    assert sql.value("SELECT currval('calls')") == 9 * HOUR_ROWS


def test_results_are_kept_only_within_work_mem(sql):
    query = for_each_row("SELECT sum(temp + n * random() * 0) FROM b WHERE device = o.device")
    assert total(checked_plan(sql, query), "Statements") == DEVICES + 1
    sql("SET work_mem = 64")
    assert total(checked_plan(sql, query), "Statements") == 9 * DEVICES


def test_not_in_reads_its_subquery_once(sql):
    sql("SET work_mem = 64")
    plan = checked_plan(sql, f"SELECT time FROM a WHERE time {HOUR} AND time NOT IN "
                             "(SELECT time + interval '1s' FROM b)")
    assert "hashed" not in plan and total(plan, "Statements") == 2, plan
