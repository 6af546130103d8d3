"""Planted excursions of the machines' values, and the webhook that must hear of each.

A Prometheus rule watches `temp` from the start. It sees only what holds while it is evaluated, so its excursions last
until they are reported. An alarm watches `bar` once the site has alarms. It follows the rows, so a short spike must do.
"""
import collections
import datetime
import itertools
import json
import time
from typing import Any, NamedTuple

from harness import wait_until

from .comparing import summarize
from .machines import NAMES, TABLE, Machines
from .site import DATABASE, PATIENCE, Site
from .timeline import Routine, Timeline

HOT, BURST = "MachineHot", "PressureHigh"
RULES: dict[str, dict[str, Any]] = {HOT: {"expr": f"{TABLE}_temp > 250"},
                                    BURST: {"alarm": {"table": TABLE, "field": "bar", "above": 10}}}
VALUES = {HOT: {"temp": 300.0}, BURST: {"bar": 12.0}}
READINGS_MIN, PAUSE_SECONDS = 3, 15


class Excursion(NamedTuple):
    alert: str
    machine: str
    began: float


class Alarms:
    def __init__(self, site: Site, machines: Machines, timeline: Timeline, hook: Any, ca: str) -> None:
        self.site, self.machines, self.timeline, self.hook = site, machines, timeline, hook
        self.planted: list[Excursion] = []
        self.routines: list[Routine] = []
        site.admin("config put secrets/receiver-ca -", ca)
        site.admin("config put webhooks/receiver -", json.dumps({"url": hook.url, "tls_ca": {"secret": "receiver-ca"}}))

    def watch(self, alert: str) -> None:
        """Stores the rule, and plants excursions for it from now on. Each rule has machines of its own."""
        def plant_next() -> None:
            self.plant(alert, next(names))

        group = {"name": alert, "database": DATABASE, "interval": "5s", "rules": [{"alert": alert, **RULES[alert]}]}
        self.site.admin(f"config put rules/{alert}.yml -", json.dumps({"groups": [group]}))
        names = itertools.cycle(NAMES[list(RULES).index(alert)::len(RULES)])
        self.routines.append(Routine(self.timeline, plant_next, PAUSE_SECONDS))

    def plant(self, alert: str, machine: str) -> None:
        def is_measured() -> bool:
            recent = self.machines.acknowledged_of(machine)[-READINGS_MIN:]
            return all(getattr(message, name) == value for message in recent for name, value in VALUES[alert].items())

        earlier = len(notifications(self.alerts())[alert, machine])
        self.planted.append(Excursion(alert, machine, time.time()))
        self.machines.overrides[machine] = VALUES[alert]
        try:
            wait_until(is_measured, f"{machine} sends nothing", PATIENCE, pause_max=1)
            if alert == HOT:
                wait_until(lambda: len(notifications(self.alerts())[alert, machine]) > earlier,
                           f"{alert} does not fire for {machine}", PATIENCE, pause_max=2)
        finally:
            del self.machines.overrides[machine]

    def stop(self) -> None:
        for routine in self.routines:
            routine.stop()

    def alerts(self) -> list[dict[str, Any]]:
        return [alert for message in self.hook.messages() for alert in message["alerts"]]


def notifications(alerts: list[dict[str, Any]]) -> dict[tuple[str, str], list[tuple[str, str]]]:
    """The status and start of each, by alert and machine. The manual allows repeats, so those are left out."""
    found: dict[tuple[str, str], list[tuple[str, str]]] = collections.defaultdict(list)
    for labels, note in ((alert["labels"], (alert["status"], alert["startsAt"])) for alert in alerts):
        if labels["alertname"] in RULES and note not in found[key := (labels["alertname"], labels["machine"])]:
            found[key].append(note)
    return found


def faults(planted: list[Excursion], alerts: list[dict[str, Any]]) -> list[str]:
    """Each excursion is reported as firing and then as resolved, and nothing else is."""
    remaining, wrong = notifications(alerts), []
    for excursion in planted:
        notes = remaining[excursion.alert, excursion.machine]
        pair, notes[:] = notes[:2], notes[2:]
        start = pair[0][1] if pair else ""
        # A reading that is sent late has the time at which it was due.
        if (pair != [("firing", start), ("resolved", start)] or
                datetime.datetime.fromisoformat(start).timestamp() < excursion.began - PATIENCE):
            wrong.append((excursion, pair))
    return [*summarize("rules have had no excursion", RULES.keys() - {excursion.alert for excursion in planted}),
            *summarize("excursions were not reported as firing and resolved", wrong),
            *summarize("alerts were never planted", (each for each in remaining.items() if each[1]))]
