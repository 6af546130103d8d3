"""Single timestamps, durations, tags and field values, as the extension module takes them."""
import dataclasses
import datetime
import numbers
import operator
import sys
from typing import TYPE_CHECKING, Any, Union

from ._errors import InvalidError

if TYPE_CHECKING:
    import numpy

Time = Union[int, datetime.datetime, "numpy.integer[Any]", "numpy.datetime64"]
Duration = Union[float, datetime.timedelta]

INT64_MAX = 2**63 - 1
_EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
_MICROSECOND = datetime.timedelta(microseconds=1)


@dataclasses.dataclass(frozen=True)
class Unsigned:
    """A value for an unsigned field. A plain int is stored as a signed integer."""

    value: int


def is_missing(value: object) -> bool:
    """None, NaN, NaT, pandas.NA or a masked element."""
    kind = type(value).__name__
    if value is None or kind in ("NAType", "NaTType", "MaskedConstant"):
        return True
    return (isinstance(value, numbers.Real) or kind == "datetime64") and bool(value != value)


def time_ns(value: Any) -> int:
    """Nanoseconds since 1970. An integer is that already, and a datetime without a zone is UTC."""
    if type(value) is int:
        result = value
    elif is_missing(value):
        raise InvalidError("the timestamp is missing")
    elif isinstance(value, datetime.datetime):
        offset = value.utcoffset() or datetime.timedelta()
        wall = datetime.datetime.combine(value.date(), value.time(), datetime.timezone.utc)
        result = (wall - _EPOCH - offset) // _MICROSECOND * 1000 + getattr(value, "nanosecond", 0)
    elif type(value).__name__ == "datetime64":
        seconds = value.astype("datetime64[s]")  # A direct cast to nanoseconds would wrap around.
        result = int(seconds.astype("int64")) * 10**9 + int((value - seconds).astype("timedelta64[ns]").astype("int64"))
    elif isinstance(value, numbers.Integral) and not isinstance(value, bool):
        result = int(value)
    else:
        raise TypeError(f"a timestamp must be a datetime, or an int of nanoseconds, not {type(value).__name__}")
    if abs(result) > INT64_MAX:
        raise InvalidError(f"the timestamp {value} is outside the years 1678 to 2261")
    return result


def milliseconds(name: str, value: Duration) -> int:
    seconds = value.total_seconds() if isinstance(value, datetime.timedelta) else value
    if not isinstance(seconds, numbers.Real):
        raise TypeError(f"{name} must be seconds or a timedelta, not {type(value).__name__}")
    if not 0.001 <= seconds <= INT64_MAX // 10**9:
        raise InvalidError(f"{name} must be from a millisecond to 292 years")
    return round(float(seconds) * 1000)


def field(name: str, value: Any) -> object:
    """A float, bool, int, str or bytes, an unsigned integer in a tuple, or None if it is missing."""
    if type(value) is float:
        return value if value == value else None
    numpy = sys.modules.get("numpy")
    if isinstance(value, (bool, str, bytes)):
        return value
    if is_missing(value):
        return None
    if isinstance(value, Unsigned) or (numpy and isinstance(value, numpy.uint64)):
        number = operator.index(value.value if isinstance(value, Unsigned) else value)
        if not 0 <= number < 2**64:
            raise InvalidError(f'field "{name}": {number} does not fit an unsigned 64-bit integer')
        return (number,)
    if numpy and isinstance(value, numpy.bool_):
        return bool(value)
    if isinstance(value, numbers.Integral) and not (numpy and isinstance(value, numpy.timedelta64)):
        if not -INT64_MAX - 1 <= int(value) <= INT64_MAX:
            raise InvalidError(f'field "{name}": {value} does not fit a signed 64-bit integer: use millrace.Unsigned')
        return int(value)
    if isinstance(value, numbers.Real) and not isinstance(value, numbers.Integral):
        return float(value)
    raise TypeError(f'field "{name}" must be a float, int, bool, str or bytes, not {type(value).__name__}')


def tag(name: str, value: Any) -> str:
    """The text of a tag, which is empty if it is missing."""
    if isinstance(value, str):
        return value
    if is_missing(value):
        return ""
    if type(value).__name__ in ("bool", "bool_"):
        return "true" if value else "false"
    if isinstance(value, numbers.Integral):
        return str(int(value))
    raise TypeError(f'tag "{name}" must be a str, int or bool, not {type(value).__name__}')
