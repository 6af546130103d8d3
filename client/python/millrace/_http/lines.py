"""Rows as line protocol, in the dialect of /api/v3/write_lp, which can escape a backslash.

Infinities, and names that would end a line or be taken for a comment, need the node's `encoding=extended`.
"""
import codecs
import functools
import re
from collections.abc import Iterable, Iterator
from typing import Any

from .._errors import InvalidError, make
from .stamps import Batch

FLOAT, INTEGER, UNSIGNED, BOOLEAN, STRING = "float", "integer", "unsigned", "boolean", "string"
NUMBERS = FLOAT, INTEGER, UNSIGNED
TAGS_MAX, FIELDS_MAX = 64, 1024
CACHED_MAX = 4096  # For heads, names, and tables with known types.

_NAME_MAX, _KEY_MAX = 1024, 16384
_UNUSUAL = re.compile(r"[\\, =\n#\t\ufeff]")  # A text without any of these needs no escape.
_SPECIAL = {"table": re.compile(rb"[\\, ]"), "other": re.compile(rb"[\\, =]")}
_NEEDS_HEX = {"table": re.compile(rb"\n|^(?:[#\t]|\xef(?=\xbb\xbf))"), "field": re.compile(rb"\n|^\t"),
              "other": re.compile(rb"\n")}
_FORMATS = {FLOAT: b"%r", INTEGER: b"%di", UNSIGNED: b"%du", BOOLEAN: b"%r", STRING: b'"%b"'}
# The head and the fields of a line of /write, then what follows them. A string may contain newlines.
_LINE = re.compile(rb'(?:[ \t]|\xef\xbb\xbf)*+(?:#[^\n]*+|\r?(?=\n|\Z)|((?:\\[ ,=]|[^ \n])++[ \t]*+'
                   rb'(?:\\[ ,=]|="(?:[^"\\]++|\\.)*+"(?![^, \r\n])|[^ \r\n]|\r(?!\n|\Z))*+)([^\n]*+))\n?', re.DOTALL)


def _escape(text: str, role: str) -> bytes:
    if not _UNUSUAL.search(text):
        return text.encode()
    data = _SPECIAL.get(role, _SPECIAL["other"]).sub(rb"\\\g<0>", text.encode())
    return _NEEDS_HEX.get(role, _NEEDS_HEX["other"]).sub(lambda found: b"\\x%02x" % found[0][0], data)


def name(text: str, role: str) -> bytes:
    """The name of a "table", "tag" or "field"."""
    if not isinstance(text, str):
        raise TypeError(f"the name of a {role} must be a str, not {type(text).__name__}")
    if not text or "\0" in text:
        raise InvalidError(f"the name of a {role} must not be empty or contain a NUL byte")
    if len(text.encode()) > _NAME_MAX:
        raise make("limit", f'the name of the {role} "{text[:40]}..." exceeds the limit of {_NAME_MAX} bytes')
    return _escape(text, role)


def _size_in_key(size: int) -> int:
    """In a series key, a text follows its size, which has seven bits in each byte."""
    return size + (size.bit_length() + 6) // 7


@functools.lru_cache(CACHED_MAX)
def _name_in_head(text: str, role: str) -> tuple[bytes, int]:
    return name(text, role), _size_in_key(len(text.encode()))


def head(table: str, tags: Iterable[tuple[str, str]]) -> bytes:
    """Only a node knows the name under which the database is stored, so the key is checked with the shortest one."""
    text, key_size = _name_in_head(table, "table")
    for key, value in tags:
        if "\0" in value:
            raise InvalidError(f'tag "{key}" has a NUL byte, which a tag cannot contain')
        escaped, name_size = _name_in_head(key, "tag")
        if (size := len(value.encode())) > _KEY_MAX:
            raise make("limit", f'tag "{key}": its value has {size} bytes, at most {_KEY_MAX} are allowed: write long '
                                "text as a string field")
        text += b",%b=%b" % (escaped, _escape(value, "value"))
        key_size += name_size + _size_in_key(size)
    if key_size + _size_in_key(1) > _KEY_MAX:
        raise InvalidError(f"the series key is longer than {_KEY_MAX} bytes: write long text as a string field")
    return text


@functools.lru_cache(CACHED_MAX)
def _form(field: str, kind: str) -> bytes:
    return name(field, "field").replace(b"%", b"%%") + b"=" + _FORMATS[kind]


def cells(field: str, kind: str, values: Iterable[Any]) -> Iterator[bytes]:
    """NAME=VALUE for each value."""
    if kind == STRING:
        values = (value.replace(b"\\", b"\\\\").replace(b'"', b'\\"') for value in values)
    return map(_form(field, kind).__mod__, values)


def line(start: bytes, row: Iterable[bytes], time_ns: int) -> bytes:
    return b"%b %b %d\n" % (start, b",".join(row), time_ns)


def convert(value: Any, own: str, kind: str) -> Any:
    """A number as one of another type, or None if that does not hold it exactly."""
    if own not in NUMBERS or kind not in NUMBERS:
        return None
    if kind == FLOAT:
        return float(value) if float(value) == value else None
    if own == FLOAT and not (abs(value) < 2**53 and value.is_integer()):  # A larger one may have been rounded.
        return None
    return int(value) if (abs(value) < 2**63 if kind == INTEGER else value >= 0) else None


def stamped(text: str | bytes, unit_ns: int) -> Iterator[tuple[int, bytes]]:
    """The number and the text of each line that is not blank or a comment, with a timestamp in nanoseconds."""
    data = text.encode() if isinstance(text, str) else bytes(text)
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        data = data.decode("utf-16").encode()
    zeros, number, batch = str(unit_ns).encode()[1:], 1, Batch(len(data))
    for found in _LINE.finditer(data):
        if row := found[1]:
            stamp = found[2].strip(b" \t\r")
            stamp = stamp + zeros if stamp[-1:].isdigit() else stamp or b"%d" % batch.take(row)
            yield number, b"%b %b\n" % (row, stamp)
        number += found[0].count(b"\n")
