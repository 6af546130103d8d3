"""OTLP metrics requests and native histograms, for tests. A request is built as its JSON, and encoded from that."""
import json
import struct
from typing import Any, Optional, Sequence

from .prometheus_wire import field, varint

Object = dict[str, Any]
TYPES = {"protobuf": "application/x-protobuf", "json": "application/json"}


def fixed(number: int, code: str, value: Any) -> bytes:
    return varint(number << 3 | 1) + struct.pack("<" + code, value)


def zigzag(number: int) -> int:
    return number << 1 ^ number >> 63


# For each member, its field number and either a message or a code: struct's, v for a varint, z for a signed one, and s.
POINT = {"timeUnixNano": (3, "Q"), "startTimeUnixNano": (2, "Q"), "count": (4, "Q"), "sum": (5, "d")}
DATA = {"aggregationTemporality": (2, "v"), "isMonotonic": (3, "v")}
MESSAGES: dict[str, dict[str, tuple[int, str]]] = {
    "request": {"resourceMetrics": (1, "resources")},
    "resources": {"resource": (1, "resource"), "scopeMetrics": (2, "scope")},
    "resource": {"attributes": (1, "pair")},
    "scope": {"scope": (1, "identity"), "metrics": (2, "metric")},
    "identity": {"name": (1, "s"), "version": (2, "s")},
    "metric": {"name": (1, "s"), "unit": (3, "s"), "gauge": (5, "numbers"), "sum": (7, "numbers"),
               "histogram": (9, "histograms"), "exponentialHistogram": (10, "exponentials"),
               "summary": (11, "summaries")},
    "numbers": {"dataPoints": (1, "number"), **DATA},
    "histograms": {"dataPoints": (1, "histogram"), **DATA},
    "exponentials": {"dataPoints": (1, "exponential"), **DATA},
    "summaries": {"dataPoints": (1, "summary")},
    "number": {**POINT, "attributes": (7, "pair"), "asDouble": (4, "d"), "asInt": (6, "q"), "flags": (8, "v")},
    "histogram": {**POINT, "attributes": (9, "pair"), "bucketCounts": (6, "Q"), "explicitBounds": (7, "d"),
                  "flags": (10, "v")},
    "exponential": {**POINT, "attributes": (1, "pair"), "scale": (6, "z"), "zeroCount": (7, "Q"),
                    "positive": (8, "buckets"), "negative": (9, "buckets"), "flags": (10, "v")},
    "buckets": {"offset": (1, "z"), "bucketCounts": (2, "v")},
    "summary": {**POINT, "attributes": (7, "pair"), "quantileValues": (6, "quantile"), "flags": (8, "v")},
    "quantile": {"quantile": (1, "d"), "value": (2, "d")},
    "pair": {"key": (1, "s"), "value": (2, "any")},
    "any": {"stringValue": (1, "s"), "boolValue": (2, "v"), "intValue": (3, "v"), "doubleValue": (4, "d"),
            "arrayValue": (5, "array"), "kvlistValue": (6, "map")},
    "array": {"values": (1, "any")},
    "map": {"values": (1, "pair")},
}


def protobuf(message: Object, kind: str = "request") -> bytes:
    parts = []
    for name, value in message.items():
        number, code = MESSAGES[kind][name]
        if code in MESSAGES:
            parts += [field(number, protobuf(each, code)) for each in (value if isinstance(value, list) else [value])]
        elif isinstance(value, list):
            parts.append(field(number, b"".join(varint(each) if code == "v" else struct.pack("<" + code, each)
                                                for each in value)))
        elif code in "svz":
            parts.append(field(number, zigzag(value) if code == "z" else value))
        else:
            parts.append(fixed(number, code, float(value) if code == "d" else int(value)))
    return b"".join(parts)


def encode(message: Object, encoding: str) -> bytes:
    return protobuf(message) if encoding == "protobuf" else json.dumps(message, separators=(",", ":")).encode()


def any_value(value: Any) -> Object:
    if isinstance(value, list):
        return {"arrayValue": {"values": [any_value(each) for each in value]}}
    if isinstance(value, dict):
        return {"kvlistValue": {"values": attributes(value)}}
    return {{str: "stringValue", bool: "boolValue", int: "intValue", float: "doubleValue"}[type(value)]: value}


def attributes(pairs: Object) -> list[Object]:
    return [{"key": key, "value": any_value(value)} for key, value in pairs.items()]


def point(ms: int, pairs: Optional[Object] = None, **members: Any) -> Object:
    return {"attributes": attributes(pairs or {}), "timeUnixNano": str(ms * 10**6), **members}


def metric(name: str, kind: str, points: Sequence[Object], unit: str = "", **members: Any) -> Object:
    usual = {} if kind in ("gauge", "summary") else {"aggregationTemporality": 2}
    return {"name": name, "unit": unit, kind: {"dataPoints": list(points), **usual, **members}}


def request(metrics: Sequence[Object], resource: Optional[Object] = None) -> Object:
    return {"resourceMetrics": [{"resource": {"attributes": attributes(resource or {})},
                                 "scopeMetrics": [{"metrics": list(metrics)}]}]}


def native(ms: int, count: int, total: float, schema: int, spans: Sequence[tuple[int, Sequence[float]]],
           as_floats: bool = False, more: bytes = b"") -> bytes:
    """A Histogram of remote write. Each span is an offset and its counts."""
    counts = [count for _, each in spans for count in each]
    deltas = b"".join(varint(zigzag(int(now - before))) for before, now in zip([0, *counts], counts))
    return b"".join([
        fixed(2, "d", count) if as_floats else field(1, count), fixed(3, "d", total), field(4, zigzag(schema)),
        *(field(11, field(1, zigzag(offset)) + field(2, len(each))) for offset, each in spans),
        field(13, struct.pack(f"<{len(counts)}d", *counts)) if as_floats else field(12, deltas), field(15, ms), more])
