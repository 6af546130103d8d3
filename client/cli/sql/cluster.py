"""Where the server for BI tools is, and whether it runs. Nothing here changes it."""
import os
import pathlib
import shlex

from postgresql import Failure, Server, attempt, run

CLUSTER = "millrace"
ETC = pathlib.Path("/etc/millrace-sql")
SOCKETS = "/var/run/postgresql"


def clusters() -> list[list[str]]:
    """The version, name, port and status of each cluster on this machine."""
    lines = run("pg_lsclusters", "--no-header").splitlines() if os.path.exists("/usr/bin/pg_lsclusters") else []
    return [line.split()[:4] for line in lines]


def find() -> Server | None:
    """pg_upgradecluster keeps the old cluster, so the newest is the one in use."""
    found = [(int(version), int(port)) for version, name, port, _ in clusters() if name == CLUSTER]
    return Server(max(found)[0], SOCKETS, max(found)[1]) if found else None


def existing() -> Server:
    if server := find():
        return server
    raise Failure("nothing is served on this machine; see millrace sql serve")


def unit_of(server: Server) -> str:
    return f"postgresql@{server.version}-{CLUSTER}.service"


def is_active(unit: str) -> bool:
    return attempt("systemctl", "is-active", unit).returncode == 0


def owner_command(server: Server, statement: str) -> str:
    """A command for the operator to copy."""
    return f"sudo -u postgres psql -p {server.port} -c {shlex.quote(statement)}"


def how_to_start() -> str:
    """Each served database has a password file, which bears its name unless Connection.name has changed that."""
    names = [path.stem for path in ETC.glob("*.password")]
    if len(names) == 1 and not names[0].startswith("db_"):
        return f"To start it again, repeat `sudo millrace sql serve --db {names[0]}`."
    return "To start it again, repeat `sudo millrace sql serve --db NAME` for any one of its databases."


def runs_with(server: Server, settings: dict[str, str]) -> bool:
    try:
        return server.sql("template1", "".join(f"SHOW {name};" for name in settings)).split("\n") == [
            *settings.values()]
    except Failure:
        return False


def port_in_use(data: pathlib.Path) -> int | None:
    """The port of the server that runs in this data directory. A crash leaves its lock file behind."""
    try:
        pid, _, _, port, *_ = (data / "postmaster.pid").read_bytes().splitlines()
        return int(port) if data.samefile(f"/proc/{int(pid)}/cwd") else None
    except (OSError, ValueError):
        return None


def running() -> Server:
    """pg_lsclusters takes as long as a whole refresh, so the usual data directory is tried first."""
    version = max((int(path.parts[-3]) for path in pathlib.Path("/etc/postgresql").glob(
        f"[0-9][0-9]/{CLUSTER}/postgresql.conf")), default=0)
    if port := port_in_use(pathlib.Path(f"/var/lib/postgresql/{version}/{CLUSTER}")):
        return Server(version, SOCKETS, port)
    server = existing()
    if not is_active(unit_of(server)) and not runs_with(server, {"port": str(server.port)}):
        raise Failure(f"the cluster {server.version}/{CLUSTER} is stopped. {how_to_start()}")
    return server
