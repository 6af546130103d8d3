"""Single rows and line protocol, and the types of the fields that this client has written.

A number takes the type of its field, which a token without the reader role cannot look up. So a row with a field that
is new to the client is sent alone: either the node accepts it, or its error names the type. Later rows are queued.

A number that fits is sent as it is, and the node converts it. If the client converted it, it could declare a dropped
field with the old type.
"""
import functools
from typing import Any

from .._errors import Error, InvalidError, TooOldError, TypeConflictError, make
from .._values import clock_is_in_1970
from . import lines
from .nodes import Nodes
from .sender import BARE_LINES, BATCH_BYTES, EXTENDED, LINES, Outcome, Sender

Value = tuple[str, str, Any]  # The name of a field, a type, and a value of it.

_head = functools.lru_cache(lines.CACHED_MAX)(lines.head)


def _typed(name: str, value: Any) -> Value:
    """Of what _values.field() returns."""
    if isinstance(value, tuple):
        return name, lines.UNSIGNED, value[0]
    if isinstance(value, (str, bytes)):
        return name, lines.STRING, value.encode() if isinstance(value, str) else bytes(value)
    return name, {bool: lines.BOOLEAN, int: lines.INTEGER, float: lines.FLOAT}[type(value)], value


def _converted(value: Value, types: dict[str, str]) -> Value:
    name, own, plain = value
    kind = types.get(name, own)
    other = None if kind == own else lines.convert(plain, own, kind)
    return value if other is None else (name, kind, other)


class Writer:
    def __init__(self, nodes: Nodes) -> None:
        self.sender = Sender(nodes)
        self._types: dict[str, dict[str, str]] = {}

    def types(self, table: str) -> dict[str, str]:
        if self.sender.has_conflict or (table not in self._types and len(self._types) >= lines.CACHED_MAX):
            self.forget_types()
        return self._types.setdefault(table, {})

    def forget_types(self) -> None:
        """A table may have been dropped, and can then get other types."""
        self.sender.has_conflict = False
        self._types.clear()

    def flush(self, timeout_s: float) -> None:
        try:
            self.sender.flush(timeout_s)
        except TypeConflictError:
            self.forget_types()
            raise

    def write(self, table: str, tags: list[tuple[str, str]], fields: list[tuple[str, Any]], time_ns: int) -> None:
        if not 0 < len(fields) <= lines.FIELDS_MAX:
            raise make("limit" if fields else "invalid",
                       f"a row of {len(fields)} values: it must have 1 to {lines.FIELDS_MAX}")
        if len(tags) > lines.TAGS_MAX:
            raise make("limit", f"the row exceeds the limit of {lines.TAGS_MAX} tags")
        self.write_row(table, _head(table, tuple(tags)), [_typed(*field) for field in fields], time_ns)

    def write_row(self, table: str, head: bytes, row: list[Value], time_ns: int) -> None:
        types, learned = self.types(table), set()
        line = lines.line(head, [next(lines.cells(name, kind, [value])) for name, kind, value in row], time_ns)
        while True:
            values = [_converted(value, types) for value in row]
            if all(types.get(name) == kind for name, kind, _ in values):
                return self.sender.add([line])
            outcome = self.sender.exchange([line], EXTENDED)
            error = outcome.error or (outcome.lines[0][1] if outcome.failed else None)
            if not isinstance(error, TypeConflictError):
                break
            if not 0 < outcome.first.get("field_number", 0) <= len(values):
                raise error
            (name, own, _), kind = values[outcome.first["field_number"] - 1], outcome.first["field_type"]
            types[name] = kind
            if name in learned or _converted(next(value for value in row if value[0] == name), types)[1] != kind:
                raise make("type conflict", f'field "{name}" of table "{table}" has the type {kind}, not {own}')
            learned.add(name)
        if outcome.error or isinstance(error, InvalidError):
            raise outcome.error or InvalidError(str(error))
        # A rejected row confirms no type. But if each row were sent alone until one is accepted, a frame that begins
        # before the retention period would take hours.
        types |= {name: kind for name, kind, _ in values}
        self.sender.count(outcome)

    def write_lines(self, text: str | bytes, unit_ns: int) -> int:
        """Only a node can tell which lines are valid, so this waits for each piece."""
        pieces: list[list[tuple[int, bytes]]] = []
        size = taken = 0
        path = LINES if unit_ns or clock_is_in_1970() else BARE_LINES
        for numbered in lines.stamped(text, unit_ns or 1):
            if not pieces or (size := size + len(numbered[1])) > BATCH_BYTES:
                pieces.append([])
                size = len(numbered[1])
            pieces[-1].append(numbered)
        first: Error | None = None
        for piece in pieces:
            outcome = self.sender.exchange([line for _, line in piece], path)
            if outcome.error:
                outcome.error.rows_taken = taken
                raise outcome.error
            # As with the native protocol, an invalid line is not taken, and one that is too old fails the flush.
            bad = [line for line in outcome.lines if not isinstance(line[1], TooOldError)]
            old = [line for line in outcome.lines if isinstance(line[1], TooOldError)]
            counted = Outcome(outcome.accepted, outcome.failed - len(bad) if old else 0, None, old)
            self.sender.count(counted)
            taken += counted.accepted + counted.failed
            if bad and not first:
                number, error = bad[0]
                numbers = [start + more for start, line in piece for more in range(line.count(b"\n"))]
                first = make("invalid" if isinstance(error, TypeConflictError) else error.code,
                             f"line {numbers[min(number, len(numbers)) - 1]}: {error}")
        if first:
            first.rows_taken = taken
            raise first
        return taken
