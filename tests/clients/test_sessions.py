"""Real clients, unchanged, have the same session with Debian's influxdb and with a site of three nodes."""
import asyncio
import json
import re
from typing import Any, Callable, Iterator

import pytest

from harness import output_of
from harness.influxql import influxdb, without_zero_fractions
from .influx import ROWS, line_of, points, run_javascript
from .tools import HOST, require

pytestmark = pytest.mark.sweep
RANGE = "time >= 1700000000s AND time < 1700000150s"


def error_of(call: Callable[[], Any]) -> str:
    try:
        return f"no error: {call()}"
    except Exception as error:  # Each client has its own.
        return f"{type(error).__name__} {getattr(error, 'code', '')}"


def shell(port: int) -> Iterator[Any]:
    def influx(text: str, *flags: str) -> str:
        """InfluxDB prints the float 6.0 as 6, so its columns are padded differently too."""
        output = output_of("influx", "-host", HOST, "-port", port, "-database", "shell", *flags, "-execute", text)
        return re.sub(r"(?:\.0)? +", " ", without_zero_fractions(output))

    yield influx("CREATE DATABASE shell")
    yield influx("USE shell")
    yield influx("\n".join(f"INSERT {line_of(row)}" for row in ROWS), "-precision", "ms")
    for what in ("DATABASES", "MEASUREMENTS", "SERIES", "TAG KEYS", "FIELD KEYS", "TAG VALUES WITH KEY = hall"):
        yield influx(f"SHOW {what}")
    yield influx("SELECT * FROM pump")
    yield influx("SELECT * FROM pump GROUP BY * LIMIT 2", "-format", "csv")
    yield influx("SELECT last(*) FROM pump", "-format", "json", "-pretty")
    yield influx("SELECT bar FROM pump ORDER BY time DESC LIMIT 3 tz('Asia/Kolkata')", "-precision", "rfc3339")
    yield influx(f"SELECT max(bar), count(state) FROM pump WHERE {RANGE} GROUP BY time(30s), hall", "-precision", "s")
    yield influx("chunk size 7\nSELECT rpm FROM pump WHERE open = true")
    yield influx("SELECT min(rpm) FROM pump; SELECT distinct(open) FROM pump")
    yield error_of(lambda: influx("SELECT mean(state) FROM pump"))
    yield influx("DELETE FROM pump WHERE time < '2023-11-14T22:14:00Z'")
    yield influx("SELECT count(bar) FROM pump")
    yield influx("DROP MEASUREMENT pump")
    yield influx('INSERT pump bar="a text now" 1\nSELECT * FROM pump')
    yield influx("DROP DATABASE shell")


def python(port: int) -> Iterator[Any]:
    from influxdb import InfluxDBClient
    client = InfluxDBClient(HOST, port, database="python")
    run_query = client.query

    def rows(result: Any) -> Any:
        """InfluxDB responds to this client in MessagePack, whose times it pads to six decimals."""
        text = json.dumps([(key, list(found)) for key, found in result.items()], sort_keys=True)
        return json.loads(re.sub(r'(\.\d+?)0+Z"', r'\1Z"', text))

    yield bool(client.ping())
    yield client.create_database("python")
    yield client.get_list_database()
    yield client.write_points(points(), time_precision="ms")
    yield client.get_list_measurements()
    yield client.get_list_series(measurement="pump", tags={"hall": "north"})
    yield client.get_list_users()
    yield client.create_retention_policy("long", "INF", 1)
    yield client.write_points(points()[:3], time_precision="ms", retention_policy="long")
    yield rows(run_query("SELECT * FROM long.pump", epoch="ms"))
    yield client.drop_retention_policy("long")
    yield rows(run_query("SELECT * FROM pump"))
    yield rows(run_query("SELECT bar FROM pump WHERE hall = $h AND rpm > $r", bind_params={"h": "a,b=c", "r": 0}))
    yield rows(run_query(f"SELECT derivative(max(rpm), 1s) FROM pump WHERE {RANGE} GROUP BY time(20s), *",
                         method="POST"))
    yield [rows(result) for result in run_query("SELECT first(state) FROM pump; SHOW FIELD KEYS")]
    packed = InfluxDBClient(HOST, port, database="python", gzip=True, headers={"Accept": "application/json"})
    yield [rows(chunk) for chunk in packed.query("SELECT bar FROM pump GROUP BY hall", chunked=True, chunk_size=17)]
    yield error_of(lambda: run_query("SELECT FROM"))
    yield error_of(lambda: run_query("SELECT bar FROM pump", database="none"))
    yield client.delete_series(measurement="pump", tags={"hall": "north"})
    yield client.get_list_series()
    yield client.drop_measurement("pump")
    yield rows(run_query("SELECT * FROM pump"))
    yield client.drop_database("python")


def aio(port: int) -> Iterator[Any]:
    from aioinflux import InfluxDBClient, iterpoints

    async def chunks(q: str) -> Any:
        return [chunk async for chunk in await client.query(q, chunked=True, chunk_size=25)]

    with asyncio.Runner() as runner:
        client, wait = InfluxDBClient(host=HOST, port=port, db="aio", loop=runner.get_loop()), runner.run
        yield "X-Influxdb-Version" in wait(client.ping())
        yield wait(client.create_database(db="aio"))
        yield wait(client.write(points(10**6)))
        for show in (client.show_databases, client.show_measurements, client.show_series, client.show_tag_keys,
                     client.show_field_keys, client.show_users):
            yield wait(show())
        yield wait(client.show_tag_values("hall", "pump"))
        yield list(iterpoints(wait(client.query("SELECT * FROM pump"))))
        yield wait(client.query("SELECT rpm / 2 + bar AS x FROM pump WHERE state =~ /°C/ LIMIT 4 OFFSET 2", epoch="u"))
        yield wait(client.query(f"SELECT sum(rpm) FROM pump WHERE {RANGE} GROUP BY time(10s) fill(previous)"))
        yield wait(client.query("SELECT count(distinct(state)) FROM /pu/ GROUP BY hall"))
        yield wait(chunks("SELECT state FROM pump"))
        yield wait(chunks("SELECT open FROM pump GROUP BY hall; SELECT bar FROM pump WHERE time < 0"))
        yield error_of(lambda: wait(client.query("SELECT mean(bar), rpm FROM pump")))
        yield wait(client.drop_measurement("pump"))
        yield wait(client.show_field_keys())
        yield wait(client.drop_database(db="aio"))
        wait(client.close())


def npm_influx(port: int) -> Iterator[Any]:
    return map(json.loads, run_javascript("session.js", port, "js").splitlines())


@pytest.fixture
def peer(tmp_path):
    require("targets", "influxd")
    require("clients", "influx", modules=("influxdb", "aioinflux"))
    with influxdb(tmp_path) as port:
        yield port


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    """Each session drops its database at its end."""
    return make_shared_cluster().start()


@pytest.mark.parametrize("session, node", [(shell, 1), (python, 2), (aio, 3), (npm_influx, 1)])
def test_each_command_has_the_same_outcome(peer, site, session, node):
    expected = list(session(peer))
    assert expected and list(session(site.node(node).http)) == expected
