"""Compare statements about rows with Debian's influxdb, and record the responses in tests/golden/influxql_TOPIC.jsonl.

    MILLRACE_BIN=build/dev/bin PYTHONPATH=tests:tests/integration python3 -m query.influxql_topics [TOPIC...]

A topic is a file influxql_cases_TOPIC.py with a list CASES. Both servers get the rows of influxql_data.py in the
database "d"; the site has three nodes, and half of the rows are sealed. A topic that changes rows, or wants more,
names a DATABASE of its own, and may have LINES for it.

The rows are saved in tests/golden/influxql_databases, so that test_golden.c can replay every
case without a node. test_influxql_topics.py sends a sample of the cases to a site.
"""
import contextlib
import importlib
import json
import math
import pathlib
import sys
import tempfile
from collections.abc import Iterator
from types import ModuleType
from typing import Any

from query import influxql_data
from harness import Cluster, total, wait_until
from harness.influxql import Case, influxdb, send, without_zero_fractions, write
from query.influxql_oracle import GOLDEN

TOPICS = sorted(path.stem.split("_", 2)[2] for path in pathlib.Path(__file__).parent.glob("influxql_cases_*.py"))


def golden(topic: str) -> pathlib.Path:
    return GOLDEN.with_name(f"influxql_{topic}.jsonl")


def module_of(topic: str) -> ModuleType:
    return importlib.import_module(f"query.influxql_cases_{topic}")


def database_of(topic: str) -> str:
    return getattr(module_of(topic), "DATABASE", "d")


def cases_of(topic: str) -> list[Case]:
    """The cases of a topic, each with a database in its URL."""
    return [case if "db=" in case.url else case._replace(url=f"db={database_of(topic)}&{case.url}".rstrip("&"))
            for case in module_of(topic).CASES]


def request_of(case: Case) -> dict[str, str]:
    """The request, as a golden file has it."""
    assert case.method == "POST"
    return {"q": case.q, "url": case.url} | ({} if case.accept == "*/*" else {"accept": case.accept})


def row_files() -> dict[pathlib.Path, str]:
    """The text of each database's file. Every database also has the rows of d.lp."""
    lines = {database_of(topic): getattr(module_of(topic), "LINES", []) for topic in TOPICS}
    return {GOLDEN.with_name("influxql_databases") / f"{name}.lp": "".join(f"{line}\n" for line in own)
            for name, own in (lines | {"d": influxql_data.lines()}).items()}


def load(port: int, database: str, lines: list[str], site: Cluster | None = None) -> None:
    send(port, Case(f'CREATE DATABASE "{database}"'))
    write(port, database, lines[::2])
    if site:
        seal(site, database)
    write(port, database, lines[1::2])


def seal(site: Cluster, database: str) -> None:
    """A delete seals what there is, even if it is of nothing."""
    wait_until(lambda: site.run("delete", "--db", database, "--table", "cpu", "--where", "host=nobody",
                                "--yes").returncode == 0, "the delete is refused")
    wait_until(lambda: all(total(site, "segments")), "nothing was sealed")


@contextlib.contextmanager
def loaded_site(folder: pathlib.Path) -> Iterator[Cluster]:
    with Cluster(folder, shards=3, settings="storage: {erase_after: 1s}\n") as site:
        site.start()
        load(site.nodes[0].http, "d", influxql_data.lines(), site)
        yield site


@contextlib.contextmanager
def both() -> Iterator[tuple[int, Cluster]]:
    """The port of InfluxDB, and a site."""
    with tempfile.TemporaryDirectory() as name, influxdb(pathlib.Path(name)) as port:
        with loaded_site(pathlib.Path(name) / "site") as site:
            load(port, "d", influxql_data.lines())
            yield port, site


def responses(topic: str, cases: list[Case], server: int | Cluster) -> list[str]:
    """Load the topic's own database, if it has one, and send the cases. The nodes of a site take turns."""
    module = module_of(topic)
    ports, site = ([server], None) if isinstance(server, int) else ([node.http for node in server.nodes], server)
    if database_of(topic) != "d":
        load(ports[0], database_of(topic), influxql_data.lines() + getattr(module, "LINES", []), site)
    return [send(ports[i % len(ports)], case) for i, case in enumerate(cases)]


def is_near(a: Any, b: Any) -> bool:
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(is_near(a[key], b[key]) for key in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(is_near, a, b))
    if {type(a), type(b)} in ({float}, {float, int}):
        return math.isclose(a, b, rel_tol=1e-12, abs_tol=1e-12)
    return type(a) is type(b) and a == b


def same(a: str, b: str) -> bool:
    """Equal as JSON. Floats may differ by 1e-12: our sums are exact, and Go has a library of its own for sin and ln."""
    with contextlib.suppress(ValueError):
        return a[:4] == b[:4] and is_near(*([json.loads(line) for line in x[4:].splitlines()] for x in (a, b)))
    return without_zero_fractions(a) == without_zero_fractions(b)


def compare(topic: str, port: int, site: Cluster) -> bool:
    cases, rows, good = cases_of(topic), [], True
    for case, theirs, ours in zip(cases, responses(topic, cases, port), responses(topic, cases, site)):
        if same(theirs, ours) == bool(case.why):
            print(f"{case.q}   [{case.why}]\n  influxdb {theirs.strip()[:1000]}\n  millrace {ours.strip()[:1000]}")
            good = False
        difference = {} if same(theirs, ours) else {"why": case.why, "millrace": ours}
        rows.append(request_of(case) | {"influxdb": theirs} | difference)
    print(f"{topic}: {sum('why' not in row for row in rows)} of {len(rows)} answers are equal")
    if good:
        golden(topic).write_text("".join(json.dumps(row) + "\n" for row in rows))
    return good


def main() -> int:
    for path, text in row_files().items():
        path.write_text(text, encoding="utf-8")
    with both() as (port, site):
        return 0 if all([compare(topic, port, site) for topic in sys.argv[1:] or TOPICS]) else 1


if __name__ == "__main__":
    sys.exit(main())
