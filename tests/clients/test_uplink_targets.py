"""The line protocol target of an uplink writes to Debian's InfluxDB and VictoriaMetrics, on loopback.

Each server must have every value that was not reported as refused.
"""
import base64
import contextlib
import json
import random
import re
import subprocess
import time
import urllib.parse
import urllib.request
from typing import Any

import pytest

from harness import SEED, TIMEOUT, release_ports, reserve_ports, wait_until
from harness.influxql import influxdb
from harness.target import Target
from .tools import require

pytestmark = pytest.mark.sweep
BASIC = {"Authorization": "Basic " + base64.b64encode(b"me:secret").decode()}


def fetch(url: str, headers: dict[str, str], **form: str) -> str:
    request = urllib.request.Request(url, urllib.parse.urlencode(form).encode(), headers)
    with urllib.request.urlopen(request, timeout=TIMEOUT) as response:
        return str(response.read().decode())


def must_wait(url: str, status: int, **options: Any) -> None:
    """A mistake in the configuration skips no row."""
    with Target(url, **options) as target:
        target.must("claim")
        reply = target.send(["pump v=1 1700000000000000000"])
    assert (reply.settled, reply.lines) == (0, []) and f"status {status}" in reply.detail, reply


def awkward_rows() -> dict[int, tuple[str, str, str, str]]:
    """By a number: the table, a tag's value, a field's name and a string, of the bytes that mean something."""
    chance = random.Random(SEED)

    def name(more: str = "") -> str:
        return "".join(chance.choices('ab,= \\"' + more, k=chance.randint(0, 4))) + "z"

    return {i: (name() if i % 4 == 0 else "t", name(), name() if i % 3 == 0 else "f", name("\n\n") + "\\" * (i % 2))
            for i in range(1_700_000_000, 1_700_002_000)}


def send_awkward_rows(target: Target) -> dict[int, tuple[str, str, str, str]]:
    """Returns the rows of which no value was skipped. Row N has the timestamp N seconds."""
    def escape(text: str, special: str) -> str:
        return re.sub(f"([{special}])", r"\\\1", text)

    rows = awkward_rows()
    reply = target.store(*([escape("o" + table, ', ="') + ",k=" + escape(tag, ", =") + f" n={i % 10000}i,"
                            + escape("x" + field, ', ="') + '=7i,s="' + escape(text, r'\\"').replace("\n", "\v")
                            + f'" {i}000000000'] for i, (table, tag, field, text) in rows.items()))
    assert all(line.startswith("unwritable") for line in reply.lines), reply.texts
    assert len(reply.lines) < len(rows) / 5, len(reply.lines)
    skipped = {int(line.split()[-2]) // 10**9 for line in reply.lines}
    return {i: row for i, row in rows.items() if i not in skipped}


def test_influxdb_at_its_limits(tmp_path):
    require("targets", "influxd")
    week = 7 * 24 * 3600 * 10**9
    with influxdb(tmp_path, "max-series-per-database = 30\nmax-values-per-tag = 20\n") as port:
        base = f"http://127.0.0.1:{port}"
        fetch(base + "/query", {}, q="CREATE DATABASE fleet")
        with Target(base + "/write?db=fleet") as target:
            target.must("claim")
            target.store([f"pump,id={i} f=1 {shard * week}" for i in range(20) for shard in range(3)])
            conflict = ["pump,id=0 f=1i 5"]
            for limit, lines in (("max-values-per-tag", ["pump,id=new f=1 6"]),
                                 ("max-values-per-tag", [f"pump,id=new f=1 {2 * week}"]),
                                 ("max-series-per-database", [f"pump,a={i},b={k} f=1 7" for i in range(5)
                                                              for k in range(5)])):
                target.must("claim")
                reply = target.send(conflict, lines)
                assert reply.code == "unavailable" and limit in reply.detail, reply


@pytest.fixture
def influx(tmp_path):
    require("targets", "influxd")
    with influxdb(tmp_path) as port:
        yield f"http://127.0.0.1:{port}"


def query(base: str, text: str) -> Any:
    result = json.loads(fetch(base + "/query", {}, db="fleet", epoch="ns", q=text))["results"][0]
    return result.get("series", [{}])[0].get("values")


def test_wrong_address_of_influxdb_skips_no_row(influx):
    must_wait(influx + "/write?db=fleet", 404)
    must_wait(influx + "/write", 400)


def test_influxdb_has_what_it_did_not_refuse(influx):
    query(influx, "CREATE DATABASE fleet")
    with Target(influx + "/write?db=fleet", tag="site=ship 7") as target:
        target.must("claim")
        reply = target.store(['pump,site=a\\,b f=1.5,n=-999,u=5u,huge=9223372036854775808u,b=t,s="x\\"y" 1'])
        assert reply.lines == ["unwritable pump 1 1 1", "rejected pump 1 1 1"], reply
        assert query(influx, "SELECT * FROM pump") == [[1, True, 1.5, 'x"y', "ship 7", "a,b", 5]]

        reply = target.store([f"pump f=2 {i}" for i in range(2, 70)], ["pump f=2i 70"],
                             [f"pump f=2 {i}" for i in range(71, 102)])
        assert reply.lines == ["rejected pump 2 101 1"] and "field type conflict" in reply.texts[0], reply
        assert query(influx, "SELECT count(f) FROM pump")[0][1] == 100

        week = 7 * 24 * 3600 * 10**9  # Each has a shard, of which InfluxDB reports only one.
        target.store([f"fan f=1 {i * week}" for i in range(5)])
        reply = target.store([f"fan {'g' if i % 10 else 'f'}=1i {i // 100 * week + i + 1}" for i in range(500)])
        assert sum(int(line.split()[-1]) for line in reply.lines) == 50, reply
        assert query(influx, "SELECT count(g) FROM fan")[0][1] == 450

        reply = target.store([f"meter v=1,total=18446744073709551615u {i}" for i in range(20_000)])
        assert sum(int(line.split()[-1]) for line in reply.lines) == 20_000
        assert query(influx, "SELECT count(v) FROM meter")[0][1] == 20_000

        assert target.must("walk 200 500").stored == reply.stored + 500_000
        assert query(influx, "SELECT count(*) FROM walk")[0][1:] == [100_000] * 5


def test_influxdb_with_awkward_names(influx):
    query(influx, "CREATE DATABASE odd")
    with Target(influx + "/write?db=odd") as target:
        target.must("claim")
        whole = send_awkward_rows(target)
    result = json.loads(fetch(influx + "/query", {}, db="odd", epoch="s", q="SELECT * FROM /./"))["results"][0]
    found = {row[0]: (series["name"], {name: value for name, value in zip(series["columns"][1:], row[1:])
                                       if value is not None})
             for series in result["series"] for row in series["values"]}
    assert set(found) <= set(awkward_rows())
    for i, (table, tag, field, text) in whole.items():
        assert found[i] == ("o" + table, {"k": tag, "n": i % 10000, "x" + field: 7, "s": text}), found[i]


def test_influxdb_refuses_rows_beyond_its_retention(influx):
    query(influx, "CREATE DATABASE fleet")
    query(influx, "CREATE RETENTION POLICY short ON fleet DURATION 1h REPLICATION 1")
    with Target(influx + "/write?db=fleet&rp=short") as target:
        target.must("claim")
        reply = target.store(["pump v=1 1", f"pump v=2 {time.time_ns()}"])
        assert reply.lines == ["rejected pump 1 1 1"] and "retention policy" in reply.texts[0], reply
        assert query(influx, "SELECT count(v) FROM short.pump")[0][1] == 1


@pytest.fixture
def victoria(tmp_path, request):
    def is_up() -> bool:
        with contextlib.suppress(OSError):
            return fetch(base + "/health", BASIC) == "OK"
        return False

    require("targets", "victoria-metrics")
    port = reserve_ports(10)
    base = f"http://127.0.0.1:{port}"
    retention = [] if request.node.get_closest_marker("stock") else ["-retentionPeriod=100y"]
    with subprocess.Popen(["victoria-metrics", f"-storageDataPath={tmp_path}/victoria", *retention,
                           f"-httpListenAddr=127.0.0.1:{port}", "-httpAuth.username=me", "-httpAuth.password=secret"],
                          stderr=subprocess.DEVNULL) as server:
        try:
            wait_until(is_up, "victoria-metrics does not respond")
            yield base
        finally:
            server.terminate()
            release_ports(port)


@pytest.fixture
def login(tmp_path):
    (tmp_path / "password").write_text("secret\n")
    return {"user": "me", "token_file": tmp_path / "password"}


def export(base: str, match: str) -> list[Any]:
    fetch(base + "/internal/force_flush", BASIC)
    return [json.loads(line) for line in fetch(base + "/api/v1/export", BASIC, **{"match[]": match}).splitlines()]


def test_wrong_address_of_victoria_metrics_skips_no_row(victoria, login):
    must_wait(victoria + "/write?db=fleet", 401)
    must_wait(victoria + "/wrong", 400, **login)


def test_victoria_metrics_has_every_value(victoria, login):
    with Target(victoria + "/write?db=fleet", tag="site=ship-7", **login) as target:
        target.must("claim")
        reply = target.store(["pump,site=aft f=1.5,n=-999,u=5u,b=t 1700000000000000000"])
        assert reply.lines == ["unwritable pump 1700000000000000000 1700000000000000000 1"], reply
        target.must("walk 200 500")
    wait_until(lambda: sum(len(series["values"]) for series in export(victoria, '{__name__=~"walk_.*"}')) == 500_000,
               "victoria-metrics lacks values")
    found = export(victoria, '{site="ship-7",site_="aft",db="fleet"}')
    assert {series["metric"]["__name__"]: series["values"] for series in found} == {
        "pump_f": [1.5], "pump_u": [5], "pump_b": [1]}, found


@pytest.mark.stock
def test_victoria_metrics_by_default_keeps_a_month_and_does_not_say_so(victoria, login):
    """The manual warns of both limits, since no response shows them."""
    with Target(victoria + "/write?db=fleet", **login) as target:
        target.must("claim")
        reply = target.store([f"pump v={days} {time.time_ns() + days * 86400 * 10**9}" for days in (-40, -20, 0, 3)])
    assert reply.lines == [], reply
    wait_until(lambda: [series["values"] for series in export(victoria, "pump_v")] == [[-20, 0]],
               lambda: export(victoria, "pump_v"))


def test_victoria_metrics_with_awkward_names(victoria, login):
    with Target(victoria + "/write?db=odd", **login) as target:
        target.must("claim")
        whole = send_awkward_rows(target)
    wanted = {(f"o{table}_{name}", tag, i * 1000, value) for i, (table, tag, field, _) in whole.items()
              for name, value in (("n", i % 10000), ("x" + field, 7), ("s", 0))}

    def stored() -> set[Any]:
        return {(series["metric"]["__name__"], series["metric"].get("k"), *point)
                for series in export(victoria, '{db="odd"}')
                for point in zip(series["timestamps"], series["values"])}

    wait_until(lambda: wanted <= stored(), lambda: (list(wanted - stored())[:5], len(stored())))
    assert {point[2] // 1000 for point in stored() - wanted} <= set(awkward_rows()) - set(whole)


def test_victoria_metrics_error_hides_the_password(victoria, login):
    with Target(victoria + "/wrong?u=me&p=secret", **login) as target:
        target.must("claim")
        detail = target.send(["pump v=1 1"]).detail
    assert "/wrong" in detail and "secret" not in detail, detail
