"""A plain model of increase(), integral() and GROUP BY run(). A series maps times in seconds to rows of fields."""
import bisect
import datetime
import zoneinfo
from fractions import Fraction

MARKER = "stale"  # In place of a value, a staleness marker.
BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")


def points(series, field, since=0, until=2**32):
    return [(time, series[time][field]) for time in sorted(series) if field in series[time] and since <= time < until]


def within(line, start, end):
    """The values of the points from start to end, without markers."""
    return [value for _, value in line[bisect.bisect(line, (start,)):bisect.bisect(line, (end,))] if value != MARKER]


class Reading(Fraction):
    """A reading of a meter that knows the truth: it is "false", or else "first", "replaced" or "restarted"."""

    def __new__(cls, value, truth):
        reading = super().__new__(cls, value)
        reading.truth = truth
        return reading


def steps(series, field, modulus=None):
    """What a counter has really counted up to each reading. With a modulus, every fall is a rollover."""
    last, found = None, []
    for time, value in points(series, field):
        if value == MARKER:
            continue
        if modulus:
            step, last = 0 if last is None else (value - last) % modulus, value
        elif value.truth == "false":
            step = 0
        elif last is None or value.truth != last.truth:
            step, last = value if last is not None and value.truth == "restarted" else 0, value
        else:
            step, last = max(value - last, 0), max(last, value)
        found.append((time, step))
    return found


def integral(line, start, end):
    """The area from start to end, in seconds, under a line through points."""
    near = line[max(bisect.bisect(line, (start,)) - 1, 0):bisect.bisect(line, (end,)) + 1]
    areas = [0 for _ in within(near, start + 1, end)]
    for (t0, v0), (t1, v1) in zip(near, near[1:]):
        a, b = max(t0, start), min(t1, end)
        if a < b and MARKER not in (v0, v1):
            areas.append((b - a) * (v0 + (v1 - v0) * (a + b - 2 * t0) / (2 * (t1 - t0))))
    return total(areas)


def periods(series, fields, value_of, since, until, max_age=None):
    """The start, end and value of each period."""
    lines = [points(series, field) for field in fields]
    times = [[time for time, _ in line] for line in lines]
    edges = {time + age for own in times for time in own for age in (0, max_age or 0)}
    edges = sorted({since, until} | {time for time in edges if since < time < until})
    found = []
    for start, end in zip(edges, edges[1:]):
        held = [line[at - 1] for line, own in zip(lines, times) if (at := bisect.bisect_right(own, start))]
        held = [value for time, value in held if value != MARKER and (not max_age or start < time + max_age)]
        if len(held) < len(fields):
            continue
        if found and found[-1][1:] == [start, value_of(*held)]:
            found[-1][1] = end
        else:
            found.append([start, end, value_of(*held)])
    return found


def shifts(since, until):
    """The starts of the shifts at 06:00, 14:00 and 22:00 in Berlin that meet a range, and the end of the last."""
    day = datetime.datetime.fromtimestamp(since, BERLIN).date()
    starts = [int(datetime.datetime.combine(day + datetime.timedelta(days), datetime.time(hour), BERLIN).timestamp())
              for days in range(-1, (until - since) // 86400 + 3) for hour in (6, 14, 22)]
    return starts[bisect.bisect_right(starts, since) - 1:bisect.bisect_left(starts, until) + 1]


def total(values):
    """A sum that skips nulls, and is null without values."""
    known = [value for value in values if value is not None]
    return sum(known) if known else None
