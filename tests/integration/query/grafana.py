"""What Grafana's data source for InfluxDB sends, in its order, and what it reads from the responses.

    MILLRACE_BIN=build/dev/bin PYTHONPATH=tests:tests/integration python3 -m query.grafana

queries Debian's influxdb, and records its responses for test_grafana.py. The requests are written after Grafana's
sources: pkg/tsdb/influxdb (healthcheck.go, models/query.go, influxql/) and influxql_query_builder.ts.
"""
import contextlib
import gzip
import http.client
import json
import pathlib
import tempfile
from typing import Any
from urllib.parse import urlencode

from harness import TIMEOUT
from harness.influxql import influxdb

GOLDEN = pathlib.Path(__file__).parents[2] / "golden/grafana.jsonl"
START_S = 1700000000
RANGE = f"time >= {START_S}000ms and time <= {START_S + 90}000ms"
# Each host has its own seconds, one falls silent for a while, and a counter begins anew.
LINES = "".join(
    f"cpu,host={host},dc={dc} usage={(s * 7 + n) % 40 / 4},procs={s % 9}i {START_S + s + n}\n"
    f"net,host={host} rx={s % 60 * 125000}i {START_S + s + n}\n"
    for n, (host, dc) in enumerate([("a", "north"), ("b.lan", "north"), ("c/1", "Süd")])
    for s in range(-20, 90, 5) if n != 1 or not 20 <= s < 60
) + f'events,kind=deploy title="v2 <b>",text="says \\"hi\\"" {START_S + 30}\n'
# A variable with "All" lists every value.
ALL = "|".join(["a", r"b\.lan", r"c\/1", *(rf"web\-{n}\.example" for n in range(500))])

SEQUENCES = {
    "save and test": ["SHOW measurements"],
    "editor": [
        'SHOW RETENTION POLICIES on "plant"',
        "SHOW MEASUREMENTS LIMIT 100",
        "SHOW MEASUREMENTS WITH MEASUREMENT =~ /(?i)CP/ LIMIT 100",
        "SHOW MEASUREMENTS WHERE \"dc\"::tag = 'north' LIMIT 100",
        "SHOW FIELD KEYS",
        'SHOW FIELD KEYS FROM "autogen"."cpu"',
        'SHOW TAG KEYS FROM "autogen"."cpu"',
        "SHOW TAG KEYS FROM /^(cpu|net)$/ WHERE \"host\"::tag = 'a'",
        'SHOW TAG VALUES FROM "cpu" WITH KEY = "host" WHERE time > now() - 1h',
        "SHOW TAG VALUES FROM \"cpu\" WITH KEY = \"host\" WHERE \"dc\"::tag = 'north' AND time > now() - 2600w",
        f'SELECT mean("value") FROM "measurement" WHERE {RANGE} GROUP BY time(200ms) fill(null)',
        f'SELECT mean("value") FROM "autogen"."cpu" WHERE {RANGE} GROUP BY time(200ms) fill(null)',
    ],
    "variables and ad hoc filters": [
        'SHOW TAG VALUES FROM "cpu" WITH KEY = "dc"',
        'SHOW TAG VALUES FROM "cpu" WITH KEY = "host" WHERE "dc" =~ /^Süd$/',
        "SHOW TAG KEYS",
        'SHOW TAG VALUES WITH KEY = "host"',
    ],
    "panels": [
        f'SELECT mean("usage") FROM "autogen"."cpu" WHERE {RANGE} GROUP BY time(10s) fill(null)',
        f'SELECT mean("usage") FROM "cpu" WHERE ("host"::tag =~ /^(a|b\\.lan)$/ AND "dc" != \'c\') AND {RANGE} '
        'GROUP BY time(10s), "host"::tag fill(null) ORDER BY time DESC limit 9 slimit 9 tz(\'Europe/Berlin\')',
        f'SELECT max("usage") AS "top", count("procs") FROM "cpu" WHERE "host"::tag =~ /^({ALL})$/ AND {RANGE} '
        'GROUP BY time(20s), "host"::tag fill(previous) ORDER BY time ASC',
        f'SELECT non_negative_derivative(max("rx"), 1s)  / 125000 FROM "net" WHERE {RANGE} '
        'GROUP BY time(10s), "host"::tag fill(none)',
        f'SELECT last("usage") FROM "cpu" WHERE {RANGE} GROUP BY *',
        f'SELECT count(distinct("procs")) FROM "cpu" WHERE {RANGE}',
        f'SELECT "usage", "host" FROM "cpu" WHERE ("host"::tag = \'a\' OR "usage"::field > 8) AND {RANGE} '
        "ORDER BY time DESC limit 5",
        f'SELECT sum("procs") FROM "cpu" WHERE {RANGE} GROUP BY time(1m) fill(0);'
        f'SELECT min("rx") FROM /^net$/ WHERE {RANGE} GROUP BY time(1m) fill(linear)',
    ],
    "annotations": [f"select title, text, kind from events where {RANGE}"],
    "alert": [f'SELECT mean("usage") FROM "cpu" WHERE "host"::tag = \'gone\' AND {RANGE} GROUP BY time(1s) fill(null)'],
}
STATEMENTS = [q for sequence in SEQUENCES.values() for q in sequence]


def send(port: int, method: str, path: str, form: str) -> tuple[int, Any]:
    """The form is the body of a POST, and the end of the URL of a GET."""
    headers = {"User-Agent": "Grafana/12.0.0", "Accept-Encoding": "gzip"}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)) as connection:
        if method == "GET":
            connection.request(method, path + "?&"["?" in path] + form, None, headers)
        else:
            connection.request(method, path, form.encode(),
                               headers | {"Content-type": "application/x-www-form-urlencoded"})
        response = connection.getresponse()
        body = gzip.decompress(response.read()) if response.getheader("Content-Encoding") else response.read()
        return response.status, json.loads(body or "null")


def run_query(port: int, method: str, q: str, database: str = "plant") -> list[Any]:
    """The series of all results."""
    policy = "&rp=autogen" if '"autogen".' in q else ""
    status, body = send(port, method, f"/query?db={database}&epoch=ms{policy}", urlencode({"q": q}))
    assert status == 200 and body["results"] and not any("error" in one for one in body["results"]), (q[:300], body)
    found = [series for result in body["results"] for series in result.get("series", [])]
    for series in found:
        assert list(series).index("columns") < list(series).index("values"), "Grafana parses as it reads"
    return [row[0] for row in found[0]["values"]] if "POLICIES" in q else found


def write(port: int) -> bool:
    send(port, "POST", "/query", "q=CREATE+DATABASE+plant")
    return send(port, "POST", "/write?db=plant&precision=s", LINES)[0] == 204


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, influxdb(pathlib.Path(folder)) as peer:
        assert write(peer)
        GOLDEN.write_text("".join(json.dumps(run_query(peer, "GET", q)) + "\n" for q in STATEMENTS))
