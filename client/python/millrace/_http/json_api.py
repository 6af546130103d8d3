"""Decodes JSON responses: those of PromQL, which are exact, and those of /query on a node before 0.8.0.

The JSON of /query has no types, writes the float 2.0 as 2, and has null for an infinity. So a column that is a field
or a tag gets the type that the site lists for it, and whatever remains uncertain gets a warning.
"""
import decimal
import json
import re
from collections.abc import Callable, Iterator
from typing import Any

from .._errors import InvalidError, make
from . import older
from .nodes import Response
from .result import (BOOLEAN, FLOAT, INTEGER, STRING, TAG, TAG_COLUMN, TIME, UNSIGNED, Cells, End, Event, Rows, Series,
                     Shape)

Types = dict[str, int]
KINDS = {"float": FLOAT, "integer": INTEGER, "unsigned": UNSIGNED, "boolean": BOOLEAN, "string": STRING}

_ROWS_MAX = 8192  # In an event.
_PYTHON_TYPES: dict[int, set[type]] = {
    FLOAT: {int, float}, INTEGER: {int}, UNSIGNED: {int}, BOOLEAN: {bool}, STRING: {str}, TAG_COLUMN: {str}}
_NAME = r'(?:"(?:[^"\\]|\\.)*"|[\w$]*)'
_SEVERAL_TABLES = re.compile(rf"\bFROM\s*(?:{_NAME}\.)*(?:/|{_NAME}\s*,)", re.IGNORECASE)
_COUNT = re.compile(r"count(_.*)?", re.DOTALL)
_FLOAT_FUNCTION = re.compile(r"(mean|median|stddev|integral|moving_average|(non_negative_)?derivative)(_.*)?")
_OLD_NODE = "over HTTP, a node before 0.8.0"


def promql(response: Response) -> Iterator[Event]:
    def time_ns(seconds: Any) -> int:
        return int(seconds * 1000) * 10**6

    body = response.json(float("inf"), lambda text: json.loads(text, parse_float=decimal.Decimal))
    form, found = body["data"]["resultType"], body["data"]["result"]
    if form in ("scalar", "string"):
        found = [{"metric": {}, "value": found}]
    kind = STRING if form == "string" else FLOAT
    names = sorted({name for series in found for name in series["metric"]})
    yield Shape(False, [*((TAG, name) for name in names), (TIME, "time"), (kind, "value")])
    for series in found:
        yield Series("", list(series["metric"].items()), ["time", "value"])
        samples = series["values"] if "values" in series else [series["value"]]
        yield Rows([Cells({TIME}, [time_ns(seconds) for seconds, _ in samples]),
                    Cells({kind}, [value if kind == STRING else float(value) for _, value in samples])])
    yield End(body.get("warnings", []) + body.get("infos", []))


def _loads(text: bytes) -> Any:
    if b"-0," in text or b"-0]" in text:  # Only a float can be -0. The hook is slow, so it is used only then.
        return json.loads(text, parse_int=lambda digits: -0.0 if digits == "-0" else int(digits))
    return json.loads(text)


def _objects(response: Response) -> Iterator[dict[str, Any]]:
    """Each line is an object: the whole response, or one chunk."""
    pieces: list[bytes] = []
    while piece := response.read():
        *ends, rest = piece.split(b"\n")
        for end in ends:
            yield response.parse(b"".join([*pieces, end]), _loads)
            pieces = []
        pieces.append(rest)
    if not pieces or any(pieces):
        raise response.broken("its end is missing")


class Untyped:
    """The response to an InfluxQL query. `look_up` returns the kinds of the fields and tags of a table."""

    def __init__(self, text: str, look_up: Callable[[str], Types]) -> None:
        self._text, self._look_up = text, look_up
        self._types: dict[str, Types] = {}
        self._warnings: dict[str, None] = {}

    def _listed_kind(self, table: str, name: str) -> int | None:
        """The kind of the field or tag with this name, unless the query may give the name to something else."""
        def is_found(pattern: str) -> bool:
            return bool(re.search(pattern.replace("NAME", f"(?<!\\w){re.escape(name)}(?!\\w)", 1), self._text, re.I))

        if is_found(r'\bAS\s+"?NAME') or is_found(r"NAME\s*\("):
            return None
        if table not in self._types:
            self._types[table] = self._look_up(table)
        kind = self._types[table].get(name)
        is_computed = is_found(r'NAME"?(::\w+)?[\s)]*([-+*/%]|::float)') or is_found(r'[-+*/%][\s(]*"?NAME')
        return None if is_computed and kind in (INTEGER, UNSIGNED) else kind

    def _cells(self, table: str, name: str, values: list[Any]) -> Cells:
        found = set(map(type, values))
        kind, has_null = self._listed_kind(table, name), type(None) in found
        found.discard(type(None))
        if kind is None and found <= {int, float} and _FLOAT_FUNCTION.fullmatch(name):
            kind = FLOAT
        if found == {int} and kind != FLOAT:
            numbers = [value for value in values if value is not None]
            fitting = [own for own, first in ((INTEGER, -2**63), (UNSIGNED, 0))
                       if first <= min(numbers) and max(numbers) < first + 2**64]
            if kind not in fitting and not _COUNT.fullmatch(name):
                self._warnings[f'column "{name}" may be floats: {_OLD_NODE} does not send types'] = None
            kind = kind if kind in fitting else (*fitting, FLOAT)[0]
        elif kind is None or not found <= _PYTHON_TYPES[kind]:
            kind = next((own for own in (BOOLEAN, STRING, FLOAT) if found and found <= _PYTHON_TYPES[own]), None)
        if kind is None and found:
            raise make("type conflict", f'the column "{name}" has values of several types: cast it')
        if has_null and kind in (FLOAT, None):
            self._warnings[f'column "{name}" has missing values, which may be infinities: {_OLD_NODE} sends both as '
                           "null"] = None
        return Cells(set() if kind is None else {kind}, values)

    def _check_texts(self, texts: list[Any]) -> None:
        if any(type(text) is str and "\ufffd" in text for text in texts):
            self._warnings["the result has the character U+FFFD, which may replace bytes that are not UTF-8: "
                           f"{_OLD_NODE} cannot send those; upgrade it, or use the native protocol"] = None

    def _series(self, series: dict[str, Any], shows_table: bool) -> Iterator[Event]:
        table, names, rows = series.get("name", ""), series["columns"], series.get("values", [])
        tags = list(series.get("tags", {}).items())
        self._check_texts([table, *names, *(text for tag in tags for text in tag)])
        yield Series(table if shows_table else "", tags, names)
        for start in range(0, len(rows), _ROWS_MAX):
            columns = list(map(list, zip(*rows[start:start + _ROWS_MAX])))
            for values in columns:
                if str in map(type, values):
                    self._check_texts(values)
            if names[0] == "time":
                yield Rows([Cells({TIME}, columns[0]), *map(self._cells, [table] * len(names), names[1:], columns[1:])])
            else:  # SHOW has no floats.
                yield Rows([Cells({own for own, of in ((BOOLEAN, bool), (STRING, str), (INTEGER, int), (FLOAT, float))
                                   if of in map(type, values)}, values) for values in columns])

    def events(self, response: Response) -> Iterator[Event]:
        tables: set[str] = set()  # Those of the open result.
        shows_table = is_open = False
        for result in (result for chunk in _objects(response) for result in chunk.get("results", [])):
            if error := result.get("error"):
                raise make(older.statement_reason(error), error)
            found = result.get("series", [])
            tables |= {series.get("name", "") for series in found}
            if not is_open and found:
                shows_table = (len(tables) > 1 or found[0]["columns"][0] != "time" or
                               bool(_SEVERAL_TABLES.search(self._text)))
            if len(tables) > 1 and not shows_table:
                raise InvalidError("a second table occurs after the start of the result: query one table at a time")
            for series in found:
                yield from self._series(series, shows_table)
            self._warnings |= dict.fromkeys(message["text"] for message in result.get("messages", []))
            if not (is_open := result.get("partial", False)):
                yield End(list(self._warnings))
                tables, self._warnings = set(), {}
        if is_open:
            raise response.broken("its end is missing")
