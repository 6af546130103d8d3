"""Single timestamps, durations, tags and field values, as the transports take them."""
import dataclasses
import datetime
import decimal
import fractions
import math
import numbers
import operator
import sys
import time
from typing import TYPE_CHECKING, Any, Literal, Union

from ._errors import InvalidError

if TYPE_CHECKING:
    import numpy

Time = Union[float, datetime.date, "numpy.integer[Any]", "numpy.datetime64"]
Duration = Union[float, datetime.timedelta, "numpy.timedelta64"]
Precision = Literal["s", "ms", "us", "ns"]

INT64_MAX = 2**63 - 1
_UNITS_NS = {"s": 10**9, "ms": 10**6, "us": 10**3, "ns": 1}
_YEAR_1990_S, _YEAR_2100_S = 631152000, 4102444800
BARE_END_NS = _YEAR_2100_S * 10**6  # From here on, a number is taken for nanoseconds.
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
    if isinstance(value, decimal.Decimal):
        return value.is_nan()
    return (isinstance(value, numbers.Real) or kind == "datetime64") and bool(value != value)


def unit_ns(precision: Precision | None) -> int:
    """Nanoseconds in the unit, or 0 if there is none."""
    if precision is not None and precision not in _UNITS_NS:
        raise InvalidError(f"precision must be s, ms, us or ns, not {precision!r}")
    return _UNITS_NS[precision] if precision else 0


def clock_is_in_1970() -> bool:
    """If so, a time in 1970 may well be this machine's."""
    return time.time_ns() < 365 * 86400 * 10**9


def likely_unit(number: int) -> str | None:
    """The unit, other than nanoseconds, that a number plainly has."""
    if _YEAR_1990_S <= number < BARE_END_NS and not clock_is_in_1970():
        for name, unit in _UNITS_NS.items():
            if _YEAR_1990_S <= number * unit // 10**9 < _YEAR_2100_S:
                return name
    return None


def bare_ns(number: int) -> int:
    """Take a number without a unit as nanoseconds, unless it plainly has another."""
    if name := likely_unit(number):
        raise InvalidError(f"timestamp {number} is read as nanoseconds, which is in 1970: specify the precision "
                           f"{name}, or the precision ns if you mean 1970")
    return number


def time_ns(value: Any, unit: int = 0) -> int:
    """Nanoseconds since 1970. A number counts `unit` nanoseconds, and a date or datetime without a zone is UTC."""
    if type(value) is int:
        result = value * unit if unit else bare_ns(value)
    elif is_missing(value):
        raise InvalidError("the timestamp is missing")
    elif isinstance(value, datetime.datetime):
        offset = value.utcoffset() or datetime.timedelta()
        wall = datetime.datetime.combine(value.date(), value.time(), datetime.timezone.utc)
        result = (wall - _EPOCH - offset) // _MICROSECOND * 1000 + getattr(value, "nanosecond", 0)
    elif isinstance(value, datetime.date):
        result = (value - _EPOCH.date()).days * 86400 * 10**9
    elif type(value).__name__ == "datetime64":
        seconds = value.astype("datetime64[s]")  # A direct cast to nanoseconds would wrap around.
        result = int(seconds.astype("int64")) * 10**9 + int((value - seconds).astype("timedelta64[ns]").astype("int64"))
    elif isinstance(value, numbers.Integral) and not isinstance(value, bool):
        result = time_ns(int(value), unit)
    elif isinstance(value, (float, decimal.Decimal)) and unit and math.isfinite(value):
        result = round(fractions.Fraction(str(value)) * unit)  # The digits of 1767600000.123, not its binary value.
    else:
        raise TypeError("a timestamp must be a datetime, a number with a precision, or an int of nanoseconds, "
                        f"not {type(value).__name__}")
    if abs(result) > INT64_MAX:
        raise InvalidError(f"the timestamp {value} is outside the years 1678 to 2261")
    return result


def duration_ns(name: str, value: Any) -> int:
    """Of a timedelta of Python, pandas or NumPy."""
    if isinstance(value, datetime.timedelta):
        result = datetime.timedelta(value.days, value.seconds, value.microseconds) // _MICROSECOND * 1000
        result += getattr(value, "nanoseconds", 0)
    elif value != value or sys.modules["numpy"].datetime_data(value.dtype)[0] in ("Y", "M", "generic"):
        raise InvalidError(f"{name}: {value} is not a duration of a fixed length")
    else:
        seconds = value.astype("timedelta64[s]")  # A direct cast to nanoseconds would wrap around.
        result = int(seconds.astype("int64")) * 10**9 + int((value - seconds).astype("timedelta64[ns]").astype("int64"))
    if abs(result) > INT64_MAX:
        raise InvalidError(f"{name} must be shorter than 292 years")
    return int(result)


def milliseconds(name: str, value: Duration) -> int:
    is_delta = isinstance(value, datetime.timedelta) or type(value).__name__ == "timedelta64"
    seconds = duration_ns(name, value) / 10**9 if is_delta else value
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
    if isinstance(value, decimal.Decimal):
        if value == value.to_integral_value() and decimal.Decimal(float(value)) != value:
            raise InvalidError(f'field "{name}": a float cannot hold all digits of {value}: convert it to int or str')
        return float(value)
    raise TypeError(f'field "{name}" must be a float, int, Decimal, bool, str or bytes, not {type(value).__name__}')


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
