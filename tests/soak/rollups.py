"""A continuous query over the machines' readings, and the same computation in Python."""
import collections
import math
from typing import Iterable

from .comparing import differences
from .machines import TABLE
from .site import DATABASE, Row, Site

POLICY, WINDOW = "year", 60 * 10**9


def create(site: Site) -> None:
    site.admin(f"query 'CREATE RETENTION POLICY {POLICY} ON {DATABASE} DURATION 52w REPLICATION 1; "
               f"CREATE CONTINUOUS QUERY minutes ON {DATABASE} BEGIN SELECT count(temp), min(temp), max(temp), "
               f"mean(temp), sum(seq), last(bar) INTO {POLICY}.{TABLE} FROM {TABLE} GROUP BY time(1m), * END'")


def faults(raw: Iterable[Row], rollups: Iterable[Row]) -> list[str]:
    """The rows of each machine must be in the order of time. Only a mean may differ, by its rounding."""
    windows = collections.defaultdict(list)
    for row in raw:
        windows[row.tags["machine"], row.time // WINDOW * WINDOW].append(row.fields)
    expected = {}
    for key, readings in windows.items():
        temps = [reading["temp"] for reading in readings]
        expected[key] = {"count": len(temps), "min": min(temps), "max": max(temps),
                         "mean": math.fsum(temps) / len(temps), "sum": sum(reading["seq"] for reading in readings),
                         "last": readings[-1]["bar"]}
    stored = []
    for row in rollups:
        key, fields = (row.tags["machine"], row.time), row.fields
        if key in expected and math.isclose(fields.get("mean", math.nan), expected[key]["mean"], rel_tol=1e-12):
            fields = fields | {"mean": expected[key]["mean"]}
        stored.append((*key, *sorted(fields.items())))
    return differences(((*key, *sorted(fields.items())) for key, fields in expected.items()), stored)
