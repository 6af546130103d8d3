"""The connection to a site."""
import os
import sys
import threading
import time as clock
import urllib.parse
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Literal, NamedTuple, TypeVar

from . import _changes, _columns, _params, _transport, _unclosed, _values
from ._changes import Change
from ._errors import Error, InvalidError, TypeConflictError, warn_data, warn_query
from ._results import Result, Stream
from ._transport import Transport
from ._values import Duration, Precision, Time

Consistency = Literal["leader", "linearizable", "any"]
Path = str | os.PathLike[str]
Params = Mapping[str, Any]
_T = TypeVar("_T")

_FOREVER_MS = 2**32 - 1


class Counts(NamedTuple):
    """Rows since the client connected. Those that are neither acknowledged nor failed are in flight."""

    written: int
    acknowledged: int
    failed: int


def connect(address: str | None = None, *, database: str | None = None, token: str | None = None,
            token_file: Path | None = None, tls_ca: Path | None = None, tls_cert: Path | None = None,
            tls_key: Path | None = None, timeout: Duration | None = None,
            connect_timeout: Duration | None = None) -> "Client":
    """Connect to a site.

    `address` is "HOST:PORT,...", the path of an admin socket, or a connection string such as
    "millrace://HOST,HOST/DATABASE?tls-ca=FILE&token-file=FILE". The keywords add to it. What is not given comes from
    $MILLRACE_NODE, $MILLRACE_TOKEN and so on, or from client.conf. Timeouts are seconds or timedeltas.

    With http:// or https:// instead of millrace://, or without the extension module, the client uses HTTP.
    """
    text = address or ""
    if text.startswith("/") or not (":/" in text or set(text) & set("?=@")):
        text = "millrace://" + urllib.parse.quote(text, safe=":,[]")
    texts = {"token": token, "token-file": token_file, "tls-ca": tls_ca, "tls-cert": tls_cert, "tls-key": tls_key}
    parameters = [f"{name}={urllib.parse.quote(os.fsencode(value))}" for name, value in texts.items()
                  if value is not None]
    parameters += [f"{name}={_values.milliseconds(name, value)}ms"
                   for name, value in (("timeout", timeout), ("connect-timeout", connect_timeout)) if value is not None]
    return Client(text + ("&" if "?" in text else "?") + "&".join(parameters), database)


def _close_abandoned(transport: Transport, handle: object, lock: Any, process: int) -> None:
    """For a client that is freed, or still open at exit."""
    if process != os.getpid():
        return
    try:
        with lock:
            transport.close(handle)
    except Error as error:
        _unclosed.report(error)


def _timeout_ms(timeout: Duration | None, otherwise: int) -> int:
    return otherwise if timeout is None else min(_values.milliseconds("timeout", timeout), _FOREVER_MS)


def _influxql(text: str, params: Params | None, consistency: Consistency, timeout: Duration | None,
              plain_tags: bool) -> Any:
    bound = _params.to_json(params) if params else None
    return text, False, 0, 0, 0, 0, bound, consistency, _timeout_ms(timeout, 0), plain_tags


def _promql(text: str, start_ns: int, end_ns: int, step_ns: int, lookback: Duration | None, consistency: Consistency,
            timeout: Duration | None, plain_tags: bool) -> Any:
    lookback_ms = 0 if lookback is None else _values.milliseconds("lookback", lookback)
    return text, True, start_ns, end_ns, step_ns, lookback_ms, None, consistency, _timeout_ms(timeout, 0), plain_tags


def _is_in_memory(frame: Any) -> bool:
    """A Result, a table or batch of pyarrow, or a Polars frame. Other sources may not fit into memory."""
    return isinstance(frame, Result) or hasattr(type(frame), "num_rows") or hasattr(type(frame), "height")


class Client:
    """A connection to a site, from connect(). It follows leader changes, and retries writes without duplicates.

    Threads may share a client, and their calls take turns. Every call releases the GIL while it waits, and Ctrl-C
    interrupts it. After a fork, the child must connect again.
    """

    def __init__(self, address: str, database: str | None = None) -> None:
        self._address, self._database = address, database
        self._transport = _transport.choose(address)
        self._handle = self._transport.connect(address, database)
        self._lock = threading.RLock()
        self._process = os.getpid()
        self._finalizer = weakref.finalize(self, _close_abandoned, self._transport, self._handle, self._lock,
                                           self._process)
        _unclosed.watch(self, self._finalizer)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __reduce__(self) -> Any:
        raise TypeError("a millrace.Client cannot be pickled or copied: connect in each process")

    def _call(self, function: Callable[..., _T], *arguments: Any) -> _T:
        if self._process != os.getpid():
            raise InvalidError("the client belongs to the parent process: connect again after a fork")
        with self._lock:
            return function(self._handle, *arguments)

    @property
    def transport(self) -> Literal["native", "http"]:
        """The protocol that this client uses."""
        return "http" if self._transport is _transport.HTTP else "native"

    def close(self) -> None:
        """Flush and disconnect. It raises what flush() would, and the client is closed even then."""
        if self._process != os.getpid():
            return
        with self._lock:
            if self._finalizer.alive:
                self._transport.counts(self._handle)  # This raises if a signal handler has interrupted a call.
                self._finalizer.detach()
                self._transport.close(self._handle)

    # ---- Writing ------------------------------------------------------------------------------------------------

    def write(self, table: str, fields: Mapping[str, Any], tags: Mapping[str, Any] | None = None,
              time: Time | None = None, *, precision: Precision | None = None) -> None:
        """Queue one row, which is sent within milliseconds. flush() or close() reports whether it was stored.

        A field that is None or NaN is left out, as is a tag that is None or empty. `time` is a datetime, where one
        without a zone is UTC, or a number since 1970 in the unit `precision`, by default an int of nanoseconds. It
        defaults to now. A number takes the type of an existing field if that holds it exactly.
        """
        values = [(name, plain) for name, value in fields.items() if (plain := _values.field(name, value)) is not None]
        pairs = [(name, text) for name, value in tags.items() if (text := _values.tag(name, value))] if tags else []
        unit = _values.unit_ns(precision)
        at = self._transport.reserve_time() if time is None else _values.time_ns(time, unit)
        try:
            self._call(self._transport.write, table, pairs, values, at)
        except TypeConflictError as conflict:
            try:  # Columns are converted to the types of the table.
                self.write_columns(table, [at], {name: [fields[name]] for name, _ in values}, dict(pairs),
                                   precision="ns", flush=False)
            except (TypeConflictError, InvalidError):
                raise conflict from None

    def write_lines(self, lines: str | bytes, *, precision: Precision | None = None, flush: bool = True) -> int:
        """Write line protocol, and return the number of rows. Valid lines are taken even if others raise an error.

        Without `precision`, timestamps are nanoseconds, and a line is invalid if it plainly has another unit.
        """
        return self._write(flush, self._transport.write_lines, lines, _values.unit_ns(precision))

    def write_columns(self, table: str, time: Iterable[Any], fields: Mapping[str, Iterable[Any]],
                      tags: Mapping[str, Any] | None = None, *, precision: Precision | None = None,
                      flush: bool = True) -> int:
        """Write NumPy arrays, pandas series or lists of one length, as write_frame() does with explicit tags.

        A tag is such a column too, or a single value for all rows.
        """
        unit = _values.unit_ns(precision)
        columns = [_columns.column("time", time, "time", unit)]
        length = columns[0].length
        columns += [_columns.tag_column(name, values, length) for name, values in (tags or {}).items()]
        columns += [_columns.column(name, values, "field") for name, values in fields.items()]
        for column in columns:
            if column.length != length:
                raise InvalidError(f'column "{column.name}" has {column.length} rows, but the time has {length}')
        target = table, "time", tuple(tags or ()), unit, True, warn_data
        return self._write(flush, self._transport.write_columns, target, columns)

    def write_frame(self, table: str, frame: Any, *, time: str | None = None, tags: Iterable[str] | None = None,
                    precision: Precision | None = None, flush: bool = True) -> int:
        """Write a pandas frame, or any object with __arrow_c_stream__, and return the number of rows.

        `time` names the column of timestamps; the default is "time", or else a DatetimeIndex. If it has numbers,
        `precision` is their unit. `tags` names the tag columns; the default is the categorical ones and those that
        match a tag of the table. All other columns are fields. Missing values are left out, and a row without any
        value is skipped. With `flush`, the call returns when all rows are acknowledged.

        Rows that would overwrite each other raise InvalidError.
        """
        names = None if tags is None else (tags,) if isinstance(tags, str) else tuple(tags)
        unit, pandas = _values.unit_ns(precision), sys.modules.get("pandas")
        if pandas and isinstance(frame, pandas.DataFrame):
            columns, time = _columns.of_frame(frame, time, names, unit)
            return self._write(flush, self._transport.write_columns, (table, time, names, unit, True, warn_data),
                               columns)
        if not hasattr(frame, "__arrow_c_stream__"):
            raise TypeError(f"expected a pandas DataFrame or an object with __arrow_c_stream__, not "
                            f"{type(frame).__name__}")
        target = table, time or "time", names, unit, _is_in_memory(frame), warn_data
        # Over HTTP, the Arrow stream of a result would need pyarrow.
        is_own = isinstance(frame, (Result, Stream)) and frame._transport is self._transport is _transport.HTTP
        return self._write(flush, self._transport.write_stream, target,
                           frame._handle if is_own else frame.__arrow_c_stream__())

    def _write(self, flush: bool, function: Callable[..., int], *arguments: Any) -> int:
        def write(handle: object) -> int:
            rows = function(handle, *arguments)
            try:
                if flush:
                    self._transport.flush(handle, _FOREVER_MS)
            except Error as error:
                error.rows_taken = rows
                raise
            return rows

        return self._call(write)

    def flush(self, timeout: Duration | None = None) -> None:
        """Wait until all rows are acknowledged or have failed, and raise the first failure since the last flush.

        Each batch fails after the client's timeout, so the wait ends even without `timeout`.
        """
        self._call(self._transport.flush, _timeout_ms(timeout, _FOREVER_MS))

    @property
    def counts(self) -> Counts:
        """How many rows were written, acknowledged, and have failed."""
        return Counts(*self._call(self._transport.counts))

    # ---- Queries ------------------------------------------------------------------------------------------------

    def _query(self, request: Any) -> list[Result]:
        results = self._call(self._transport.query, request)
        for _, text in results:
            warn_query(text)
        return [Result(self._transport, handle) for handle, _ in results]

    def query(self, text: str, params: Params | None = None, *, consistency: Consistency = "leader",
              timeout: Duration | None = None, plain_tags: bool = False) -> Result:
        """Run InfluxQL, and return the whole result of the last statement.

        `params` has the values of $NAME: numbers, bools, strs, datetimes, timedeltas, Identifiers and compiled regular
        expressions. `timeout` applies to each part of the response. With `plain_tags`, tags are strings instead of
        categoricals. Rows that are not flushed yet may be missing.
        """
        return self._query(_influxql(text, params, consistency, timeout, plain_tags))[-1]

    def query_all(self, text: str, params: Params | None = None, *, consistency: Consistency = "leader",
                  timeout: Duration | None = None, plain_tags: bool = False) -> list[Result]:
        """As query(), with a result for each statement."""
        return self._query(_influxql(text, params, consistency, timeout, plain_tags))

    def stream(self, text: str, params: Params | None = None, *, consistency: Consistency = "leader",
               timeout: Duration | None = None, plain_tags: bool = False) -> Stream:
        """As query(), for one statement whose rows need not fit into memory. The client stays free for other calls."""
        request = _influxql(text, params, consistency, timeout, plain_tags)
        self._call(self._transport.counts)  # This raises if the client is closed.
        own = self._transport.connect(self._address, self._database)
        return Stream(self._transport, self._transport.open_stream(own, request))

    def promql(self, text: str, time: Time | None = None, *, lookback: Duration | None = None,
               precision: Precision | None = None, consistency: Consistency = "leader",
               timeout: Duration | None = None, plain_tags: bool = False) -> Result:
        """Evaluate PromQL at one time, by default now. Each sample is a row of its time, its labels and "value".

        `lookback` is how old the newest sample of a series may be; the default is the node's prometheus.lookback.
        `precision` is the unit of a time that is a number.
        """
        at = clock.time_ns() if time is None else _values.time_ns(time, _values.unit_ns(precision))
        return self._query(_promql(text, at, at, 0, lookback, consistency, timeout, plain_tags))[0]

    def promql_range(self, text: str, start: Time, end: Time, step: Duration, *, lookback: Duration | None = None,
                     precision: Precision | None = None, consistency: Consistency = "leader",
                     timeout: Duration | None = None, plain_tags: bool = False) -> Result:
        """As promql(), at every `step` from `start` up to and including `end`."""
        unit = _values.unit_ns(precision)
        times = _values.time_ns(start, unit), _values.time_ns(end, unit), _values.milliseconds("step", step) * 10**6
        return self._query(_promql(text, *times, lookback, consistency, timeout, plain_tags))[0]

    # ---- Subscriptions ------------------------------------------------------------------------------------------

    def changes(self, name: str, *, table: str | None = None, once: bool = False) -> Iterator[list[Change]]:
        """Yield lists of the rows that were written after the position `name`, which the site stores.

        A new position begins with the rows that are already stored. The iterator waits for new rows, or with `once`
        ends when it has caught up. Between two lists, about once a second and at its end, it flushes the client and
        then saves the position. A loop that ends in any other way gets its latest rows again in the next call.

        It raises TooOldError if rows were removed before they were delivered. It is not available over HTTP.
        """
        return _changes.subscribe(self, name, table, once)
