"""A database of a site, and the credentials for it."""
import dataclasses
import hashlib
import json
import math
import os
import re
import urllib.parse
from typing import Any

from postgresql import UNTRUSTED, Failure, Server, attempt, literal

VARIABLES = ("MILLRACE_NODE", "MILLRACE_TLS_CA", "MILLRACE_TLS_CERT", "MILLRACE_TLS_KEY", "MILLRACE_TOKEN")


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:16]


@dataclasses.dataclass(frozen=True)
class Connection:
    """An empty string means that there is no such value."""
    program: str  # The path of `millrace`.
    database: str
    timeout_ms: int
    nodes: str
    tls_ca: str
    tls_cert: str
    tls_key: str
    token: str = dataclasses.field(repr=False)

    @classmethod
    def take(cls, program: str, database: str, timeout_ms: int) -> "Connection":
        """Move the connection out of the environment, so that psql and the server do not inherit it."""
        nodes, ca, cert, key, token = (os.environ.pop(name) for name in VARIABLES)
        ca, cert, key = (path and os.path.abspath(path) for path in (ca, cert, key))
        return cls(program, database, timeout_ms, nodes, ca, cert, key, token)

    @property
    def is_socket(self) -> bool:
        return self.nodes.startswith("/")

    @property
    def timeout(self) -> str:
        return f"{math.ceil(self.timeout_ms / 1000)}s" if self.timeout_ms else ""

    @property
    def name(self) -> str:
        """The database's name in PostgreSQL. It is safe in a path, and short enough to be part of other names."""
        if re.fullmatch(r"(?!pg_|pg$|postgres$|template[01]$)\w[\w.-]{0,47}", self.database, re.ASCII):
            return self.database
        return f"db_{re.sub(r'[^A-Za-z0-9]', '_', self.database)[:28]}_{digest(os.fsencode(self.database))}"

    def command(self, *arguments: str) -> str:
        """Run `millrace`, and return its output. A failure keeps the exit code."""
        values = (self.nodes, self.tls_ca, self.tls_cert, self.tls_key, self.token)
        done = attempt(self.program, *arguments,
                       env={**os.environ, "MILLRACE_CONFIG": "", **dict(zip(VARIABLES, values))})
        # `status` also fails while a node is down, but then still prints its report.
        if done.returncode != 0 and not (arguments[0] == "status" and done.stdout):
            message = re.sub(r"^millrace \w+: |\n?see millrace \w+ --help$", "", done.stderr.strip())
            if "authentication required" in message:
                message += "\nOn a node, run this with sudo. Otherwise, set $MILLRACE_TOKEN to a token of the site."
            elif UNTRUSTED in message:  # The node was found, so advice on naming nodes would mislead.
                message = message.partition("\n")[0] + (
                    "\nIf the site's CA has changed, pass the present one (millrace ca show) as --tls-ca.")
            raise Failure(message, done.returncode if done.returncode > 0 else 1)
        return done.stdout

    def report(self, *arguments: str) -> Any:
        return json.loads(self.command(*arguments, "--json"))

    def query(self, statement: str) -> Any:
        timeout = ("--timeout", self.timeout) if self.timeout else ()
        return json.loads(self.command("query", "--db", self.database, "--format", "json", *timeout, statement))

    def check(self) -> None:
        """A mistyped name would otherwise leave an empty database in PostgreSQL."""
        # A reader of only some databases may not run `db list`.
        names = sorted(row["name"] for row in self.query("SHOW DATABASES"))
        if self.database.partition("/")[0] not in names:
            raise Failure(f'the site has no database "{self.database}" that you may read; '
                          + (f"choose one with --db: {', '.join(names[:20])}" if names else "write some rows first"))
        if "/" in self.database:
            self.query("SHOW RETENTION POLICIES")  # It fails if the policy does not exist.

    def attach(self, server: Server) -> None:
        """Make the database `name` of the server read through this connection, and refresh its tables."""
        text, token = self.nodes, ""
        if not self.is_socket:
            parameters = {"tls-ca": self.tls_ca, "tls-cert": self.tls_cert, "tls-key": self.tls_key,
                          "timeout": self.timeout}
            query = "&".join(f"{name}={urllib.parse.quote(os.fsencode(str(value)))}"
                             for name, value in parameters.items() if value)
            text, token = f"millrace://{self.nodes}{query and '?'}{query}", self.token
        server.sql(self.name, f"CALL millrace.attach({literal(text)}, {literal(self.database)}, 'public', "
                   f"{literal(token) if token else 'NULL'})", secret=token)
