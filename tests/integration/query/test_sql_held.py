"""millrace.held and its relatives, the recipes of the manual, and time_bucket."""
import json
import random
import re
from datetime import datetime, timedelta, timezone
from zoneinfo import ZoneInfo

import pytest

from harness import ROOT, SEED, must
from harness.reporting_site import ReportingSite
from harness.uplink import Center, wait_watermark
from .test_sql import db, server, site  # noqa: F401

MARKER = {"float": "0x7ff0000000000002"}
MIDNIGHT = 1704067200  # 2024-01-01, the day of the manual's examples.
MINUTE = timedelta(minutes=1)


@pytest.fixture
def attach(db):  # noqa: F811
    def attach(table, *rows):
        """Each row has its tags, its time in seconds and its fields."""
        lines = [json.dumps({"table": table, "tags": tags, "time": time, "fields": fields})
                 for tags, time, fields in rows]
        must(db.site.run("import", "--db", db.name, "--format", "jsonl", "--precision", "s", "-",
                         data="\n".join(lines)))
        db.sql("CALL millrace.attach(%s, %s)", db.site.natives(), db.name)
        return db.sql
    return attach


@pytest.fixture(scope="module")
def sql(server):  # noqa: F811
    return server.new_database()


def periods(function, field, since, until, more="", matching="NULL"):
    return (f"SELECT state, extract(epoch FROM began)::int, extract(epoch FROM ended)::int FROM millrace.{function}("
            f"'t', '{field}', {matching}, to_timestamp({since}), to_timestamp({until}) {more})")


def recipe(title):
    return re.search(rf"### {title}.*?```sql run\n(.*?)```", (ROOT / "docs/query/sql.md").read_text(), re.DOTALL)[1]


# ---- Periods ----


def test_marker_ends_a_period_even_before_the_range(attach):
    sql = attach("t", ({}, 0, {"value": 10.0}), ({}, 5, {"other": 1.0}), ({}, 10, {"value": MARKER}),
                 ({}, 20, {"value": MARKER}), ({}, 50, {"value": 0.0}), ({}, 55, {"other": MARKER}))
    assert sql(periods("held", "value", 0, 60)) == [("10", 0, 10), ("0", 50, 60)]
    for since in (10, 11, 21):
        assert sql(periods("held", "value", since, 60)) == [("10", since, since), ("0", 50, 60)]
        assert sql(periods("held", "value", since, 60, ", '1h'")) == [("10", since, since), ("0", 50, 60)]
        assert sql(periods("held", "value", since, 60, ", '10s'")) == [("0", 50, 60)]
        assert sql(periods("held_runs", "value", since, 60)) == [("0", 50, 60)]
        assert sql(periods("held", "value", since, 50)) == []
    assert sql(periods("held", "value", 50, 60)) == [("0", 50, 60)]
    assert sql(periods("held", "value", 51, 60)) == [("0", 51, 60)]
    assert sql(periods("held", "other", 0, 60)) == [("1", 5, 55)]


@pytest.mark.parametrize("path", ["Line/State", "Öfen/Zustand"])
def test_marker_in_value_ends_the_text_of_its_own_series(attach, path):
    own, other = {"path": path}, {"path": "other"}
    sql = attach("t", (own, 0, {"value_string": "RUN", "note": "x"}), (other, 5, {"value": MARKER}),
                 (own, 10, {"value": MARKER}), (own, 30, {"value": MARKER, "value_string": "STOP"}))
    matching = f"'{json.dumps(own)}'"
    assert sql(periods("held", "value_string", 0, 60, matching=matching)) == [("RUN", 0, 10), ("STOP", 30, 60)]
    assert sql(periods("held", "value_string", 20, 60, ", per => '{path}'")) == [("RUN", 20, 20), ("STOP", 30, 60)]
    assert sql(periods("held", "value_string", 40, 60, matching=matching)) == [("STOP", 40, 60)]
    assert sql(periods("held", "note", 0, 60, matching=matching)) == [("x", 0, 60)]


def test_marker_of_a_replaced_series_does_not_end_its_successor(attach):
    old, new = {}, {"firmware": "2"}
    sql = attach("t", (old, 0, {"value": 1.0}), (new, 10, {"value": 2.0}), (old, 12, {"value": MARKER}),
                 (new, 40, {"value": MARKER}))
    assert sql(periods("held", "value", 0, 60, ", across => '{firmware}'")) == [("1", 0, 10), ("2", 10, 40)]
    assert sql(periods("held", "value", 20, 60, ", across => '{firmware}'")) == [("2", 20, 40)]


def test_markers_before_the_last_reading_are_not_requested(attach):
    """Finding them could take the whole history. An ordinary NaN is neither a reading nor a marker."""
    nan = {"float": "0x7ff8000000000000"}
    sql = attach("t", ({"d": "a"}, 0, {"value": MARKER}), ({"d": "a"}, 1, {"value": 1.0}),
                 ({"d": "a"}, 2, {"value": nan}), ({"d": "b"}, 3, {"value": 2.0}),
                 ({"d": "b"}, 4, {"value": MARKER}), ({"d": "b"}, 5, {"value": nan}))
    assert sql("""SELECT place / 1000000000, tags FROM millrace._markers(
                      'millrace_public.t', 'value', '{d}', '{}', '-infinity', now(), now())""") == [(4, ["b"])]
    assert sql(periods("held", "value", 9, 60, ", per => '{d}'")) == [("1", 9, 60)]


def test_runs_merge_equal_readings_but_no_gaps(attach):
    """A device that is polled each second gives more readings than one batch of the cursor has."""
    states = ["run"] * 1500 + ["stop"] * 20 + [MARKER] + ["stop"] * 9 + [None] * 100 + ["stop"] * 10
    sql = attach("t", *(({}, time, {"value" if state is MARKER else "value_string": state})
                        for time, state in enumerate(states) if state))
    assert sql(periods("held_runs", "value_string", 7, 1635, ", '30s'")) == [
        ("run", 7, 1500), ("stop", 1500, 1520), ("stop", 1521, 1559), ("stop", 1630, 1635)]
    assert len(sql(periods("held", "value_string", 7, 1500))) == 1493


def forbid_readings(sql):
    sql("""CREATE OR REPLACE FUNCTION millrace._readings_query(source regclass, field name, time_column name,
               order_column name, tag_names text[], identifying int, matching jsonb) RETURNS text RETURN 'fail'""")


@pytest.mark.parametrize("max_age", [None, "7s"])
def test_runs_of_the_site_equal_those_merged_from_readings(attach, max_age):
    """`across` makes the extension read every row, even if it names no tag of the table."""
    chance = random.Random(SEED)
    sql = attach("t", *(({"d": device, "line": "1"} if device else {}, time, {
        "value": chance.choice([1.0, 1.0, 1.0, 2.5, MARKER]), "count": chance.choice([1, 1, 2]),
        "value_string": chance.choice(["run", "run", "stop"]), "on": chance.random() < 0.8,
        "big": {"unsigned": 2**64 - chance.choice([1, 1, 2])}})
        for device in ("a", "Öfen", None) for time in chance.sample(range(300), 80)))
    query = ("SELECT * FROM millrace.held_runs('t', %s, %s, to_timestamp(%s), to_timestamp(%s), %s, "
             "per => '{d}', across => %s)")
    calls = [(field, matching, chance.randrange(-9, 99), chance.randrange(200, 320), max_age)
             for field in ("value", "count", "big", "value_string", "on")
             for matching in (None, '{"d": "Öfen"}', '{"line": null}')]
    expected = [sql(query, *arguments, ["none"]) for arguments in calls]
    forbid_readings(sql)
    for arguments, rows in zip(calls, expected):
        assert sql(query, *arguments, None) == rows != [], arguments


def test_runs_of_series_that_differ_only_in_their_encoding_are_merged(db, tmp_path):  # noqa: F811
    lines = b"t,d=\xd6 value=1 0\nt,d=\xc3\x96 value=2 10\nt,d=\xd6 value=1 20\n"
    (tmp_path / "twins.lp").write_bytes(lines)
    must(db.site.run("import", "--db", db.name, "--encoding", "bytes", "--precision", "s", tmp_path / "twins.lp"))
    db.sql("CALL millrace.attach(%s, %s)", db.site.natives(), db.name)
    assert db.sql(periods("held_runs", "value", 0, 30, ", per => '{d}'")) == [
        ("1", 0, 10), ("2", 10, 20), ("1", 20, 30)]


def test_long_run_keeps_its_last_microsecond(attach):
    """A float cannot hold its length in nanoseconds."""
    end = 3 * 10**8 + 1
    sql = attach("t", ({}, 0, {"value": 1.0}), ({}, 5, {"value": 1.0}), ({}, end, {"value": MARKER}))
    forbid_readings(sql)
    for since in (f"1970-01-01 00:00:00.00000{digit}Z" for digit in range(8)):
        assert sql("""SELECT began = %s, ended = to_timestamp(%s)
                      FROM millrace.held_runs('t', 'value', NULL, %s, now())""", since, end, since) == [(True, True)]


def test_all_types_have_a_number_and_a_text(attach):
    fields = {"f": 0.1, "i": -2**63, "u": {"unsigned": 2**64 - 1}, "b": True, "s": ""}
    sql = attach("t", ({}, 0, fields), ({}, 1, fields))
    assert [sql(f"SELECT value, state FROM millrace.held_runs('t', '{name}', NULL, '-infinity', 'infinity')")
            for name in fields] == [[(0.1, "0.1")], [(-2.0**63, str(-2**63))], [(2.0**64, str(2**64 - 1))],
                                    [(1, "true")], [(None, "")]]


def test_only_one_row_of_each_series_is_read_before_the_range(attach):
    sql = attach("t", *(({"d": "a"}, time, {"value": 1.0}) for time in range(10)))
    for tags in ("{}", "{d}"):
        query = sql.value(
            "SELECT millrace._readings_query('millrace_public.t', 'value', 'time', 'time_ns', %s, 1, NULL)", tags)
        sql(f"DEALLOCATE ALL; PREPARE readings(timestamptz, timestamptz, timestamptz, text[]) AS {query}")
        assert "ORDER BY time DESC LIMIT 1" in sql.plan(f"EXECUTE readings(now(), now(), '-infinity', '{tags}')")


def test_table_of_your_own_needs_no_nanoseconds(attach):
    sql = attach("stored", ({"d": "a"}, 0, {"value": 1.0}), ({"d": "a"}, 10, {"value": MARKER}))
    sql("""CREATE FOREIGN TABLE t (stamp timestamptz, place text OPTIONS (kind 'tag', name 'd'),
                                   reading float8 OPTIONS (name 'value'))
           SERVER millrace_public OPTIONS (name 'stored')""")
    assert sql(periods("held", "reading", 5, 60, matching="""'{"place": "a"}'""")) == [("1", 5, 10)]


def test_role_needs_only_the_columns_that_held_reads(attach, db, server):  # noqa: F811
    sql = attach("t", ({}, 0, {"value": 1.0, "wage": MARKER}), ({}, 10, {"value": MARKER}))
    sql("""CREATE ROLE clerk LOGIN; CREATE USER MAPPING FOR clerk SERVER millrace_public;
           GRANT USAGE ON SCHEMA millrace_public TO clerk;
           GRANT SELECT (time, time_ns, value) ON millrace_public.t TO clerk""")
    clerk = server.connect(db.name, "clerk")
    assert clerk(periods("held", "value", 0, 60)) == [("1", 0, 10)]
    assert "permission denied" in clerk.error(
        "SELECT millrace._markers('millrace_public.t', 'wage', '{}', '{}', '-infinity', '-infinity', 'infinity')")
    assert "does not have the columns" in clerk.error("""DECLARE c CURSOR FOR SELECT 1;
        SELECT millrace._periods('c', '{}', 0, 0, now(), now(), false, false, NULL, NULL, NULL)""")


# ---- Steps ----


def test_steps_stay_on_the_local_calendar(attach):
    sql = attach("t", *(({}, time, {"value": float(time)}) for time in range(MIDNIGHT, MIDNIGHT + 310 * 86400, 43200)))
    for zone, first, step in [("America/New_York", "2024-03-01", "1 day"), ("UTC", "2024-01-31", "1 month"),
                              ("Europe/Berlin", "2024-03-29 02:30", "1 day"),
                              ("Europe/Berlin", "2024-10-20 06:00", "1 day")]:
        sql("SET timezone = %s", zone)
        expected = sql("""SELECT at, floor(extract(epoch FROM at) / 43200)::float8 * 43200
                          FROM generate_series(0, %s) n, timestamptz(%s::timestamp + n * %s::interval) at""",
                       4 if step == "1 month" else 14, first, step)
        assert sql("SELECT time, value FROM millrace.held_steps('t', 'value', NULL, %s, %s, %s)",
                   first, expected[-1][0], step) == expected[:-1], (zone, first)


def test_each_thing_has_all_steps(attach):
    a, b = {"d": "a"}, {"d": "b"}
    sql = attach("t", (a, 5, {"value": 1.0}), (a, 20, {"value": MARKER}),
                 (b, 0, {"value": 2.0}), (b, 30, {"value": 3.0}))
    query = ("SELECT tags, array_agg(value ORDER BY time) FROM millrace.held_steps('t', 'value', %s, to_timestamp(0), "
             "%s, %s, max_age => '15s', per => %s) GROUP BY 1 ORDER BY 1")
    end = "1970-01-01 00:00:40Z"
    assert sql(query, None, end, "10s", ["d"]) == [(a, [None, 1, None, None]), (b, [2, 2, None, 3])]
    assert sql(query, '{"d": "new"}', end, "10s", None) == [({"d": "new"}, [None] * 4)]
    assert sql(query, None, end, None, ["d"]) == []
    assert "must be finite" in sql.error(query, None, "infinity", "10s", ["d"])
    for step in ("0", "-1h", "1 month -30 days"):
        assert "must be positive" in sql.error(query, None, end, step, ["d"])


# ---- Recipes ----


def pump(minute, device="p1", **fields):
    return {"device": device, "firmware": "1"}, MIDNIGHT + 60 * minute, fields


def test_recipes_leave_out_an_outage(attach):
    sql = attach("pump", pump(-10, temp=60.0, state="run"), pump(15, temp=MARKER), pump(45, temp=30.0),
                 pump(60, temp=MARKER), pump(100, temp=50.0))
    assert sql(recipe("Time-weighted mean")) == [("00:00", 45), ("01:00", 50)]
    assert sql(recipe("Gap filling")) == [("00:00", 60), ("00:30", None), ("01:00", None), ("01:30", None)]


def test_recipe_counts_the_stops_of_a_polled_device(attach):
    states = ["run"] * 10 + ["idle"] * 5 + ["run"] * 25 + ["idle"] * 12 + ["run"] * 8
    sql = attach("pump", *(pump(minute, state=state) for minute, state in enumerate(states)))
    assert sql(recipe("Time in a state")) == [("p1", "idle", 2, 17), ("p1", "run", 3, 43)]


def test_as_of_recipe_sees_a_marker_and_reads_one_row(attach):
    sql = attach("pump", pump(0, temp=1.0), pump(3, temp=MARKER), pump(6, temp=2.0),
                 pump(170, "p2", temp=3.0), pump(180, "p2", temp=4.0), pump(181, "p2", temp=5.0))
    text = recipe("As-of join")
    assert sql(text) == [(1, None), (2, 4)]
    assert "ORDER BY time DESC LIMIT 1" in sql.plan(text[text.index("SELECT"):])


def test_as_of_join_with_held_tells_a_marker_from_a_missing_field(attach):
    sql = attach("pump", pump(0, temp=1.0), pump(3, temp=MARKER), pump(4, rpm=1.0), pump(6, temp=2.0),
                 pump(170, "p2", temp=3.0), pump(175, "p2", rpm=1.0))
    assert sql("""SELECT id, value
                  FROM (VALUES (1, 'p1', timestamptz '2024-01-01 00:05'), (2, 'p2', '2024-01-01 03:00'),
                               (3, 'p1', '2024-01-01 00:06')) batch(id, device, at)
                  LEFT JOIN millrace.held('pump', 'temp', jsonb_build_object('device', device), at, at + '1us',
                                          max_age => '1h', across => '{firmware}') ON true
                  ORDER BY id""") == [(1, None), (2, 3), (3, 2)]


def test_differences_between_periods_add_up_across_an_outage_at_the_start(attach):
    """Up to 0.11.0, the manual computed consumption like this."""
    sql = attach("t", ({}, 0, {"value": 100.0}), ({}, 10, {"value": 101.0}), ({}, 20, {"value": MARKER}),
                 ({}, 40, {"value": 105.0}), ({}, 50, {"value": 106.0}))
    query = """SELECT coalesce(sum(value - previous), 0)
               FROM (SELECT value, lag(value) OVER (ORDER BY began) AS previous
                     FROM millrace.held('t', 'value', NULL, to_timestamp(%s) - interval '1us',
                                        to_timestamp(%s))) pairs"""
    for cut in range(5, 60, 5):
        assert sql.value(query, 0, cut) + sql.value(query, cut, 60) == 6, cut


def test_consumption_recipe_tells_a_false_zero_from_a_reset(attach):
    """Each meter has readings before the day and within it, and has consumed 4."""
    meters = [([], [50000, 50001, 0, 50003, 50004]), ([], [50000, 0, MARKER, 0, 0, 49999.5, 50004]),
              ([50000, 0], [50003, 50004]), ([50000, MARKER], [50004]), ([50000], [50001, 0, 2, 3]),
              ([50000], [50001, 50001, 3, 3])]
    sql = attach("meter", *(({"device": str(number), "phase": "L1"}, MIDNIGHT + 60 * minute,
                             {"energy": value if value is MARKER else float(value)})
                            for number, (before, within) in enumerate(meters)
                            for minute, value in enumerate(before + within, -len(before))))
    assert [row[2] for row in sql(recipe("Consumption from a counter"))] == [4] * len(meters)


def test_consumption_recipe_refuses_a_fall_right_after_a_restart(attach):
    sql = attach("meter", *(({"device": "p1"}, MIDNIGHT + 60 * minute, {"energy": float(value)})
                            for minute, value in enumerate([50000, 50001, 50001, 3, 0])))
    assert "cannot tell if the change from 50001 to 3" in sql.error(recipe("Consumption from a counter"))


# ---- Buckets ----

# Changes of an hour, of half an hour, of two hours, at midnight in both directions, and over a whole day.
CHANGES = [("Europe/Berlin", "2024-03-31"), ("Europe/Berlin", "2024-10-27"), ("Australia/Lord_Howe", "2024-04-06"),
           ("Australia/Lord_Howe", "2024-10-05"), ("Antarctica/Troll", "2024-10-27"), ("America/Havana", "2024-03-10"),
           ("America/Havana", "2024-11-03"), ("America/Santiago", "2024-04-07"), ("Pacific/Apia", "2011-12-30"),
           ("Pacific/Kwajalein", "1969-09-30"), ("Asia/Kathmandu", "1985-12-31")]


def walk(zone, start, end, width, origin):
    """The bucket of each minute, found by watching the clock."""
    bucket = reached = None
    for time in (start + n * MINUTE for n in range((end - start) // MINUTE)):
        local = time.astimezone(zone).replace(tzinfo=None)
        boundary = local - (local - origin) % width
        if reached and (boundary > reached or (boundary == local and width <= 60 * MINUTE)):
            bucket = time
        reached = max(reached or local, local)
        yield time, bucket


@pytest.mark.parametrize("zone, day", CHANGES)
def test_bucket_starts_at_the_last_boundary_that_the_clock_has_passed(sql, zone, day):
    chance = random.Random(SEED)
    start = datetime.fromisoformat(day).replace(tzinfo=timezone.utc) - timedelta(days=2)
    for minutes in (20, 60, 120, 1440, chance.randrange(2, 60), chance.randrange(61, 1440)):
        origin = datetime(2030, 1, 1) + chance.choice([0, 150, chance.randrange(1440)]) * MINUTE
        expected = [pair for pair in walk(ZoneInfo(zone), start, start + timedelta(days=3), minutes * MINUTE, origin)
                    if pair[1]][::7]
        assert sql("SELECT t, millrace.time_bucket(%s, t, %s, %s) FROM generate_series(%s, %s, '7m') t",
                   minutes * MINUTE, zone, origin, expected[0][0], expected[-1][0]) == expected, (minutes, origin)


def test_bucket_is_never_after_its_row_in_any_zone(sql):
    """Each row is close to a change of its zone's clock."""
    sql("SELECT setseed(%s)", SEED % 1000 / 1000)
    assert sql("""
        WITH changes AS (
            SELECT name, day
            FROM pg_timezone_names, generate_series(timestamptz '2024-03-01', '2024-12-01', '1 day') day
            WHERE name !~ '^posix/' AND (day + '24h') AT TIME ZONE name <> day AT TIME ZONE name + '24h'),
        rows AS MATERIALIZED (
            SELECT name, day + random() * interval '26h' AS t, power(1e7, random()) * interval '1s' AS width
            FROM changes, generate_series(1, 100))
        SELECT count(*) > 10000, bool_and(b <= t), bool_and(millrace.time_bucket(width, b, name) = b),
               bool_and(millrace.time_bucket(width, b - interval '1us', name) < b)
        FROM rows, millrace.time_bucket(width, t, name) b""") == [(True, True, True, True)]


def test_forms_of_time_bucket(sql):
    def bucket(arguments, width="8h", time="2024-07-01 13:00Z"):
        return f"SELECT millrace.time_bucket('{width}', '{time}', {arguments})::text"
    assert sql.value(bucket("'2024-01-01 06:00'")) == "2024-07-01 06:00:00+00"
    assert sql.value(bucket("'2024-01-01T06:00+01:00'")) == "2024-07-01 13:00:00+00"
    assert sql.value(bucket("'Europe/Berlin', '2024-01-01 06:00'")) == "2024-07-01 12:00:00+00"
    assert sql.value(bucket("origin => '2024-01-01 06:00', timezone => 'Europe/Berlin'")) == "2024-07-01 12:00:00+00"
    assert sql.value(bucket("origin => '2024-01-01 06:00'")) == "2024-07-01 06:00:00+00"
    assert [sql.value(bucket(f"'{name}'", "1d")) for name in ("CET", "MSK")] == [
        "2024-06-30 23:00:00+00", "2024-06-30 21:00:00+00"]
    assert sql.value(bucket("'UTC'", time="infinity")) == "infinity" and sql.value(bucket("NULL::text")) is None
    assert "not recognized" in sql.error(bucket("'Europe/Nowhere'"))
    assert "months or years" in sql.error(bucket("'UTC'", "1 month"))
    assert "must be positive" in sql.error(bucket("'UTC'", "0"))
    assert "out of range" in sql.error(bucket("'UTC'", "10000000 days", "1999-01-01"))


def test_shifts_are_pushed_down(attach):
    sql = attach("t", *(({}, 1729944000 + 3600 * hour, {"f": 1.0}) for hour in range(25)))
    query = ("SELECT to_char(millrace.time_bucket('8h', time, {}), 'DD HH24'), sum(f) FROM t "
             "WHERE time >= '2024-10-26' AND time < '2024-10-28' GROUP BY 1 ORDER BY 1")
    shifts = query.format("'Europe/Berlin', '2024-01-01 06:00'")
    assert sql(shifts) == [("26 12", 8), ("26 20", 9), ("27 05", 8)]
    assert "GROUP BY time(3600s)" in sql.plan(shifts)
    assert "GROUP BY time(7200s)" in sql.plan(query.format("'2024-01-01 06:00'"))
    sql(f"SET plan_cache_mode = force_generic_plan; PREPARE shifts(text) AS {query.format('$1')}")
    for text in ("Europe/Berlin", "2024-01-01 06:00"):
        assert "GROUP BY time(" in sql.plan(f"EXECUTE shifts('{text}')")


def test_the_values_of_a_site_end_at_its_watermark(server, make_cluster):  # noqa: F811
    center = Center(make_cluster(nodes=1, shards=2, workers=1))
    with ReportingSite(center.cluster.nodes[0]) as plant:
        plant.claim("a,b")
        plant.send_watermark(100_000)
        wait_watermark(center, r"site=a\,b", 1)
    center.write("\n".join(f't,site={name} state="{state}" {second}000000000' for name in (r"a\,b", "c")
                           for second, state in ((10, "run"), (150, "stop"))))
    query = server.new_database()
    query("CALL millrace.attach(%s, 'fleet')", center.cluster.natives())
    for function in ("held", "held_runs"):
        assert query(periods(function, "state", 0, 200, matching="""'{"site": "a,b"}'""")) == [("run", 10, 100)]
        assert query(periods(function, "state", 160, 200, matching="""'{"site": "a,b"}'""")) == []
        assert query(periods(function, "state", 0, 200, matching="""'{"site": "c"}'""")) == [
            ("run", 10, 150), ("stop", 150, 200)]
