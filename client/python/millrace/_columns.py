"""Lists, NumPy arrays and pandas columns in Arrow's layout, for writing. Numeric arrays are not copied."""
import array
import datetime
import itertools
import numbers
import sys
from collections.abc import Sequence
from typing import Any, NamedTuple

from . import _values
from ._errors import InvalidError

_FORMATS = {"i1": "c", "u1": "C", "i2": "s", "u2": "S", "i4": "i", "u4": "I", "i8": "l", "u8": "L", "f4": "f",
            "f8": "g"}
_TIME_FORMATS = {"s": "tss:", "ms": "tsm:", "us": "tsu:", "ns": "tsn:"}
_DIGITS = b"0" + b"1" * 255


class Column(NamedTuple):
    """As both transports read it. The buffers are the validity bitmap, the values or offsets, and the text."""

    name: str
    format: str
    length: int
    buffers: tuple[Any, Any, Any]
    dictionary: Any = None


def bitmap(flags: Sequence[int]) -> bytes:
    return int(b"0" + bytes(flags).translate(_DIGITS)[::-1], 2).to_bytes(len(flags) // 8 + 1, "little")


def _present(values: Sequence[Any]) -> bytes:
    return bitmap([value is not None for value in values])


def _strings(name: str, values: Sequence[Any]) -> Column:
    texts = [value.encode() if isinstance(value, str) else value or b"" for value in values]
    offsets = array.array("q", itertools.accumulate(map(len, texts), initial=0))
    return Column(name, "U", len(values), (_present(values), offsets, b"".join(texts)))


def _tags(name: str, values: list[Any]) -> Column:
    """A dictionary lets the library look up each series once."""
    if set(map(type, values)) != {str}:  # As keys, 1 and True would be equal.
        values = [_values.tag(name, value) for value in values]
    index = {value: at for at, value in enumerate(dict.fromkeys(values))}
    return Column(name, "i", len(values), (None, array.array("i", map(index.__getitem__, values)), None),
                  _strings(name, list(index)))


def _fields(name: str, values: list[Any]) -> Column:
    if not set(map(type, values)) <= {float, str, type(None)}:
        values = [_values.field(name, value) for value in values]
    values = [value if value == value else None for value in values]
    kinds: set[Any] = {str if issubclass(kind, (str, bytes)) else kind for kind in set(map(type, values))}
    kinds.discard(type(None))
    if kinds <= {str}:
        return _strings(name, values)
    if kinds == {bool}:
        form, data = "b", bitmap([value is True for value in values])
    elif kinds == {tuple}:
        form, data = "L", array.array("Q", (value[0] if value else 0 for value in values)).tobytes()
    elif kinds == {int}:
        form, data = "l", array.array("q", (value or 0 for value in values)).tobytes()
    elif kinds <= {int, float}:
        form, data = "g", array.array("d", (0 if value is None else value for value in values)).tobytes()
    else:
        names = sorted("Unsigned" if kind is tuple else kind.__name__ for kind in kinds)
        raise TypeError(f'field "{name}" mixes values of the types {" and ".join(names)}')
    return Column(name, form, len(values), (_present(values), data, None))


def _times(name: str, values: list[Any], unit: int) -> Column:
    """Numbers stay numbers, because the library applies and checks their unit."""
    kinds = set(map(type, values))
    if any(issubclass(kind, str) for kind in kinds):
        raise TypeError(f'column "{name}" has strings, not timestamps: parse them first, as with pandas.to_datetime()')
    if kinds and all(issubclass(kind, numbers.Integral) for kind in kinds):
        form = "l"
    else:
        form = "tsn:" if values and isinstance(values[0], datetime.datetime) and not values[0].tzinfo else "tsn:UTC"
    stamps = (_values.time_ns(value, 1 if form == "l" else unit) for value in values)
    return Column(name, form, len(values), (None, array.array("q", stamps), None))


def _from_list(name: str, values: list[Any], role: str, unit: int) -> Column:
    if role == "time":
        return _times(name, values, unit)
    return _tags(name, values) if role == "tag" else _fields(name, values)


def _from_numpy(name: str, values: Any, role: str, missing: Any = None, unit_ns: int = 0) -> Column:
    import numpy

    if values.ndim != 1:
        raise InvalidError(f'column "{name}" has {values.ndim} dimensions, not one')
    kind = values.dtype.kind
    if kind in "OUST":
        return _from_list(name, values.tolist(), role, unit_ns)
    if isinstance(values, numpy.ma.MaskedArray):
        values, missing = values.data, numpy.broadcast_to(values.mask, values.shape)
    values = values.astype(values.dtype.newbyteorder("="), copy=False)
    if kind == "M":
        unit, count = numpy.datetime_data(values.dtype)
        if unit not in _TIME_FORMATS or count != 1:
            unit = unit if unit in _TIME_FORMATS else "ns" if unit in ("ps", "fs", "as") else "s"
            values = values.astype(f"datetime64[{unit}]")
        missing = numpy.isnat(values) if missing is None else missing | numpy.isnat(values)
        form, values = _TIME_FORMATS[unit], values.view("int64")
    elif kind == "b":
        form = "b"
    elif kind in "iuf":
        if values.dtype.str[1:] not in _FORMATS:
            values = values.astype("float64")
        form = _FORMATS[values.dtype.str[1:]]
    else:
        raise TypeError(f'column "{name}" has the type {values.dtype}: cast it to float, int, bool or str')
    valid = numpy.packbits(~missing, bitorder="little") if missing is not None and missing.any() else None
    data = numpy.packbits(values, bitorder="little") if kind == "b" else numpy.require(values, None, ["C", "A"])
    return Column(name, form, len(values), (valid, data, None))


def _from_arrow_strings(name: str, chunks: Any, role: str) -> Column:
    import pyarrow as pa

    def of_array(own: Any, form: str) -> Column:
        assert own.offset == 0
        valid, values, *text = own.buffers()
        return Column(name, form, len(own), (valid, values, text[0] if text else None))

    strings = pa.concat_arrays(chunks.cast(pa.large_string()).chunks)
    if role == "field":
        return of_array(strings, "U")
    tags = strings.dictionary_encode()
    return of_array(tags.indices, "i")._replace(dictionary=of_array(tags.dictionary, "U"))


def _from_pandas(name: str, values: Any, role: str, unit: int) -> Column:
    import numpy
    import pandas

    dtype = values.dtype
    if isinstance(dtype, pandas.CategoricalDtype):
        codes = pandas.Categorical(values).codes
        is_text = role == "tag" and isinstance(dtype.categories.dtype, pandas.StringDtype)
        dictionary = column(name, dtype.categories, "field" if is_text else role, unit)
        if dictionary.dictionary is not None:  # Categories are distinct already.
            dictionary = _strings(name, [_values.tag(name, value) for value in dtype.categories])
        if len(dtype.categories) == 0:
            dictionary = _strings(name, [])
        return _from_numpy(name, codes, "field", codes < 0)._replace(dictionary=dictionary)
    if isinstance(dtype, pandas.StringDtype) and dtype.storage != "python" and role != "time" and len(values):
        return _from_arrow_strings(name, getattr(values, "array", values).__arrow_array__(), role)
    if dtype.kind == "M":
        times = pandas.DatetimeIndex(values)
        utc = _from_numpy(name, (times.tz_convert(None) if times.tz else times).to_numpy(), role)
        return utc._replace(format=utc.format + "UTC") if times.tz else utc
    if isinstance(dtype, numpy.dtype):
        return _from_numpy(name, values.to_numpy(), role, unit_ns=unit)
    if dtype.kind in "iufb" and hasattr(dtype, "numpy_dtype"):
        filler = False if dtype.kind == "b" else 0
        return _from_numpy(name, values.to_numpy(dtype=dtype.numpy_dtype, na_value=filler), role,
                           numpy.asarray(values.isna()))
    return _from_list(name, values.to_numpy(dtype=object).tolist(), role, unit)


def column(name: str, values: Any, role: str, unit: int = 0) -> Column:
    """Convert one column, whose role is "time", "tag" or "field". `unit` is that of numbers among datetimes."""
    if not isinstance(name, str):
        raise TypeError(f"the column {name!r} needs a str as its name")
    pandas, numpy = sys.modules.get("pandas"), sys.modules.get("numpy")
    if pandas and isinstance(values, (pandas.Series, pandas.Index, pandas.api.extensions.ExtensionArray)):
        return _from_pandas(name, values, role, unit)
    if numpy and isinstance(values, numpy.ndarray):
        return _from_numpy(name, values, role, unit_ns=unit)
    if isinstance(values, (str, bytes)) or not hasattr(values, "__iter__"):
        raise TypeError(f'column "{name}" must be an array or a list, not {type(values).__name__}')
    return _from_list(name, list(values), role, unit)


def tag_column(name: str, values: Any, length: int) -> Column:
    """A column, or one value for all rows."""
    if isinstance(values, str) or not hasattr(values, "__iter__"):
        return Column(name, "c", length, (None, bytes(length), None), _strings(name, [_values.tag(name, values)]))
    return column(name, values, "tag")


def of_frame(frame: Any, time: str | None, tags: tuple[str, ...] | None, unit: int) -> tuple[list[Column], str]:
    """The columns of a pandas frame, and the name of its time. Named index levels are columns too."""
    import pandas

    time_name = time or "time"
    levels = [frame.index.get_level_values(at) for at in range(frame.index.nlevels)]
    named = [(level.name, level) for level in levels if level.name is not None and level.name not in frame.columns]
    named += frame.items()
    if time is None and time_name not in dict(named):
        stamps = [level for level in levels if level.dtype.kind == "M" or level.inferred_type == "date"]
        if stamps and stamps[0].name is not None:
            time_name = stamps[0].name
        elif stamps:
            named.append((time_name, stamps[0]))
    if tags is None:
        tags = tuple(name for name, values in named
                     if isinstance(values.dtype, pandas.CategoricalDtype) and name != time_name)
    return [column(name, values, "time" if name == time_name else "tag" if name in tags else "field", unit)
            for name, values in named], time_name
