"""What the benchmarks of uplinks share: their rows, their two sites, and their options."""
import argparse
import contextlib
import pathlib
import random
import subprocess
import tempfile
from typing import Iterator, Optional

from harness import Cluster, must, spawn, total, wait_until
from harness.modbus import Gateway
from harness.uplink import NAME, Center, End, Site

FIELDS = "abcde"
SERIES = 200
S = 10**9
LOOP = 100_000  # Rows.


class Walks:
    """Series of five random walks with one decimal, in steps of up to 0.5, with a row a second.

    Python is too slow to make days of them, so all series follow one long loop from different places. It is longer than
    any block, so that compression finds no repetition.
    """

    def __init__(self, series: int = SERIES) -> None:
        chance, tenths, rows = random.Random(1), [500] * len(FIELDS), []
        for _ in range(LOOP // 2):
            tenths = [abs(value + step) for value, step in zip(tenths, chance.choices(range(-5, 6), k=len(FIELDS)))]
            rows.append(",".join(f"{name}={value / 10}" for name, value in zip(FIELDS, tenths)))
        self.loop, self.series, self.stride = (rows + rows[::-1]) * 2, series, LOOP // series
        self.parts = [part for number in range(series) for part in (f"walk,id=s{number:03} ", "", "")]

    def lines(self, second: int, time_ns: Optional[int] = None) -> str:
        """The rows of a second since 1970, optionally with another timestamp."""
        parts, first = self.parts.copy(), second % LOOP
        parts[1::3] = self.loop[first:first + self.series * self.stride:self.stride]
        parts[2::3] = [f" {time_ns or second * S}\n"] * self.series
        return "".join(parts)

    def load(self, site: Site, first: int, seconds: int) -> None:
        with spawn(site.cluster.bin / "millrace", "write", "-", "--node", site.cluster.natives(), "--db", site.database,
                   stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as writer:
            assert writer.stdin is not None and writer.stderr is not None
            for second in range(first, first + seconds):
                writer.stdin.write(self.lines(second).encode())
            writer.stdin.close()
            said = writer.stderr.read()
        assert writer.returncode == 0, said


def parser_of(description: Optional[str]) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", help="the folder of the programs")
    return parser


@contextlib.contextmanager
def ends(programs: str, settings: str = "", center_nodes: int = 1) -> Iterator[tuple[Cluster, Center]]:
    """A site of one node with these settings, and a center with TLS and authentication. Each has four shards."""
    with tempfile.TemporaryDirectory() as folder, \
            Cluster(pathlib.Path(folder, "center"), nodes=center_nodes, programs=programs) as far, \
            Cluster(pathlib.Path(folder, "site"), nodes=1, programs=programs, settings=settings) as near:
        yield near.start(), Center(far, tls=True)


def applied_rows(end: End) -> int:
    """The rows that its shards have applied. One that has arrived twice counts twice."""
    return int(max(total(end.cluster, "rows")))


def wait_drained(site: Site, timeout: float = 600) -> None:
    wait_until(lambda: (status := site.status()) and not (status["backlog_rows"] or status["shards_missing"]),
               site.status, timeout=timeout, pause_max=1)


def verify(site: Site, gateway: Gateway) -> None:
    """Both ends must have the same digests."""
    wait_drained(site)
    must(site.run("uplink", "verify", NAME, "--config", gateway.path, timeout=600))
