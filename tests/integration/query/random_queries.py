"""Send random queries to this build and to the previous release, and print those whose responses differ.

    tests/support/old_release.sh
    PYTHONPATH=tests:tests/integration MILLRACE_BIN=build/dev/bin python3 -m query.random_queries
"""
import argparse
import contextlib
import http.client
import json
import math
import os
import pathlib
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

from harness import BIN, SEED, Cluster, releases
from harness import prometheus_wire as wire
from harness.influxql import Case, influxdb, send, without_zero_fractions, write
from harness.waiting import TIMEOUT, past_elections, wait_until
from query.random_rows import Step, history
from query.random_statements import Generator, OddGenerator, Request

# The last digits of these depend on the order of additions. All other results of two releases are equal to the bit.
INEXACT = ("stddev", "stdvar", "integral", "avg_over", "sum_over", "deriv(", "predict_linear", "sum by")


def fetch(port: int, request: Request) -> str:
    def attempt() -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)) as connection:
            connection.request("GET", request.path, headers={"Accept": request.accept})
            response = connection.getresponse()
            return response.status, response.read().decode()

    return without_zero_fractions(past_elections(attempt)[1])


def is_near(a: Any, b: Any) -> bool:
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(is_near(a[key], b[key]) for key in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(is_near, a, b))
    if a == b or {type(a), type(b)} not in ({float}, {float, int}, {str}):
        return bool(a == b)
    try:  # Prometheus's API sends numbers as strings.
        return math.isclose(float(a), float(b), rel_tol=1e-9, abs_tol=1e-7)
    except ValueError:
        return False


def agree(ours: str, theirs: str, is_exact: bool) -> bool:
    """Two errors agree, whatever their texts."""
    if ours == theirs or '"error":' in ours and '"error":' in theirs:
        return True
    return not is_exact and ours[:1] == theirs[:1] == "{" and is_near(json.loads(ours), json.loads(theirs))


def apply(port: int, step: Step) -> None:
    for at in range(0, len(step.lines), 700):
        write(port, "d", step.lines[at:at + 700])
    if step.statement:
        wait_until(lambda: "error" not in send(port, Case(step.statement, url="db=d")), "the delete is refused")


def apply_odd(port: int, step: Step) -> None:
    write(port, "odd", step.odd_lines)
    message = wire.pack(wire.write_message(step.odd_samples))
    wait_until(lambda: wire.send(port, "/prometheus/odd/api/v1/write", message)[0] == 204, "the samples are refused")
    if step.statement:
        delete = Case("DELETE FROM a WHERE host = 'h2' AND time >= -5000s AND time < -2000s", url="db=odd")
        wait_until(lambda: "error" not in send(port, delete), "the delete is refused")


class Comparison:
    """A site under test, and the servers whose responses it must match. Their values are ports."""

    def __init__(self, site: Cluster, others: dict[str, int], seed: int) -> None:
        self.site, self.others, self.generator = site, others, Generator(seed)
        self.odd_generator = OddGenerator(seed)
        self.counts = dict.fromkeys(["with rows", *others], 0)
        self.differences: list[str] = []

    def apply(self, steps: list[Step]) -> None:
        for port in self.site.nodes[0].http, *self.others.values():
            send(port, Case("CREATE DATABASE d"))
            for step in steps:
                apply(port, step)
        for port in self.site.nodes[0].http, self.others["previous"]:
            send(port, Case("CREATE DATABASE odd"))
            for step in steps:
                apply_odd(port, step)

    def run(self, count: int) -> None:
        for at in range(count):
            request = (self.odd_generator if at % 4 == 3 else self.generator).request()
            ours = fetch(self.site.nodes[at % len(self.site.nodes)].http, request)
            self.counts["with rows"] += '"values"' in ours or ours.count("\n") > 1
            for name, port in self.others.items():
                if name == "influxdb" and not request.is_portable:
                    continue
                if "db=odd" in request.path and "integer overflow" in ours:  # Releases up to 0.14.0 wrap around.
                    continue
                self.counts[name] += 1
                theirs = fetch(port, request)
                if not agree(ours, theirs, name == "previous" and not any(word in request.text for word in INEXACT)):
                    start = max(0, len(os.path.commonprefix([ours, theirs])) - 100)
                    self.differences.append(f"{request.text}\n  millrace {ours[start:start + 300].strip()!r}\n"
                                            f"  {name} {theirs[start:start + 300].strip()!r}")

    def run_through_upgrade(self, steps: list[Step], count: int) -> None:
        """Compare after each node of a site of the previous release is upgraded, and after the site is finalized."""
        self.apply(steps[:2])
        for node in self.site.nodes:
            assert node.stop() == 0, node.tail()
            node.bin = BIN
            node.start()
            self.site.wait_ready()
            self.apply(steps[-1:])
            self.run(count // (len(self.site.nodes) + 1))
        self.site.finalize()
        self.apply(steps[2:])
        self.run(count // (len(self.site.nodes) + 1))


@contextlib.contextmanager
def comparison(folder: pathlib.Path, seed: int, nodes: int = 1, upgrade: bool = False, with_influxdb: bool = False,
               settings: str = "") -> Iterator[Comparison]:
    previous = releases.programs(releases.PREVIOUS)
    with contextlib.ExitStack() as stack:
        site = stack.enter_context(Cluster(folder / "site", nodes, 3, settings=settings,
                                           programs=previous if upgrade else BIN)).start()
        old = stack.enter_context(Cluster(folder / "previous", 1, 2, programs=previous)).start()
        others = {"previous": old.nodes[0].http}
        if with_influxdb:
            others["influxdb"] = stack.enter_context(influxdb(folder))
        yield Comparison(site, others, seed)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, default=10_000)
    parser.add_argument("--seed", type=int, default=SEED)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--upgrade", action="store_true", help="compare during a rolling upgrade")
    parser.add_argument("--influxdb", action="store_true", help="also compare with Debian's influxdb")
    parser.add_argument("--settings", default="", help="YAML for the site, such as 'limits: {query_bytes: 4MiB}'")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, comparison(
            pathlib.Path(folder), options.seed, options.nodes, options.upgrade, options.influxdb,
            options.settings + "\n") as compared:
        if options.upgrade:
            compared.run_through_upgrade(history(options.seed), options.count)
        else:
            compared.apply(history(options.seed))
            compared.run(options.count)
    print(*sorted(compared.differences, key=len)[:20], sep="\n")
    print(f"seed {options.seed}: {len(compared.differences)} responses differ; queries: {compared.counts}")
    return 1 if compared.differences else 0


if __name__ == "__main__":
    sys.exit(main())
