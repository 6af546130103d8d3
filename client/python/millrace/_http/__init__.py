"""The functions of the extension module, over HTTP and with the standard library alone (docs/adr/python.md).

    settings   the connection string, the environment and client.conf
    nodes      requests, their retries, and the check that a node has responded
    lines      rows as line protocol               items     a response in the binary format
    sender     the queue of rows, and its thread   promql    a response of PromQL
    writer     the types of fields                 result    the schema and the batches of a result
    arrow      the values of columns               query     queries and streams
    frames     the guards of a frame               blocks    rows as columns of bytes

Nothing here may need POSIX. The package serializes the calls on one client.
"""
import contextlib
import importlib.metadata
import sys
from collections.abc import Iterator
from typing import Any

from .._columns import Column
from .._errors import InvalidError
from . import arrow, frames, settings, stamps
from . import query as queries
from .nodes import Nodes
from .query import Live, Request
from .result import Stored
from .writer import Writer


class Client:
    def __init__(self, nodes: Nodes) -> None:
        self.nodes, self.writer = nodes, Writer(nodes.another())
        self.is_closed = self.is_busy = False

    @contextlib.contextmanager
    def call(self) -> Iterator[None]:
        if self.is_closed or self.is_busy:
            raise InvalidError("the client is closed" if self.is_closed else "the client is in a call, so a signal "
                               "handler or a stream that is being written cannot use it")
        try:
            self.is_busy = True
            yield
        finally:
            self.is_busy = False


def version() -> str:
    try:
        return importlib.metadata.version("millrace").partition("+")[0]  # Without the commit.
    except importlib.metadata.PackageNotFoundError:  # The folder was copied, not installed.
        return "unknown"


def reserve_time() -> int:
    return stamps.reserve(1)


def connect(address: str, database: str | None, /) -> Client:
    if sys.byteorder != "little":
        raise InvalidError("this package copies numbers as bytes, and so requires a little-endian machine")
    nodes = Nodes(settings.read(address, database))
    nodes.log_in()
    return Client(nodes)


def close(client: Client, /) -> None:
    with client.call():
        client.is_closed = True
        client.nodes.disconnect()
        client.writer.sender.close()


def flush(client: Client, timeout_ms: int, /) -> None:
    with client.call():
        client.writer.flush(timeout_ms / 1000)


def counts(client: Client, /) -> tuple[int, int, int]:
    with client.call():
        return client.writer.sender.counts()


def write(client: Client, table: str, tags: list[tuple[str, str]], fields: Any, time_ns: int, /) -> None:
    with client.call():
        client.writer.write(table, tags, fields, time_ns)


def write_lines(client: Client, lines: str | bytes, unit_ns: int, /) -> int:
    with client.call():
        return client.writer.write_lines(lines, unit_ns)


def write_stream(client: Client, target: Any, stream: Any, /) -> int:
    """`stream` is the capsule of an Arrow stream, or a result of this module."""
    is_own = isinstance(stream, (Stored, Live))
    with client.call(), contextlib.closing(arrow.of_result(stream) if is_own else arrow.of_stream(stream)) as source:
        return frames.write(client.nodes, client.writer, frames.Target(*target), source)


def write_columns(client: Client, target: Any, columns: list[Column], /) -> int:
    with client.call():
        return frames.write(client.nodes, client.writer, frames.Target(*target), arrow.of_columns(columns))


def query(client: Client, request: Any, /) -> list[tuple[Stored, str]]:
    with client.call():
        if queries.may_change(Request(*request)):
            client.writer.forget_types()
        return queries.run(client.nodes, Request(*request))


def open_stream(client: Client, request: Any, /) -> Live:
    """The stream takes over the client's connection."""
    return Live(client.nodes, Request(*request))


def read(live: Live, most: int, /) -> Stored:
    return live.read(most)


def close_stream(live: Live, /) -> None:
    live.close()


def warnings(live: Live, /) -> str:
    return live.warnings()


def schema(result: Stored | Live, /) -> list[tuple[str, str]]:
    return result.schema


def batches(stored: Stored, /) -> list[tuple[int, list[Any]]]:
    return stored.batches


def export(result: Stored | Live, /) -> object:
    return arrow.export(result)
