"""The ways out of a sparse table, beside a narrow table that has the same values, with their names in a tag."""
import contextlib
import functools
import itertools
import json
import pathlib
from collections.abc import Iterator

import pyarrow.compute
import pyarrow.parquet

from .bench import Bench, Cost, Costs, Database
from .shapes import Reading, Value

TABLE = "plc"


def text_of(value: Value) -> str:
    """These values are spelled alike in JSON and line protocol."""
    return json.dumps(value, ensure_ascii=False)


def sparse_lines(readings: list[Reading]) -> Iterator[str]:
    for (device, ms), row in itertools.groupby(readings, lambda one: one[:2]):
        yield f"{TABLE},device={device} {','.join(f'{one.name}={text_of(one.value)}' for one in row)} {ms}\n"


def narrow_lines(readings: list[Reading]) -> Iterator[str]:
    for device, ms, name, value in readings:
        yield f"{TABLE},device={device},name={name} {type(value).__name__}={text_of(value)} {ms}\n"


def readings_in_lines(file: pathlib.Path) -> Iterator[Reading]:
    """No name or text has a character that needs an escape."""
    for series, fields, ns in map(str.split, file.read_text().splitlines()):
        tags = dict(tag.split("=") for tag in series.split(",")[1:])
        for name, text in (field.split("=") for field in fields.split(",")):
            yield Reading(tags["device"], int(ns) // 10**6, tags.get("name", name), json.loads(text))


def readings_in_parquet(folder: pathlib.Path) -> Iterator[Reading]:
    """All columns at once would take gigabytes."""
    for file in map(pyarrow.parquet.ParquetFile, (folder / TABLE).rglob("*.parquet")):
        numbers = {name: at for at, name in enumerate(file.schema_arrow.names) if name != "time"}
        keys = {name: file.reader.read_column(numbers.pop(name)).to_pylist()
                for name in ("device", "time_ns", "name") if name in numbers}
        for name, number in numbers.items():
            column = file.reader.read_column(number)
            present = pyarrow.compute.indices_nonzero(column.is_valid())
            for at, value in zip(present.to_pylist(), column.take(present).to_pylist()):
                yield Reading(keys["device"][at], keys["time_ns"][at] // 10**6,
                              keys["name"][at] if "name" in keys else name, value)


class Twins:
    """The sparse and the narrow table, each on a site of its own."""

    def __init__(self, bench: Bench, stack: contextlib.ExitStack, is_sealed: bool) -> None:
        readings = bench.shape.readings(bench.scale)
        self.bench, self.readings, self.databases = bench, set(readings), list[Database]()
        for lines in sparse_lines, narrow_lines:
            self.databases.append(database := stack.enter_context(bench.new_database()))
            database.cli("write", "--precision", "ms", data="".join(lines(readings)))
            if is_sealed:
                database.site.seal()

    def cost_of(self, database: Database, command: str) -> Cost:
        with self.bench.scratch() as folder:
            output = folder / "output"
            if command == "parquet":
                cost, _ = database.measured(lambda: database.export_parquet(output))
            else:
                cost, _ = database.measured(lambda: database.print_to(output, *command.split(), "--table", TABLE))
            found = list(readings_in_parquet(output) if command == "parquet" else readings_in_lines(output))
        assert len(found) == len(self.readings) and set(found) == self.readings, f"{command} gives other values"
        return cost

    def costs(self, command: str) -> Costs:
        return self.cost_of(self.databases[0], command), self.cost_of(self.databases[1], command)


@functools.cache
def sealed_twins(bench: Bench) -> Twins:
    return Twins(bench, bench.resources, is_sealed=True)


def after_seal(bench: Bench, command: str) -> Costs:
    return sealed_twins(bench).costs(command)


def before_seal(bench: Bench) -> Costs:
    with contextlib.ExitStack() as stack:
        costs = Twins(bench, stack, is_sealed=False).costs("export")
    return costs
