"""Debian's drivers, through which BI tools connect, against the read-only role with TLS and SCRAM.

A driver prepares a statement on the server after five runs, and PostgreSQL may choose a generic plan after five more.
So each runs the query twelve times.
"""
import datetime
import urllib.parse

import psycopg
import psycopg2
import pyodbc
import pytest
import sqlalchemy

from conftest import START
from harness import ROOT, must, output_of

QUERY = "SELECT count(*), avg(temp) FROM sensor WHERE time >= {} AND time < {} AND device = {}"
TABLES = {"sensor", "asset"}
COLUMNS = {"time", "device", "temp", "rpm"}
LIST_TABLES = "SELECT table_name FROM information_schema.tables WHERE table_schema = 'public'"
LIST_COLUMNS = "SELECT column_name FROM information_schema.columns WHERE (table_schema, table_name) = " \
    "('public', 'sensor')"


def at(hours):
    return datetime.datetime.fromtimestamp(START + hours * 3600, datetime.timezone.utc)


PARAMETERS = [(at(hour), at(hour + 1), f"d{hour % 4}") for hour in range(12)]
EXPECTED = [(60, float(hour + hour % 4)) for hour in range(12)]


def test_psql(served):
    assert "public|sensor|view|" in must(served.psql("\\d"))
    assert COLUMNS <= {line.split("|")[0] for line in must(served.psql("\\d sensor")).splitlines()}
    script = f"PREPARE q(timestamptz, timestamptz, text) AS {QUERY.format('$1', '$2', '$3')};" + "".join(
        "EXECUTE q('{}', '{}', '{}');".format(*values) for values in PARAMETERS)
    for mode in ("auto", "force_generic_plan"):
        assert must(served.psql(f"SET plan_cache_mode = {mode};{script}")).split() == [
            f"{count}|{mean:g}" for count, mean in EXPECTED]


@pytest.mark.parametrize("driver", [psycopg2, psycopg], ids=lambda driver: driver.__name__)
def test_psycopg(served, driver):
    with driver.connect(**served.settings()) as connection, connection.cursor() as cursor:
        def rows(*statement):
            cursor.execute(*statement)
            return cursor.fetchall()

        assert TABLES <= {name for name, in rows(LIST_TABLES)} and COLUMNS <= {name for name, in rows(LIST_COLUMNS)}
        assert [rows(QUERY.format("%s", "%s", "%s"), values)[0] for values in PARAMETERS] == EXPECTED
        if driver is psycopg:
            assert rows("SELECT count(*) FROM pg_prepared_statements") == [(1,)]


def test_sqlalchemy(served):
    engine = sqlalchemy.create_engine("postgresql+psycopg2://", connect_args=served.settings())
    inspector = sqlalchemy.inspect(engine)
    assert "sensor" in inspector.get_view_names() and "asset" in inspector.get_table_names()
    sensor = sqlalchemy.Table("sensor", sqlalchemy.MetaData(), autoload_with=engine)
    assert COLUMNS <= set(sensor.c.keys()) and sensor.c.time.type.timezone
    query = sqlalchemy.select(sqlalchemy.func.count(), sqlalchemy.func.avg(sensor.c.temp))
    with engine.connect() as connection:
        assert [tuple(connection.execute(query.where(sensor.c.time >= begin, sensor.c.time < end,
                                                     sensor.c.device == device)).one())
                for begin, end, device in PARAMETERS] == EXPECTED
    engine.dispose()


def test_odbc(served):
    connection = pyodbc.connect(
        "Driver={{PostgreSQL Unicode}};Server={host};Port={port};Database={dbname};Uid={user};Pwd={password};"
        "SSLmode={sslmode};pqopt={{sslrootcert={sslrootcert}}}".format(**served.settings()))
    cursor = connection.cursor()
    cursor.execute("SET TIME ZONE 'UTC'")  # ODBC's timestamps have no zone.
    assert TABLES <= {row.table_name for row in cursor.tables(schema="public", tableType="TABLE,VIEW")}
    assert COLUMNS <= {row.column_name for row in cursor.columns(table="sensor", schema="public")}
    assert [tuple(cursor.execute(QUERY.format("?", "?", "?"), values).fetchone()) for values in PARAMETERS] == EXPECTED
    connection.close()


def test_jdbc_and_its_timeout(served):
    settings = served.settings()
    url = "jdbc:postgresql://{}:{}/{}?".format(*map(settings.pop, ("host", "port", "dbname")))
    # The subquery scans Millrace again for each of a billion rows.
    slow = "SELECT sum((SELECT max(temp + rpm) FROM sensor WHERE time > to_timestamp(n))) " \
        "FROM (SELECT generate_series(1, 1000000000) AS n) AS numbers"
    printed = {}
    for line in output_of("java", "-XX:TieredStopAtLevel=1", "-cp", "/usr/share/java/postgresql.jar",
                          ROOT / "tests/bi/Jdbc.java", url + urllib.parse.urlencode(settings),
                          QUERY.format("?", "?", "?"), START, slow).splitlines():
        label, _, value = line.partition(" ")
        printed.setdefault(label, []).append(value)
    assert TABLES <= set(printed["table"]) and COLUMNS <= set(printed["column"])
    assert printed["row"] == [f"{count} {mean}" for count, mean in EXPECTED]
    assert printed["state"] == ["57014"] and printed["afterward"] == ["5760"]
    print(f"a timeout of 1 s ended the query after {printed['ms'][0]} ms", end=" ")


# Written for this test in the forms that these tools generate; none was captured from a tool. Each has whether Millrace
# must compute its aggregate.
RANGE = "'2026-03-01T02:10:00Z' AND '2026-03-01T09:00:00.5Z'"
STATEMENTS = {
    "grafana-time-group": (True, f"""SELECT floor(extract(epoch from "time")/300)*300 AS "time", device AS metric,
        avg(temp) FROM sensor WHERE "time" BETWEEN {RANGE} AND device IN ('d1','d2') GROUP BY 1, 2 ORDER BY 1, 2"""),
    "grafana-raw": (False, f"""SELECT "time" AS "time", temp FROM sensor WHERE "time" BETWEEN {RANGE}
        AND device = 'd3' ORDER BY 1 DESC LIMIT 50"""),
    "grafana-variable": (False, "SELECT DISTINCT device FROM sensor ORDER BY 1"),
    "superset-grain": (True, """SELECT DATE_TRUNC('hour', time) AS time, device AS device, AVG(temp) AS "AVG(temp)"
        FROM public.sensor WHERE time >= TO_TIMESTAMP('2026-03-01 03:00:00.000000', 'YYYY-MM-DD HH24:MI:SS.US')
        AND time < TO_TIMESTAMP('2026-03-01 15:00:00.000000', 'YYYY-MM-DD HH24:MI:SS.US')
        GROUP BY DATE_TRUNC('hour', time), device ORDER BY "AVG(temp)" DESC, 2 LIMIT 10000"""),
    "superset-series-limit": (False, """SELECT DATE_TRUNC('day', time) AS time, device AS device, count(*) AS count
        FROM public.sensor JOIN (SELECT device AS device__, max(temp) AS mme_inner__ FROM public.sensor
        GROUP BY device ORDER BY mme_inner__ DESC LIMIT 2) AS series_limit ON device = device__
        GROUP BY DATE_TRUNC('day', time), device ORDER BY 1, 2 LIMIT 10000"""),
    "superset-virtual-dataset": (True, """SELECT device AS device, sum(rpm) AS "SUM(rpm)"
        FROM (SELECT * FROM sensor) AS virtual_table GROUP BY device ORDER BY 1 LIMIT 1000"""),
    "metabase-by-day": (True, """SELECT CAST("public"."sensor"."time" AS date) AS "time", COUNT(*) AS "count"
        FROM "public"."sensor" WHERE "public"."sensor"."time" < DATE_TRUNC('day', (NOW() + INTERVAL '36500 day'))
        GROUP BY CAST("public"."sensor"."time" AS date) ORDER BY CAST("public"."sensor"."time" AS date) ASC"""),
    "metabase-join": (True, """SELECT "Asset"."vendor" AS "Asset__vendor", MAX("public"."sensor"."temp") AS "max"
        FROM "public"."sensor" LEFT JOIN "public"."asset" AS "Asset" ON "public"."sensor"."device" = "Asset"."device"
        GROUP BY "Asset"."vendor" ORDER BY "Asset"."vendor" ASC"""),
    "metabase-fingerprint": (False, """SELECT "source"."substring1", "source"."temp" FROM (SELECT "sensor"."temp",
        SUBSTRING("sensor"."device", 1, 1234) AS "substring1" FROM "public"."sensor") AS "source"
        ORDER BY 1, 2 LIMIT 10000"""),
}


@pytest.fixture(name="copy", scope="module")
def make_local_copy(served):
    """Computed without Millrace."""
    served.as_owner(f"""CREATE TABLE local_copy AS SELECT to_timestamp({START} + m * 60) AS time, 'd' || d AS device,
        (d + m / 60)::float8 AS temp, m::int8 AS rpm FROM generate_series(0, 3) d, generate_series(0, 1439) m""")


@pytest.mark.parametrize("name", STATEMENTS)
def test_statement_of_a_bi_tool_equals_a_local_copy(served, copy, name):
    is_aggregated, statement = STATEMENTS[name]
    for zone in ("UTC", "America/New_York"):
        prefix = f"SET TIME ZONE '{zone}';"
        rows = must(served.psql(prefix + statement))
        assert rows and rows == must(served.psql(prefix + statement.replace("sensor", "local_copy")))
        plan = must(served.psql(f"{prefix} EXPLAIN (ANALYZE, VERBOSE) {statement}"))
        assert not is_aggregated or "Millrace Aggregates" in plan, plan
