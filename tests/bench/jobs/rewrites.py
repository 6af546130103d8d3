"""`millrace rewrite`, beside a program that reads the same values and writes them again (copy.c).

The costs leave out the erasure of a move's old rows, which comes ten minutes later.
"""
import pathlib

from harness import ROOT, output_of

from .bench import Bench, Cost, Costs, quoted


def copy_program(bench: Bench) -> pathlib.Path:
    program, libraries = bench.folder / "copy", bench.programs.parent / "lib"
    if not program.exists():
        output_of("cc", "-O2", f"-I{ROOT}", pathlib.Path(__file__).with_name("copy.c"), "-o", program,
                  f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-lmillrace")
    return program


def copy_cost(bench: Bench, is_in_place: bool) -> Cost:
    program = copy_program(bench)
    targets = [table.name if is_in_place else f"{table.name}_copy" for table in bench.tables]
    with bench.new_database(has_tables=True) as database:
        cost, _ = database.measured(lambda: [database.run(program, table.name, target, *table.numbers() * is_in_place)
                                             for table, target in zip(bench.tables, targets)], seals=True)
        for table, target in zip(bench.tables, targets):
            bench.check(table, database.read(target))
    return cost


def move(bench: Bench) -> Costs:
    """All series get another tag."""
    with bench.new_database(has_tables=True) as database:
        ours, _ = database.measured(lambda: [database.cli("rewrite", "--table", table.name, "--set-tag", "site=north")
                                             for table in bench.tables], seals=True)
        for table in bench.tables:
            bench.check(table, rows := database.read(table.name))
            assert rows["site"].unique().to_pylist() == ["north"], f"some rows of {table.name} have not moved"
    return ours, copy_cost(bench, is_in_place=False)


def scale(bench: Bench) -> Costs:
    """All numbers are doubled, which is exact."""
    with bench.new_database(has_tables=True) as database:
        ours, _ = database.measured(lambda: [
            database.cli("rewrite", "--table", table.name, *(f"--scale={name}=2" for name in table.numbers()))
            for table in bench.tables], seals=True)
        for table in bench.tables:
            bench.check(table, database.read(table.name),
                        lambda name: quoted(name) + " / 2" * (name in table.numbers()))
    return ours, copy_cost(bench, is_in_place=True)
