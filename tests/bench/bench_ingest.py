"""Ingestion on sites of three nodes from `millrace init`, with default settings; prints a table.

    tests/bench/run bench_ingest build/release/bin [--only ROW...] [--beside MILLRACED] [--victoria-metrics PROGRAM]

    mqtt-1000, mqtt-20   64 devices with that many messages in flight: QoS 1, JSON with milliseconds, TLS and a token
    mqtt-1               200 such devices with one message in flight
    posts-4, posts-48    that many connections, which post 1,000 lines of one field
    remote-4, remote-48  that many connections, which send 1,000 samples of 50 metrics by remote write
    remote-4-500, remote-48-500    the same with 500 metrics
    daily                the bytes that the busiest node writes for 200 devices at 1 Hz, in its median second
    daily-rates          the same for 64 devices at 1, 30 and 100 Hz
    sparse-plcs          ten PLCs with 500 fields of their own, three in each row; then with shared names, and with
                         the name in a tag: the bytes of a value on one node, and its CPU time up to the end of a seal
    sparse-wide          the same for rows with one of 5,000 fields
    workers              mqtt-1000 with 1, 5, 8 and 16 workers
    workers-posts        the same for posts-48
    series, series-mqtt  posts-4 and mqtt-1000, with 20,000 and with a million series
    minute, kill         mqtt-1000 for a minute, all read back; the same with a leader killed after a third
    idle-plain, idle     the memory of each idle device on one node, without and with TLS
    storm                the return of those TLS devices after their node is killed; it includes idle

The rows up to `sparse-wide` also run on the program of --beside, and the posts and remote writes on VictoriaMetrics,
which has no TLS. Servers take turns, and figures are medians. CPU times are per acknowledged row, summed over the
nodes, and for the busiest worker or log thread. Ratios compare a line with the first of its row, or a sparse load with
the name in a tag. The exit code is 1 if a row could not be measured, or its verification failed.
"""
import argparse
import concurrent.futures
import contextlib
import json
import pathlib
import re
import resource
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable, Iterator, NamedTuple, Optional, Sequence

from harness import TIMEOUT, Cluster, must, release_ports, reserve_ports, run, spawn, wait_success, wait_until
from harness.machines import token_in
from harness.managed import wait_serving
from harness.programs import overridden
from peers.figures import Figures, add_json_option
from peers.servers import ask, short
from peers.usage import number_in, usage_of

DEVICES = "--protocol mqtt --workload devices"
POSTS = "--protocol http --workload sensors --batch 1000"
REMOTE = "--protocol remote-write --workload metrics --batch 1000"
LINES = "--protocol http --connections 1 --batch 1000"
AUDIT_BYTES = 4096  # After a delete, the heads still have its entry of the audit trail.
SETTLE_S = 10  # The longest wait for a server's seals and merges, before the next one has its turn.


def has_preferred_leaders(node: Any) -> bool:
    statuses = json.loads(node.run("status", "--json").stdout or "{}").get("nodes", [])
    return bool(statuses) and all(shard["leader"] == shard["preferred_leader"]
                                  for status in statuses for shard in status["site"]["shards"])


class Shape(NamedTuple):
    flags: str
    series: int


SHAPES = {
    "mqtt-1000": Shape(f"{DEVICES} --connections 64 --in-flight 1000", 1920),
    "mqtt-20": Shape(f"{DEVICES} --connections 64 --in-flight 20", 640),
    "mqtt-1": Shape(f"{DEVICES} --connections 200", 200),
    "posts-4": Shape(f"{POSTS} --connections 4", 4000),
    "posts-48": Shape(f"{POSTS} --connections 48", 9600),
    # A series gets at most 1,000 samples a second, so these loads could reach 8 and 48 million.
    "remote-4": Shape(f"{REMOTE} --connections 4 --metrics 50", 8000),
    "remote-48": Shape(f"{REMOTE} --connections 48 --metrics 50", 48000),
    "remote-4-500": Shape(f"{REMOTE} --connections 4 --metrics 500", 8000),
    "remote-48-500": Shape(f"{REMOTE} --connections 48 --metrics 500", 48000),
}
NAME_IN_TAG = Shape(f"{LINES} --workload random --fields 1", 5000)
SPARSE = {  # The loads of a row, each with the number of values in one of its lines.
    "sparse-plcs": {"name in a tag": (NAME_IN_TAG, 1),
                    "shared names": (Shape(f"{LINES} --workload sparse-shared --metrics 500 --fields 3", 10), 3),
                    "own names": (Shape(f"{LINES} --workload sparse --metrics 500 --fields 3", 10), 3)},
    "sparse-wide": {"name in a tag": (NAME_IN_TAG, 1),
                    "5,000 fields": (Shape(f"{LINES} --workload sparse --metrics 5000 --fields 1", 1), 1)},
}
ROWS = [*SHAPES, "daily", "daily-rates", *SPARSE, "workers", "workers-posts", "series", "series-mqtt", "minute", "kill",
        "idle-plain", "idle", "storm"]
OPTIONAL_ROWS = "daily-rates", "workers-posts", "series-mqtt"


# ---- Servers ---------------------------------------------------------------------------------------------------------


class Server:
    """Processes in a folder of their own, which end with `resources`."""

    def __init__(self, name: str, resources: contextlib.ExitStack) -> None:
        self.name, self.resources = name, resources
        self.dir = pathlib.Path(resources.enter_context(tempfile.TemporaryDirectory(prefix="millrace-ingest.")))
        self.processes: list[subprocess.Popen[Any]] = []
        self.address: list[object] = []  # The flags that direct the load generator here.

    def spawn(self, log: pathlib.Path, *command: object) -> "subprocess.Popen[Any]":
        with open(log, "ab") as file:
            process = self.resources.enter_context(spawn(*command, stdin=subprocess.DEVNULL, stdout=file, stderr=file))
        self.resources.callback(process.kill)
        self.processes.append(process)
        return process

    def cpu_seconds(self) -> float:
        return sum(usage_of(process.pid).cpu_seconds for process in self.processes)

    def thread_ns(self) -> dict[pathlib.Path, int]:
        """The CPU time of each worker and log thread, all of which last as long as their process."""
        times = {}
        for process in self.processes:
            for task in pathlib.Path(f"/proc/{process.pid}/task").iterdir():
                with contextlib.suppress(OSError):  # Another thread has ended.
                    if re.fullmatch(r"worker-\d+|log", (task / "comm").read_text().strip()):
                        times[task] = int((task / "schedstat").read_text().split()[0])
        return times

    def settle(self) -> None:
        """Wait until it uses less than a fifth of a core."""
        for _ in range(SETTLE_S * 4):
            before = self.cpu_seconds()
            time.sleep(0.25)
            if self.cpu_seconds() - before < 0.05:
                return


class VictoriaMetrics(Server):
    def __init__(self, resources: contextlib.ExitStack, program: pathlib.Path) -> None:
        def is_ready() -> bool:
            with contextlib.suppress(OSError):
                return bool(ask(port, "/health"))
            return False

        super().__init__("VictoriaMetrics", resources)
        port, log = reserve_ports(1), self.dir / "log"
        resources.callback(release_ports, port)
        self.spawn(log, program, f"-storageDataPath={self.dir / 'data'}", f"-httpListenAddr=127.0.0.1:{port}")
        wait_until(is_ready, log.read_text)
        self.address = ["--target", f"127.0.0.1:{port}"]


class Site(Server):
    """The nodes run `daemon`, and everything else comes from `programs`."""

    def __init__(self, resources: contextlib.ExitStack, programs: pathlib.Path, daemon: pathlib.Path,
                 settings: list[str], nodes: int = 3) -> None:
        super().__init__(must(run(daemon, "--version")).split()[1], resources)
        self.daemon, self.settings = daemon, settings
        self.cluster: Any = Cluster(self.dir, nodes, workers=None, programs=programs)
        resources.callback(self.cluster.close)
        self.address = ["--nodes", self.cluster.natives()]

    def start_node(self, node: Any) -> None:
        settings = [f"--set={setting}" for setting in (f"mqtt.port={node.native + 4}", *self.settings)]
        node.process = self.spawn(node.log, self.daemon, "--config", node.config, *settings)

    def start_plain(self) -> None:
        for node in self.cluster.nodes:
            self.start_node(node)
        self.cluster.wait_ready()
        self.cluster.wait_preferred_leaders()

    def set_up(self, node: Any, *words: object) -> str:
        """Run `init` or `join` before and after the start of a node, and return its output."""
        node.config = self.dir / f"etc{node.number}" / "millraced.yaml"
        node.config.parent.mkdir()
        node.config.write_text(json.dumps({"node": {"data_dir": str(node.dir)}, "listen": {
            "host": "127.0.0.1", "native_port": node.native, "http_port": node.http, "peer_port": node.peer,
            "admin_port": node.admin}}))
        command = [self.cluster.bin / "millrace", *words, "--host", "127.0.0.1", "--config", node.config, "--no-start"]
        must(run(*command, data=""))
        self.start_node(node)
        wait_serving(node)
        return str(must(run(*command, data="")))

    def start_managed(self) -> None:
        first, *others = self.cluster.nodes
        output = self.set_up(first, "init", "--name", "bench", "--nodes", len(self.cluster.nodes))
        for node in others:
            self.set_up(node, "join", token_in(output))
        must(first.run("cluster", "wait"))
        self.token = wait_success(lambda: first.run("token", "add", "devices", "--role", "reader,writer")).strip()
        self.ca = first.config.parent / "tls/ca.crt"
        self.address += ["--tls-ca", self.ca, "--token", self.token]
        wait_until(lambda: has_preferred_leaders(first), "the preferred leaders do not take over", pause_max=0.5)

    def groups(self) -> list[tuple[int, int]]:
        """The leader and the term of the meta group and of each shard, as the first running node sees them."""
        node = next(node for node in self.cluster.nodes if node.is_up())
        statuses = json.loads(wait_until(lambda: node.run("status", "--json").stdout, node.tail))["nodes"]
        status = next(each for each in statuses if each["server"] == node.number)
        return [(status["meta_leader"], status["meta_term"]),
                *((shard["leader"], shard["term"]) for shard in status["shards"])]

    def totals(self, key: str) -> list[int]:
        """For each node, the sum of a figure over its shards."""
        statuses = json.loads(must(self.cluster.nodes[0].run("status", "--json")))["nodes"]
        return [sum(shard[key] for shard in status["shards"]) for status in statuses]

    def prepare_seals(self) -> None:
        """Create the table that seal() needs, and seal."""
        must(self.cluster.nodes[0].run("write", "-", data="seals,id=a v=1\n"))
        self.seal()

    def seal(self) -> None:
        """A delete seals all shards, even if it removes nothing."""
        must(self.cluster.nodes[0].run("delete", "--table", "seals", "--where", "id=none", "--yes"))
        self.settle()  # Requests for the status would add to the CPU time.
        wait_until(lambda: max(self.totals("head_bytes")) < AUDIT_BYTES, "the shards do not seal", pause_max=0.5)

    def cost_of_a_value(self, write: Callable[[], dict[str, Any]]) -> dict[str, float]:
        """Write and seal a load, which returns its summary. Bytes are those of one node, and CPU time that of all."""
        self.prepare_seals()
        size, cpu_s = max(self.totals("segment_bytes")), self.cpu_seconds()
        summary = write()
        self.seal()
        values, cpu_s = summary["acknowledged_points"], self.cpu_seconds() - cpu_s
        return {"bytes": (max(self.totals("segment_bytes")) - size) / values, "cpu_ns": cpu_s * 1e9 / values,
                "values": values, "errors": sum(summary["errors"].values())}

    def shard_leader(self) -> Any:
        return self.cluster.node(wait_until(lambda: self.groups()[1][0], "the first shard has no leader"))

    def kill(self, node: Any) -> Callable[[], dict[str, float]]:
        """Returns a function that counts the Raft terms since, and those beyond one for each group that it led."""
        def elections() -> dict[str, float]:
            count = sum(term for _, term in self.groups()) - sum(term for _, term in before)
            return {"elections": count, "further elections": count - sum(leader == node.number for leader, _ in before)}

        before = self.groups()
        node.kill()
        return elections


# ---- Loads -----------------------------------------------------------------------------------------------------------


class Progress:
    """A running load generator. Its line for each second tells when to sample the server."""

    def __init__(self, process: Any, file: pathlib.Path) -> None:
        self.process, self.file = process, file
        self.rows = 0  # Acknowledged up to the last line that was read.

    def wait_seconds(self, count: int) -> None:
        for _ in range(count):
            line = self.process.stdout.readline()
            if not (found := re.match(r" *\d+ s .* (\d+) rows/s", line)):
                raise RuntimeError(f"the load ended early:\n{line}{self.process.stdout.read()}")
            self.rows += int(found[1])

    def wait_rows(self, count: int) -> None:
        """If they have not been acknowledged after TIMEOUT, `rows` stays lower."""
        deadline = time.monotonic() + TIMEOUT
        while self.rows < count and time.monotonic() < deadline:
            self.wait_seconds(1)

    def summary(self) -> Any:
        output = self.process.stdout.read()
        if self.process.wait() != 0:
            raise RuntimeError(output[-2000:])
        return json.loads(self.file.read_text())

    def stop(self) -> Any:
        self.process.send_signal(signal.SIGINT)
        return self.summary()


def generator_figures(summary: Any) -> dict[str, float]:
    return {"generator ns": summary["cpu_s"]["loadgen"] * 1e9 / summary["acknowledged_points"],
            "P50 ms": summary["latency_us"]["p50"] / 1e3, "errors": sum(summary["errors"].values()),
            **({"ms ahead of the clock": summary["devices"]["ahead_ms"]} if "devices" in summary else {})}


class Benchmark:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.figures = options, Figures()
        self.resources = contextlib.ExitStack()  # The servers of the current row.

    def sites(self, *variants: tuple[pathlib.Path, Sequence[str]], plain: bool = False) -> list[Site]:
        """Start a site for each pair of a daemon and its settings, all at once."""
        sites = [Site(self.resources.enter_context(contextlib.ExitStack()), self.options.programs, daemon,
                      [*self.options.set, *settings]) for daemon, settings in variants]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(Site.start_plain if plain or self.options.plain else Site.start_managed, sites))
        return sites

    def site(self, plain: bool = False) -> Site:
        return self.sites((self.options.millraced, []), plain=plain)[0]

    def compared_sites(self) -> list[Site]:
        sites = self.sites(*((daemon, []) for daemon in (self.options.beside, self.options.millraced) if daemon))
        if self.options.beside:
            sites[0].name += " (beside)"
        return sites

    @contextlib.contextmanager
    def load(self, server: Server, shape: Shape, *flags: object) -> Iterator[Progress]:
        file = server.dir / "summary.json"
        words = overridden(*shape.flags.split(), "--series", shape.series, "--duration", 3 * TIMEOUT, "--json", file,
                           *flags)
        with spawn(self.options.loadgen, *server.address, *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                   text=True) as process:
            try:
                yield Progress(process, file)
            finally:
                process.kill()

    def report(self, row: str, name: str, rounds: list[dict[str, float]],
               baseline: Optional[list[dict[str, float]]] = None) -> None:
        cells = []
        for key in rounds[0]:
            values = [figures[key] for figures in rounds]
            self.figures.add(f"{row}: {name}", key, *values)
            value = sum(values) if key == "errors" else statistics.median(values)
            cells.append(f"{key} {short(value) if value >= 1e5 else format(value, '.0f' if value >= 100 else '.3g')}")
            if baseline and key in ("rows/s", "CPU ns", "bytes a value", "CPU ns a value"):
                cells[-1] += f" ({value / statistics.median(figures[key] for figures in baseline):.2f} times)"
        print(f"| {row} | {name} | {', '.join(cells)} |", flush=True)

    def turn(self, server: Server, shape: Shape) -> dict[str, float]:
        with self.load(server, shape) as load:
            load.wait_rows(2 * shape.series)
            assert load.rows >= 2 * shape.series, f"the warm-up of {server.name} got only {load.rows} rows"
            rows, cpu_s, began = load.rows, server.cpu_seconds(), time.monotonic()
            threads = server.thread_ns()
            load.wait_seconds(self.options.seconds)
            load.wait_rows(rows + 1)
            rows, cpu_s, seconds = load.rows - rows, server.cpu_seconds() - cpu_s, time.monotonic() - began
            used_ns = [ns - threads.get(task, 0) for task, ns in server.thread_ns().items()]
            assert rows > 0, f"{server.name} has stopped acknowledging"
            summary = load.stop()
        server.settle()
        if "devices" in summary:  # Otherwise the next turn would repeat timestamps.
            time.sleep(summary["devices"]["ahead_ms"] / 1e3)
        return {"rows/s": rows / seconds, "CPU ns": cpu_s * 1e9 / rows,
                **({"busiest thread ns": max(used_ns) / rows} if used_ns else {}), **generator_figures(summary)}

    def in_turns(self, row: str, lines: dict[str, tuple[Server, Shape]]) -> None:
        rounds: dict[str, list[dict[str, float]]] = {name: [] for name in lines}
        for number in range(self.options.rounds):
            for name in reversed(lines) if number % 2 else lines:
                rounds[name].append(self.turn(*lines[name]))
        first = next(iter(lines))
        for name in lines:
            self.report(row, name, rounds[name], None if name == first else rounds[first])

    # ---- The rows ----

    def rates(self, row: str) -> None:
        servers: list[Server] = [*self.compared_sites()]
        if self.options.victoria_metrics and row.startswith(("posts", "remote")):
            servers.insert(0, VictoriaMetrics(self.resources, self.options.victoria_metrics))
        self.in_turns(row, {server.name: (server, SHAPES[row]) for server in servers})

    def wear(self, site: Site, devices: int, hertz: int) -> dict[str, float]:
        samples = []
        with self.load(site, Shape(f"{DEVICES} --connections {devices}", devices), "--rate", devices * hertz) as load:
            load.wait_seconds(3)  # Each device has paused, and the nodes know the rate.
            for _ in range(self.options.rounds * self.options.seconds + 1):
                load.wait_seconds(1)
                samples.append([usage_of(process.pid) for process in site.processes])
            summary = load.stop()
        daily = max(statistics.median(after.since(before).gb_per_day() for before, after in zip(node, node[1:]))
                    for node in zip(*samples))
        return {"GB a day": daily, "rows/s": summary["acknowledged_rows_per_s"],
                "P50 ms": summary["latency_us"]["p50"] / 1e3}

    def daily(self, row: str) -> None:
        for site in self.compared_sites():
            if row == "daily":
                self.report(row, site.name, [self.wear(site, 200, 1)])
            else:
                for hertz in 1, 30, 100:
                    self.report(row, f"{site.name}, {hertz} Hz", [self.wear(site, 64, hertz)])

    def stored(self, site: Site, shape: Shape, row_values: int) -> dict[str, float]:
        """Write at least --values, at a rate that would take --seconds, and seal them."""
        def write() -> dict[str, Any]:
            rows = self.options.values // row_values
            with self.load(site, shape, "--rate", rows // self.options.seconds) as load:
                load.wait_rows(rows)
                return load.stop()

        names = {"bytes": "bytes a value", "cpu_ns": "CPU ns a value"}
        return {names.get(key, key): value for key, value in site.cost_of_a_value(write).items()}

    def sparse(self, row: str) -> None:
        """Each load gets new sites, since a merge with the segments of another would blur its size."""
        baselines: dict[str, list[dict[str, float]]] = {}
        for name, (shape, row_values) in SPARSE[row].items():
            with self.resources:
                for site in self.compared_sites():
                    figures = [self.stored(site, shape, row_values)]
                    self.report(row, f"{site.name}, {name}", figures, baselines.get(site.name))
                    baselines.setdefault(site.name, figures)

    def workers(self, row: str) -> None:
        shape = SHAPES["mqtt-1000" if row == "workers" else "posts-48"]
        settings = [f"workers={count}" for count in (1, 5, 8, 16)]
        sites = self.sites(*((self.options.millraced, [setting]) for setting in settings))
        self.in_turns(row, {setting: (site, shape) for setting, site in zip(settings, sites)})

    def series(self, row: str) -> None:
        flags = SHAPES["posts-4" if row == "series" else "mqtt-1000"].flags
        counts = self.options.series // 50, self.options.series
        sites = self.sites(*((self.options.millraced, []) for _ in counts))
        self.in_turns(row, {f"{count:,} series": (site, Shape(flags, count)) for count, site in zip(counts, sites)})

    def minute(self, row: str) -> None:
        site, seconds, elections = self.site(), self.options.minute, None
        began = time.monotonic()
        with self.load(site, SHAPES["mqtt-1000"], "--duration", seconds, "--verify") as load:
            if row == "kill":
                load.wait_seconds(max(1, seconds // 3))
                elections = site.kill(site.shard_leader())
            summary = load.summary()
        assert not elections or summary["devices"]["disconnected"], "the load had ended before the kill"
        self.report(row, site.name, [{
            "rows/s": summary["acknowledged_rows_per_s"],
            "CPU ns": summary["cpu_s"]["nodes"] * 1e9 / summary["acknowledged_points"], **generator_figures(summary),
            **summary["verify"], "sent again": summary["messages"]["sent_again"], **(elections() if elections else {}),
            "seconds to connect and verify": time.monotonic() - began - summary["seconds"]}])

    def crowd(self, row: str) -> None:
        def memory_kib() -> int:
            time.sleep(self.options.seconds)
            return number_in(pathlib.Path(f"/proc/{node.process.pid}/status"), "RssAnon")

        site, count = self.site(plain=row == "idle-plain"), self.options.devices
        node = site.shard_leader()
        shape = Shape(f"--protocol mqtt --workload idle --on-node {node.number}", count)
        with self.load(site, shape, "--connections", 30) as load:  # The node allocates what all devices share.
            load.wait_rows(30)
            load.stop()
        empty_kib = memory_kib()
        with self.load(site, shape, "--connections", count, "--verify") as load:
            load.wait_rows(count)
            held = sum(1 for _ in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir())
            assert min(load.rows, held) >= count, f"{load.rows} devices were served, with {held} descriptors"
            self.report("idle" if row == "storm" else row, site.name,
                        [{"devices": count, "KiB each": (memory_kib() - empty_kib) / count}])
            if row != "storm":
                return
            elections = site.kill(node)
            load.wait_rows(2 * count)
            devices = load.stop()["devices"]
        self.report(row, site.name, [{
            "devices": devices["disconnected"], "attempts each": devices["attempts_per_device"],
            "seconds": devices["longest_outage_s"], "still offline": devices["offline"], **elections()}])

    def measure(self, row: str) -> bool:
        methods = {"mqtt": self.rates, "posts": self.rates, "daily": self.daily, "workers": self.workers,
                   "series": self.series, "minute": self.minute, "kill": self.minute, "idle": self.crowd,
                   "storm": self.crowd, "remote": self.rates, "sparse": self.sparse}
        try:
            with self.resources:
                methods[row.split("-")[0]](row)
        except (AssertionError, OSError, RuntimeError, subprocess.TimeoutExpired) as error:
            print(f"| {row} | | FAILED |", flush=True)
            print(error, file=sys.stderr)
            return False
        return True


def main() -> int:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=path, help="folder of millraced, millrace and millrace-loadgen")
    parser.add_argument("--only", nargs="+", choices=ROWS, metavar="ROW",
                        default=[row for row in ROWS if row not in ("idle", *OPTIONAL_ROWS)],
                        help=f"default: all but {', '.join(OPTIONAL_ROWS)}")
    parser.add_argument("--millraced", type=path, help="measure this program instead of the folder's")
    parser.add_argument("--loadgen", type=path, help="use this generator, if the folder's lacks a workload")
    parser.add_argument("--beside", type=path, metavar="MILLRACED", help="another program to compare with")
    parser.add_argument("--victoria-metrics", type=path, metavar="PROGRAM")
    parser.add_argument("--plain", action="store_true", help="use sites without TLS and tokens")
    parser.add_argument("--set", action="append", default=[], metavar="SETTING=VALUE", help="for all nodes")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=2, help="length of a turn, after its warm-up")
    parser.add_argument("--minute", type=int, default=60, metavar="SECONDS", help="length of minute and kill")
    parser.add_argument("--series", type=int, default=1_000_000, help="compared with a fiftieth of it")
    parser.add_argument("--values", type=int, default=100_000, help="the least that a sparse load writes")
    parser.add_argument("--devices", type=int, default=10_000, help="for idle and storm")
    add_json_option(parser)
    options = parser.parse_args()
    options.millraced = options.millraced or options.programs / "millraced"
    options.loadgen = options.loadgen or options.programs / "millrace-loadgen"
    descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The servers end with this process.
    benchmark = Benchmark(options)
    print("| Row | Server | Figures |\n|---|---|---|", flush=True)
    measured = [benchmark.measure(row) for row in options.only]
    benchmark.figures.save(options.json)
    return 0 if all(measured) else 1


if __name__ == "__main__":
    sys.exit(main())
