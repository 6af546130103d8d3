"""Servers to be measured, each on loopback ports and in a directory of its own, and the load generator against them.

Peers come from the distribution. One that is not installed is unpacked into build/peers, so that no service starts.
Only processes that were started here are ended. Directories are below $TMPDIR: put that on the disk to be measured.
"""
import contextlib
import http.client
import json
import pathlib
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
import urllib.request
from typing import Any, Callable, Iterator, NamedTuple, Optional, Sequence, TypeVar

from harness import TIMEOUT, Cluster, must, release_ports, reserve_ports, run, wait_until
from .usage import peak_memory_mib

Summary = dict[str, Any]  # What millrace-loadgen --json writes.


class Question(NamedTuple):
    table: str
    field: str
    aggregate: str
    every: str
    where: Optional[tuple[str, str]]


def ask(port: int, path: str, data: Optional[bytes] = None) -> bytes:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", data, timeout=60) as answer:
        return answer.read()


def timed_get(connection: http.client.HTTPConnection, path: str) -> tuple[float, bytes]:
    """The seconds from sending the request to the last byte of the response, and its body."""
    started = time.perf_counter()
    connection.request("GET", path)
    response = connection.getresponse()
    body = response.read()
    seconds = time.perf_counter() - started
    if response.status != 200:
        raise RuntimeError(f"{path}: {response.status} {body[:300]!r}")
    return seconds, body


def bytes_below(directory: pathlib.Path, pattern: str = "*") -> int:
    total = 0
    for path in directory.rglob(pattern):
        with contextlib.suppress(FileNotFoundError):  # The server may just have removed it.
            total += path.stat().st_size if path.is_file() else 0
    return total


def program_of(package: str, path: str) -> str:
    if shutil.which(f"/{path}"):
        return f"/{path}"
    directory = pathlib.Path(__file__).resolve().parents[3] / "build" / "peers"
    if not (directory / path).exists():
        directory.mkdir(parents=True, exist_ok=True)
        subprocess.run(["apt-get", "-q", "download", package], cwd=directory, check=True, stdout=sys.stderr)
        archive = max(directory.glob(f"{package}_*.deb"), key=lambda file: file.stat().st_mtime)
        subprocess.run(["dpkg-deb", "-x", archive, directory], check=True)
    return str(directory / path)


class Server:
    name = ""

    def __init__(self, programs: pathlib.Path, directory: pathlib.Path, settings: str) -> None:
        self.programs, self.directory = programs, directory
        self.settings = settings  # YAML for the nodes of Millrace.
        self.resources = contextlib.ExitStack()  # Released after its processes have ended.
        self.port = reserve_ports(2)
        self.resources.callback(release_ports, self.port)
        self.other_port = self.port + 1
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self) -> None:
        raise NotImplementedError

    def spawn(self, *command: object) -> None:
        with open(self.directory / "server.log", "ab") as log:
            self.processes.append(subprocess.Popen(list(map(str, command)), stdout=log, stderr=log,
                                                   stdin=subprocess.DEVNULL))

    def wait_for(self, condition: Callable[[], object]) -> None:
        """Until it neither fails nor returns False."""
        def holds() -> bool:
            assert all(process.poll() is None for process in self.processes), failure()
            with contextlib.suppress(OSError):
                return condition() is not False
            return False

        def failure() -> str:
            logs = [path.read_text()[-2000:] for path in self.directory.glob("*.log")]
            return "\n".join([f"{self.name} is not ready:", *logs])

        wait_until(holds, failure)

    def address(self) -> list[str]:
        return ["--target", f"127.0.0.1:{self.port}"]

    def load(self, flags: str) -> Summary:
        """The generator's summary, and as "memory_mib" the sum of the most that each process has held."""
        file = self.directory / f"summary{threading.get_ident()}.json"
        done = subprocess.run([str(self.programs / "millrace-loadgen"), *self.address(), *flags.split(), "--quiet",
                               *["--db", "default"] * ("--db" not in flags), "--json", str(file)],
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{self.name}, {flags}:\n{done.stdout}{done.stderr}")
        return dict(json.loads(file.read_text()),
                    memory_mib=sum(peak_memory_mib(process.pid) for process in self.processes))


Kind = TypeVar("Kind", bound=Server)


@contextlib.contextmanager
def fresh(kind: type[Kind], programs: pathlib.Path, settings: str = "") -> Iterator[Kind]:
    """A server without data, which takes no cores before or after its turn."""
    with tempfile.TemporaryDirectory(prefix="millrace-peers.") as directory:
        server = kind(programs.resolve(), pathlib.Path(directory), settings)
        try:
            server.start()
            yield server
        finally:
            for process in server.processes:
                process.kill()
                process.wait()
            server.resources.close()


# ---- Floors ----------------------------------------------------------------------------------------------------------


class Echo(Server):
    name = "echo"

    def start(self) -> None:
        self.spawn(self.programs / "bench.echo", self.port)
        self.wait_for(lambda: socket.create_connection(("127.0.0.1", self.port)).close())


class SyncedEcho(Server):
    name = "synced echo"

    def start(self) -> None:
        self.spawn(self.programs / "bench.echo", self.port, self.directory)
        self.wait_for(lambda: socket.create_connection(("127.0.0.1", self.port)).close())


class Nginx(Server):
    name = "nginx, 204"

    def start(self) -> None:
        paths = "".join(f"{name}_temp_path temp;" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (self.directory / "nginx.conf").write_text(
            "daemon off; master_process off; pid nginx.pid; events {}\n"
            f"http {{ access_log off; keepalive_requests 1000000000; {paths}\n"
            f"  server {{ listen 127.0.0.1:{self.port}; return 204; }} }}\n")
        self.spawn(program_of("nginx", "usr/sbin/nginx"), "-p", self.directory, "-c", "nginx.conf", "-e", "stderr")
        self.wait_for(lambda: ask(self.port, "/"))


# ---- Databases -------------------------------------------------------------------------------------------------------


class Database(Server):
    def data_directories(self) -> list[pathlib.Path]:
        """One for each process."""
        return [self.directory]

    def mib_without_segments(self) -> float:
        """Of the largest data directory. Only Millrace has segments."""
        return max(bytes_below(data) - bytes_below(data, "*.mrs") for data in self.data_directories()) / 2**20

    def bytes_a_value(self, points: int) -> float:
        """Once what was written is in its files, where all queries see it."""
        raise NotImplementedError

    def query(self, question: Question, from_s: int, to_s: int) -> int:
        """The number of windows in the answer."""
        raise NotImplementedError


class Node(Database):
    name = "Millrace, one node"
    nodes, shards, workers = 1, 2, 0  # With 0, a node chooses the number of its workers.

    def start(self) -> None:
        cluster = Cluster(self.directory, self.nodes, self.shards, self.workers, f"{self.settings}\n", self.programs)
        self.resources.callback(cluster.close)
        cluster.start()
        self.processes = [node.process for node in cluster.nodes]
        self.native, self.port, self.admin = cluster.nodes[0].native, cluster.nodes[0].http, cluster.nodes[0].admin

    def data_directories(self) -> list[pathlib.Path]:
        return [self.directory / f"node{number + 1}" for number in range(self.nodes)]

    def address(self) -> list[str]:
        return ["--node", f"127.0.0.1:{self.native}"]

    def command(self, *words: str) -> str:
        return str(must(run(self.programs / "millrace", *words, *self.address())))

    def bytes_a_value(self, points: int) -> float:
        """Of one node's segments: what no seal has taken in yet stands in the log."""
        for _ in range(TIMEOUT):
            time.sleep(1)
            shards = json.loads(ask(self.admin, "/status"))["shards"]
            rows, sealed, size = (sum(shard[what] for shard in shards)
                                  for what in ("rows", "segment_rows", "segment_bytes"))
            if sealed:
                return size / (points * sealed / rows)
        raise RuntimeError(f"{self.name} has sealed nothing: give it more --rows")

    def query(self, question: Question, from_s: int, to_s: int) -> int:
        where = ["--where", "=".join(question.where)] if question.where else []
        return self.command("query", "--table", question.table, "--field", question.field, "--agg", question.aggregate,
                            "--every", question.every, "--format", "csv", *where).count("\n") - 1


class Site(Node):
    name = "Millrace, three nodes"
    nodes, shards, workers = 3, 4, 1


class BudgetSite(Site):
    """Without a burst, its bucket is always empty."""
    name = "Millrace, 5 GB a day"
    budget = "5GB"

    def start(self) -> None:
        self.settings = f"log: {{writes_per_day: {self.budget}, writes_burst: 0}}"
        super().start()


class VictoriaMetrics(Database):
    name = "victoria-metrics"

    def start(self) -> None:
        self.spawn(program_of("victoria-metrics", "usr/bin/victoria-metrics"), "-retentionPeriod=100y",
                   "-search.latencyOffset=1s",  # By default, queries ignore the last 30 s.
                   f"-storageDataPath={self.directory / 'data'}", f"-httpListenAddr=127.0.0.1:{self.port}")
        self.wait_for(lambda: ask(self.port, "/health"))

    def bytes_a_value(self, points: int) -> float:
        ask(self.port, "/internal/force_flush", b"")
        ask(self.port, "/internal/force_merge", b"")
        time.sleep(2)
        return bytes_below(self.directory / "data") / points

    def query(self, question: Question, from_s: int, to_s: int) -> int:
        where = '{{{}="{}"}}'.format(*question.where) if question.where else ""
        function = {"mean": "avg", "max": "max"}[question.aggregate]
        to_s += {"1h": 3600, "1d": 86400}[question.every]  # Its windows are named by their ends.
        parameters = urllib.parse.urlencode({
            "query": f"{function}({function}_over_time({question.table}_{question.field}{where}[{question.every}]))",
            "start": from_s, "end": to_s, "step": question.every, "nocache": 1})
        data = json.loads(ask(self.port, f"/api/v1/query_range?{parameters}"))["data"]["result"]
        return len(data[0]["values"]) if data else 0


class InfluxDB(Database):
    name = "influxdb"

    def start(self) -> None:
        # Usage reports are off under the names of both Debian and upstream. Series are not limited, as in the others.
        (self.directory / "influxdb.conf").write_text(f"""
            reporting-enabled = false
            reporting-disabled = true
            bind-address = "127.0.0.1:{self.other_port}"
            [meta]
            dir = "{self.directory}/meta"
            [data]
            dir = "{self.directory}/data"
            wal-dir = "{self.directory}/wal"
            max-series-per-database = 0
            max-values-per-tag = 0
            cache-snapshot-write-cold-duration = "3s"
            query-log-enabled = false
            [monitor]
            store-enabled = false
            [http]
            bind-address = "127.0.0.1:{self.port}"
            log-enabled = false
            """)
        self.spawn(program_of("influxdb", "usr/bin/influxd"), "run", "-config", self.directory / "influxdb.conf")
        self.wait_for(lambda: self.statement('CREATE DATABASE "default"'))

    def statement(self, text: str) -> Any:
        form = urllib.parse.urlencode({"db": "default", "q": text}).encode()
        return json.loads(ask(self.port, "/query", form))["results"][0]

    def bytes_a_value(self, points: int) -> float:
        self.wait_for(lambda: bytes_below(self.directory / "wal") == 0)
        return bytes_below(self.directory / "data", "*.tsm") / points

    def query(self, question: Question, from_s: int, to_s: int) -> int:
        where = " AND {} = '{}'".format(*question.where) if question.where else ""
        result = self.statement(f'SELECT {question.aggregate}("{question.field}") FROM {question.table} WHERE '
                                f"time >= {from_s}s AND time <= {to_s}s{where} GROUP BY time({question.every})")
        return len(result["series"][0]["values"]) if "series" in result else 0


# ---- Tables ----------------------------------------------------------------------------------------------------------


def short(value: float) -> str:
    for size, prefix in ((1e6, " M"), (1e3, " k")):
        if value >= 0.9995 * size:
            return f"{value / size:.3g}{prefix}"
    return f"{value:.3g}"


def median_ms(runs: Sequence[Summary], percentile: str) -> str:
    value = statistics.median(run["latency_us"][percentile] for run in runs) / 1e3
    return f"{value:.0f} ms" if value >= 100 else f"{value:.3g} ms"


def errors_of(runs: Sequence[Summary]) -> str:
    count = sum(sum(run["errors"].values()) for run in runs)
    return f"; {count} errors" if count else ""


def print_table(head: Sequence[str], rows: Sequence[Sequence[str]]) -> None:
    print(f"| {' | '.join(head)} |\n{'|---' * len(head)}|")
    for row in rows:
        print(f"| {' | '.join(row)} |")
    print()
