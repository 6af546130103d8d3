"""The requests of sections/latency.py, and their passage in the benchmark page."""
from typing import NamedTuple

from report_text import Block, Passage, Table, caption, number

LATENCY = "latency"
PLAIN, TLS = "plain", "tls"


class Request(NamedTuple):
    title: str
    kind: str  # As in sections/latency.c.
    nodes: int = 1
    floor: tuple[str, ...] = ()  # The requests whose medians add up to the least that this one can take.


READ, WRITE, REPLICATED_WRITE = ("echo",), ("echo", "sync"), ("echo", "echo", "sync")
REQUESTS = {
    "echo": Request("A TCP echo of 128 bytes", "echo"),
    "sync": Request("A write of 4 KiB and its `fdatasync()`", "sync"),
    "library-query": Request("The latest value by `millrace_query()`", "library-query", 1, READ),
    "library-influxql": Request("The same by `millrace_influxql()`", "library-influxql", 1, READ),
    "http-last": Request("The same over HTTP, by `last()`", "http-last", 1, READ),
    "http-limit": Request("The same by `ORDER BY time DESC LIMIT 1`", "http-limit", 1, READ),
    "http-selector": Request("The same by a PromQL selector", "http-selector", 1, READ),
    "http-write": Request("A row over HTTP, to one node", "http-write", 1, WRITE),
    "library-write": Request("The same by `millrace_messages_write()`", "library-write", 1, WRITE),
    "http-write-3": Request("A row over HTTP, to three nodes", "http-write", 3, REPLICATED_WRITE),
    "library-write-3": Request("The same by `millrace_messages_write()`", "library-write", 3, REPLICATED_WRITE),
}


class Latency(Passage):
    """`figures` has the percentiles of each request, for PLAIN and for TLS."""

    def cells(self, name: str, security: str) -> list[str]:
        found = self.figures[security]
        floor = sum(found[part]["p50_us"] for part in REQUESTS[name].floor)
        return [f"{number(found[name]['p50_us'])} µs", f"{number(found[name]['p99_us'])} µs",
                f"{found[name]['p50_us'] / floor:.1f}" if floor else ""]

    def table(self) -> Table:
        return [["Request", "P50", "P99", "P50 / floor", "P50 with TLS", "P99 with TLS", "P50 / floor"],
                *([request.title, *self.cells(name, PLAIN), *self.cells(name, TLS)]
                  for name, request in REQUESTS.items())]

    def section(self) -> list[Block]:
        return [
            "## Small requests",
            """A C program sends one request at a time to an otherwise idle site, on loopback. The kinds of requests
            take turns, each time on a new connection whose first 20 requests are not timed. By then, one for HTTP has
            [moved to the worker of the shards](../adr/query-execution.md#small-queries-stay-on-the-worker). A read
            asks one node for one of 1,000 series. A write goes to the leader, and returns once the row is durable.""",
            self.table(), caption(self.setup),
            """The first two rows involve no database, and never use TLS. The *floor* of a read is one echo. That of a
            write is an echo and a sync, and a second echo for the followers, although three nodes share one disk
            here. The sites with TLS also check a token."""]
