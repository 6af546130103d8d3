"""An integral has InfluxDB's results, warns where they mislead, and names a query that is right."""
import json
import re

import pytest

from harness import must
from harness.influxql import Case, send

START = 1767225600
HOURS = f"WHERE time >= {START}s AND time < {START + 6 * 3600}s GROUP BY time(1h)"


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    site = make_shared_cluster(nodes=1, shards=2, workers=1).start()
    lines = [f"machine,hall=a,name=m{n} kw=10 {START + 60 * m + n}" for n in range(3) for m in range(61)]
    lines += [f"machine,hall=a,name=door open=1 {START}"]
    lines += [f"hourly,name=m{n} kw={10 * n} {START + 3600 * hour + 60 * n}" for n in (1, 2) for hour in range(6)]
    lines += [f"heater kw=10,off=0,ramp={10 * hour} {START + 1800 + 3600 * hour}" for hour in (0, 5)]
    # The clocks of Berlin go forward on 2026-03-29.
    lines += [f"meter,id=a kwh={minute} {1774652400 + 60 * minute}" for minute in range(0, 48 * 60, 10)]
    must(site.run("write", "--db", "d", "--precision", "s", data="\n".join(lines)))
    must(site.run("query", "CREATE RETENTION POLICY year ON d DURATION INF REPLICATION 1"))
    must(site.run("write", "--db", "d/year", "--precision", "s", data="\n".join(lines).replace("kw=10 ", "kw=1 ")))
    return site


def ask(site, query):
    """The values of all series, and the warnings."""
    response = send(site.nodes[0].http, Case(query, url="db=d"), with_own_warnings=True)
    found = json.loads(response.split(" ", 1)[1])["results"][0]
    return ([row[1] for series in found["series"] for row in series["values"] if row[1] is not None],
            [message["text"] for message in found.get("messages", [])])


@pytest.mark.parametrize("table, rest, total", [
    ("machine", "", 30), ("machine", HOURS, 30), ("machine", "GROUP BY hall", 30),
    ("machine", "WHERE name != 'm0'", 20), ("hourly", HOURS, 150), ("year.machine", "", 3), ("d.year.machine", "", 3),
    ("d..machine", "", 30)])
def test_several_series_get_a_query_for_their_total(site, table, rest, total):
    values, (warning,) = ask(site, f"SELECT integral(kw, 1h) FROM {table} {rest}")
    assert sum(values) < 0.6 * total
    values, warnings = ask(site, re.search("use (.*) with the same", warning)[1] + " " + rest)
    assert sum(values) == pytest.approx(total) and not warnings


@pytest.mark.parametrize("field, kept, right", [("kw", [5, 45], [5, 10, 10, 10, 10, 5]),
                                                ("ramp", [1.25, 123.75], [1.25, 10, 20, 30, 40, 23.75])])
def test_empty_windows_get_a_query_that_spreads_the_area(site, field, kept, right):
    values, (warning,) = ask(site, f"SELECT integral({field}, 1h) FROM heater {HOURS}")
    assert values == pytest.approx(kept)
    values, warnings = ask(site, f"SELECT integral({field}, 1h) {warning.split(' use ')[1]} {HOURS}")
    assert values == pytest.approx(right) and not warnings


@pytest.mark.parametrize("query, warns", [
    ("integral(kw) FROM machine GROUP BY name", False), ("integral(kw) FROM machine GROUP BY *", False),
    ("integral(kw) FROM machine WHERE name = 'm1'", False), ("integral(open) FROM machine", False),
    (f"integral(kw) FROM hourly {HOURS}, name", False), (f"integral(off) FROM heater {HOURS}", False),
    ("integral(kw) FROM heater", False), ("integral(open), integral(kw) FROM machine", True),
    ("max(integral) FROM (SELECT integral(kw) FROM machine)", True),
    ("integral(kw) FROM (SELECT kw FROM machine GROUP BY *)", True),
    ("integral(sum) FROM (SELECT sum(kw) FROM hourly WHERE time < '2026-01-02' GROUP BY time(1h))", False)])
def test_only_a_misleading_integral_warns(site, query, warns):
    assert len(ask(site, f"SELECT {query}")[1]) == warns


def test_energy_per_shift_follows_a_change_of_the_clocks(site):
    assert ask(site, "SELECT difference(last(kwh)) FROM meter WHERE time >= '2026-03-28 14:00:00' AND "
               "time < '2026-03-29 14:00:00' GROUP BY time(8h, 6h), * tz('Europe/Berlin')") == ([480, 420, 480], [])
