"""One host with a site and a server for BI tools, as site.yml sets them up. The tests are its clients."""
import subprocess

import pytest

from fleet import Fleet, warnings
from harness import ROOT, run
from lab import Lab

HOST = "s5n1"
START = 1772323200  # 2026-03-01T00:00:00Z


class Served:
    """The table sensor has the devices d0 to d3, with a row each minute for a day. temp is the device's number plus
    the hour. The table asset, in PostgreSQL, gives the even ones to the vendor "even"."""

    def __init__(self, lab):
        self.lab, self.host, self.fleet = lab, HOST, Fleet(lab, lab.up([5], 1))
        self.fleet.sites["s5"].update(millrace_packages=str(ROOT / "build/bi"), millrace_sql_databases=["plant"])
        assert warnings(self.fleet.play("site")) == []
        self.address, self.port = lab.addresses()[HOST], 5433
        self.password = (self.fleet.pki / "site_s5/sql-plant.password").read_text().strip()
        self.certificate = str(self.fleet.pki / f"site_s5/sql-{HOST}.crt")
        self.write("".join(f"sensor,device=d{device} temp={device + minute // 60},rpm={minute}i {START + minute * 60}\n"
                           for device in range(4) for minute in range(1440)))
        self.as_owner("CREATE TABLE asset AS SELECT 'd' || n AS device, (ARRAY['even', 'odd'])[n % 2 + 1] AS vendor "
                      "FROM generate_series(0, 3) n")
        self.ssh("sudo millrace sql refresh")

    def attempt(self, command, data=""):
        return run("ssh", "-F", self.lab.folder / "ssh_config", HOST, command, data=data)

    def ssh(self, command, data=""):
        done = self.attempt(command, data)
        if done.returncode != 0:
            raise subprocess.SubprocessError(f"{command}: {done.stdout}{done.stderr}")
        return done.stdout

    def write(self, lines, database="plant"):
        self.ssh(f"sudo millrace write --node /run/millrace/admin.sock --db {database} --precision s", lines)

    def as_owner(self, sql):
        return self.ssh(f"cd / && sudo -u postgres psql -XqAt -v ON_ERROR_STOP=1 -p {self.port} plant", sql).strip()

    def settings(self, **other):
        """In libpq's words."""
        return dict(host=self.address, port=self.port, dbname="plant", user="plant_reader", password=self.password,
                    sslmode="verify-full", sslrootcert=self.certificate) | other

    def psql(self, sql, **other):
        words = " ".join(f"{name}={value}" for name, value in self.settings(**other).items())
        return run("psql", "-XqAtw", "-v", "ON_ERROR_STOP=1", words, data=sql)


@pytest.fixture(scope="session")
def served():
    return Served(Lab())
