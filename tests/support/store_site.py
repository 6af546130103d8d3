#!/usr/bin/env python3
"""Write the stored site of a release, tests/golden/sites/VERSION.tar.xz, with that release's programs.

    tests/support/old_release.sh
    PYTHONPATH=tests MILLRACE_BIN=build/old-0.14.0/bin tests/support/store_site.py

With --audit-name, it writes VERSION-audit-name.tar.xz, whose only database is named like today's audit trail.

The site uses every kind of data that its feature level has; tests/harness/stored_site.py describes the archive. It runs
in namespaces of its own, so that it learns no path, name or address of this machine. Its clock is a year behind, so
that whatever expires with the calendar fails the test at once.
"""
import json
import os
import random
import shutil
import sys
import urllib.parse
from collections.abc import Callable
from typing import Any

from harness import BIN, must, output_of, releases, total, wait_success, wait_until
from harness.clocks import DAY, YEAR, Clocks
from harness.modbus import Gateway
from harness.stored_site import ORIGIN, SITES, FixedCluster
from harness.waiting import open_sites

ISOLATE = """ip link set lo up && hostname plant && mount -t tmpfs none /srv &&
             IS_ISOLATED=1 PROGRAM_TIME_SCALE=1 exec "$@" """
START_S = 1_700_006_400  # A midnight in November 2023.
DAYS, CLIENTS = 60, 1100
DEAD_SERIES = 2500  # So many series make two shards forget them at once, instead of after a minute.
CENTURY = "36500d"

Key = tuple[str, str, int]  # A series, a field, and a time in seconds.


class Writer:
    """Changes a site with the programs of its release, and keeps its own record of what the site must have."""

    def __init__(self, base: int) -> None:
        self.site = FixedCluster(ORIGIN, 3, base, name="plant", shards=2)
        self.center = FixedCluster(ORIGIN / "center", 1, base + 30, name="center", shards=1)
        self.node = self.site.nodes[0]
        self.values: dict[str, dict[Key, str]] = {}
        self.expected: dict[str, Any] = {"base": base, "statements": [], "documents": {}, "tokens": {}}
        self.level, self.token = 1, ""
        open_sites.clear()  # The status of the first releases lacks what wait_applied() reads.

    def run(self, *arguments: Any, data: str = "") -> str:
        address = self.node.dir / "admin.sock" if self.level > 1 else self.site.natives()
        return str(wait_success(lambda: self.node.sudo(*arguments, "--node", address, data=data)))

    def execute(self, statement: str, database: str = "plant") -> None:
        self.run("query", "--db", database, statement)

    def write(self, database: str, rows: list[tuple[str, dict[str, Any], int]]) -> None:
        self.values.setdefault(database, {}).update(
            {(series, name, second): str(value) for series, fields, second in rows for name, value in fields.items()})
        self.run("write", "-", "--db", database, "--precision", "s", data="".join(
            f"{series} {','.join(f'{name}={value}' for name, value in fields.items())} {second}\n"
            for series, fields, second in rows))

    def forget(self, database: str, is_deleted: Callable[[str, str, int], bool]) -> None:
        self.values[database] = {key: value for key, value in self.values[database].items() if not is_deleted(*key)}

    def delete(self, database: str, table: str, tag: str) -> None:
        """Any delete also seals the shards."""
        self.run("delete", "--db", database, "--table", table, "--where", tag, *["--yes"] * (self.level >= 6))
        self.forget(database, lambda series, *_: series.split(",")[0] == table and tag in series.split(","))

    def snapshot(self) -> dict[str, list[str]]:
        return {database: [f"{series} {name}={value} {second}000000000" for (series, name, second), value in
                           values.items()] for database, values in self.values.items()}

    def start(self, version: str) -> None:
        """A site is managed from 0.8.0 on, and requires tokens from 0.2.0 on."""
        minor = tuple(map(int, version.split(".")[:2]))
        if minor >= (0, 8):
            self.node.complete("init", "--name", "plant", "--shards", 2)
            for node in self.site.nodes[1:]:
                node.complete("join", self.node.invite())
            must(self.node.run("cluster", "wait"))
        else:
            for node in self.site.nodes:
                node.configure(self.site.nodes, settings="access: {required: true}\n" * (minor >= (0, 2)))
                node.start()
            self.site.wait_ready()
        if minor >= (0, 2):
            self.level = self.node.status()["speaks"]
            self.run("cluster", "finalize")
        self.expected["level"] = self.level

    def add_history(self) -> None:
        """Daily segments, series without rows, dropped databases, overlapping segments, and each kind of delete."""
        self.run("db", "create", "plant", "--retention", CENTURY)
        self.write("plant", [
            (f"pump,id={pump}", {"bar": f"{day}.25", "rpm": f"{day * 7919 % 10007}i", "note": f'"n{day % 3}"',
                                 "on": str(day % 3 > 0).lower(), "turns": f"{2**64 - 1 - day}u"},
             START_S + day * DAY + pump) for day in range(DAYS) for pump in range(5)])
        self.write("plant", [(f"jobs,id=job-{job},state=done", {"v": 1}, START_S) for job in range(DEAD_SERIES)])
        self.delete("plant", "jobs", "state=done")
        for number in range(3):
            self.write(f"passing{number}", [(f"table{number}", {"v": 1}, START_S)])
            self.run("db", "drop", f"passing{number}", *["--yes"] * (self.level >= 6))
            del self.values[f"passing{number}"]
        for run in range(6):
            self.write("plant", [("forecast", {"v": run}, START_S + (run + 4 * hour) * 3600) for hour in range(24)])
            self.delete("plant", "pump", "id=3")
        self.expected["statements"].append(["SHOW SERIES FROM jobs, forecast", ["forecast"]])
        if self.level >= 5:
            self.write("plant", [(f"notes,text={'long' * 500}", {"v": 1}, START_S)])
            self.execute("DELETE FIELD note FROM pump WHERE id = '1'")
            self.forget("plant", lambda series, name, _: (series, name) == ("pump,id=1", "note"))
            self.execute("DELETE FROM pump WHERE bar > 50")
            self.forget("plant", lambda series, _, second: series[:4] == "pump" and second >= START_S + 50 * DAY)

    def add_sparse_rows(self, seconds: range) -> None:
        """Rows with few of their table's many fields, and many small tables."""
        chance = random.Random(seconds[0])

        def value(tag: int) -> str:
            number = chance.randrange(100)
            return [f"{number}i", f'"state{number % 7}"', f"{number}.5", "true"][tag % 4]

        self.write("sparse", [
            (f"plant,plc={plc}", {f"t{tag}": value(tag) for tag in chance.sample(range(plc * 200, plc * 200 + 200), 3)},
             START_S + second) for second in seconds for plc in range(5)] + [
            (f"metric{metric},job=a", {"value": value(2)}, START_S + second)
            for second in seconds[::10] for metric in range(20)])

    def add_policies(self) -> None:
        """Below level 5, the first policy is listed as autogen."""
        self.execute(f"CREATE DATABASE kept WITH DURATION {CENTURY} NAME first")
        self.execute("CREATE RETENTION POLICY long ON kept DURATION 30000d REPLICATION 1")
        for value, database in enumerate(["kept", "kept/long"]):
            self.write(database, [("t", {"v": value}, START_S)])
        self.expected["statements"] += [["SELECT v FROM kept..t", ["0"]], ["SELECT v FROM kept.long.t", ["1"]],
                                        ["SHOW RETENTION POLICIES ON kept", ["true", "false"]]]

    def add_odd_names(self) -> None:
        """Before 0.3.0, a name could have any bytes."""
        body = b'm,t\0a=x,t\0b=y v=1,v\0=2 1\nm\0 v=3 1\nlatin,ort=K\xf6ln s="\xb0" 1\n'
        body += "alike v\0=4 1\nalike v␀=5 2".encode()
        for database, lines in (b"odd", body), (b"s\xfcd", b't,ort=K\xf6ln \xb0C="\xe4",\xc2\xb0C=1i 1'):
            assert self.node.post(f"/write?db={urllib.parse.quote(database)}", lines)[0] == 204
        self.expected["odd_lines"] = os.fsdecode(body)

    def add_clients(self) -> None:
        for name in "meter", "stolen":
            self.run("role", "set", name, "reader,writer")
            self.expected["tokens"][name] = self.run("token", "add", name).strip()
        if self.level >= 9:
            self.run("role", "enroll", "-", "writer", data="".join(f"device-{number}\n" for number in range(CLIENTS)))
        self.expected["devices"] = CLIENTS * (self.level >= 9)

    def put(self, name: str, document: dict[str, Any]) -> None:
        self.expected["documents"][name] = json.dumps(document)
        result = self.node.run("config", "put", name, "-", data=json.dumps(document))
        assert result.returncode == (0 if self.site.nodes[2].is_up() else 5), result

    def add_documents(self) -> None:
        self.run("config", "set", "rules.interval=7s")
        self.put("dashboards/hall", {"title": "Hall", "panels": []})
        rules: list[dict[str, Any]] = [{"alert": "Fast", "expr": "pump_rpm > 20000"}]
        rules += [{"alert": "Full", "alarm": {"table": "pump", "field": "bar", "above": 99}}] * (self.level >= 11)
        self.put("rules/pumps.yml", {"groups": [{"name": "pumps", "database": "plant", "rules": rules}]})

    def add_readings(self, minute: int) -> None:
        """Rows for the readers with marks, and the rollup that they must lead to."""
        second = START_S + 60 * minute
        self.write("meters", [(f"meter,id={at % 4}", {"v": f"{minute + at}i"}, second + at) for at in range(8)])
        self.values.setdefault("meters/long", {}).update(
            {(f"sums,id={at}", "v", second): f"{2 * minute + 2 * at + 4}i" for at in range(4)})

    def add_readers(self) -> None:
        """A continuous query, a subscription and an uplink. The last two stop before the later rows and a delete."""
        self.execute("CREATE DATABASE meters; CREATE RETENTION POLICY long ON meters DURATION INF REPLICATION 1")
        self.execute("CREATE CONTINUOUS QUERY sums ON meters RESAMPLE EVERY 1s BEGIN SELECT sum(v) AS v INTO long.sums "
                     "FROM meter GROUP BY time(1m), * fill(none) END", "meters")
        self.add_readings(0)
        self.write("meters", [(f"valve,id={at}", {"v": at}, START_S) for at in range(2)])
        center, folder = self.center.nodes[0], ORIGIN / "gateway"
        center.configure([center])
        center.start()
        wait_success(lambda: center.run("cluster", "finalize"))
        must(center.run("db", "create", "fleet"))
        must(center.run("role", "set", "ship", "writer", "--db", "fleet", "--tag", "site=ship"))
        folder.mkdir()
        (folder / "center.token").write_text(must(center.run("token", "add", "ship")))
        config: dict[str, Any] = {"uplinks": [{"name": "hq", "database": "meters", "every": "200ms", "into": "fleet",
                                               "to": self.center.natives(), "token_file": "center.token"}]}
        if self.level < 8:
            (folder / "site.token").write_text(self.expected["tokens"]["meter"])
            config["site"] = {"nodes": self.site.natives(), "token_file": "site.token"}
        gateway = Gateway(folder / "gateway.yaml", config, environment={"STATE_DIRECTORY": str(folder)})
        if self.level >= 8:
            must(self.node.sudo("join", self.node.invite("--gateway"), "--config", gateway.path, "--no-start"))
        with gateway:
            wait_until(lambda: center.run("export", "--db", "fleet").stdout.count("site=ship") == 10, gateway.said)
            wait_until(lambda: json.loads(self.run("uplink", "status", "--json"))["uplinks"][0]["backlog_rows"] == 0,
                       gateway.said)
            if self.level >= 12:
                wait_success(lambda: gateway.run("restore"))  # The site has saved the gateway's files.
        self.run("tail", "--db", "meters", "--table", "meter", "--name", "app", "--all", "--once")
        followed = set(self.snapshot()["meters"])
        self.delete("meters", "valve", "id=1")
        self.add_readings(1)
        self.expected["unfollowed"] = sorted(set(self.snapshot()["meters"]) - followed)

    def fill(self) -> None:
        self.add_history()
        self.add_sparse_rows(range(200))
        for level, add in (2, self.add_clients), (4, self.add_policies), (6, self.add_readers), (8, self.add_documents):
            if self.level >= level:
                add()
        if self.level < 3:
            self.add_odd_names()
        self.delete("plant", "pump", "id=4")
        wait_until(lambda: len(set(total(self.site, "applied"))) == 1, "node 3 lags already")

        # Node 3 has to apply the rest, including a seal, with today's programs.
        self.site.nodes[2].kill()
        self.add_sparse_rows(range(200, 220))
        self.delete("plant", "pump", "id=2")
        if self.level >= 8:
            self.put("dashboards/yard", {"title": "Yard", "panels": []})
        if self.level >= 2:
            self.expected["backup"] = self.snapshot()
            self.run("backup", self.node.dir, ORIGIN / "backup")
            self.run("role", "drop", "stolen")
        self.add_sparse_rows(range(220, 240))
        self.write("plant", [(f"pump,id={pump}", {"bar": "0.5"}, START_S + pump) for pump in range(4)])
        wait_until(lambda: min(total(self.site, "head_rows")) > 0, "all rows are sealed")
        assert min(total(self.site, "segments")) > 0


def pack(name: str) -> None:
    """What the programs have logged and keys/hardware describe the machine. Most of the write-ahead log is zeros."""
    for pattern in "node?.log", "gateway.log", "admin.sock", "hardware":
        for path in ORIGIN.rglob(pattern):
            path.unlink()
    output_of("find", ORIGIN, "-type", "f", "-size", "+64k", "-exec", "fallocate", "--dig-holes", "{}", ";")
    output_of("tar", "--create", "--sparse", "--sort=name", "--numeric-owner", "--use-compress-program=xz -9",
              "--file", SITES / f"{name}.tar.xz", "--directory", ORIGIN, ".")


def main() -> None:
    if "IS_ISOLATED" not in os.environ:
        os.execvp("unshare", ["unshare", "--map-root-user", "--net", "--uts", "--mount", "sh", "-c", ISOLATE, "sh",
                              sys.executable, *sys.argv])
    version = output_of(BIN / "millrace", "--version").split()[1]
    writer = Writer(7500 + 40 * (list(releases.COMMITS).index(version) % 12))
    with FixedCluster(ORIGIN.parent / "clock", 1, 7400) as owner:
        clocks = Clocks(owner)
        clocks.set(owner.nodes[0], -YEAR, synchronized=True)
        os.environ.update(clocks.environment(owner.nodes[0]))
    with writer.site, writer.center:
        writer.start(version)
        if sys.argv[1:] == ["--audit-name"]:
            version += "-audit-name"
            writer.write("_millrace_audit", [("events", {"action": number}, START_S + number) for number in range(3)])
        else:
            writer.fill()
        for node in writer.site.nodes + writer.center.nodes:
            if node.is_up():
                node.kill()
    if not (ORIGIN / "gateway").exists():
        shutil.rmtree(writer.center.dir)
    (ORIGIN / "expected.json").write_text(json.dumps(writer.expected | {"values": writer.snapshot()}))
    pack(version)


if __name__ == "__main__":
    main()
