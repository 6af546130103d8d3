#!/usr/bin/python3
"""The line protocol target of an uplink writes to Debian's InfluxDB and VictoriaMetrics, on loopback.

    MILLRACE_BIN=build/release/bin tests/clients/uplink_targets.py

The exit code is 0 only if each server has every value that was not reported as refused.
"""
import base64
import contextlib
import json
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from typing import Any, Iterator

from harness import ROOT, TIMEOUT, release_ports, reserve_ports, wait_until
from harness.influxql import influxdb
from harness.target import Target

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


def check_influxdb(folder: pathlib.Path) -> None:
    with influxdb(folder) as port:
        base = f"http://127.0.0.1:{port}"

        def query(text: str) -> Any:
            result = json.loads(fetch(base + "/query", {}, db="fleet", epoch="ns", q=text))["results"][0]
            return result.get("series", [{}])[0].get("values")

        must_wait(base + "/write?db=fleet", 404)
        must_wait(base + "/write", 400)
        query("CREATE DATABASE fleet")
        query("CREATE RETENTION POLICY short ON fleet DURATION 1h REPLICATION 1")
        with Target(base + "/write?db=fleet", tag="site=ship 7") as target:
            target.must("claim")
            reply = target.store(['pump,site=a\\,b f=1.5,n=-999,u=5u,huge=9223372036854775808u,b=t,s="x\\"y" 1'])
            assert reply.lines == ["unwritable pump 1 1 1", "rejected pump 1 1 1"], reply
            assert query("SELECT * FROM pump") == [[1, True, 1.5, 'x"y', "ship 7", "a,b", 5]]

            reply = target.store([f"pump f=2 {i}" for i in range(2, 70)], ["pump f=2i 70"],
                                 [f"pump f=2 {i}" for i in range(71, 102)])
            assert reply.lines == ["rejected pump 70 70 1"] and "field type conflict" in reply.texts[0], reply
            assert query("SELECT count(f) FROM pump")[0][1] == 100

            assert target.must("walk 200 500").stored == reply.stored + 500_000
            assert query("SELECT count(*) FROM walk")[0][1:] == [100_000] * 5
        with Target(base + "/write?db=fleet&rp=short") as target:
            target.must("claim")
            reply = target.store(["pump v=1 1", f"pump v=2 {time.time_ns()}"])
            assert reply.lines == ["rejected pump 1 1 1"] and "retention policy" in reply.texts[0], reply
            assert query("SELECT count(v) FROM short.pump")[0][1] == 1
    print("influxdb: ok")


@contextlib.contextmanager
def victoria_metrics(folder: pathlib.Path) -> Iterator[str]:
    def is_up() -> bool:
        with contextlib.suppress(OSError):
            return fetch(base + "/health", BASIC) == "OK"
        return False

    port = reserve_ports(10)
    base = f"http://127.0.0.1:{port}"
    with subprocess.Popen(["victoria-metrics", f"-storageDataPath={folder}/victoria", "-retentionPeriod=100y",
                           f"-httpListenAddr=127.0.0.1:{port}", "-httpAuth.username=me", "-httpAuth.password=secret"],
                          stderr=subprocess.DEVNULL) as server:
        try:
            wait_until(is_up, "victoria-metrics does not respond")
            yield base
        finally:
            server.terminate()
            release_ports(port)


def check_victoria_metrics(folder: pathlib.Path) -> None:
    (folder / "password").write_text("secret\n")
    login = {"user": "me", "token_file": folder / "password"}
    with victoria_metrics(folder) as base:
        def export(match: str) -> list[Any]:
            fetch(base + "/internal/force_flush", BASIC)
            text = fetch(base + "/api/v1/export", BASIC, **{"match[]": match})
            return [json.loads(line) for line in text.splitlines()]

        must_wait(base + "/write?db=fleet", 401)
        must_wait(base + "/wrong", 400, **login)
        with Target(base + "/write?db=fleet", tag="site=ship-7", **login) as target:
            target.must("claim")
            reply = target.store(["pump,site=aft f=1.5,n=-999,u=5u,b=t 1700000000000000000"])
            assert reply.lines == ["unwritable pump 1700000000000000000 1700000000000000000 1"], reply
            target.must("walk 200 500")
        wait_until(lambda: sum(len(series["values"]) for series in export('{__name__=~"walk_.*"}')) == 500_000,
                   "victoria-metrics lacks values")
        found = export('{site="ship-7",site_="aft",db="fleet"}')
        assert {series["metric"]["__name__"]: series["values"] for series in found} == {
            "pump_f": [1.5], "pump_u": [5], "pump_b": [1]}, found
    print("victoria-metrics: ok")


if __name__ == "__main__":
    subprocess.run([ROOT / "tests/support/install_deps.sh", "targets"], check=True, stdout=sys.stderr)
    with tempfile.TemporaryDirectory() as directory:
        check_influxdb(pathlib.Path(directory))
        check_victoria_metrics(pathlib.Path(directory))
