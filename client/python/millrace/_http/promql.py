"""Decodes a response of the Prometheus API. Its JSON is exact, since it has each value as text."""
import decimal
import json
from collections.abc import Iterator
from typing import Any

from .nodes import Response
from .result import FLOAT, STRING, TAG, TIME, Cells, End, Event, Rows, Series, Shape


def events(response: Response) -> Iterator[Event]:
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
        yield Rows(len(samples), [Cells({TIME}, [time_ns(seconds) for seconds, _ in samples]),
                                  Cells({kind}, [value if kind == STRING else float(value) for _, value in samples])])
    yield End(body.get("warnings", []) + body.get("infos", []))
