"""Two OPC UA servers with the same variables, for millrace-gateway to collect from.

They share no code: tests/support/opcua_server.c uses open62541, and tests/opcua/server.js uses node-opcua. Each takes
a port and options as NAME=NUMBER, and reads its certificate from the current folder:

    open=1       also offer an endpoint without security, and anonymous sessions; the user is historian:example
    history=1    keep the history of Tick
    sensors=N    add this many sensors
    shift=N      move the index of the plant's namespace, and all numeric IDs, by N
    clock=N      set the clock N seconds ahead

Below Objects/Plant they have:

    Types/, Shapes/, Quality/    constants of every built-in type; arrays and structures; qualities
    Line/Tick                    counts four times a second
    Line/Setpoint, Line/Spare    constants; the first was set an hour ago, and an `r` on stdin removes the second
    PressN/SensorM               100 for each press; each second, sensor number 100 N + M becomes that plus the round

A request may have 50 nodes to browse, 100 to read or 500 to monitor, and a subscription 1,000 items. A server prints
`ready`, and each tick and round with its number and its time in milliseconds. It exits when its stdin is closed.
"""
import hashlib
import pathlib
import re
import subprocess

from .ports import release_ports, reserve_ports
from .programs import BIN, ROOT, cannot_run, output_of, spawn
from .waiting import wait_until

NODE_MODULES = ROOT / "build/node-opcua/node_modules"
COMMANDS = {"open62541": [BIN / "opcua_server"], "node-opcua": ["node", ROOT / "tests/opcua/server.js"]}


class Server:
    """A context manager for one of COMMANDS. It trusts every client, or only the certificate in the file `trusts`."""

    def __init__(self, folder, kind="open62541", trusts=None, **options):
        if kind == "node-opcua" and not NODE_MODULES.exists():
            cannot_run("it needs node-opcua: run tests/support/install_deps.sh node-opcua")
        self.folder, self.kind, self.options = pathlib.Path(folder), kind, options
        self.folder.mkdir()
        self.log = self.folder / "server.log"
        self.make_certificate()
        if trusts:
            self.trust(trusts)
        self.port = reserve_ports(1)
        self.url = f"opc.tcp://127.0.0.1:{self.port}"
        self.process = None

    def __enter__(self):
        return self.start()

    def __exit__(self, failure, *_):
        self.kill()
        release_ports(self.port)
        if failure:
            print(f"--- {self.log}\n" + re.sub(r"(?m)^(tick|round) .*\n", "", self.log.read_text())[-2000:])

    def make_certificate(self):
        def openssl(*arguments):
            output_of("openssl", *arguments, cwd=self.folder)

        openssl("req", "-x509", "-newkey", "rsa:2048", "-noenc", "-days", 3650, "-subj", "/CN=plc",
                "-addext", "subjectAltName=URI:urn:example:plc,IP:127.0.0.1",
                "-addext", "keyUsage=digitalSignature,nonRepudiation,keyEncipherment,dataEncipherment,keyCertSign",
                "-addext", "extendedKeyUsage=serverAuth,clientAuth", "-keyout", "server.key", "-out", "server.pem")
        openssl("x509", "-in", "server.pem", "-outform", "DER", "-out", "server.der")
        openssl("pkey", "-in", "server.key", "-outform", "DER", "-out", "server.key.der")
        self.sha256 = hashlib.sha256((self.folder / "server.der").read_bytes()).hexdigest()

    def trust(self, certificate):
        """From the next start on, trust only this file of DER."""
        (self.folder / "trusted.der").write_bytes(pathlib.Path(certificate).read_bytes())

    def start(self, **options):
        """Start with a new ledger, and with these options changed."""
        self.options |= options
        with open(self.log, "wb") as log:
            self.process = spawn(*COMMANDS[self.kind], self.port, *(f"{k}={int(v)}" for k, v in self.options.items()),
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

    def ledger(self, what="tick"):
        """The time of each tick or round so far, by its number, in nanoseconds of the server's clock."""
        found = re.findall(rf"(?m)^{what} (\d+) (\d+)\n", self.log.read_text())
        return {int(number): int(ms) * 10**6 for number, ms in found}
