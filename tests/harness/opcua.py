"""Two OPC UA servers with the same variables, for millrace-gateway to collect from.

They share no code: tests/support/opcua_server.c uses open62541, and tests/opcua/server.js uses node-opcua. Each takes
a port of loopback (open62541 also HOST:PORT) and options as NAME=NUMBER, and reads its certificate from the current
folder:

    open=1       also offer an endpoint without security, and anonymous sessions; the user is historian:example
    history=1    keep the history of Tick
    ring=N       keep only the last N ticks of that history; only open62541
    sensors=N    add this many sensors
    shift=N      move the index of the plant's namespace, and all numeric IDs, by N
    clock=N      set the clock N seconds ahead
    stock=1      keep the library's own limits
    login=N      take N seconds to activate a session; only open62541
    texts=N      add Notes/TextM, which are N texts of 12 KB that change with each tick; only open62541
    image=N      add Line/Image, which changes each second; an `i` on stdin switches it between 4 bytes and N KiB
    sha1=N       encrypt the password with Basic128Rsa15 or Basic256, for 128 or 256; only open62541

Below Objects/Plant they have:

    Types/, Shapes/, Quality/    constants of every built-in type; arrays and structures; qualities
    Line/Tick                    counts four times a second
    Line/Setpoint, Line/Spare    constants; the first was set an hour ago, and an `r` on stdin removes the second
    PressN/SensorM               100 for each press; each second, sensor number 100 N + M becomes that plus the round

A request may have 50 nodes to browse, 100 to read or 500 to monitor, and a subscription 1,000 items. A server prints
`ready`, and each tick and round with its number and its time in milliseconds. It exits when its stdin is closed.

A third one, tests/opcua/server.py on asyncua, has only Line/Tick and Line/Image, and options of its own.
"""
import calendar
import functools
import hashlib
import json
import pathlib
import re
import subprocess
import time

from .modbus import Gateway
from .nodejs import require_nodejs
from .ports import release_ports, reserve_ports
from .programs import BIN, ROOT, cannot_run, must, output_of, spawn
from .waiting import wait_until

NODE_MODULES = ROOT / "build/node-opcua/node_modules"
ASYNCUA = ROOT / "build/asyncua/bin/python"
KINDS = ["open62541", "node-opcua"]


def good(values):
    return {path: {"value_string" if isinstance(value, str) else "value": value, "quality": 0}
            for path, value in values.items()}


# The fields of each series that the folders of constants give, by its path below Plant.
CONSTANTS = good({
    "Types/Boolean": 1, "Types/SByte": -128, "Types/Byte": 255, "Types/Int16": -2**15, "Types/UInt16": 2**16 - 1,
    "Types/Int32": -2**31, "Types/UInt32": 2**32 - 1, "Types/Float": 21.3, "Types/Double": -1234.56789e-30,
    "Types/String": 'rye "dark", 2 kg', "Types/DateTime": "2019-03-01T00:00:00Z", "Types/ByteString": "01fe",
    "Types/Empty": "",
    "Types/Guid": "01020304-0506-0708-0910-111213140000", "Types/XmlElement": "<a/>", "Types/NodeId": "ns=1;i=85",
    "Types/ExpandedNodeId": "ns=1;i=86", "Types/StatusCode": 0x800A0000, "Types/QualifiedName": "Oven",
    "Types/LocalizedText": "Tür", "Types/Enumeration": 3,
    "Shapes/Zones/0": 180.5, "Shapes/Zones/1": 181.5, "Shapes/Zones/2": 179, "Shapes/Names/0": "left",
    "Shapes/Names/1": "right", **{f"Shapes/Matrix/{at // 3}/{at % 3}": at + 1 for at in range(6)},
    "Shapes/Drive/On": 1, "Shapes/Drive/Name": "main", "Shapes/Drive/Motor/Rpm": 1450,
    "Shapes/Drive/Motor/Amps/0": 3.5, "Shapes/Drive/Motor/Amps/1": 3.25, "Shapes/Motors/0/Rpm": 1450,
    "Shapes/Motors/0/Amps/0": 3.5, "Shapes/Motors/0/Amps/1": 3.25, "Shapes/Motors/1/Rpm": -7,
    "Shapes/Motors/1/Amps/0": 0.1, "Shapes/km%2Fh, 100%25": 88,
}) | {
    "Types/Int64": {"value": -2.0**63, "value_integer": -2**63 + 1, "quality": 0},
    "Types/UInt64": {"value": 2.0**64, "value_unsigned": 2**64 - 2, "quality": 0},
    "Quality/Broken": {"quality": 0x808C0000},
    "Quality/Doubtful": {"value": 4.5, "quality": 0x40900000},
    "Quality/Overridden": {"value": 7, "quality": 0x00960000},
}


class Server:
    """A context manager for one of KINDS. It trusts every client, or only the certificate in the file `trusts`."""

    def __init__(self, folder, kind="open62541", trusts=None, programs=BIN, host=None, **options):
        if kind == "node-opcua":
            require_nodejs()
            if not NODE_MODULES.exists():
                cannot_run("it needs node-opcua: run tests/support/install_deps.sh node-opcua")
        if kind == "asyncua" and not ASYNCUA.exists():
            cannot_run("it needs asyncua: run tests/support/install_deps.sh asyncua, with micromamba on the PATH")
        self.command = {"open62541": [pathlib.Path(programs).resolve() / "opcua_server"],
                        "node-opcua": ["node", ROOT / "tests/opcua/server.js"],
                        "asyncua": [ASYNCUA, ROOT / "tests/opcua/server.py"]}[kind]
        self.folder, self.options = pathlib.Path(folder), options
        self.folder.mkdir()
        self.log = self.folder / "server.log"
        self.make_certificate()
        if trusts:
            self.trust(trusts)
        self.port = reserve_ports(1)
        self.place = f"{host}:{self.port}" if host else self.port
        self.url = f"opc.tcp://{host or '127.0.0.1'}:{self.port}"
        self.process = None

    def __enter__(self):
        return self.start()

    def __exit__(self, failure, *_):
        self.kill()
        release_ports(self.port)
        if failure:
            print(f"--- {self.log}\n" + re.sub(r"(?m)^(tick|round) .*\n", "", self.log.read_text())[-2000:])

    def make_certificate(self, has_issuer=False):
        """With an issuer, node-opcua sends both certificates from its next start on."""
        def openssl(*arguments):
            output_of("openssl", *arguments, cwd=self.folder)

        request = ["req", "-x509", "-newkey", "rsa:2048", "-noenc", "-days", 3650]
        if has_issuer:
            openssl(*request, "-subj", "/CN=company", "-keyout", "ca.key", "-out", "ca.pem")
            request += ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"]
        openssl(*request, "-subj", "/CN=plc",
                "-addext", "subjectAltName=URI:urn:example:plc,IP:127.0.0.1",
                "-addext", "keyUsage=digitalSignature,nonRepudiation,keyEncipherment,dataEncipherment,keyCertSign",
                "-addext", "extendedKeyUsage=serverAuth,clientAuth", "-keyout", "server.key", "-out", "server.pem")
        openssl("x509", "-in", "server.pem", "-outform", "DER", "-out", "server.der")
        openssl("pkey", "-in", "server.key", "-outform", "DER", "-out", "server.key.der")
        self.sha256 = hashlib.sha256((self.folder / "server.der").read_bytes()).hexdigest()
        if has_issuer:
            with open(self.folder / "server.pem", "a") as chain:
                chain.write((self.folder / "ca.pem").read_text())

    def trust(self, certificate):
        """From the next start on, trust only this file of DER."""
        (self.folder / "trusted.der").write_bytes(pathlib.Path(certificate).read_bytes())

    def start(self, **options):
        """Start with a new ledger, and with these options changed."""
        self.options |= options
        with open(self.log, "wb") as log:
            self.process = spawn(*self.command, self.place, *(f"{k}={int(v)}" for k, v in self.options.items()),
                                 cwd=self.folder, environment={"NODE_PATH": str(NODE_MODULES)},
                                 stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0)
        wait_until(lambda: "ready\n" in self.log.read_text() or self.process.poll() is not None, self.log.read_text)
        assert self.process.poll() is None, self.log.read_text()
        return self

    def kill(self):
        with self.process:
            self.process.kill()

    def remove_spare(self):
        self.process.stdin.write(b"r")

    def switch_image(self):
        """Make Line/Image large or small, and wait until it has changed."""
        self.process.stdin.write(b"i")
        end = max(self.ledger()) + 8
        wait_until(lambda: end in self.ledger(), "the server stands still")

    def unplug(self):
        """Make all variables of Line Bad, as if the server had lost its PLC. Only open62541 can."""
        self.process.stdin.write(b"u")

    def ledger(self, what="tick"):
        """The time of each tick or round so far, by its number, in nanoseconds of the server's clock."""
        found = re.findall(rf"(?m)^{what} (\d+) (\d+)\n", self.log.read_text())
        return {int(number): int(ms) * 10**6 for number, ms in found}


class Collection:
    """What gateways collect from `server` under one name, which is also that of the table. `keys` go into its section.

    The servers report every change if `every` is 0, so the ledger holds on a busy machine too.
    """

    def __init__(self, site, server, name, **keys):
        self.site, self.server, self.name, self.folder = site, server, name, server.folder.parent
        (self.folder / "password").write_text("example\n")
        self.section = {"name": name, "table": name, "url": server.url, "server_sha256": server.sha256,
                        "user": "historian", "password_file": "password", "paths": ["Plant/Line/#"], "every": "0s",
                        **keys}
        self.identity = self.folder / "opcua.der"
        self.since = 0  # A server that restarts counts from 0 again. Rows before this time are of the earlier one.
        self.sha256 = must(self.gateway().run("identity")).split("sha256 ")[1].split()[0]

    def gateway(self, name="gateway", **keys):
        """A gateway that has not started yet. A key that is None is left out."""
        section = {key: value for key, value in (self.section | keys).items() if value is not None}
        return Gateway(self.folder / f"{name}.yaml", {"site": {"nodes": self.site.natives()}, "opcua": [section]},
                       self.site.bin)

    def query(self, table, *options):
        """Rows, with their times in nanoseconds. There are none while the site cannot respond."""
        result = self.site.run("query", "--table", table, "--where", f"server={self.name}", "--json", *options)
        rows = json.loads(result.stdout) if result.returncode == 0 else []
        return [row | {"time": nanoseconds(row["time"])} for row in rows]

    def rows(self, path=None):
        return self.query(self.name, *(["--where", f"path=Plant/{path}"] if path else []))

    def status(self):
        return max(self.query("opcua_servers"), key=lambda row: row["time"], default={})

    def wait_state(self, state):
        return wait_until(lambda: (status := self.status()).get("state") == state and status, self.status, pause_max=1)

    def wait_constants(self):
        """The latest fields of each series of CONSTANTS, as soon as all have some."""
        def found():
            return {row["path"].removeprefix("Plant/"): {key: value for key, value in row.items() if value is not None
                                                         and key.startswith(("value", "quality"))}
                    for row in self.rows()}

        wait_until(lambda: len(found()) >= len(CONSTANTS), found, pause_max=1)
        return found()

    def ticks(self):
        return [(row.get("value"), row["time"]) for row in self.rows("Line/Tick") if row["time"] >= self.since]

    def wait_next_tick(self):
        """Wait until a tick that has not happened yet is stored, and return its number."""
        number = max(self.server.ledger()) + 1
        due = wait_until(lambda: self.server.ledger().get(number), "the server stands still") - self.offset()
        stored = wait_until(lambda: [value for value, at in self.ticks() if at >= due and value is not None],
                            self.status, pause_max=0.5)
        return int(stored[0])

    def offset(self):
        return self.server.options.get("clock", 0) * 10**9

    def faults(self, first, last):
        """The ticks from `first` to `last` that are not stored, and the rows of that period that are not ticks."""
        ledger = {(number, at - self.offset()) for number, at in self.server.ledger().items()
                  if first <= number <= last}
        begin, end = min(ledger)[1], max(ledger)[1]
        stored = {(value, at) for value, at in self.ticks() if begin <= at <= end or value in range(first, last + 1)}
        return {"lost": sorted(number for number, _ in ledger - stored), "invented": list(stored - ledger)}

    def wait_exact(self, first):
        """Wait until each tick from `first` until now is stored once, with its time. Return how many that are."""
        last = self.wait_next_tick()
        wait_until(lambda: not any(self.faults(first, last).values()), lambda: self.faults(first, last), pause_max=1)
        return last - first + 1

    def wait_round(self):
        """Wait until all sensors have a row of a round that has not begun yet, or of a later one. Return its number."""
        number = max(self.server.ledger("round")) + 1
        due = wait_until(lambda: self.server.ledger("round").get(number), "the server stands still")
        wait_until(lambda: len({row["path"] for row in self.query(self.name, "--from", due)})
                   == self.server.options["sensors"], self.status, pause_max=2)
        return number

    def sensor_faults(self, first, last):
        """Like faults(), for the rounds of all sensors, but as counts."""
        times = self.server.ledger("round")
        ledger = {(f"Plant/Press{at // 100}/Sensor{at % 100}", number + at, times[number])
                  for number in range(first, last + 1) for at in range(self.server.options["sensors"])}
        stored = {(row["path"], row.get("value"), row["time"])
                  for row in self.query(self.name, "--from", times[first], "--to", times[last] + 1)}
        return {"lost": len(ledger - stored), "invented": len(stored - ledger)}


@functools.lru_cache
def nanoseconds(text):
    whole, _, fraction = text.removesuffix("Z").partition(".")
    return calendar.timegm(time.strptime(whole, "%Y-%m-%dT%H:%M:%S")) * 10**9 + int(fraction.ljust(9, "0"))
