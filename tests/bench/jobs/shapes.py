"""The data of the jobs, in two shapes. It depends only on the scale, and the page has the scale 1.

    regular   a few series with many rows on a common clock, short names, and numbers with few digits
    plant     several tables with irregular times in milliseconds, floats with all their digits, texts, booleans,
              missing values, long names in other alphabets, and many series with few rows
"""
import random
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import numpy
import pyarrow

START_MS = 1_770_000_000_000
Value = float | bool | str


class Table(NamedTuple):
    name: str
    rows: Any  # An Arrow table in the order of time. Its tags are dictionaries.
    counter: str  # The field for increase().
    state: str  # The field for run(). No row lacks it.
    gauge: str  # The field whose mean each run has.

    def columns(self, has_type: Callable[[Any], bool]) -> list[str]:
        return [column.name for column in self.rows.schema if has_type(column.type)]

    def tags(self) -> list[str]:
        return self.columns(pyarrow.types.is_dictionary)

    def numbers(self) -> list[str]:
        return self.columns(pyarrow.types.is_floating) + self.columns(pyarrow.types.is_integer)

    def fields(self) -> list[str]:
        return [name for name in self.rows.column_names[1:] if name not in self.tags()]


class Reading(NamedTuple):
    """One value of a sparse table."""
    device: str
    ms: int
    name: str
    value: Value


class Sensor(NamedTuple):
    """A series that an alarm can watch."""
    table: str
    field: str
    tags: dict[str, str]  # An alarm selects it by the first.


class Shape(NamedTuple):
    tables: Callable[[float], list[Table]]
    readings: Callable[[float], list[Reading]]
    sensor: Callable[[int], Sensor]
    sensor_value: Callable[[random.Random], float]  # From 0 to 100.


class Grid:
    """Makes columns that have a row for each step and series."""

    def __init__(self, steps: float, series: float) -> None:
        self.size = self.steps, self.series = max(2, round(steps)), max(1, round(series))
        self.random = numpy.random.default_rng(self.size)

    def tag(self, name_of: Callable[[int], str]) -> Any:
        names = pyarrow.array(map(name_of, range(self.series))).dictionary_encode()
        return names.take(numpy.tile(numpy.arange(self.series), self.steps))

    def sums(self, low: int, high: int) -> Any:
        return self.random.integers(low, high + 1, self.size).cumsum(0)

    def walk(self, step_max: int) -> Any:
        return self.random.integers(1000, 10_000, self.series) + self.sums(-step_max, step_max)

    def counter(self) -> Any:
        """It rises in every step. A long one restarts halfway."""
        counts = self.sums(5, 30)
        if self.steps > 1000:
            counts[self.steps // 2:] -= counts[self.steps // 2 - 1]
        return counts

    def states(self, count: int, steps_per_change: int) -> Any:
        return (self.random.random(self.size) < 1 / steps_per_change).cumsum(0) % count

    def with_gaps(self, column: Any, share: float) -> Any:
        return pyarrow.array(column.ravel(), mask=self.random.random(column.size) < share)

    def rows(self, offsets_ms: Any, columns: dict[str, Any]) -> Any:
        times = pyarrow.array((START_MS + offsets_ms.ravel()) * 1000, pyarrow.timestamp("us"))
        flat = {name: one.ravel() if isinstance(one, numpy.ndarray) else one for name, one in columns.items()}
        return pyarrow.table({"time": times, **flat}).sort_by("time")


# ---- The regular shape -----------------------------------------------------------------------------------------------


def regular_tables(scale: float) -> list[Table]:
    grid = Grid(10_000 * scale, 100)
    gauges = {"temp": (3, 10), "bar": (40, 100), "torque": (90, 10), "amps": (200, 100), "volts": (15, 10),
              "oil": (600, 100), "gap": (1500, 100)}
    return [Table("press", grid.rows(10_000 * grid.sums(1, 1), {
        "line": grid.tag(lambda i: f"line-{i // 20}"), "machine": grid.tag(lambda i: f"press-{i:03}"),
        **{name: grid.walk(step) / divisor for name, (step, divisor) in gauges.items()},
        "kwh": grid.counter() / 100, "strokes": grid.walk(25), "mode": grid.states(3, 60)}), "kwh", "mode", "temp")]


def regular_readings(scale: float) -> list[Reading]:
    """Ten PLCs have 500 names each, and report three values a second."""
    dice = random.Random(1)
    return [Reading(f"plc{plc}", START_MS + 1000 * second, f"plc{plc}_{name}", dice.randrange(5000) / 10)
            for second in range(round(4000 * scale)) for plc in range(10) for name in dice.sample(range(500), 3)]


def regular_sensor(number: int) -> Sensor:
    return Sensor("press", "temp", {"machine": f"press-{number:05}", "line": f"line-{number % 5}"})


# ---- The plant -------------------------------------------------------------------------------------------------------


def texts(choices: Sequence[str], indexes: Any) -> Any:
    return numpy.array(choices, dtype=object)[indexes]


def pumps(scale: float) -> Table:
    grid = Grid(8000 * scale, 37)
    counter, state, gauge = "Наработка_моточасы", "Режим_работы_агрегата", "Давление_на_выходе_МПа"
    names = gauge, "Температура подшипника °C", "Виброскорость_мм_с", "Ток_статора_фаза_А", "Расход_м³_ч"
    return Table("Насосная_станция_второго_подъёма", grid.rows(grid.sums(200, 9000), {
        "Участок": grid.tag(lambda i: f"Водозабор «Северный», очередь {i % 3 + 1}"),
        "Агрегат": grid.tag(lambda i: f"Насос Д320-50 №{i + 1}"),
        **{name: grid.with_gaps((grid.walk(20) + grid.random.random(grid.size)) * 10.0**(at - 5), at / 6)
           for at, name in enumerate(names)},
        counter: grid.with_gaps(grid.counter() / 3600, 0.1),
        "Задвижка_открыта": grid.with_gaps(grid.states(2, 200) == 1, 0.3),
        "Число_пусков": grid.with_gaps(grid.states(10**6, 500), 0.9),
        state: texts(["работа", "резерв", "ремонт по графику", "аварийный останов"], grid.states(4, 40))}),
        counter, state, gauge)


def meters(scale: float) -> Table:
    grid = Grid(5, 40_000 * scale)
    counter, state, gauge = "正向有功总电能", "继电器闭合", "A相电压"
    return Table("智能电表读数", grid.rows(grid.sums(600_000, 7_200_000), {
        "台区": grid.tag(lambda i: f"浦东新区张江镇{i // 250}号变压器"),
        "资产编号": grid.tag(lambda i: f"SH-{i * 2654435761 % 2**32:08X}-电表"),
        gauge: grid.with_gaps(grid.random.normal(230, 4, grid.size).astype("float32").astype("float64"), 0.05),
        "功率因数": grid.with_gaps(grid.random.random(grid.size), 0.5),
        counter: grid.counter() + grid.random.integers(10**5, 10**9, grid.series), state: grid.states(2, 10) == 0}),
        counter, state, gauge)


def events(scale: float) -> Table:
    grid = Grid(200 * scale**0.5, 400 * scale**0.5)
    counter, state, gauge = "Αύξων_αριθμός", "Σοβαρότητα", "Διάρκεια_δευτερόλεπτα"
    forms = ['Grenzwert "Füllstand hoch" überschritten, Charge {}', "Η βαλβίδα {} δεν έκλεισε; έλεγχος απαιτείται",
             "Rezept C:\\Anlage\\Rezepte\\{}.xml geladen", "تم تأكيد الإنذار رقم {}"]
    messages = [forms[number % 4].format(number) for number in range(20_000)]
    return Table("Συμβάντα_γραμμής_εμφιάλωσης", grid.rows(grid.sums(1, 600_000), {
        "Πηγή": grid.tag(lambda i: f"ns=3;s=Abfüllung.Linie{i % 7}.Störmelder[{i}]"),
        "Μήνυμα": grid.with_gaps(texts(messages, grid.random.integers(0, len(messages), grid.size)), 0.1),
        "Επιβεβαιώθηκε": grid.with_gaps(grid.states(2, 2) == 1, 0.4), counter: grid.counter(),
        gauge: grid.with_gaps(grid.random.exponential(30, grid.size), 0.6),
        state: texts(["πληροφορία", "προειδοποίηση", "σφάλμα"], grid.states(3, 3))}), counter, state, gauge)


def plant_readings(scale: float) -> list[Reading]:
    """40 PLCs have 100 names each, of three types. A few names change often, and a row has up to eight."""
    dice, readings, ms = random.Random(1), list[Reading](), START_MS
    while len(readings) < 120_000 * scale:
        plc, ms = dice.randrange(40), ms + dice.randint(1, 4000)
        for name in sorted({int(100 * dice.random()**3) for _ in range(dice.randint(1, 8))}):
            values: list[Value] = [dice.gauss(50, 20), dice.random() < 0.5, f"шаг_{dice.randrange(12)}"]
            readings.append(Reading(f"Шкаф_управления_{plc}", ms, f"Котельная.Котёл{plc}.Горелка.Параметр_{name}",
                                    values[name % 5 % 3]))
    return readings


def plant_sensor(number: int) -> Sensor:
    return Sensor(f"Цех_{number % 7}_датчики", f"Температура_подшипника_{number % 3}", {
        "位号": f"TT-{number * 2654435761 % 2**32:08X}-轴承温度", "Участок": f"Очередь_№{number % 23}",
        "Hersteller": f"Müller-Meßtechnik-{number % 4}"})


SHAPES = {
    "regular": Shape(regular_tables, regular_readings, regular_sensor, lambda dice: dice.randrange(1000) / 10),
    "plant": Shape(lambda scale: [pumps(scale), meters(scale), events(scale)], plant_readings, plant_sensor,
                   lambda dice: 100 * dice.random())}
