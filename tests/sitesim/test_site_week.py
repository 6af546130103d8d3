"""A whole week of a site with default timeouts. Nothing is broken, so the status stays quiet and all figures are right.

WEEK_DAYS shortens it, to no less than two days.
"""
import json
import os
import pathlib
import time

import pytest

from harness import mqtt
from harness.webhooks import Hook
from sitesim import control
from sitesim.search.clients import HttpClient, MqttClient, series_of
from sitesim.search.plan import Layout
from sitesim.search.site import Site

DAYS = int(os.environ.get("WEEK_DAYS", 7))
MINUTE, HOUR, DAY = 60, 3600, 86400
FREEZERS = ("north", "south", "dock")
READING_S = 30
BACKUPS = pathlib.Path("/tmp/backups")
BACKUPS_KEPT = 2
SCHEMA = """
    CREATE RETENTION POLICY raw ON plant DURATION 1d REPLICATION 1 SHARD DURATION 1h DEFAULT;
    CREATE RETENTION POLICY year ON plant DURATION 52w REPLICATION 1;
    CREATE CONTINUOUS QUERY hours ON plant BEGIN
        SELECT count(temp), sum(temp) INTO year.hours FROM freezer GROUP BY time(1h), *
    END"""
ALARM = {"groups": [{"name": "freezers", "database": "plant", "rules": [
    {"alert": "FreezerWarm", "alarm": {"table": "freezer", "field": "temp", "above": -10}}]}]}


def temperature(freezer, elapsed_s):
    """The door of one freezer stands open for a quarter of an hour each noon."""
    if freezer == "dock" and 12 * HOUR <= elapsed_s % DAY < 12 * HOUR + 15 * MINUTE:
        return 2
    return -20 + elapsed_s // READING_S % 5


class Plant:
    def __init__(self, hook):
        self.site = Site(Layout(shards=2))
        self.first = self.site.nodes[0]
        self.devices = MqttClient(self.site)
        self.first.must("query", SCHEMA)
        BACKUPS.mkdir()
        self.first.must("config", "set", "backup.every=24h", f"backup.keep={BACKUPS_KEPT}", f"backup.to={BACKUPS}")
        for name, document in {"webhooks/phone": {"url": hook.url}, "rules/freezers.yml": ALARM}.items():
            done = self.first.run("config", "put", name, "-", data=json.dumps(document))
            assert done.returncode == 0, done.stderr
        self.start = (int(time.time()) // HOUR + 1) * HOUR

    def publish(self, elapsed_s):
        for freezer, node in zip(FREEZERS, self.site.nodes):
            self.devices.connect(node)
            line = f"freezer,id={freezer} temp={temperature(freezer, elapsed_s)} {(self.start + elapsed_s) * 10 ** 9}"
            self.devices.connections[node].send(mqtt.publish(5, "freezers", line))
            assert self.devices.connections[node].read().kind == mqtt.PUBACK

    def back_up_if_due(self):
        """This is what the packages' timer runs."""
        for node in self.site.nodes:
            node.must("backup", "--scheduled", node.data)

    def assert_quiet(self):
        done = self.first.run("status", "--json")
        problems = json.loads(done.stdout)["problems"]
        assert done.returncode == 0 and not problems, f"{time.ctime()}: {problems}"

    def run_for(self, seconds):
        for elapsed_s in range(0, seconds, READING_S):
            time.sleep(max(0, self.start + elapsed_s - time.time()))
            self.publish(elapsed_s)
            if elapsed_s % (10 * MINUTE) == 5 * MINUTE:
                self.back_up_if_due()
                self.assert_quiet()

    def rows(self, statement):
        with HttpClient(self.site) as client:
            return {series["tags"]["id"]: series["values"] for series in series_of(client.query(self.first, statement))}


@pytest.mark.sweep
@pytest.mark.simulated("WEEK_DAYS")
def test_a_week_is_quiet_and_its_figures_are_right():
    with Hook(host=control.DRIVER.address, poll_s=MINUTE) as hook:
        plant = Plant(hook)
        plant.run_for(DAYS * DAY + HOUR)
    assert hook.told("dock") == ["firing", "resolved"] * DAYS
    assert hook.told("north") == hook.told("south") == []

    end = plant.start + DAYS * DAY
    assert plant.rows(f"SELECT count, sum FROM year.hours WHERE time < {end}s GROUP BY id") == {
        freezer: [[plant.start + hour, HOUR // READING_S,
                   sum(temperature(freezer, at) for at in range(hour, hour + HOUR, READING_S))]
                  for hour in range(0, DAYS * DAY, HOUR)] for freezer in FREEZERS}

    for rows in plant.rows("SELECT temp FROM freezer GROUP BY id").values():
        assert DAY - MINUTE <= time.time() - rows[0][0] <= DAY + 2 * HOUR
        assert [at for at, _ in rows] == list(range(rows[0][0], end + HOUR, READING_S))

    folders = list(BACKUPS.iterdir())
    assert len(folders) == len(plant.site.nodes)
    for folder in folders:
        assert len(list(folder.glob("0*Z"))) == BACKUPS_KEPT
        assert time.time() - (folder / "latest/schedule").stat().st_mtime <= DAY + HOUR
    plant.first.must("scrub")
    assert [line for node in plant.site.nodes for line in node.log_lines() if " error " in line] == []
