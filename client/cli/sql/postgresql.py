"""The versions of PostgreSQL in Debian's layout, and how to run their programs.

PostgreSQL refuses to run as root, so root runs its programs as the user `postgres`. SQL goes to psql's standard input,
since it can contain a token.
"""
import dataclasses
import os
import pathlib
import platform
import pwd
import subprocess
import sys
from typing import Any

TIMEOUT_S = 300  # For any one program. Crash recovery on an SD card is the slowest.
VERSIONS = {"bookworm": 15, "noble": 16, "trixie": 17, "resolute": 18}
UNTRUSTED = "TLS: its certificate"  # The library says this of a node that it cannot verify.

# A tree with the extension's files, which Debian's server can use without an installation. A build has one.
DESTDIR = pathlib.Path(os.environ.get("MILLRACE_SQL_DESTDIR")
                       or pathlib.Path(os.path.abspath(__file__)).parents[3] / "postgresql")

# pg_dump locks all views and foreign tables at once, and there can be 10,000 of each.
LOCKS_PER_TRANSACTION = 256

# A failed statement would be logged with its token. The timeout is for the owner's open transactions.
SESSION = "-c log_min_messages=panic -c log_min_error_statement=panic -c log_statement=none " \
    "-c log_min_duration_statement=-1 -c standard_conforming_strings=on -c client_min_messages=warning " \
    "-c lock_timeout=10s -c default_transaction_read_only=off -c search_path=public"


class Failure(Exception):
    """A message for the user, and the exit code."""

    def __init__(self, message: str, code: int = 1) -> None:
        super().__init__(message)
        self.code = code


def warn(message: str) -> None:
    print(f"millrace sql: warning: {message}", file=sys.stderr)


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def server_user() -> pwd.struct_passwd:
    """The account of the servers that root starts."""
    try:
        return pwd.getpwnam("postgres")
    except KeyError:
        raise Failure("there is no user postgres; run dpkg-reconfigure postgresql-common") from None


def as_server() -> dict[str, Any]:
    """The options of subprocess.run() that drop root's privileges."""
    if os.geteuid() != 0:
        return {}
    user = server_user()
    return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": os.getgrouplist(user.pw_name, user.pw_gid)}


def attempt(*command: object, data: str = "", variables: dict[str, str] | None = None,
            **options: Any) -> "subprocess.CompletedProcess[str]":
    """Run a program that neither the caller's PG* variables nor its working directory can affect."""
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8", **(variables or {})}
    options.setdefault("env", environment)
    try:
        return subprocess.run([str(word) for word in command], input=data, capture_output=True, encoding="utf-8",
                              errors="surrogateescape", timeout=TIMEOUT_S, check=False, cwd="/", **options)
    except subprocess.TimeoutExpired:
        raise Failure(f"{command[0]} did not finish within {TIMEOUT_S} s") from None


def run(*command: object, **options: Any) -> str:
    """The output of a program that has to succeed."""
    done = attempt(*command, **options)
    if done.returncode != 0:
        raise Failure(f"{os.path.basename(str(command[0]))} failed: {(done.stderr or done.stdout).strip()}")
    return done.stdout


def program(version: int, name: str) -> pathlib.Path:
    return pathlib.Path(f"/usr/lib/postgresql/{version}/bin/{name}")


def is_in_destdir(version: int) -> bool:
    return os.path.exists(DESTDIR / f"usr/lib/postgresql/{version}/lib/millrace.so")


def is_usable(version: int, installed_only: bool = False) -> bool:
    """Whether this major version has its server, psql and the extension."""
    return all(program(version, name).exists() for name in ("postgres", "psql")) and (
        os.path.exists(f"/usr/lib/postgresql/{version}/lib/millrace.so")
        or not installed_only and is_in_destdir(version))


def newest_version(installed_only: bool = False) -> int:
    present = sorted(int(path.parents[1].name)
                     for path in pathlib.Path("/usr/lib/postgresql").glob("[0-9][0-9]/bin/postgres"))
    if usable := [version for version in present if is_usable(version, installed_only)]:
        return usable[-1]
    wanted = VERSIONS.get(platform.freedesktop_os_release().get("VERSION_CODENAME", ""), "NN")
    raise Failure(f"this needs PostgreSQL and Millrace's extension for it. The package postgresql-{wanted}-millrace "
                  f"comes with Millrace's other packages, and depends on the rest:\n"
                  f"  sudo apt install ./postgresql-{wanted}-millrace_*.deb")


@dataclasses.dataclass
class Server:
    """A server on a Unix socket, on which this process is the superuser `postgres`."""
    version: int
    socket_folder: str
    port: int

    def variables(self, database: str) -> dict[str, str]:
        return {"PGHOST": self.socket_folder, "PGPORT": str(self.port), "PGUSER": "postgres", "PGDATABASE": database}

    def sql(self, database: str, script: str, secret: str = "") -> str:
        """Run statements until one fails, and return their rows. No warning or error shows `secret`."""
        done = attempt(program(self.version, "psql"), "-XqAtw", "-v", "ON_ERROR_STOP=1", "-v", "SHOW_CONTEXT=never",
                       data=script, variables={**self.variables(database), "PGOPTIONS": SESSION}, **as_server())
        messages = (done.stderr.replace(secret, "...") if secret else done.stderr).strip()
        if done.returncode != 0:
            raise Failure(messages.removeprefix("ERROR:  "))
        if messages:
            print(messages, file=sys.stderr)
        return done.stdout.strip()

    def create_database(self, name: str) -> bool:
        """Make sure that it exists, with the current version of the extension. Returns whether it is new."""
        is_new = not self.sql("template1", f"SELECT 1 FROM pg_database WHERE datname = {literal(name)}")
        if is_new:
            self.sql("template1", f"CREATE DATABASE {identifier(name)} TEMPLATE template0")
        self.sql(name, "CREATE EXTENSION IF NOT EXISTS millrace; ALTER EXTENSION millrace UPDATE")
        return is_new
