"""InfluxQL and PromQL queries.

A result is handed out only once its response has ended properly, and a stream raises an error instead of ending early.
A query that only reads starts again on another node if its response breaks off. A stream does so until it has a
schema. A statement that may change data is sent at most once.
"""
import contextlib
import decimal
import math
import os
import re
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, TypeVar

from .._errors import InvalidError, NotFoundError, make
from . import items, promql
from .nodes import Failure, Nodes
from .result import Event, Reading, Rows, Stored

_T = TypeVar("_T")
_CHANGES = re.compile(r"(?<![a-z_])(alter|create|delete|drop|grant|into|kill|revoke|set)(?!\w)", re.IGNORECASE)
_GRACE_S = 2  # The node's own timeout has a better message, and comes first.
_BLIND_CELLS = 1 << 20  # The survey of a stream without a shape.


class Request(NamedTuple):
    text: str
    is_promql: bool = False
    start_ns: int = 0
    end_ns: int = 0
    step_ns: int = 0
    lookback_ms: int = 0
    params: str | None = None
    consistency: str | None = None
    timeout_ms: int = 0
    plain_tags: bool = False


def may_change(request: Request) -> bool:
    """A keyword inside a string counts too. That only costs the retry."""
    return not request.is_promql and bool(_CHANGES.search(request.text))


def quote(name: str) -> str:
    return '"' + name.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") + '"'


def _seconds(milliseconds: int) -> str:
    return f"{decimal.Decimal(f'{milliseconds}e-3'):f}"


def _form(request: Request) -> tuple[str, dict[str, str]]:
    if request.consistency not in (None, "leader", "linearizable", "any"):
        raise InvalidError(f"consistency must be leader, linearizable or any, not {request.consistency!r}")
    form = {"consistency": request.consistency or "leader"}
    if not request.is_promql:
        return "/query", form | {"q": request.text.strip() and request.text or ";", "params": request.params or ""}
    form |= {"query": request.text} | ({"lookback_delta": _seconds(request.lookback_ms)} if request.lookback_ms else {})
    start, end, step = (_seconds(ns // 10**6) for ns in (request.start_ns, request.end_ns, request.step_ns))
    if request.step_ns:
        return "/api/v1/query_range", form | {"start": start, "end": end, "step": step}
    return "/api/v1/query", form | {"time": end}


def _timeout_s(nodes: Nodes, request: Request) -> float:
    return request.timeout_ms / 1000 or nodes.settings.timeout_s + _GRACE_S


def _start(nodes: Nodes, request: Request) -> Iterator[Event]:
    path, form = _form(request)
    response = nodes.post(f"{path}?db={urllib.parse.quote(nodes.settings.database, safe='')}",
                          urllib.parse.urlencode(form).encode(),
                          {"Content-Type": "application/x-www-form-urlencoded",
                           "Accept": f"{items.TYPE}, application/json"}, _timeout_s(nodes, request))
    if response.status != 200:
        raise response.error(response.json())
    if request.is_promql:
        return promql.events(response)
    if response.type != items.TYPE:  # JSON has no types, and has null for an infinity.
        raise Failure(f"{response.node}: the response is {response.type}, not {items.TYPE}: let the proxy in between "
                      "pass on the headers Accept and Content-Type", is_lasting=True)
    return items.events(response)


def _retry(nodes: Nodes, request: Request, changes: bool, work: Callable[[], _T]) -> _T:
    if changes:  # The node may have closed an idle connection, which would look like a lost response.
        nodes.disconnect()
    try:
        return nodes.retry(work, time.monotonic() + (request.timeout_ms / 1000 or nodes.settings.timeout_s),
                           lambda failure: not failure.was_sent or not (changes or failure.is_timeout))
    except Failure as failure:
        if changes and failure.was_sent:
            raise make("timeout", f"the statement may or may not have run: {failure}") from None
        raise failure.error() from None


def first_columns(nodes: Nodes, text: str) -> list[tuple[Any, ...]]:
    """The rows of a short query of the package itself, cut to two columns. A missing database has none."""
    def work() -> list[tuple[Any, ...]]:
        return [row for event in _start(nodes, request) if isinstance(event, Rows)
                for row in zip(*(cells.values for cells in event.columns[:2]))]

    request = Request(text)
    try:
        return _retry(nodes, request, False, work)
    except NotFoundError:
        return []


def _no_statement() -> InvalidError:
    return InvalidError("the query contains no statement: try 'SHOW MEASUREMENTS'")


def run(nodes: Nodes, request: Request) -> list[tuple[Stored, str]]:
    """Each result, and its warnings."""
    def work() -> list[tuple[Stored, str]]:
        events, results = _start(nodes, request), []
        for first in events:
            reading = Reading(first, events, request.plain_tags, math.inf)
            results.append((reading.read(math.inf), "\n".join(reading.warnings)))
        if not results:
            raise _no_statement()
        return results

    return _retry(nodes, request, may_change(request), work)


class Live:
    """A result that is read once, by one thread at a time, over a connection of its own."""

    def __init__(self, nodes: Nodes, request: Request) -> None:
        def work() -> tuple[Iterator[Event], Reading]:
            events = _start(nodes, request)
            if (first := next(events, None)) is None:
                raise _no_statement()
            return events, Reading(first, events, request.plain_tags, _BLIND_CELLS)

        self._nodes, self._process, self._lock = nodes, os.getpid(), threading.Lock()
        self._events, self._reading = _retry(nodes, request, may_change(request), work)
        self._error: Exception | None = None
        self.schema = self._reading.schema
        self.is_started = False

    @contextlib.contextmanager
    def _locked(self) -> Iterator[None]:
        if self._process != os.getpid():
            raise InvalidError("the stream belongs to the parent process")
        if not self._lock.acquire(blocking=False):
            raise InvalidError("another thread is reading the stream")
        try:
            yield
        finally:
            self._lock.release()

    def read(self, most: int) -> Stored:
        with self._locked():
            if self._error:
                raise self._error
            # A generator that an exception has ended looks complete, so the stream counts as failed until it returns.
            self.is_started, self._error = True, make("canceled", "the stream was interrupted: run the query again")
            try:
                with self._nodes.attempt():
                    stored = self._reading.read(most)
                    if len(stored.batches) < most:
                        self._finish()
            except Exception as error:
                self._error = error.error() if isinstance(error, Failure) else error
                raise self._error from None
            self._error = None
            return stored

    def _finish(self) -> None:
        if next(self._events, None) is not None:
            raise InvalidError("a stream has only the first statement's rows: use query_all()")
        self._nodes.disconnect()

    def warnings(self) -> str:
        return "\n".join(self._reading.warnings)

    def close(self) -> None:
        if self._process == os.getpid():
            with self._locked():
                self._error = InvalidError("the stream is closed")
                self._events = iter(())
                self._nodes.disconnect()
