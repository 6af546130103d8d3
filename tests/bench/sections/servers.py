"""The servers of the benchmark page. Millrace always is a site from `millrace init`, with default settings."""
import contextlib
import http.client
import pathlib
import tempfile
import urllib.request
from collections.abc import Iterator
from typing import NamedTuple

from bench_ingest import Site
from harness import TIMEOUT, must
from harness.managed import strict_context
from queries.servers import SERVERS, Millrace, Server
from report_text import OWN


class Plan(NamedTuple):
    programs: pathlib.Path
    recordings: pathlib.Path | None
    seconds: int  # The least length of a timed run.
    warmup: int  # Seconds before each write load.
    scale: int  # That of queries/loads.py.


@contextlib.contextmanager
def managed_site(programs: pathlib.Path, nodes: int = 3) -> Iterator[Site]:
    with contextlib.ExitStack() as resources:
        site = Site(resources, programs, programs / "millraced", [], nodes)
        site.start_managed()
        try:
            yield site
        except Exception:
            print(*(node.tail() for node in site.cluster.nodes), sep="\n\n")
            raise


def get_from(site: Site, port: int, path: str, token: str) -> bytes:
    request = urllib.request.Request(f"https://127.0.0.1:{port}{path}", headers={"Authorization": f"Token {token}"})
    with urllib.request.urlopen(request, timeout=TIMEOUT, context=strict_context(site.ca.read_text())) as body:
        return bytes(body.read())


class ManagedNode(Millrace):
    """A site of one node, whose client verifies the certificate and sends a token."""

    def __enter__(self) -> Server:
        with contextlib.ExitStack() as resources:
            self.site = site = resources.enter_context(managed_site(self.programs, nodes=1))
            node = site.cluster.nodes[0]
            must(node.run("db", "create", "bench"))
            token = must(node.run("token", "add", "bench", "--role", "admin")).strip()
            self.credentials = {"Authorization": f"Token {token}"}
            self.process, self.port, self.context = node.process, node.http, strict_context(site.ca.read_text())
            (self.folder / "data").symlink_to(node.dir)
            self.connection = self.connect()
            self.resources = resources.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.resources.close()

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=600, context=self.context)


@contextlib.contextmanager
def new_server(name: str, programs: pathlib.Path) -> Iterator[Server]:
    """One node with an empty folder. It runs while the server itself is entered."""
    with tempfile.TemporaryDirectory(prefix="millrace-bench.") as folder:
        yield (ManagedNode if name == OWN else SERVERS[name])(programs, pathlib.Path(folder))
