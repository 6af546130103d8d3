"""increase(), integral() and GROUP BY run() on three nodes equal a plain model, after any history of a plant."""
import itertools
import json
import math
import random
import statistics
from fractions import Fraction

import pytest

from harness import SEED, must
from harness.influxql import Case, send
from query import plant_model as model
from query.plant_model import MARKER, Reading

MACHINES = [(line, f"m{number}") for line, number in [("a", 1), ("a", 2), ("b", 3), ("b", 4), ("b", 5)]]
DAYS = 4
KEYS = [("state", ["state"], lambda state: state), ("temp", ["temp"], lambda temp: temp),
        ("temp > 80", ["temp"], lambda temp: temp > 80),
        ("temp > 70 AND state != 'stop'", ["temp", "state"], lambda temp, state: temp > 70 and state != "stop")]


class Plant:
    def __init__(self, site, database, start, dice):
        self.site, self.database, self.start, self.dice = site, database, start, dice
        self.series = {machine: {} for machine in MACHINES}

    def meter(self):
        """Readings with jitter and dropouts, until the meter restarts or is replaced, if it ever is."""
        dice, kwh, truth = self.dice, Fraction(self.dice.randrange(10**9, 10**10), 10), "first"
        for count in itertools.count():
            chance = dice.random() if truth == "first" and count > 30 else 1
            if chance < 0.004:
                kwh, truth = dice.choice([(0, "restarted"), (kwh // 10, "replaced")])
            elif chance < 0.05:
                for share in sorted(dice.choices([0, 0, 3, 8, 14], k=dice.randrange(1, 9)), reverse=True):
                    yield Reading(kwh * share // 15, "false")
            elif chance < 0.1:
                yield Reading(kwh - Fraction(3, 10), truth)
            kwh += Fraction(dice.randrange(30, 90), 10)
            yield from [Reading(kwh, truth)] * dice.choice([1, 1, 1, 2])

    def record(self, machine, has_counters=True):
        """The rows of a machine with such a meter, and a count that rolls over."""
        dice, meter, parts, state = self.dice, self.meter(), 65536 - self.dice.randrange(1, 3000), "run"
        time = self.start + dice.choice([0, 0, 86400])
        gaps = dice.choice([[60, 240], [600, 900, 3600], [600] * 20 + [40000]])
        while time < self.start + DAYS * 86400:
            kwh, parts = next(meter), (parts + dice.randrange(8, 20)) % 65536
            state = dice.choice(["run", "stop", "", "idle"]) if dice.random() < 0.2 else state
            row = {"kwh": dice.choice([kwh] * 30 + [MARKER]), "parts": parts} if has_counters else {}
            row |= {"state": state, "temp": dice.choice([60, 75, 75, 85, 85, 85, 90, MARKER])}
            yield machine, time, {field: value for field, value in row.items() if dice.random() < 0.8}
            time += dice.choice(gaps)

    def write(self, rows):
        lines = []
        for (line, name), time, row in rows:
            self.series[line, name].setdefault(time, {}).update(row)
            for field, value in row.items():
                text = ("true" if value == MARKER else f'"{value}"' if field == "state" else
                        f"{value}i" if field == "parts" else repr(float(value)))
                lines.append("# millrace: stale " * (value == MARKER) +
                             f"filler,line={line},name={name} {field}={text} {time * 10**9}")
        must(self.site.run("write", "--db", self.database, data="\n".join(lines)))

    def delete(self):
        """A delete also makes the shards seal their rows."""
        machine, start = self.dice.choice(MACHINES), self.start + self.dice.randrange(DAYS * 86400)
        end = start + self.dice.randrange(1, 30000)
        self.ask(f"DELETE FROM filler WHERE \"name\" = '{machine[1]}' AND time >= {start}s AND time < {end}s")
        self.series[machine] = {time: row for time, row in self.series[machine].items() if not start <= time < end}

    def ask(self, query):
        """The rows by the values of their tags."""
        node = self.dice.choice(self.site.nodes)
        response = send(node.http, Case(query, url=f"db={self.database}&epoch=s"), with_own_warnings=True)
        result = json.loads(response.split(" ", 1)[1])["results"][0]
        assert "error" not in result, (query, result)
        return {tuple(series.get("tags", {}).values()): series["values"] for series in result.get("series", [])}

    def draw_question(self):
        """A range, its condition, the tags of GROUP BY, and the series of each group."""
        since, until = sorted(self.start + 600 * at for at in self.dice.sample(range(-20, DAYS * 144 + 20), 2))
        tags, count = self.dice.choice([("", 0), (", line", 1), (", *", 2)])
        groups = {}
        for machine, series in self.series.items():
            groups.setdefault(machine[:count], []).append(series)
        return since, until, f"FROM filler WHERE time >= {since}s AND time < {until}s", tags, groups


class Near(float):
    """A float whose last digits do not matter."""

    def __eq__(self, other):
        return other is not None and math.isclose(self, other, rel_tol=1e-9, abs_tol=1e-6)


def near(number):
    return None if number is None else Near(number)


def exactly(total):
    """An increase of decimals is the float that is nearest to it."""
    return None if total is None else float(total)


def assert_equal(query, found, expected):
    expected = {tags: rows for tags, rows in expected.items() if rows}
    assert list(found) == list(expected), query
    for tags, rows in expected.items():
        for row, wanted in itertools.zip_longest(found[tags], rows):
            assert wanted == row, (query, tags)


def check_windows(plant):
    since, until, source, tags, groups = plant.draw_question()
    hourly = range(since // 3600 * 3600, until + 3600, 3600)
    width, edges = plant.dice.choice([("8h, 6h", model.shifts(since, until)), ("1h", hourly)])

    def rows_of(group):
        kwh, parts = ([model.steps(series, *counter) for series in group] for counter in (["kwh"], ["parts", 65536]))
        temps = [model.points(series, "temp", since, until) for series in group]
        for start, end in zip(edges, edges[1:]):
            span = max(start, since), min(end, until)
            yield [start, exactly(model.total(step for line in kwh for step in model.within(line, *span))),
                   model.total(step for line in parts for step in model.within(line, *span)),
                   near(model.total(model.integral(line, start, end) for line in temps))]

    query = (f"SELECT increase(kwh), increase(parts, 65536), integral(temp) {source} "
             f"GROUP BY time({width}){tags} fill(none) tz('Europe/Berlin')")
    assert_equal(query, plant.ask(query),
                 {key: [row for row in rows_of(group) if row[1:] != [None] * 3] for key, group in groups.items()})


def check_periods(plant):
    since, until, source, tags, groups = plant.draw_question()
    (key, fields, value_of), max_age = plant.dice.choice(KEYS), plant.dice.choice([None, None, 600, 5000])
    ending, shown = plant.dice.choice([("", slice(None)), (" ORDER BY time DESC", slice(None, None, -1)),
                                       (" LIMIT 7 OFFSET 2", slice(2, 9))])
    columns = plant.dice.choice([9, 10])  # An integral makes the periods of a series end together.

    def rows_of(series):
        kwh = model.steps(series, "kwh")
        temp, state = (model.points(series, name, since, until) for name in ("temp", "state"))
        for start, end, value in model.periods(series, fields, value_of, since, until, max_age):
            temps, states = model.within(temp, start, end), model.within(state, start, end)
            of_temps = [near(statistics.fmean(temps)), statistics.median(temps), max(temps) - min(temps)] if temps \
                else [None] * 3
            row = [start, value, near((end - start) / 60), len(temps), *of_temps, states[-1] if states else None,
                   exactly(model.total(model.within(kwh, start, end))), near(model.integral(temp, start, end))]
            yield row[:columns]

    by = f"GROUP BY run({key}{f', {max_age}s' * bool(max_age)}){tags}"
    query = ("SELECT duration(1m), count(temp), mean(temp), median(temp), spread(temp), last(state), increase(kwh)"
             f"{', integral(temp)' * (columns == 10)} {source} {by}{ending}")
    rows = {name: sorted((row for series in group for row in rows_of(series)), key=lambda row: row[0])[shown]
            for name, group in groups.items()}
    assert_equal(query, plant.ask(query), dict(list(rows.items())[::shown.step]))


def check_durations(plant):
    since, until, source, _, _ = plant.draw_question()
    max_age = plant.dice.choice(["", ", 10m"])
    by_state = plant.ask(f"SELECT sum(duration) FROM (SELECT duration() {source} GROUP BY run(state{max_age}), *) "
                         "GROUP BY state")
    for (state,), rows in by_state.items():
        held = plant.ask(f"SELECT time_in_state(state, '{state}', 1s{max_age}) {source}")
        assert rows[0][1] == held[()][0][1], (source, state)


# The clocks of Berlin change on 2026-03-29 and on 2026-10-25.
@pytest.mark.parametrize("number, start", [(0, 1774569600), pytest.param(1, 1792713600, marks=pytest.mark.extra)])
def test_reports_equal_the_model_after_any_history(make_cluster, number, start):
    site = make_cluster(nodes=3, shards=3, workers=1).start()
    plant = Plant(site, "plant", start, random.Random(SEED + number))
    rows = sorted((row for machine in MACHINES for row in plant.record(machine)), key=lambda row: row[1])
    late, on_time = rows[::19], [row for at, row in enumerate(rows) if at % 19]
    others = list(plant.record(MACHINES[0], has_counters=False))[::9]
    for batch in (on_time[:len(on_time) // 2], on_time[len(on_time) // 2:], late, others):
        plant.write(batch)
        for check in (check_windows, check_periods, check_periods, check_durations):
            check(plant)
        plant.delete()
        check_windows(plant)
        check_periods(plant)
