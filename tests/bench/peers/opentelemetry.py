"""The CPU time of a server for the same samples through OTLP and through remote write; prints a table.

Each of 100 hosts reports 80 counters and gauges with three attributes, and 2 histograms with 15 buckets. In "batched",
a request has all hosts, as from a Collector. Otherwise it has one, as from an SDK: in "concurrent" all hosts send at
once, and in "serial" each waits for the one before it, so that no two requests share a sync. Nothing is compressed.

VictoriaMetrics comes from PATH, and must have OTLP, as Debian 13's does. Its time includes a flush. Millrace is one
node that syncs each request and seals every 2 MiB. Both must return every sample. The exit code is 1 if Millrace
takes more CPU time for OTLP, except in "serial", which measures the sync that VictoriaMetrics omits.
"""
import argparse
import contextlib
import http.client
import json
import pathlib
import random
import struct
import sys
import tempfile
import time
import urllib.parse
from typing import Any, Iterator

from harness import Cluster, otlp_wire as otlp, prometheus_wire as wire, wait_until
from harness.prometheus_wire import field
from .servers import Server, ask, fresh
from .usage import usage_of

HOSTS, BOUNDS = 100, [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]
SAMPLES = HOSTS * (80 + 2 * (len(BOUNDS) + 3))  # In one round.
VARIANTS = 10  # Encoding is slow, so rounds reuse this many sets of values.
STAMP = 1_700_000_000_123  # The time in milliseconds that each round replaces.
FORMATS = {"OTLP protobuf": ("/opentelemetry/v1/metrics", {"Content-Type": otlp.TYPES["protobuf"]}),
           "OTLP JSON": ("/opentelemetry/v1/metrics", {"Content-Type": otlp.TYPES["json"]}),
           "remote write": ("/api/v1/write", {"Content-Type": wire.TYPES[1], "Content-Encoding": "snappy"})}


def report_of(host: int, generator: random.Random) -> dict[str, bytes]:
    """One host's samples in each format."""
    metrics, series = [], []

    def sample(name: str, pairs: dict[str, str], value: float) -> None:
        tags = {key.replace(".", "_"): text for key, text in pairs.items()}
        series.append((wire.labels(name, job="plant", instance=f"host-{host}", **tags), [(STAMP, wire.bits(value))]))

    for number in range(20):
        points = []
        for device in range(4):
            pairs = {"device.name": f"drive-{device}", "direction": "transmit", "state": "running"}
            value = generator.randrange(10**6) / (1 if number % 2 else 100)
            points.append(otlp.point(STAMP, pairs, startTimeUnixNano="1", asDouble=value))
            sample(f"system_part{number}_bytes" + "_total" * (number % 2), pairs, value)
        metrics.append(otlp.metric(f"system.part{number}", "sum", points, "By", isMonotonic=True) if number % 2
                       else otlp.metric(f"system.part{number}", "gauge", points, "By"))
    for side in "client", "server":
        pairs, counts = {"http.route": "/bake", "http.method": "GET"}, generator.choices(range(99), k=len(BOUNDS) + 1)
        metrics.append(otlp.metric(f"http.{side}.duration", "histogram", [otlp.point(
            STAMP, pairs, count=sum(counts), sum=counts[0] / 8, explicitBounds=BOUNDS, bucketCounts=counts)], "s"))
        for at, bound in enumerate([*map(str, BOUNDS), "+Inf"]):
            sample(f"http_{side}_duration_seconds_bucket", {**pairs, "le": bound}, sum(counts[:at + 1]))
        sample(f"http_{side}_duration_seconds_count", pairs, sum(counts))
        sample(f"http_{side}_duration_seconds_sum", pairs, counts[0] / 8)
    message = otlp.request(metrics, {"service.name": "plant", "service.instance.id": f"host-{host}"})
    return {"OTLP protobuf": otlp.protobuf(message), "OTLP JSON": otlp.encode(message["resourceMetrics"][0], "json"),
            "remote write": wire.write_message(series)}


def body_of(name: str, parts: list[bytes], ms: int) -> bytes:
    if name == "OTLP JSON":
        return b'{"resourceMetrics":[%b]}' % b",".join(parts).replace(b"%d" % STAMP, b"%d" % ms)
    if name == "remote write":
        return wire.pack(b"".join(parts).replace(field(2, STAMP), field(2, ms)))
    return b"".join(parts).replace(struct.pack("<Q", STAMP * 10**6), struct.pack("<Q", ms * 10**6))


class VictoriaMetrics(Server):
    name = "VictoriaMetrics"

    def start(self) -> None:
        self.spawn("victoria-metrics", "-opentelemetry.usePrometheusNaming", "-search.disableCache",
                   f"-storageDataPath={self.directory / 'data'}", f"-httpListenAddr=127.0.0.1:{self.port}")
        self.wait_for(lambda: ask(self.port, "/health"))


@contextlib.contextmanager
def started(server: str, programs: pathlib.Path) -> Iterator[tuple[int, int]]:
    """Its process ID and its port."""
    if server == VictoriaMetrics.name:
        with fresh(VictoriaMetrics, programs) as peer:
            yield peer.processes[0].pid, peer.port
        return
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, nodes=1, programs=programs,
                                                          settings="storage: {seal_bytes: 2MiB}\n") as site:
        node: Any = site.start().nodes[0]
        yield node.process.pid, node.http


def count_samples(port: int, end: int) -> int:
    form = urllib.parse.urlencode({"time": end, "query": " + ".join(
        f'sum(count_over_time({name}[1d]))' for name in [
            *(f"system_part{number}_bytes" + "_total" * (number % 2) for number in range(20)),
            *(f"http_{side}_duration_seconds_{part}" for side in ("client", "server")
              for part in ("bucket", "count", "sum"))])})
    return sum(int(each["value"][1]) for each in json.loads(ask(port, "/api/v1/query?" + form))["data"]["result"])


def measure(server: str, programs: pathlib.Path, name: str, reports: list[list[bytes]], batch: int,
            clients: int, rounds: int) -> float:
    """Nanoseconds of CPU time for each sample."""
    path, headers = FORMATS[name]
    end = int(time.time()) - 600
    with started(server, programs) as (pid, port), contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)))
                       for _ in range(clients)]
        before = usage_of(pid)
        for number in range(rounds):
            parts, ms = reports[number % VARIANTS], (end - 10 * (rounds - number)) * 1000
            bodies = [body_of(name, parts[first:first + batch], ms) for first in range(0, HOSTS, batch)]
            while bodies:
                for connection in connections:
                    connection.request("POST", path, bodies.pop(0), headers)
                for connection in connections:
                    response = connection.getresponse()
                    text = response.read()
                    assert response.status < 300, text
        if server == VictoriaMetrics.name:
            ask(port, "/internal/force_flush", b"")
        time.sleep(1)
        seconds = usage_of(pid)[1] - before[1]
        wait_until(lambda: count_samples(port, end) == rounds * SAMPLES, f"{server} lacks samples")
    return seconds * 1e9 / (rounds * SAMPLES)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=pathlib.Path, help="the folder with millraced")
    parser.add_argument("--rounds", type=int, default=400, help="reports of each host in \"batched\"")
    options, generator = parser.parse_args(), random.Random(1)
    reports = [[report_of(host, generator) for host in range(HOSTS)] for _ in range(VARIANTS)]
    is_ahead = True
    print(f"{'ns of CPU a sample':<27}{'Millrace':>10}{'VictoriaMetrics':>17}")
    for load, *shape in (("batched", HOSTS, 1, options.rounds), ("concurrent", 1, HOSTS, options.rounds // 2),
                         ("serial", 1, 1, options.rounds // 4)):
        for name in FORMATS:
            bodies = [[report[name] for report in variant] for variant in reports]
            ours = measure("Millrace", options.bin, name, bodies, *shape)
            theirs = None if "JSON" in name else measure("VictoriaMetrics", options.bin, name, bodies, *shape)
            shown = f"{theirs:.0f}" if theirs else "unsupported"
            print(f"{load + ', ' + name:<27}{ours:>10.0f}{shown:>17}", flush=True)
            is_ahead &= name != "OTLP protobuf" or load == "serial" or ours < (theirs or 0)
    return 0 if is_ahead else 1


if __name__ == "__main__":
    sys.exit(main())
