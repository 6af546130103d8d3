"""What the jobs share: sites, DuckDB with the same rows, the meter of CPU time, and the check of rows."""
import contextlib
import functools
import pathlib
import resource
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import duckdb
import millrace
import pyarrow

from bench_ingest import Site
from harness import must, output_of
from sections.servers import managed_site

from .shapes import Shape, Table

SQL_TYPES = {"double": "DOUBLE", "int64": "BIGINT", "bool": "BOOLEAN", "timestamp[us]": "TIMESTAMP"}


class Cost(NamedTuple):
    """CPU time in seconds."""
    client: float
    servers: float = 0

    def total(self) -> float:
        return self.client + self.servers


Costs = tuple[Cost, Cost]  # Those of a job, and of its yardstick.


def client_seconds() -> float:
    """Of this process, and of the commands that have ended."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def measured(work: Callable[[], Any]) -> tuple[Cost, Any]:
    before = client_seconds()
    result = work()
    return Cost(client_seconds() - before), result


def quoted(*names: str) -> str:
    """For SQL and InfluxQL."""
    return ", ".join(f'"{name}"' for name in names)


def new_duckdb(file: pathlib.Path) -> Any:
    return duckdb.connect(file, config={"threads": 1, "autoinstall_known_extensions": False}).execute(
        "SET enable_progress_bar = false; SET timezone = 'UTC'")


class Database:
    """The default database of a site, with clients that have the admin role."""

    def __init__(self, site: Site) -> None:
        self.site, self.node = site, site.cluster.nodes[0]
        self.token = must(self.node.run("token", "add", "jobs", "--role", "admin")).strip()
        login = f"default?tls-ca={site.ca}&token={self.token}"
        self.addresses = {"native": f"millrace://{site.cluster.natives()}/{login}",
                          "http": f"https://127.0.0.1:{self.node.http}/{login}"}
        site.prepare_seals()

    def connect(self, transport: str = "native") -> Any:
        return millrace.connect(self.addresses[transport])

    def run(self, *command: object, **options: Any) -> str:
        package = pathlib.Path(millrace.__file__).parents[1]
        return output_of(*command, environment={"MILLRACE_NODE": self.addresses["native"], "PYTHONPATH": str(package)},
                         **options)

    def cli(self, *words: object, **options: Any) -> str:
        return self.run(self.site.cluster.bin / "millrace", *words, **options)

    def print_to(self, file: pathlib.Path, *words: object) -> None:
        with open(file, "w") as output:
            self.cli(*words, stdout=output)

    def export_parquet(self, folder: pathlib.Path) -> None:
        self.run(sys.executable, "-m", "millrace.parquet", folder, "--db", "default")

    def read(self, table: str) -> Any:
        with self.connect() as client:
            return pyarrow.table(client.query(f"SELECT * FROM {quoted(table)}", timeout=600))

    def measured(self, work: Callable[[], Any], seals: bool = False) -> tuple[Cost, Any]:
        """With `seals`, the nodes' time includes sealing and compacting what the work has written."""
        before = self.site.cpu_seconds()
        cost, result = measured(work)
        if seals:
            self.site.seal()
        return Cost(cost.client, self.site.cpu_seconds() - before), result


class Bench:
    """What it creates on demand lasts as long as `resources`."""

    def __init__(self, resources: contextlib.ExitStack, programs: pathlib.Path, shape: Shape, scale: float, nodes: int,
                 interval_s: int) -> None:
        self.resources, self.programs, self.shape, self.scale = resources, programs, shape, scale
        self.nodes, self.interval_s = nodes, interval_s
        self.folder = pathlib.Path(resources.enter_context(tempfile.TemporaryDirectory(prefix="millrace-jobs.")))
        self.tables = shape.tables(scale)
        self.digests: dict[str, Any] = {}

    @contextlib.contextmanager
    def scratch(self) -> Iterator[pathlib.Path]:
        with tempfile.TemporaryDirectory(dir=self.folder) as folder:
            yield pathlib.Path(folder)

    @contextlib.contextmanager
    def new_database(self, has_tables: bool = False) -> Iterator[Database]:
        with managed_site(self.programs, self.nodes) as site:
            database = Database(site)
            if has_tables:
                with database.connect() as client:
                    for table in self.tables:
                        client.write_frame(table.name, table.rows, tags=table.tags())
                site.seal()
            yield database

    @functools.cached_property
    def database(self) -> Database:
        """It has the tables, and is only read."""
        return self.resources.enter_context(self.new_database(has_tables=True))

    @functools.cached_property
    def duckdb(self) -> Any:
        """It has the tables too."""
        connection = self.resources.enter_context(new_duckdb(self.folder / "tables.duckdb"))
        for table in self.tables:
            connection.from_arrow(table.rows).create(quoted(table.name))
        return connection.execute("CHECKPOINT")

    def duckdb_stores(self, source_of: Callable[[Any, Table], Any]) -> Cost:
        """The cost of storing the relation of each table in a new file."""
        with self.scratch() as folder, new_duckdb(folder / "new.duckdb") as connection:
            def store() -> None:
                for table in self.tables:
                    source_of(connection, table).create(quoted(table.name))
                connection.execute("CHECKPOINT")

            return measured(store)[0]

    def digest(self, table: Table, rows: Any, column_of: Callable[[str], str] = quoted) -> Any:
        """The number of rows and the sum of their hashes. `rows` is an Arrow table or a relation of DuckDB."""
        columns = ", ".join(f"({column_of(column.name)})::{SQL_TYPES.get(str(column.type), 'VARCHAR')}"
                            for column in table.rows.schema)
        relation = self.duckdb.from_arrow(rows) if isinstance(rows, pyarrow.Table) else rows
        return relation.aggregate(f"count(*), sum(hash({columns}))").fetchone()

    def check(self, table: Table, rows: Any, column_of: Callable[[str], str] = quoted) -> None:
        """They must be exactly the table's rows, in any order. column_of() gives the SQL for one of its columns."""
        if table.name not in self.digests:
            self.digests[table.name] = self.digest(table, table.rows)
        found, wanted = self.digest(table, rows, column_of), self.digests[table.name]
        assert found == wanted, f"{table.name} has the count and the hash {found} instead of {wanted}"

    def check_stored(self, database: Database) -> None:
        for table in self.tables:
            self.check(table, database.read(table.name))
