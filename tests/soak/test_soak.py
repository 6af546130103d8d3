"""One run, and the claims about it. A run is long, so each check runs whatever the others have found.

The last one replaces the site with a restored one.
"""
import collections
import contextlib
import time

import pytest

from harness import TIMEOUT
from releases import TODAY

from . import alarms, backups, exporter, journals, leveling, machines, rollups
from .comparing import differences
from .leveling import MIB
from .resources import WATCHED
from .scenario import Scenario
from .site import CENTER, DATABASE, NAME, NODES, UPLINK

SECOND = 10**9


@pytest.fixture(scope="module")
def soak(request):
    print()
    with contextlib.ExitStack() as stack:
        scenario = Scenario(60 * request.config.getoption("--minutes"), stack)
        scenario.run()
        yield scenario


@pytest.fixture(scope="module")
def raw(soak):
    return list(soak.site.rows(machines.TABLE))


def show(*lines):
    print("".join(f"\n    {line}" for line in lines), end="  ")


def expect_none(faults):
    assert not faults, "\n".join(faults)


def expect_none_soon(find_faults):
    """For what is still on its way. Each attempt may read all rows, so there are few."""
    deadline, pause = time.monotonic() + TIMEOUT, 5
    while (faults := find_faults()) and time.monotonic() < deadline:
        time.sleep(pause)
        pause *= 2
    expect_none(faults)


def test_the_site_was_upgraded_and_has_recovered_from_each_fault(soak):
    show("began  seconds  outage", *(f"{soak.timeline.clock(each.began)}  {each.ended - each.began:7.0f}  {each.what}"
                                     for each in soak.timeline.outages))
    expect_none(soak.timeline.errors)
    assert [(node["version"], node["level"] == node["speaks"]) for node in soak.site.status()["nodes"]] == [
        (TODAY, True)] * len(NODES)


@pytest.mark.parametrize("host", [*NODES, CENTER])
def test_the_list_of_problems_ends_empty(soak, host):
    """Nothing was acknowledged, so a loss at any time of the run would still be listed.

    Five minutes after the machines have stopped, the rules rightly warn that they have no data. So this check comes
    before those that read all rows.
    """
    def find_faults():
        status = soak.site.status(host)
        return [*map(str, status["problems"]), *(["millrace status fails"] if status["exit_code"] else [])]

    expect_none_soon(find_faults)


def test_each_mqtt_message_is_stored_once(soak, raw):
    messages = list(soak.machines.messages())
    show(f"{len(messages)} messages and {len(raw)} rows; {sum(each.sends > 1 for each in messages)} were resent, "
         f"{sum(each.was_slow() for each in messages)} waited {machines.CHECK_SECONDS} s or more, and "
         f"{sum(row.time % machines.MS != 0 for row in raw)} rows have moved")
    assert all(message.acknowledged for message in messages)
    expect_none(machines.faults(messages, map(machines.reading_of, raw)))


@pytest.mark.parametrize("server", ["line", "presses"])
def test_each_opcua_value_is_stored_once(soak, server):
    def find_faults():
        rows = list(soak.site.rows(server))
        show(f"{len(rows)} rows")
        return soak.plcs.faults(server, rows, int(soak.timeline.began * SECOND), int(soak.ended * SECOND))

    expect_none_soon(find_faults)


def test_scraped_counters_were_served_and_have_gaps_only_in_outages(soak):
    def find_faults():
        rows = list(soak.site.rows(exporter.TABLE))
        show(f"{len(rows)} samples in {len({row.time for row in rows})} slots; {len(soak.exporter.served)} responses")
        return exporter.faults(soak.exporter.served, rows, soak.timeline, soak.timeline.began, soak.ended)

    expect_none_soon(find_faults)


def test_the_rollups_equal_a_recomputation(soak, raw):
    def stored():
        return list(soak.site.rows(machines.TABLE, database=f"{DATABASE}/{rollups.POLICY}"))

    expect_none_soon(lambda: rollups.faults(raw, stored()))
    show(f"{len(stored())} windows")


def test_each_excursion_has_reached_the_webhook_as_firing_and_resolved(soak):
    expect_none_soon(lambda: alarms.faults(soak.alarms.planted, soak.alarms.alerts()))
    counts = collections.Counter(" ".join([alert["status"], *(alert["labels"].get(name, "") for name in (
        "alertname", "kind", "subject"))]) for alert in soak.alarms.alerts())
    show(f"{len(soak.alarms.planted)} excursions", *(f"{count:4} {what}" for what, count in counts.items()))


def test_sql_has_returned_the_ledger_throughout(soak):
    show(f"{soak.reports.equal} results were equal, and {soak.reports.excused} queries failed during outages")
    expect_none(soak.reports.faults + machines.faults(soak.machines.messages(), soak.reports.readings()))
    assert soak.reports.equal > soak.reports.excused


@pytest.mark.parametrize("table", [machines.TABLE, "line", "presses", exporter.TABLE])
def test_the_center_equals_the_site(soak, table):
    def rows(extra_tags, **place):
        end = [] if table == machines.TABLE else [f"--to {int(soak.ended * SECOND)}"]
        return [(row.time, *sorted((row.tags | extra_tags).items()), *sorted(row.fields.items()))
                for row in soak.site.rows(table, *end, **place)]

    at_site = rows({"site": NAME})
    show(f"{len(at_site)} rows")
    expect_none_soon(lambda: differences(at_site, rows({}, database="fleet", host=CENTER)))


def test_the_uplink_verifies(soak):
    show(soak.site.admin(f"uplink verify {UPLINK}").strip())


@pytest.mark.parametrize("host, unit", WATCHED)
def test_memory_and_descriptors_level_off(soak, host, unit):
    life = soak.resources.last_life(host, unit)
    seconds = life[-1].time - life[0].time
    series = {"resident MiB": [each.resident / MIB for each in life],
              "heads and caches": [each.filling / MIB for each in life],
              "other anonymous": [(each.anonymous - each.filling) / MIB for each in life],
              "open data files": [each.data_files for each in life],
              "other descriptors": [each.descriptors for each in life]}
    show(f"a life of {seconds / 60:.1f} minutes, with {len(life)} samples and "
         f"{(life[-1].cpu_seconds - life[0].cpu_seconds) / seconds:.1%} of a core",
         *(f"{name:17}" + "".join(f"{level:7.1f}" for level in leveling.levels(values)) +
           f"   peak {max(values):6.1f}   growth {leveling.growth(values):5.1f}" for name, values in series.items()))
    assert seconds > soak.seconds / 3
    assert max(series["heads and caches"]) <= leveling.FILLING_MAX / MIB
    assert max(series["open data files"]) <= leveling.DATA_FILES_MAX
    if seconds < leveling.LIFE_SECONDS_MIN:
        pytest.skip("the process is still warming up; this needs a longer run")
    assert leveling.growth(series["other anonymous"]) <= leveling.MEMORY_GROWTH_MAX / MIB
    assert leveling.growth(series["other descriptors"]) <= leveling.DESCRIPTOR_GROWTH_MAX


@pytest.mark.parametrize("host", [*NODES, CENTER])
def test_the_last_rows_and_the_checks_have_caused_no_problem(soak, host):
    def is_due_to_stopped_machines(problem):
        return (problem["subject"] in [f"rule {name}" for name in alarms.RULES]
                and problem["cause"].startswith("it has no data"))

    expect_none_soon(lambda: [str(problem) for problem in soak.site.status(host)["problems"]
                              if not is_due_to_stopped_machines(problem)])


def test_the_backups_were_taken_on_schedule_and_verify(soak):
    soak.backups.end_schedule()
    faults = [fault for host in NODES for fault in soak.backups.faults(host, soak.ended)]
    for host in NODES:
        show(f"{host} took {len(soak.backups.seen[host])}, and keeps {len(soak.backups.kept(host))}")
        checks = [soak.site.attempt(host, f"sudo millrace fsck {path}") for path in soak.backups.kept(host)]
        faults += [str(check) for check in checks if check.returncode != 0]
    expect_none(faults)


def test_no_unit_has_failed_except_by_our_kills(soak):
    show(f"{soak.faults.kills.total()} kills")
    expect_none(journals.faults(soak.site, soak.timeline, soak.faults.kills))


def test_a_backup_from_amid_the_faults_restores_what_was_acknowledged_before_it(soak):
    backup = soak.backups.kept(NODES[0])[0]
    began = backups.began(backup)
    soak.backups.restore(backup)
    restored = list(map(machines.reading_of, soak.site.rows(machines.TABLE)))
    present = {(machine, seq) for machine, _, seq, *_ in restored}
    earlier = sum(message.acknowledged < began for message in soak.machines.messages())
    show(f"the backup of {soak.timeline.clock(began)} has {len(restored)} rows; {earlier} were acknowledged before it")
    assert earlier > 0
    expect_none(machines.faults((message for message in soak.machines.messages() if message.acknowledged < began or
                                 (message.machine, message.seq) in present), restored))
