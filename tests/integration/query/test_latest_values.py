"""The ways to ask for a latest value agree with a model, and give the same bytes on a worker and on a query thread."""
import json
import random
import urllib.parse

from harness import SEED, prometheus_wire as wire
from harness.influxql import last_column

SENSORS, SECONDS, CHANGES = ["a", "b", "c"], 12, 40
METRICS = {"value": "m", "other": "m_other"}  # By field.
MARKER = None
PADDING = " " * 1024  # A long text is left to a query thread.


def change(node, rng, cells):
    """Make one random change to the site and to `cells`. With so few times, most rows are late or replace another."""
    sensor, second, number, kind = rng.choice(SENSORS), rng.randint(1, SECONDS), rng.randrange(1000) / 4, rng.random()
    if kind < 0.1:
        last_column(node, "d", f"DELETE FROM m WHERE id = '{sensor}' AND time >= {second}s")
        for field in METRICS:
            cells[sensor, field] = {at: value for at, value in cells[sensor, field].items() if at < second}
    elif kind < 0.35:
        message = wire.write_message([(wire.labels("m", id=sensor), [(1000 * second, wire.STALE)])])
        assert wire.send(node.http, "/prometheus/d/api/v1/write", wire.pack(message)).status == 204
        cells[sensor, "value"][second] = MARKER
    else:
        fields = rng.sample(list(METRICS), rng.randint(1, 2))
        node.write("/write?db=d&precision=s", f"m,id={sensor} {','.join(f'{f}={number}' for f in fields)} {second}")
        for field in fields:
            cells[sensor, field][second] = number
    return sensor


def get(node, path, text):
    plain, padded = (node.get(path + urllib.parse.quote_plus(text + end), node.http) for end in ("", PADDING))
    assert plain == padded and plain[0] == 200
    return json.loads(plain[1])


def check(node, sensor, field, values):
    readings = sorted([second, value] for second, value in values.items() if value is not MARKER)
    for q in (f"SELECT last({field}) FROM m WHERE id = '{sensor}'",
              f"SELECT {field} FROM m WHERE id = '{sensor}' ORDER BY time DESC LIMIT 1"):
        result, = get(node, "/query?db=d&epoch=s&q=", q)["results"]
        assert "error" not in result
        assert [row for series in result.get("series", []) for row in series["values"]] == readings[-1:], q
    found = get(node, f"/prometheus/d/api/v1/query?time={SECONDS}&query=", f'{METRICS[field]}{{id="{sensor}"}}')
    is_current = values and values[max(values)] is not MARKER
    assert [float(one["value"][1]) for one in found["data"]["result"]] == ([readings[-1][1]] if is_current else [])


def test_latest_values_follow_markers_deletes_sparse_fields_and_late_rows(make_cluster):
    node, rng = make_cluster(nodes=1).start().nodes[0], random.Random(SEED)
    node.write("/write?db=d&precision=s", "m,id=unchanged value=1,other=1 1")
    cells = {(sensor, field): {} for sensor in SENSORS for field in METRICS}
    for _ in range(CHANGES):
        sensor = change(node, rng, cells)
        for field in METRICS:
            check(node, sensor, field, cells[sensor, field])
