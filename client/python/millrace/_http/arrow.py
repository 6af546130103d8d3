"""Columns in Arrow's layout as lists of values or as bytes, and results as Arrow streams.

The stream of another library is read through ctypes, which only calls that library. Offering a stream would need
callbacks on foreign threads (docs/adr/python.md), so pyarrow does that.
"""
import array as arrays
import ctypes
import io
import itertools
import operator
import re
import struct
from collections.abc import Callable, Generator, Iterator
from typing import Any, NamedTuple

from .._columns import Column
from .._errors import InvalidError, make, warn_query
from .blocks import LETTERS, Values
from .lines import BOOLEAN, FLOAT, INTEGER, STRING, UNSIGNED
from .query import Live
from .result import Stored, both

_LETTERS = dict(zip("cCsSiIlLfg", "bBhHiIqQfd"))
_KINDS = {**dict.fromkeys("cCsSiIl", INTEGER), "L": UNSIGNED, "f": FLOAT, "g": FLOAT, "b": BOOLEAN, "n": None,
          **dict.fromkeys(["u", "z", "U", "Z", "vu", "vz"], STRING)}
_TEXTS = "u", "z", "U", "Z"
_TIMES = {"tss": 10**9, "tsm": 10**6, "tsu": 10**3, "tsn": 1, "tdD": 86400 * 10**9, "tdm": 10**6}
_DECIMAL = re.compile(r"d:\d+,(-?\d\d?)(?:,(32|64|128|256))?")
_VIEW_SIZE, _VIEW_INLINE_MAX = 16, 12
_FLAGS = bytes.maketrans(b"01", b"\0\1")
# For the last two bytes of a float: whether they rule out a NaN, and whether they leave doubt that it is one.
_IS_ORDINARY = bytes(byte & 0x7f != 0x7f for byte in range(256))
_IS_DOUBTFUL = bytes(byte < 0xf8 for byte in range(256))


class Field(NamedTuple):
    name: str
    format: str  # That of the values, also for a dictionary.
    index_format: str | None  # None unless it is a dictionary.
    kind: str | None
    unit_ns: int  # Of a timestamp or a date; otherwise 0.


class Array(NamedTuple):
    read: Callable[[int, int, int], bytes]  # Takes the number of a buffer, an offset and a size.
    has_nulls: bool
    offset: int
    length: int
    dictionary: Any = None


class Batch(NamedTuple):
    rows: int
    columns: list[Array]
    whole: Array | None = None  # Has the bitmap of rows that are null as a whole.


# It yields the fields, the batches, and None. Batches stay valid until it is closed, or is sent True.
Source = Generator[Any, bool | None, None]


def _field(name: str, form: str, values_form: str | None = None) -> Field:
    index, form = (None, form) if values_form is None else (form, values_form)
    decimal = _DECIMAL.fullmatch(form)
    if not (form in _KINDS or form[:3] in _TIMES or decimal) or _KINDS.get(index or "i") not in (INTEGER, UNSIGNED):
        raise InvalidError(f'column "{name}" has the Arrow format "{form[:20]}": cast it to float, integer, boolean or '
                           "string, or drop it")
    kind = FLOAT if decimal and int(decimal[1]) else _KINDS.get(form, INTEGER)
    return Field(name, form, index, kind, _TIMES.get(form[:3], 0))


# ---- Values ----------------------------------------------------------------------------------------------------------


def _bits(array: Array, buffer: int, first: int, count: int) -> str:
    data = array.read(buffer, first // 8, (first + count + 7) // 8 - first // 8)
    return format(int.from_bytes(data, "little"), f"0{8 * len(data)}b")[::-1][first % 8:first % 8 + count]


def _numbers(array: Array, letter: str, first: int, count: int) -> list[Any]:
    size = struct.calcsize(letter)
    return memoryview(array.read(1, first * size, count * size)).cast(letter).tolist()


def _texts(array: Array, form: str, first: int, count: int) -> list[bytes]:
    ends = _numbers(array, "i" if form.islower() else "q", first, count + 1)
    return list(map(io.BytesIO(array.read(2, ends[0], ends[-1] - ends[0])).read, map(operator.sub, ends[1:], ends)))


def _views(array: Array, first: int, count: int, valid: str) -> list[Any]:
    views = struct.iter_unpack("=i12s", array.read(1, first * _VIEW_SIZE, count * _VIEW_SIZE))
    values = []
    for (size, rest), flag in zip(views, valid or itertools.repeat("1")):
        buffer, offset = struct.unpack("=4xii", rest)
        values.append(rest[:size] if size <= _VIEW_INLINE_MAX or flag == "0" else array.read(2 + buffer, offset, size))
    return values


def _decimals(field: Field, array: Array, first: int, count: int) -> list[Any]:
    decimal = _DECIMAL.fullmatch(field.format)
    assert decimal
    scale, size = int(decimal[1]), int(decimal[2] or 128) // 8
    data = array.read(1, first * size, count * size)
    digits = [int.from_bytes(data[at:at + size], "little", signed=True) for at in range(0, len(data), size)]
    return [float(f"{number}e{-scale}") for number in digits] if scale else digits


def _plain(field: Field, form: str, array: Array, start: int, count: int) -> list[Any]:
    if form == "n" or count == 0:
        return [None] * count
    first = array.offset + start
    valid = _bits(array, 0, first, count) if array.has_nulls else ""
    found: list[Any]
    if form == "b":
        found = [bit == "1" for bit in _bits(array, 1, first, count)]
    elif form in ("vu", "vz"):
        found = _views(array, first, count, valid)
    elif form in _TEXTS:
        found = _texts(array, form, first, count)
    elif form.startswith("d:"):
        found = _decimals(field, array, first, count)
    else:
        found = _numbers(array, _LETTERS.get(form, "i" if form == "tdD" else "q"), first, count)
    if "0" in valid:
        found = [value if flag == "1" else None for value, flag in zip(found, valid)]
    if form in ("f", "g"):
        return [value if value == value else None for value in found]
    if form.startswith("d:") and field.kind == INTEGER and any(not -2**63 <= (n or 0) < 2**63 for n in found):
        raise InvalidError(f'column "{field.name}" has a decimal that does not fit a signed 64-bit integer: cast it to '
                           "float or string")
    return found


def reader(field: Field, batch: Batch, at: int) -> Callable[[int, int], list[Any]]:
    """A function that returns the values of a column, for a first row and a count. Nulls and NaN are None."""
    array, whole = batch.columns[at], batch.whole
    entries: dict[int | None, Any] = {None: None}
    if field.index_format:
        entries.update(enumerate(_plain(field, field.format, array.dictionary, 0, array.dictionary.length)))

    def values(start: int, count: int) -> list[Any]:
        first = start + (whole.offset if whole else 0)
        found = _plain(field, field.index_format or field.format, array, first, count)
        if field.index_format:
            try:
                found = list(map(entries.__getitem__, found))
            except KeyError:
                raise InvalidError(f'column "{field.name}" does not match its dictionary') from None
        if whole and whole.has_nulls:
            valid = _bits(whole, 0, whole.offset + start, count)
            found = [value if flag == "1" else None for value, flag in zip(found, valid)]
        return found

    return values


def _is_number(floats: bytes) -> bytes:
    """0 for each NaN, and otherwise 1."""
    ordinary = floats[7::8].translate(_IS_ORDINARY)
    if 0 not in ordinary or not int.from_bytes(floats[6::8].translate(_IS_DOUBTFUL)) & ~int.from_bytes(ordinary):
        return ordinary
    numbers = memoryview(floats).cast("d")
    return bytes(map(operator.eq, numbers, numbers))


def packer(field: Field, batch: Batch, at: int) -> Callable[[int, int], Values]:
    """As reader(), for a field that has a kind. Plain numbers are copied as bytes."""
    array, whole, kind, read = batch.columns[at], batch.whole, str(field.kind), reader(field, batch, at)

    def any_values(start: int, count: int) -> Values:
        found = read(start, count)
        return Values(field.name, kind, bytes([value is not None for value in found]),
                      [value or b"" for value in found] if kind == STRING else
                      arrays.array(LETTERS[kind], [0 if value is None else value for value in found]).tobytes())

    def plain_values(start: int, count: int) -> Values:
        first = array.offset + start + (whole.offset if whole else 0)
        data: Any
        if field.format == "b":
            data = bytearray(8 * count)
            data[::8] = _bits(array, 1, first, count).encode().translate(_FLAGS)
        elif kind == STRING:
            data = _texts(array, field.format, first, count)
        elif (letter := _LETTERS[field.format]) != LETTERS[kind]:
            data = arrays.array(LETTERS[kind], _numbers(array, letter, first, count)).tobytes()
        else:
            data = array.read(1, 8 * first, 8 * count)
        present = _is_number(data) if kind == FLOAT else b"\1" * count
        if array.has_nulls:
            present = both(present, _bits(array, 0, first, count).encode().translate(_FLAGS))
        return Values(field.name, kind, present, data)

    is_plain = field.format in ("b", *_LETTERS, *_TEXTS) and not (field.index_format or whole and whole.has_nulls)
    return plain_values if is_plain else any_values


# ---- Sources ---------------------------------------------------------------------------------------------------------


def _of_buffers(buffers: Any, length: int, dictionary: Array | None = None) -> Array:
    def read(buffer: int, offset: int, size: int) -> bytes:
        return bytes(memoryview(buffers[buffer]).cast("B")[offset:offset + size]) if size else b""

    return Array(read, buffers[0] is not None, 0, length, dictionary)


def of_columns(columns: list[Column]) -> Source:
    def array(column: Column) -> Array:
        return _of_buffers(column.buffers, column.length, column.dictionary and array(column.dictionary))

    yield [_field(column.name, column.format, column.dictionary and column.dictionary.format) for column in columns]
    yield Batch(columns[0].length if columns else 0, list(map(array, columns)))
    yield None


def _batches(result: Stored | Live) -> Iterator[tuple[int, list[Any]]]:
    """Some readers want only the schema at first, so a stream may be offered until it is read."""
    def read(live: Live) -> Iterator[tuple[int, list[Any]]]:
        while batches := live.read(1).batches:
            yield from batches
        warn_query(live.warnings())

    if isinstance(result, Stored):
        return iter(result.batches)
    if result.is_started:
        raise InvalidError("a stream can be read only once: use query() for a result that can be read again")
    return read(result)


def of_result(result: Stored | Live) -> Source:
    def array(form: str, rows: int, valid: Any, values: Any, offsets: Any, text: Any) -> Array:
        if form == "i":
            return _of_buffers((valid, values), rows, _of_buffers((None, offsets, text), len(offsets) // 4 - 1))
        return _of_buffers((valid, offsets, text) if form == "u" else (valid, values), rows)

    batches = _batches(result)
    yield [_field(name, form, "u" if form == "i" else None) for name, form in result.schema]
    for rows, columns in batches:
        yield Batch(rows, [array(form, rows, *buffers) for (_, form), buffers in zip(result.schema, columns)])
    yield None


class _Schema(ctypes.Structure):
    pass


class _Array(ctypes.Structure):
    pass


def _members(own: Any) -> list[tuple[str, Any]]:
    return [("children", ctypes.POINTER(ctypes.POINTER(own))), ("dictionary", ctypes.POINTER(own)),
            ("release", ctypes.CFUNCTYPE(None, ctypes.c_void_p)), ("private_data", ctypes.c_void_p)]


_Schema._fields_ = [*((name, ctypes.c_char_p) for name in ("format", "name", "metadata")),
                    ("flags", ctypes.c_int64), ("n_children", ctypes.c_int64), *_members(_Schema)]
_Array._fields_ = [*((name, ctypes.c_int64) for name in ("length", "null_count", "offset", "n_buffers", "n_children")),
                   ("buffers", ctypes.POINTER(ctypes.c_void_p)), *_members(_Array)]


class _Stream(ctypes.Structure):
    """The start of an ArrowArrayStream. Its capsule releases it."""

    _fields_ = [*((name, ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p))
                  for name in ("get_schema", "get_next")),
                ("get_last_error", ctypes.CFUNCTYPE(ctypes.c_char_p, ctypes.c_void_p)), ("release", ctypes.c_void_p)]


def _of_pointers(array: Any) -> Array:
    def read(buffer: int, offset: int, size: int) -> bytes:
        if size and not (0 <= buffer < array.n_buffers and array.buffers[buffer]):
            raise InvalidError("a record batch does not match its schema")
        return ctypes.string_at(array.buffers[buffer] + offset, size) if size else b""

    return Array(read, bool(array.null_count and array.n_buffers and array.buffers[0]), array.offset, array.length,
                 _of_pointers(array.dictionary[0]) if array.dictionary else None)


def _fields(schema: Any) -> list[Field]:
    if schema.format != b"+s":
        raise InvalidError("expected record batches, not a single column")
    children = [schema.children[at][0] for at in range(schema.n_children)]
    return [_field((child.name or b"").decode(), child.format.decode(),
                   child.dictionary[0].format.decode() if child.dictionary else None) for child in children]


def of_stream(capsule: object) -> Source:
    def fetch(function: Any, into: Any) -> Any:
        if number := function(address, ctypes.byref(into)):
            text = stream.get_last_error(address) or b"error %d" % number
            raise make("i/o", b"the stream failed: " + text)
        if into.release:
            held.append(into)
        return into

    def release() -> None:
        while held:
            (last := held.pop()).release(ctypes.byref(last))

    pointer_of = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)(
        ("PyCapsule_GetPointer", ctypes.pythonapi))
    stream = _Stream.from_address(address := pointer_of(capsule, b"arrow_array_stream"))
    held: list[Any] = []
    if not stream.release:
        raise InvalidError("the stream was read already")
    try:
        yield (fields := _fields(fetch(stream.get_schema, _Schema())))
        while (batch := fetch(stream.get_next, _Array())).release:
            columns = [_of_pointers(batch.children[at][0]) for at in range(batch.n_children)]
            if len(columns) != len(fields) or any(column.length < batch.offset + batch.length for column in columns):
                raise InvalidError("a record batch does not match its schema")
            if (yield Batch(batch.length, columns, _of_pointers(batch))):
                release()
        yield None
    finally:
        release()


# ---- Results for other libraries -------------------------------------------------------------------------------------


def export(result: Stored | Live) -> object:
    batches = _batches(result)
    try:
        import pyarrow as pa
    except ImportError:
        raise ImportError("over HTTP, other libraries read a result through pyarrow: pip install pyarrow") from None

    def array(form: str, rows: int, *buffers: Any) -> Any:
        valid, values, offsets, text = (None if buffer is None else pa.py_buffer(buffer) for buffer in buffers)
        if form == "i":
            return pa.DictionaryArray.from_arrays(
                pa.Array.from_buffers(pa.int32(), rows, [valid, values]),
                pa.Array.from_buffers(pa.string(), len(buffers[2]) // 4 - 1, [None, offsets, text]))
        return pa.Array.from_buffers(types[form], rows, [valid, offsets, text] if form == "u" else [valid, values])

    def record_batch(rows: int, columns: list[Any]) -> Any:
        arrays = [array(form, rows, *buffers) for (_, form), buffers in zip(result.schema, columns)]
        return pa.RecordBatch.from_arrays(arrays, schema=schema)

    types = {"g": pa.float64(), "l": pa.int64(), "L": pa.uint64(), "b": pa.bool_(), "u": pa.string(),
             "tsn:UTC": pa.timestamp("ns", "UTC"), "i": pa.dictionary(pa.int32(), pa.string())}
    schema = pa.schema([(name, types[form]) for name, form in result.schema])
    found = itertools.starmap(record_batch, batches)
    if isinstance(result, Stored):  # The reader then calls no Python code.
        return pa.Table.from_batches(list(found), schema).__arrow_c_stream__()
    return pa.RecordBatchReader.from_batches(schema, found).__arrow_c_stream__()
