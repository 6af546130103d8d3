"""Run the same SELECT INTO statements and continuous queries on Debian's influxdb and on a site, and compare them.

The two must agree on punctual rows. The site's rollups must also equal the query on its raw rows after late rows,
overwrites and a delete.
"""
import json
import random
import time

import pytest

from harness import SEED, wait_until
from harness.influxql import Case, influxdb, send, write
from harness.rollups import differences, values, wait_complete
from .tools import require

pytestmark = pytest.mark.sweep
S = 10**9
SETUP = """CREATE DATABASE d WITH DURATION 1d NAME raw; CREATE DATABASE other;
    CREATE RETENTION POLICY long ON d DURATION INF REPLICATION 1"""

# The statement, and the source that has its result. All read RANGE.
RANGE = "time >= {start}s AND time < {end}s"
STATEMENTS = [
    ("SELECT * INTO long.copy FROM cpu WHERE RANGE GROUP BY *", "long.copy"),
    ("SELECT * INTO long.one FROM cpu WHERE RANGE AND host = 'a' AND core = '0' GROUP BY host, core", "long.one"),
    ("SELECT * INTO other.autogen.:MEASUREMENT FROM /.*/ WHERE RANGE GROUP BY *", "other../^(cpu|mem)$/"),
    ("SELECT v * 2 AS twice, state INTO other..picked FROM cpu WHERE RANGE AND v > 50 GROUP BY host, core",
     "other..picked"),
    ('SELECT mean(*) INTO "d"."long"."all means" FROM cpu WHERE RANGE GROUP BY time(5s), *', 'long."all means"'),
    ("SELECT count(used), max(used) INTO long.gaps FROM mem WHERE RANGE GROUP BY time(1s), host", "long.gaps"),
    *[(f"SELECT mean(used) INTO long.fill_{name} FROM mem WHERE RANGE GROUP BY time(1s), host fill({name})",
       f"long.fill_{name}") for name in ("0", "none", "previous", "linear")],
    ("SELECT sum(n), last(state), first(ok) INTO long.whole FROM cpu WHERE RANGE GROUP BY host, core", "long.whole"),
    ("SELECT max(n) INTO long.peak FROM cpu WHERE RANGE", "long.peak"),
    ("SELECT top(n, host, 2) INTO long.best FROM cpu WHERE RANGE", "long.best"),
    ("SELECT derivative(mean(v), 1s) INTO long.rate FROM cpu WHERE RANGE GROUP BY time(2s), host", "long.rate"),
    ("SELECT max(m) INTO long.nested FROM (SELECT mean(v) AS m FROM cpu GROUP BY time(1s), host) WHERE RANGE "
     "GROUP BY time(4s)", "long.nested"),
    ("SELECT mean(v) INTO long.nothing FROM cpu WHERE RANGE AND v < 0 GROUP BY time(1s)", "long.nothing"),
]

# RESAMPLE, the columns, the target, the rest, and the source that has the result.
QUERIES = [
    ("", "mean(*)", "long.:MEASUREMENT", "FROM /^(cpu|mem)$/ GROUP BY time(2s), *", "long./^(cpu|mem)$/"),
    ("", "min(v), max(v) AS high, count(v)", "long.extremes", "FROM cpu GROUP BY time(2s), host", "long.extremes"),
    ("", "percentile(v, 90), median(v), stddev(v)", "other..spread", "FROM cpu GROUP BY time(4s)", "other..spread"),
    ("", "sum(n) / count(n) AS ratio", "long.ratio", "FROM cpu WHERE host =~ /a|b/ GROUP BY time(2s), core",
     "long.ratio"),
    ("", "last(state), first(ok)", "long.states", "FROM cpu GROUP BY time(4s, 1s), *", "long.states"),
    ("RESAMPLE EVERY 1s FOR 8s", "spread(n), count(distinct(state))", "long.often", "FROM cpu GROUP BY time(4s), host",
     "long.often"),
    ("", "sum(used)", "long.berlin", "FROM mem GROUP BY time(2s), host tz('Europe/Berlin')", "long.berlin"),
]
SECONDS = 12


def run_query(port, q):
    status, body = send(port, Case(q, url="db=d&epoch=ns")).split(" ", 1)
    found = json.loads(body).get("results", [{"error": body}])
    assert status == "200" and not any("error" in result for result in found), (q, body)
    return found[-1]


def stored(port, source):
    return values(run_query(port, f"SELECT * FROM {source} GROUP BY *"))


def make_rows(rng, start, step_ns, shift_ns=0):
    numbers = iter(rng.sample(range(10**6), 10**4))  # No ties, which selectors may break differently.
    times = range(start * S + shift_ns, (start + SECONDS) * S, step_ns)
    return [f'cpu,host={host},core={core} v={rng.randrange(1000) / 10},n={next(numbers)}i,state="{rng.choice("xyz")}",'
            f'ok={rng.random() < 0.5} {at}' for at in times for host in "abc" for core in (0, 1)] + [
            f"mem,host={host} used={rng.randrange(100)}i {at}" for at in times[::12] for host in "ab"]


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(nodes=1).start()


@pytest.fixture
def ours(cluster):
    run_query(cluster.nodes[0].http, SETUP)
    return cluster.nodes[0].http


@pytest.fixture
def theirs(tmp_path):
    require("targets", "influxd")
    with influxdb(tmp_path) as port:
        run_query(port, SETUP)
        yield port


def test_select_into(theirs, ours):
    start = int(time.time()) // 60 * 60 - 600
    rows = make_rows(random.Random(SEED), start, S // 4)
    for port in (theirs, ours):
        write(port, "d", rows)
    for text, source in STATEMENTS:
        q = text.replace("RANGE", RANGE.format(start=start, end=start + SECONDS))
        assert run_query(ours, q) == run_query(theirs, q), q
        assert not differences(stored(ours, source), stored(theirs, source)), q


def rollups(port):
    return {(at, *key): value for at, query in enumerate(QUERIES) for key, value in stored(port, query[4]).items()}


def from_raw_rows(port, start):
    """What rollups() should be."""
    found = {}
    for at, (_, columns, target, rest, _) in enumerate(QUERIES):
        head, groups = rest.split(" GROUP BY ")
        groups, _, zone = groups.partition(" tz(")
        q = (f"SELECT {columns} {head} {'AND' if 'WHERE' in head else 'WHERE'} "
             f"{RANGE.format(start=start - 8, end=start + SECONDS + 8)} "
             f"GROUP BY {groups} fill(none) {zone and 'tz(' + zone}")
        for (table, *key), value in values(run_query(port, q)).items():
            found[(at, table if ":" in target else target.split(".")[-1], *key)] = value
    return found


def test_continuous_queries(cluster, theirs, ours):
    rng = random.Random(SEED)
    start = (int(time.time()) // 4 + 2) * 4
    for port in (theirs, ours):
        for at, (resample, columns, target, rest, _) in enumerate(QUERIES):
            run_query(port, f"CREATE CONTINUOUS QUERY q{at} ON d {resample} "
                            f"BEGIN SELECT {columns} INTO {target} {rest} END")
    names = [f"q{at}" for at in range(len(QUERIES))]
    punctual, late = make_rows(rng, start, S // 4), make_rows(rng, start, 2 * S, S // 8)
    for port in (theirs, ours):
        write(port, "d", punctual)  # Ahead of their windows, so that none is late even on a busy machine.
    wait_until(lambda: time.time() > start + SECONDS and not differences(rollups(theirs), from_raw_rows(theirs, start)),
               "influxdb's own rollups are not right")
    wait_complete(cluster, time.time_ns(), *names)
    wanted = rollups(theirs)
    assert wanted and not differences(rollups(ours), wanted)

    overwrites = [row.replace(" v=", " v=1") for row in rng.sample(punctual, 10)]
    write(ours, "d", late + overwrites)
    wait_complete(cluster, time.time_ns(), *names)
    assert not differences(rollups(ours), from_raw_rows(ours, start))

    run_query(ours, f"DELETE FROM cpu WHERE host = 'b' AND time >= {start + 3}s AND time < {start + 9}s")
    wait_complete(cluster, time.time_ns(), *names)
    assert not differences(rollups(ours), from_raw_rows(ours, start))
