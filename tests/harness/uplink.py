"""Sites, a center, and the gateways between them.

    center = Center(make_cluster(shards=7), tls=True)            # starts it, with the database "fleet"
    site = Site(make_cluster(shards=4), center, "ship-7")        # starts it, with "plant", a role and a token
    with Link(center.ports()) as link, site.gateway(to=link.address, every="1s"):
        site.write("pump,host=a v=1 1000000000")
        site.wait_equal()

A gateway's keywords are keys of its uplink, which is named "hq". The center gives each row of a site the tag
site=NAME. Commands go through admin sockets, so they need no credentials.
"""
import json
import re
import urllib.parse

from .modbus import Gateway
from .programs import must, wait_success
from .tls import Pki, configure, settings, uri
from .waiting import COMMAND_PAUSE, wait_until

NAME = "hq"


class End:
    """A cluster, and the database that uplinks read or write there."""

    def __init__(self, cluster, database):
        self.cluster, self.database = cluster, database

    def start(self, *options):
        if not any(node.is_up() for node in self.cluster.nodes):
            self.cluster.start()
        wait_until(lambda: (result := self.run("db", "create", self.database, *options)).returncode == 0
                   or "exists" in result.stderr, "the database is not created")

    def run(self, *arguments, **options):
        """A `millrace` command, through the first node that runs."""
        return next(node for node in self.cluster.nodes if node.is_up()).run(*arguments, **options)

    def admin(self, *arguments, **options):
        """The output of a command that is safe to repeat. It is retried through elections."""
        return wait_success(lambda: self.run(*arguments, **options))

    def write(self, lines, database=None):
        self.admin("write", "-", "--precision", "ns", "--db", database or self.database, data=lines)

    def export(self, *options, database=None):
        """Sorted lines of line protocol; none for a table that does not exist yet."""
        results = []

        def responds():
            results.append(self.run("export", "--db", database or f"{self.database}/autogen", "--consistency",
                                    "linearizable", *options))
            return results[-1].returncode == 0 or "has no table" in results[-1].stderr

        wait_until(responds, lambda: results[-1], pause_max=COMMAND_PAUSE)
        return sorted(results[-1].stdout.splitlines())


class Center(End):
    """With tls=True, the cluster must not run yet. It then demands TLS and authentication."""

    def __init__(self, cluster, tls=False, database="fleet", retention=None):
        super().__init__(cluster, database)
        self.pki = Pki(cluster.dir / "pki") if tls else None
        if self.pki:
            self.pki.leaf("admin", uri("client/admin"))
            for node in cluster.nodes:
                self.secure(node)
        self.start(*(["--retention", retention] if retention else []))
        if self.pki:
            self.admin("role", "set", "admin", "admin")  # For Node.status().

    def secure(self, node):
        """Give a node its certificate and settings, before it starts."""
        self.pki.node(node.number)
        configure(node, "access: {required: true}\n" + settings(self.pki, node, "demand"))
        node.context = self.pki.context("admin")

    def ports(self):
        return [node.native for node in self.cluster.nodes]

    def sources(self):
        return json.loads(self.run("uplink", "status", "--json").stdout).get("sources", [])

    def admit(self, name, token_file):
        """Create a client that is bound to site=NAME. Returns the keys of an uplink that uses it."""
        self.admin("role", "set", name, "writer", "--db", self.database, "--tag", f"site={name}")
        token_file.write_text(self.admin("token", "add", name))
        keys = {"to": self.cluster.natives(), "into": self.database, "token_file": str(token_file)}
        return {**keys, "tls_ca": str(self.pki.path("ca.crt"))} if self.pki else keys

    def rows_of(self, name, *options, database=None):
        """What a site has sent, as that site exports it: without its tag, and with its own tags named as there."""
        def as_at_site(line):
            key, rest = re.split(r"(?<!\\) ", line, maxsplit=1)
            return re.sub(r",(site_*)_=", r",\1=", re.sub(rf",site={re.escape(name)}(?=,|$)", "", key)) + " " + rest

        return sorted(map(as_at_site, self.export("--where", f"site={name}", *options, database=database)))


class Site(End):
    def __init__(self, cluster, center, name="ship-7", database="plant", retention=None):
        super().__init__(cluster, database)
        self.center, self.name = center, name
        self.start(*(["--retention", retention] if retention else []))
        self.keys = {"name": NAME, "database": database, "every": "200ms",
                     **center.admit(name, cluster.dir / f"{name}.token")}

    def gateway(self, number=1, more=(), **keys):
        """A gateway that is not started yet. A key with the value None is left out. `more` has the keys of further
        uplinks."""
        uplinks = [{key: value for key, value in {**self.keys, **each}.items() if value is not None}
                   for each in (keys, *more)]
        return Gateway(self.cluster.dir / f"gateway-{self.name}-{number}.yaml",
                       {"site": {"nodes": self.cluster.natives()}, "uplinks": uplinks}, self.cluster.bin)

    def status(self, name=NAME):
        """The uplink's member of `millrace uplink status --json`; {} while the site does not know or tell it."""
        output = self.run("uplink", "status", name, "--json").stdout
        return next((uplink for uplink in (json.loads(output)["uplinks"] if output else [])
                     if uplink["database"].split("/")[0] == self.database), {})

    def wait_status(self, condition, name=NAME):
        """Wait until a predicate on the status is true, and return that status."""
        return wait_until(lambda: (status := self.status(name)) and condition(status) and status,
                          lambda: self.status(name), pause_max=COMMAND_PAUSE)

    def wait_sent(self, name=NAME):
        """Wait until the marks have no backlog and no deletes. It costs far less than wait_equal()."""
        return self.wait_status(lambda status: not (status["backlog_rows"] or status["deletes_waiting"]
                                                    or status["shards_missing"]), name)

    def difference(self, *options):
        """The lines that only the site has, and those that only the center has. Options are those of export."""
        here, there = set(self.export(*options)), set(self.center.rows_of(self.name, *options))
        return sorted(here - there), sorted(there - here)

    def wait_equal(self, *options):
        """Wait until the sorted exports of both ends are equal."""
        def describe():
            lacking, surplus = self.difference(*options)
            return (f"the center lacks {len(lacking)} rows, such as {lacking[:3]}, and has {len(surplus)} others, "
                    f"such as {surplus[:3]}; {self.status()}")

        wait_until(lambda: self.difference(*options) == ([], []), describe, pause_max=COMMAND_PAUSE)

    def delete(self, *options):
        must(self.run("delete", "--db", self.database, "--yes", *options))


def watermarks(center):
    """The rows of SHOW WATERMARKS by their tags, with times in nanoseconds; {} while the center does not respond."""
    node = next(node for node in center.cluster.nodes if node.is_up())
    status, body = node.post("/query?" + urllib.parse.urlencode({"epoch": "ns", "q": "SHOW WATERMARKS"}), b"")
    series = json.loads(body)["results"][0]["series"][0] if status == 200 else {}
    return {row[2]: dict(zip(series["columns"], row)) for row in series.get("values", [])}


def wait_watermark(center, tags, at_least_ns):
    def reached():
        shown = watermarks(center).get(tags, {})
        return shown.get("state") != "estimated" and (shown.get("watermark") or 0) >= at_least_ns and shown["watermark"]

    return wait_until(reached, lambda: watermarks(center))
