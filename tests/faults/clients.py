"""The load on a site: on each host with data, one client that posts rows and one that queries.

A client uses only the node on its own host, so a sick host keeps its load. It waits for each response, as an agent
does, and does not repeat a request that has failed.
"""
import contextlib
import json
import socket
import statistics
import threading
import time
import urllib.parse
from typing import BinaryIO, Callable, Iterator, NamedTuple, Optional

from harness import TIMEOUT, wait_success, wait_until

from .sites import HTTP_PORT, Node, Site

POSTS_PER_S, QUERIES_PER_S = 20, 5
ROWS = 20  # Of a post. Each is in a series of its own, so that a post needs all shards.
LARGE_ROWS = 200  # Of one post in each second, which takes several packets between the nodes.
NEW_FIELD_S = 5  # A new field needs the meta leader too.
RECONNECT_S = 5  # Of the client that queries, if it reconnects at all.
PATIENCE_S = 15  # More than the 10 s after which a node fails a write.
PAUSE_S = 0.25  # A longer wait for a success is a pause.
WRITE = "/write?db=plant&precision=ms"


def split_header(line: bytes) -> tuple[bytes, bytes]:
    name, value = line.lower().split(b":", 1)
    return name, value.strip()


class Connection:
    """HTTP with keep-alive. With http.client, the clients would take more CPU time than the nodes."""

    def __init__(self, node: Node, timeout: float) -> None:
        self.node, self.timeout = node, timeout
        self.open: Optional[tuple[socket.socket, BinaryIO]] = None

    def close(self) -> None:
        if self.open:
            link, reader = self.open
            reader.close()
            link.close()
        self.open = None

    def connect(self) -> tuple[socket.socket, BinaryIO]:
        address, tls = self.node.host.address, self.node.site.tls
        with self.node.host.entered():
            link = socket.create_connection((address, HTTP_PORT), self.timeout)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            link = tls.wrap_socket(link, server_hostname=address)
        return link, link.makefile("rb")

    def exchange(self, path: str, body: str) -> tuple[int, str]:
        link, reader = self.open = self.open or self.connect()
        token = self.node.site.token and f"Authorization: Bearer {self.node.site.token}\r\n"
        link.sendall(f"POST {path} HTTP/1.1\r\nHost: {self.node.host.address}\r\n{token}"
                     f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        code = int(reader.readline()[9:12])
        headers = dict(map(split_header, iter(reader.readline, b"\r\n")))
        parts = [reader.read(int(headers.get(b"content-length", 0)))]
        while b"transfer-encoding" in headers:
            parts.append(reader.read(int(reader.readline(), 16) + 2)[:-2])
            if not parts[-1]:
                break
        if headers.get(b"connection") == b"close":
            self.close()
        return code, b"".join(parts).decode()

    def post(self, path: str, body: str = "") -> tuple[int, str]:
        """The status code and the body of the response, or 0 and the reason why there is none."""
        try:
            return self.exchange(path, body)
        except (OSError, ValueError) as error:
            self.close()
            return 0, repr(error) if isinstance(error, OSError) else "the connection was closed"

    def write(self, lines: str) -> str:
        """Returns the error, which is empty if the rows are acknowledged."""
        code, text = self.post(WRITE, lines)
        return "" if code == 204 else f"{code} {text}"

    def query(self, statement: str) -> tuple[str, str]:
        """Returns the error, which is empty after a success, and the response."""
        code, text = self.post("/query?db=plant&epoch=ms&q=" + urllib.parse.quote(statement))
        return "" if code == 200 and '"error"' not in text else f"{code} {text}", text


def insist(request: Callable[[], str]) -> None:
    """Repeat a request until it returns no error."""
    errors = []

    def succeeds() -> bool:
        errors.append(request())
        return not errors[-1]

    wait_until(succeeds, lambda: errors[-1])


class Request(NamedTuple):
    start: float
    end: float
    error: str


class Service(NamedTuple):
    """What one client got during some time."""
    paused: float  # The share of that time.
    median_ms: float
    longest_s: float  # The longest wait for a success.

    def goes_on(self) -> bool:
        return self.paused < 1 / 20 and self.median_ms < 100


class Client(threading.Thread):
    """Calls `request` at a fixed rate, with the number of the call. It does not catch up after a delay."""

    def __init__(self, name: str, rate: int, request: Callable[[int], str]) -> None:
        super().__init__(name=name, daemon=True)
        self.interval, self.request = 1 / rate, request
        self.requests: list[Request] = []
        self.is_stopping = False
        self.start()

    def run(self) -> None:
        while not self.is_stopping:
            start = time.monotonic()
            error = self.request(len(self.requests))
            self.requests.append(Request(start, time.monotonic(), error))
            time.sleep(max(0, start + self.interval - time.monotonic()))

    def waits(self) -> Iterator[tuple[float, float]]:
        """Each wait for a success. It begins with a request, and includes the requests that fail."""
        since = None
        for request in self.requests:
            since = since or request.start
            if not request.error:
                yield since, request.end
                since = None
        if since:
            yield since, self.requests[-1].end

    def service(self, start: float, end: float) -> Service:
        """Call it after the client has stopped, so that no request is missing."""
        waits = [(since, until) for since, until in self.waits() if until > start and since < end]
        paused = sum(min(until, end) - max(since, start) for since, until in waits if until - since > PAUSE_S)
        lengths = [until - since for since, until in waits] or [end - start]
        return Service(paused / (end - start), statistics.median(lengths) * 1000, max(lengths))


class Load:
    """The clients of one node, and the ledger of its acknowledged posts."""

    def __init__(self, node: Node, large_query: str = "", reconnects: bool = False) -> None:
        self.node, self.large_query, self.reconnects = node, large_query, reconnects
        self.first_ms = int(time.time() * 1000)
        self.posts, self.queries = Connection(node, PATIENCE_S), Connection(node, PATIENCE_S)
        insist(lambda: self.posts.write("start v=1 1"))  # This creates the database.
        self.writer = Client(f"posts to node {node.number}", POSTS_PER_S, self.post)
        self.reader = Client(f"queries to node {node.number}", QUERIES_PER_S, self.query)

    def rows(self, number: int) -> list[tuple[int, int, int]]:
        """The time, the series and the value of each row of a post."""
        count = LARGE_ROWS if number % POSTS_PER_S == POSTS_PER_S - 1 else ROWS
        return [(self.first_ms + number * 1000 // POSTS_PER_S + row // ROWS, row % ROWS, number * LARGE_ROWS + row)
                for row in range(count)]

    def post(self, number: int) -> str:
        lines = [f"load{self.node.number},id={series} v={value} {ms}" for ms, series, value in self.rows(number)]
        if number % (NEW_FIELD_S * POSTS_PER_S) == 0:
            lines.append(f"fields{self.node.number} new{number}=1 {self.first_ms}")
        return self.posts.write("\n".join(lines))

    def query(self, number: int) -> str:
        if self.reconnects and number % (RECONNECT_S * QUERIES_PER_S) == 0:
            self.queries.close()
        is_large = self.large_query and number % QUERIES_PER_S == 0
        return self.queries.query(self.large_query if is_large else f"SELECT last(v) FROM load{self.node.number}")[0]

    def missing(self, node: Node) -> int:
        """How many of the acknowledged rows a query through `node` lacks, or returns with another value."""
        def read() -> str:
            error, responses[0] = connection.query(f"SELECT id, v FROM load{self.node.number}")
            return error

        responses = [""]
        with contextlib.closing(Connection(node, TIMEOUT)) as connection:
            insist(read)
        stored = {(ms, int(series), value) for each in json.loads(responses[0])["results"][0].get("series", [])
                  for ms, series, value in each["values"]}
        acknowledged = [row for number, request in enumerate(self.writer.requests) if not request.error
                        for row in self.rows(number)]
        assert acknowledged, f"node {self.node.number} has acknowledged nothing"
        return sum(row not in stored for row in acknowledged)


def stop(loads: list[Load]) -> None:
    clients = [client for load in loads for client in (load.writer, load.reader)]
    for client in clients:
        assert client.is_alive(), f"the client that sends {client.name} has failed"
        client.is_stopping = True
    for client in clients:
        client.join()


def store_history(site: Site) -> str:
    """Seal so many values that a leader delegates their scan, and return a query that reads them from the disks."""
    node, fields = site.nodes[0], range(10)
    now_ms = int(time.time() * 1000)
    with contextlib.closing(Connection(node, TIMEOUT)) as connection:
        for series in range(200):
            rows = (f"history,id={series} " + ",".join(f"v{field}={row % 97}" for field in fields) + f" {now_ms - row}"
                    for row in range(800))
            lines = "\n".join([*rows, "scratch,id=a v=1"])
            insist(lambda: connection.write(lines))
    # A delete seals all shards, even if it removes nothing.
    wait_success(lambda: node.run("delete", "--db", "plant", "--table", "scratch", "--where", "id=none", "--yes"))
    wait_until(lambda: all(shard["segments"] for each in node.status().get("nodes", [{"shards": []}])
                           for shard in each["shards"] if shard["rows"]), "the shards do not seal", pause_max=0.5)
    return "SELECT count(*) FROM history WHERE v0 > 0"
