"""The aggregates that BI tools write: Millrace computes them, and they equal those of a local table."""
import concurrent.futures
import itertools
import json
import re

import pytest

from harness import must
from harness.postgresql import Postgresql

START, DEVICES, STEPS = 1711584000, 3, 7200  # Every minute from 2024-03-28, across a clock change in Berlin.
HOURS = DEVICES * STEPS // 60
# Each device has one kind of trouble, besides an ordinary row.
EXTREMES = {"inf": ("inf", 1), "both": ("-inf", 1), "huge": (1e308, 1), "tiny": (5e-324, 1), "zero": (0, 0),
            "small": (1e-200, 2**31), "max": (1, 2**63 - 1), "min": (1, -2**63), "no_f": ("", 4), "no_i": (4, "")}


@pytest.fixture(scope="module")
def server():
    with Postgresql() as server:
        yield server


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=2).start()


@pytest.fixture(scope="module")
def database(server, site):
    """The tables `sensor` and `odd`, and their copies in the schema `plain`."""
    must(site.run("write", "--db", "plant", "--precision", "s", data="".join(
        f'sensor,device=p{device},c0=x temp={70 + (step * 7 + device) % 50 / 2},parts={(step + device) % 9}i,'
        f'state="{"run" if step % 10 else f"fault{step % 7}"}",ok={step % 3 > 0} {START + 60 * step}\n'
        + (f"sensor,device=p{device},c0=x other=1 {START + 60 * step + 1}\n" if step % 2 else "")
        for device in range(DEVICES) for step in range(STEPS))))
    must(site.run("import", "--db", "plant", "--table", "odd", "-", data="time,device:tag,f:float,i:int\n" + "".join(
        f"2024-01-01T00:00:00Z,{name},{f},{i}\n2024-01-02T00:00:00Z,{name},{'inf' if name == 'both' else 2},3\n"
        for name, (f, i) in EXTREMES.items())))
    return attach(server, site)


def attach(server, site):
    sql = server.new_database()
    sql("CALL millrace.attach(%s, 'plant')", site.natives())
    sql("""CREATE SCHEMA plain; CREATE TABLE plain.sensor AS TABLE sensor; CREATE TABLE plain.odd AS TABLE odd;
           CREATE TABLE asset AS SELECT 'p' || n AS device, 'v' || n % 2 AS vendor, n AS weight
               FROM generate_series(1, 4) n;
           ANALYZE plain.sensor, asset""")
    return sql


@pytest.fixture
def sql(database):
    database("RESET ALL; DEALLOCATE ALL; SET timezone = 'Europe/Berlin'")
    return database


def total(plan, name):
    return sum(map(int, re.findall(rf"{name}: (\d+)", plan)))


def outcome(sql, query):
    """The rows, with every digit but the last few of a float, or the code of the error."""
    try:
        return sorted([f"{value:.12g}" if isinstance(value, float) else str(value) for value in row]
                      for row in sql(query))
    except sql.connection.DataError as error:
        return error.pgcode


def check_equal(sql, query):
    expected = outcome(sql, query.replace("@", "plain."))
    assert outcome(sql, query.replace("@", "")) == expected, query
    return expected


TIME_GROUP = "floor(extract(epoch FROM time) / 3600) * 3600"
FAULTS = ", ".join(f"count(*) FILTER (WHERE state = 'fault{n}')" for n in range(7))
BANDS = " ".join(f"WHEN temp < {limit} THEN {limit}" for limit in range(72, 92, 2))
# The most rows that each may receive from the site.
FORMS = {
    "SELECT date_trunc('week', time + interval '1 day') + interval '-1 day', avg(temp) FROM @sensor GROUP BY 1": HOURS,
    "SELECT (time AT TIME ZONE 'Asia/Tokyo' - interval '6h')::date, sum(parts) FROM @sensor GROUP BY 1": HOURS,
    "SELECT millrace.time_bucket('8h', time, 'Europe/Berlin', '2024-01-01 06:00'), sum(parts) FROM @sensor GROUP BY 1":
        HOURS,
    "SELECT to_char(time, 'YYYY-MM-DD'), max(temp) FROM @sensor GROUP BY 1": HOURS,
    "SELECT time::time >= '06:00' AND time::time < '14:00', sum(parts) FROM @sensor GROUP BY 1": HOURS,
    "SELECT device, sum(cast(parts AS decimal)), avg(parts * 1.50), min(parts::decimal) FROM @sensor GROUP BY 1": 3,
    "SELECT count(DISTINCT device) FROM @sensor": 3,
    "SELECT time::date, count(DISTINCT device), string_agg(DISTINCT device, ','), avg(temp), count(*) FROM @sensor "
    "GROUP BY 1": HOURS,
    "SELECT vendor, avg(temp), count(*), count(time), sum(weight) FROM asset LEFT JOIN @sensor USING (device) "
    "GROUP BY 1": 3,
    "SELECT device, count(*), sum(coalesce(parts, -1)) FROM asset FULL JOIN @sensor USING (device) GROUP BY 1": 6,
    f"SELECT {TIME_GROUP}, avg(temp * 1.8 + 32) FROM @sensor GROUP BY 1": 2 * HOURS,
    "SELECT device, sum(temp * parts) / sum(parts), max((temp - 32) * 5 / 9), sum(parts * 2 - 1), sum(parts::float8), "
    "count(*), min(time), millrace.last(-temp, time) FROM @sensor GROUP BY 1": 6,
    "SELECT c0, sum(parts / temp) FROM @sensor GROUP BY 1": 2,
    "SELECT device, sum(CASE WHEN temp > 80 THEN 1 ELSE 0 END) FROM @sensor GROUP BY 1": 6,
    "SELECT avg(CASE state WHEN 'run' THEN 1.0 ELSE 0.00 END), sum(CASE WHEN ok THEN temp * 2 END) FROM @sensor": 5,
    "SELECT avg(temp) FILTER (WHERE device = 'p1'), count(*) FILTER (WHERE device LIKE '%2') FROM @sensor": 3,
    "SELECT count(*) FILTER (WHERE temp IS NULL), max(temp) FILTER (WHERE ok AND device <> 'p1') FROM @sensor": 9,
    "SELECT sum(parts) FILTER (WHERE vendor = 'v1') FROM @sensor JOIN asset USING (device)": 3,
    "SELECT avg(CASE extract(month FROM time) WHEN 3 THEN temp WHEN 4 THEN -1 END) FROM @sensor": HOURS,
    f"SELECT {FAULTS} FROM @sensor": 8,
    f"SELECT CASE {BANDS} END, count(*) FROM @sensor GROUP BY 1": 11,
    "SELECT ok, avg((temp > 80)::int) FROM @sensor GROUP BY 1": 5,
    "SELECT vendor, device, GROUPING(device), avg(temp) FROM @sensor JOIN asset USING (device) "
    "GROUP BY ROLLUP (1, 2) HAVING count(*) > 1": 3,
}


@pytest.mark.parametrize("query", FORMS, ids=range(len(FORMS)))
def test_form_reads_groups_instead_of_rows(sql, query):
    assert isinstance(check_equal(sql, query), list)
    # PostgreSQL 18 hides the columns of a view from grouping sets.
    needs_table = "ROLLUP" in query and sql.connection.server_version >= 180000
    plan = sql.plan(query.replace("@", "millrace_public." if needs_table else ""))
    assert "Millrace Aggregates" in plan and 0 < total(plan, "Rows Received") <= FORMS[query], plan


def test_exclusive_tests_take_one_statement_each(sql):
    assert total(sql.plan(f"SELECT {FAULTS} FROM sensor"), "Statements") == 8


def test_too_many_outcomes_take_one_pass_over_raw_rows(sql):
    tests = "temp > 80", "parts > 4", "ok", "state = 'run'", "other > 0"
    query = f"SELECT {', '.join(f'count(*) FILTER (WHERE {test})' for test in tests)} FROM @sensor"
    check_equal(sql, query)
    assert total(sql.plan(query.replace("@", "")), "Statements") == 1


def test_long_case_is_planned(sql):
    for subject, value in ("parts", "{}"), ("device", "'p{}'"):
        branches = " ".join(f"WHEN {value.format(n)} THEN {n}" for n in range(1000))
        check_equal(sql, f"SELECT sum(CASE {subject} {branches} END) FROM @sensor")


def test_case_of_a_case_does_not_multiply_its_branches(sql):
    value = "parts"
    for _ in range(3):
        value = f"CASE {value} {' '.join(f'WHEN {n} THEN {n + 1}' for n in range(10))} END"
    query = f"SELECT sum({value}) FROM @sensor"
    check_equal(sql, query)
    assert len(sql.plan(query.replace("@", ""))) < 100 * len(query)


def test_more_partial_aggregates_than_a_tuple_can_hold(sql):
    means = ", ".join(f"avg(i + {n}::float8)" for n in range(840))
    assert isinstance(check_equal(sql, f"SELECT {means} FROM @odd"), list)


def test_bucket_that_a_condition_skips_raises_no_error(sql):
    sql("SET plan_cache_mode = force_generic_plan")
    bucket = "date_bin(interval '1 day' / $1, time, '2024-01-01')"
    for query in [f"SELECT CASE WHEN $1 > 0 THEN {bucket} END, count(*) FROM @odd GROUP BY 1",
                  f"SELECT max(coalesce(to_timestamp($1), {bucket})) FROM @odd",
                  f"SELECT sum(CASE WHEN $1 = 0 THEN i WHEN {bucket} > now() THEN 1 END) FROM @odd",
                  f"SELECT max({bucket}) FILTER (WHERE length(device) < $1), count(*) FROM @odd"]:
        sql(f"DEALLOCATE ALL; PREPARE remote (int) AS {query.replace('@', '')}; "
            f"PREPARE local (int) AS {query.replace('@', 'plain.')}")
        assert sql("EXECUTE remote(0)") == sql("EXECUTE local(0)"), query


def test_mean_of_negative_zeros_is_zero(sql):
    assert check_equal(sql, "SELECT avg('-0'::float8), avg(i::float8 * '-0') FROM @odd WHERE i = 3") == [["0", "0"]]


def test_aggregates_respect_privileges_and_barriers(sql):
    sql("""CREATE ROLE analyst; CREATE TABLE owned AS TABLE asset; ALTER TABLE owned ENABLE ROW LEVEL SECURITY;
           CREATE POLICY one ON owned USING (device = 'p1');
           CREATE VIEW warm WITH (security_barrier) AS
               SELECT * FROM millrace_public.sensor WHERE device = 'p1' AND temp > 80;
           CREATE FUNCTION seen(text) RETURNS bool IMMUTABLE COST 0.001 LANGUAGE plpgsql
               AS $$BEGIN ASSERT $1 = 'p1'; RETURN true; END$$;
           CREATE VIEW whole AS TABLE millrace_public.sensor;
           GRANT SELECT ON owned, warm TO analyst; GRANT SELECT (device, parts) ON whole TO analyst""")
    joined = "SELECT sum(parts) FILTER (WHERE seen(device)) FROM whole JOIN owned USING (device)"
    expected = sql("SELECT sum(parts), count(*) FILTER (WHERE temp > 80) FROM plain.sensor WHERE device = 'p1'")
    sql("SET ROLE analyst")
    try:
        assert [(sql.value(joined), sql.value("SELECT count(*) FROM warm WHERE seen(device)"))] == expected
        assert "Millrace Aggregates" in sql.plan(joined)
        assert "permission denied" in sql.error("SELECT count(*) FILTER (WHERE temp > 80) FROM whole")
    finally:
        sql("RESET ROLE")


def test_markers_are_nulls_in_tests_and_formulas(server, site):
    marker = {"float": "0x7ff0000000000002"}
    rows = [{"f": marker}, {"f": marker, "g": 1.0}, {"f": 2.0, "g": marker}, {"f": {"float": "0x7ff8000000000000"}},
            {"f": 1.0, "g": 3.0}]
    must(site.run("import", "--db", "markers", "--format", "jsonl", "--precision", "s", "-", data="\n".join(
        json.dumps({"table": "t", "tags": {}, "time": n, "fields": fields}) for n, fields in enumerate(rows))))
    sql = server.new_database()
    sql("CALL millrace.attach(%s, 'markers')", site.natives())
    sql("CREATE SCHEMA plain; CREATE TABLE plain.t AS TABLE t")
    for value in "f <> 1", "f > 0", "f IS NULL", "f NOT IN (2, 3)", "coalesce(f, g, 7)", "f + g", "-f":
        check_equal(sql, f"SELECT count({value}), millrace.first({value}, time), count(g), count(*) FROM @t")


def test_any_expression_can_surround_a_field(sql):
    for value in ["CASE state::varchar WHEN 'run' THEN 1 END", "nullif(ok, false)", "ARRAY[ok, temp > 80]",
                  "greatest(ok, parts = 1)", "ROW(ok, device)::text", "ok IS DISTINCT FROM (temp > 80)",
                  "ARRAY[ok]::text[]::varchar[]", "xmlelement(name x, ok)::text", "(SELECT ok)", "sensor::text > '(3'",
                  "CASE ok WHEN true THEN 1 WHEN temp > 80 THEN 2 END", "state COLLATE \"C\" = 'run'"]:
        assert isinstance(check_equal(sql, f"SELECT {value}, count({value}) FROM @sensor GROUP BY 1"), list), value


FORMULAS = ["f * 1.8 + 32", "f * 0.25", "f * f", "f * 0", "f - f", "1 / f", "f / i", "f / 0", "f * 1e300", "f * 'NaN'",
            "-f", "i + 1", "i - 1", "i * i", "i * 9223372036854775807", "-i", "abs(i)", "i / 2", "i::float8",
            "i::decimal * 2.50", "CASE WHEN i <> 0 THEN f / i END", "CASE WHEN f > 1 THEN 1 / (length(device) - 3) END"]


def test_formulas_have_the_results_and_the_errors_of_postgresql(sql):
    outcomes = [check_equal(sql, f"SELECT sum({formula}), min({formula}), count({formula}), count(*) FROM @odd "
                                 f"WHERE device = '{device}'") for formula in FORMULAS for device in EXTREMES]
    assert "22003" in outcomes and "22012" in outcomes and [["nan", "-inf", "2", "2"]] in outcomes


def test_row_that_a_join_or_a_condition_drops_raises_no_error(sql):
    sql("CREATE TEMPORARY TABLE wanted AS SELECT 'no_f' AS device; SET enable_nestloop = off")
    for rest in "JOIN wanted USING (device)", "WHERE device || random() LIKE 'no_f%'", "WHERE i::text = '3'":
        assert isinstance(check_equal(sql, f"SELECT sum(i * i), max(1 / i::float8) FROM @odd {rest}"), list)


def test_field_that_the_site_lacks_is_null_in_a_formula(sql):
    sql("CREATE FOREIGN TABLE own (parts int8, gone int8) SERVER millrace_public OPTIONS (name 'sensor')")
    assert sql("SELECT sum(gone * 2), max(parts + gone) FROM own") == [(None, None)]
    assert sql("SELECT sum(gone), max(parts * 2), count(*) FILTER (WHERE gone > 0) FROM own") == [(None, 16, 0)]


def test_generic_plan_follows_the_parameters_of_its_aggregates(sql):
    sql("SET plan_cache_mode = force_generic_plan")
    query = "SELECT max(temp * $1), count(*) FILTER (WHERE temp > $2), max((time + $3)::date) FROM {}sensor"
    for name, schema in ("remote", ""), ("local", "plain."):
        sql(f"PREPARE {name} (float8, float8, interval) AS {query.format(schema)}")
    for values in "2, 80, '1d'", "NULL, NULL, NULL", "1e308, 0, '0'", "'-0', 'NaN', '1000 years'", "-1, 90, '1us'":
        assert outcome(sql, f"EXECUTE remote({values})") == outcome(sql, f"EXECUTE local({values})"), values
    assert total(sql.plan("EXECUTE remote(2, 80, '1d')"), "Rows Received") <= HOURS


def test_correlated_aggregate_runs_again_for_each_row(sql):
    check_equal(sql, "SELECT weight, (SELECT sum(CASE WHEN temp > 80 THEN weight END) + count(DISTINCT c0) "
                     "FROM @sensor s WHERE s.device = asset.device) FROM asset")


def test_row_that_is_being_overwritten_counts_once(server, site):
    """Each write moves all rows to another statement. 1e60 is beyond the bounds of a formula."""
    values = itertools.cycle([10, 90, 1e60])

    def flip():
        value = next(values)
        site.nodes[0].write("/write?db=flips", "".join(f"t,d=d{n % 4} v={value} {n}\n" for n in range(8)))

    flip()
    sql = server.new_database()
    sql("CALL millrace.attach(%s, 'flips')", site.natives())
    queries = {"SELECT count(*), count(*) FILTER (WHERE v > 80) FROM t": 2, "SELECT count(v * 2) FROM t": 3,
               "SELECT count(*), sum(CASE WHEN v < 80 THEN v + 1 END) FROM t": 5}
    assert {query: total(sql.plan(query), "Statements") for query in queries} == queries
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for query in list(queries) * 10:
            reader = pool.submit(sql, query)
            for _ in itertools.takewhile(lambda _: not reader.done(), range(10)):
                flip()
            assert reader.result()[0][0] == 8, query


def test_statements_that_exceed_one_request_become_raw_rows(sql):
    """Repeated in eight statements, each of these conditions exceeds the limit on parameters."""
    names = ", ".join(f"'{n:0100}'" for n in range(400))
    for condition in f"device IN ({names}, 'p1')", "state <> repeat('ü', 18000)":
        query = f"SELECT {FAULTS} FROM @sensor WHERE {condition}"
        assert isinstance(check_equal(sql, query), list)
        assert total(sql.plan(query.replace("@", "")), "Statements") == 1


@pytest.mark.stock
def test_a_server_with_its_defaults_compiles_large_joins_and_has_the_same_results(database, site):
    joined = "SELECT device, max(temp * n) FROM @sensor, generate_series(1, 1000) n WHERE parts > n GROUP BY 1"
    with Postgresql(is_stock=True) as stock:
        sql = attach(stock, site)
        assert ("JIT:",) in sql("EXPLAIN " + joined.replace("@", ""))
        for query in [*FORMS, joined]:
            check_equal(sql, query)
