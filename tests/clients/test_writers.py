"""Real clients, unchanged, write to a site of three nodes. What they were given is read back and compared."""
import asyncio
import dataclasses
import datetime
import grp
import json
import os
import pwd
import socket
import time

import pytest

from harness import Cluster, output_of, wait_until
from .influx import ROWS, Row, line_of, points, run_javascript
from .tools import HOST, daemon, require

pytestmark = pytest.mark.sweep


@dataclasses.dataclass
class Target:
    """Where one client writes."""
    site: Cluster
    database: str

    @property
    def http(self) -> int:
        return self.site.nodes[0].http

    @property
    def lines(self) -> int:
        return self.site.nodes[0].native + 4

    def read(self, table: str) -> list[Row]:
        done = self.site.run("query", "--db", self.database, "--table", table, "--format", "json")
        rows = json.loads(done.stdout) if done.returncode == 0 else []
        for row in rows:
            row["time"] = round(datetime.datetime.fromisoformat(row["time"]).timestamp() * 1000)
        return sorted(rows, key=lambda row: row["time"])

    def expect(self, table: str = "pump", rows: list[Row] = ROWS) -> None:
        wait_until(lambda: len(self.read(table)) >= len(rows), "rows are missing")
        for found, given in zip(self.read(table), rows, strict=True):
            assert found == given, f"{found} is not {given}"


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    site = make_shared_cluster()
    with site.nodes[0].config.open("a") as config:
        for name in ("udp", "tcp"):
            config.write(f"{name}: {{port: {Target(site, name).lines}, database: {name}, allow: {HOST}}}\n")
    return site.start()


def test_influx_shell(site):
    require("clients", "influx")
    to = Target(site, "shell")
    orders = [f"CREATE DATABASE {to.database}", f"USE {to.database}", *(f"INSERT {line_of(row)}" for row in ROWS)]
    output_of("influx", "-host", HOST, "-port", to.http, "-precision", "ms", "-execute", "\n".join(orders))
    to.expect()


def test_influx_import(site):
    require("clients", "influx")
    to = Target(site, "imported")
    file = to.site.dir / "export.txt"
    file.write_text(f"# DDL\nCREATE DATABASE {to.database} WITH NAME autogen\n# DML\n# CONTEXT-DATABASE:{to.database}\n"
                    "# CONTEXT-RETENTION-POLICY:autogen\n" + "".join(line_of(row) + "\n" for row in ROWS))
    output_of("influx", "-host", HOST, "-port", to.http, "-precision", "ms", "-import", "-path", file)
    to.expect()


@pytest.mark.parametrize("database, options", [("python", {}), ("packed", {"gzip": True}), ("udp", {"use_udp": True})])
def test_python_influxdb(site, database, options):
    require("clients", modules=("influxdb",))
    to = Target(site, database)
    import influxdb
    client = influxdb.InfluxDBClient(HOST, to.http, database=to.database, udp_port=to.lines, **options)
    assert client.ping()
    client.create_database(to.database)
    assert {"name": to.database} in client.get_list_database()
    client.write_points(points(), time_precision="ms", consistency="all")
    to.expect()


def test_python_aioinflux(site):
    require("clients", modules=("aioinflux",))
    to = Target(site, "aio")
    import aioinflux

    async def write() -> None:
        async with aioinflux.InfluxDBClient(host=HOST, port=to.http, db=to.database) as client:
            await client.ping()
            await client.create_database(db=to.database)
            await client.write(points(10**6))

    asyncio.run(write())
    to.expect()


def test_collectd(site):
    require("clients", "/usr/sbin/collectd")
    to = Target(site, "udp")
    folder = to.site.dir
    (folder / "collectd.conf").write_text(f'''Hostname "press"
        FQDNLookup false
        BaseDir "{folder}"
        LoadPlugin unixsock
        LoadPlugin write_influxdb_udp
        <Plugin unixsock>
          SocketFile "{folder}/collectd.sock"
          SocketGroup "{grp.getgrgid(os.getgid()).gr_name}"
        </Plugin>
        <Plugin write_influxdb_udp>
          Server "{HOST}" "{to.lines}"
        </Plugin>
        ''')
    rows = [{"time": row["time"], "host": "press", "type": "gauge", "value": i / 8} for i, row in enumerate(ROWS)]
    with daemon("/usr/sbin/collectd", "-f", "-C", folder / "collectd.conf"), socket.socket(socket.AF_UNIX) as orders:
        wait_until(lambda: orders.connect_ex(f"{folder}/collectd.sock") == 0, "collectd does not start")
        for row in rows:
            orders.sendall(f"PUTVAL press/oil/gauge {row['time'] / 1000}:{row['value']}\n".encode())
            assert orders.recv(1000).startswith(b"0 ")

        def is_flushed() -> bool:
            orders.sendall(b"FLUSH\n")
            return bool(orders.recv(1000)) and len(to.read("oil")) >= len(rows)

        wait_until(is_flushed, "rows are missing")
    to.expect("oil", rows)


@pytest.mark.parametrize("writer, settings", [
    ("InfluxdbWriter", "database"), ("Influxdb2Writer", 'organization = "any"; auth_token = "any"; bucket')],
    ids=["v1", "v2"])
def test_icinga(site, writer, settings):
    require("clients", "/usr/sbin/icinga2")
    to = Target(site, writer.lower())
    folder = to.site.dir / to.database
    folder.mkdir()
    (folder / "icinga2.conf").write_text(f'''include <itl>
        object CheckerComponent "checker" {{}}
        object Host "press 7" {{
          check_command = "dummy"
          check_interval = 1s
          vars.dummy_text = "fine | 'oil level'=42.5%;80;90"
        }}
        object {writer} "site" {{
          host = "{HOST}"
          port = {to.http}
          {settings} = "{to.database}"
          flush_interval = 1s
          enable_send_thresholds = true
        }}
        ''')
    constants = [f"-D{name}Dir={folder}" for name in ("Data", "Log", "Cache", "Spool", "InitRun", "Zones")]
    began = int(time.time())
    with daemon("/usr/sbin/icinga2", "daemon", "-x", "warning", "-c", folder / "icinga2.conf", *constants,
                "-DNodeName=press", f"-DRunAsUser={pwd.getpwuid(os.getuid()).pw_name}",
                f"-DRunAsGroup={grp.getgrgid(os.getgid()).gr_name}"):
        wait_until(lambda: len(to.read("dummy")) >= 3, "rows are missing")
    for row in to.read("dummy"):
        assert began <= row.pop("time") / 1000 <= time.time()
        assert row == {"hostname": "press 7", "metric": "oil level", "value": 42.5, "warn": 80, "crit": 90,
                       "unit": "percent"}, row


@pytest.mark.parametrize("client, database", [("influx", "js1"), ("v2", "js2"), ("v3", "js3"), ("v3_no_sync", "js4"),
                                              ("questdb_http", "default"), ("questdb_tcp", "tcp")])
def test_npm_client(site, client, database):
    to = Target(site, database)
    run_javascript("write.js", client, database, to.http, to.lines, data=json.dumps(ROWS))
    to.expect()
