"""Each comparison with a source's record accepts what the manual allows, and finds planted faults."""
import pytest

from . import alarms, exporter, machines, plcs, rollups
from .machines import MS, Message
from .site import Row
from .timeline import Outage, Timeline

SECOND = 10**9
QUICK, SLOW = Message("m", 5 * MS, 0, 1.5, 4, 2, 1, 2), Message("m", 6 * MS, 1, 2.5, 4, 2, 1, 9)


def moved(message, by):
    return message.machine, message.time + by, *message.reading()[2:]


@pytest.mark.parametrize("readings, fault", [
    ([moved(QUICK, 0), moved(SLOW, 0)], None), ([moved(QUICK, 0), moved(SLOW, 0), moved(SLOW, 1500)], None),
    ([moved(QUICK, 0)], "missing"), ([moved(QUICK, 0), moved(QUICK, 1500), moved(SLOW, 0)], "never sent"),
    ([moved(QUICK, 0), (*SLOW.reading()[:4], 4.000001)], "never sent"),
    ([moved(QUICK, 0), *(moved(SLOW, by) for by in (0, 1500, 2500))], "more than once")])
def test_only_a_message_that_was_slow_and_resent_may_have_two_rows(readings, fault):
    found = machines.faults([QUICK, SLOW], readings)
    assert fault in str(found) if fault else not found


def test_opcua_rows_are_the_changes_and_true_repeats():
    def faults(*samples):
        rows = [Row(second * SECOND, {"path": "a"}, {"value": value, "quality": 0}) for second, value in samples]
        return plcs.faults({1: 50 * SECOND, 2: 59 * SECOND, 3: 61 * SECOND}, {"a": 10}, rows, 55 * SECOND, 99 * SECOND)

    exact = [(59, 12), (61, 13)]
    assert not faults(*exact) and not faults(*exact, (50, 11), (60, 12))
    assert faults(exact[0]) and all(faults(*exact, extra) for extra in [(60, 13), (62, 13), (50, 12), (61, 13)])


def test_scrapes_may_lack_only_the_slots_of_an_outage():
    def faults(numbers):
        rows = [Row(slot * SECOND, {"station": str(n)}, {"value": number * n})
                for slot, number in numbers.items() for n in range(1, exporter.COUNTERS + 1)]
        return exporter.faults({1: 15.1, 2: 30.1, 3: 45.1}, rows, timeline, 1, 50)

    timeline = Timeline()
    timeline.outages = [Outage("a node", True, 25, 35), Outage("the center", False, 40, 50)]
    assert not faults({15: 1, 30: 2, 45: 3}) and not faults({15: 1, 45: 3})
    assert faults({15: 1, 30: 2}) and faults({15: 1, 30: 1, 45: 3}) and faults({15: 1, 30: 7, 45: 3})


def test_a_rollup_that_lacks_a_row_differs():
    raw = [Row(n, {"machine": "m"}, {"seq": n, "temp": n / 10, "bar": 4}) for n in (1, 2)]
    fields = {"count": 2, "min": 0.1, "max": 0.2, "mean": 0.15, "sum": 3, "last": 4}
    assert not rollups.faults(raw, [Row(0, {"machine": "m"}, fields)]) and rollups.faults(raw, [])
    for name in fields:
        assert rollups.faults(raw, [Row(0, {"machine": "m"}, fields | {name: fields[name] + 1e-9})])


def test_an_excursion_needs_both_notifications_and_an_alert_needs_an_excursion():
    def faults(*notes):
        return alarms.faults([alarms.Excursion(alert, "m", 0) for alert in alarms.RULES], [
            {"status": status, "startsAt": "2026-01-31T12:00:00Z", "labels": {"alertname": alert, "machine": machine}}
            for alert in alarms.RULES for machine, status in notes])

    firing, resolved = ("m", "firing"), ("m", "resolved")
    assert not faults(firing, resolved) and not faults(firing, firing, resolved)
    assert faults() and faults(firing) and faults(resolved, firing) and faults(firing, resolved, ("other", "firing"))
