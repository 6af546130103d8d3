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


class Walks:
    """Series of five random walks with one decimal, in steps of up to 0.5, with a row a second.

    Python is too slow to make days of them. So after `period` seconds the walks run backward, then forward again.
    """

    def __init__(self, series: int = SERIES, period: int = 600) -> None:
        chance = random.Random(1)
        tenths = [[chance.randrange(200, 800) for _ in FIELDS] for _ in range(series)]
        self.seconds = []
        for _ in range(period + 1):
            tenths = [[value + chance.randint(-5, 5) for value in row] for row in tenths]
            self.seconds.append("".join(
                f"walk,id=s{number:03} {','.join(f'{name}={value / 10}' for name, value in zip(FIELDS, row))} @\n"
                for number, row in enumerate(tenths)))
        self.seconds += self.seconds[-2:0:-1]

    def lines(self, second: int, time_ns: Optional[int] = None) -> str:
        """The rows of a second since 1970, optionally with another timestamp."""
        return self.seconds[second % len(self.seconds)].replace("@", str(time_ns or second * S))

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
