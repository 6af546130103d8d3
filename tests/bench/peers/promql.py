"""PromQL beside victoria-metrics and Prometheus, over the same samples; prints tables of times and memory.

All servers get the same remote write requests, with a sample every 15 s:

  requests_total          100,000 counters of 1,000 instances and 10 jobs, for 65 minutes; a few are reset
  latency_seconds_bucket  a fifth as many, as histograms of 10 buckets
  temperature             100 gauges, for a day

History arrives five minutes at a time, and the last five minutes scrape by scrape, as from a Prometheus. A time is the
median from sending a request to the last byte of its response, without compression or a cache of results. The servers
take turns within each round. Memory is the most that the server's processes held during a query.

Millrace must return the values of Prometheus to nine digits. victoria-metrics defines rate() differently, so its values
must agree within 10 %.
"""
import argparse
import concurrent.futures
import contextlib
import http.client
import json
import math
import pathlib
import statistics
import sys
import time
import urllib.parse
from typing import Any, Iterator, NamedTuple, Sequence

import numpy

from .figures import Figures, add_json_option
from harness import prometheus_wire as wire
from .servers import Database, Node, Site, VictoriaMetrics, ask, fresh, print_table, program_of, short, timed_get
from .usage import memory_mib, peak_memory_mib, reset_peak_memory, usage_of

INTERVAL, HOUR, DAY = 15, 3600, 86400
END = int(time.time()) // 60 * 60 - 120
SCRAPES = (HOUR + 300) // INTERVAL
BATCH = 20  # Scrapes of history in one request.
REQUEST_SAMPLES = 20_000
BOUNDS = ["0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "+Inf"]
QUICK_S = 0.05  # Quicker queries are repeated within a round.
# A protobuf sample within a series. Timestamps of these decades take six bytes.
SAMPLE = numpy.dtype([("head", "u1", 3), ("value", "<f8"), ("tag", "u1"), ("time", "u1", 6)])


class Prometheus(Database):
    name = "Prometheus"

    def start(self) -> None:
        (self.directory / "prometheus.yml").write_text("{}")
        self.spawn(program_of("prometheus", "usr/bin/prometheus"), f"--config.file={self.directory}/prometheus.yml",
                   f"--storage.tsdb.path={self.directory}/data", f"--web.listen-address=127.0.0.1:{self.port}",
                   "--web.enable-remote-write-receiver")
        self.wait_for(lambda: ask(self.port, "/-/ready"))


# ---- Samples ---------------------------------------------------------------------------------------------------------


class Family:
    """Series that are scraped together. Each instance has its own offset, so no sample lies on a step."""

    def __init__(self, labels: Sequence[wire.Labels], instances: Any) -> None:
        self.labels = [b"".join(wire.field(1, wire.field(1, name) + wire.field(2, value)) for name, value in pairs)
                       for pairs in labels]
        self.offsets_ms = 1 + instances * 7919 % (INTERVAL * 1000 - 2)
        self.heads: dict[int, list[bytes]] = {}

    def requests(self, first_s: int, values: Any) -> Iterator[bytes]:
        """`values` has a row for each series, and a column for each scrape from `first_s` on."""
        count, scrapes = values.shape
        times = first_s * 1000 + self.offsets_ms[:, None] + numpy.arange(scrapes) * INTERVAL * 1000
        samples = numpy.empty(values.shape, SAMPLE)
        samples["head"], samples["value"], samples["tag"] = (0x12, 16, 0x09), values, 0x10
        for at in range(6):
            samples["time"][:, :, at] = times >> 7 * at & 127 | (128 if at < 5 else 0)
        size, data = scrapes * SAMPLE.itemsize, samples.tobytes()
        if scrapes not in self.heads:
            self.heads[scrapes] = [b"\x0a" + wire.varint(len(labels) + size) + labels for labels in self.labels]
        heads, most = self.heads[scrapes], max(1, REQUEST_SAMPLES // scrapes)
        for first in range(0, count, most):
            yield wire.pack(b"".join([heads[at] + data[at * size:(at + 1) * size]
                                      for at in range(first, min(count, first + most))]))


def target(instance: int) -> dict[str, str]:
    return {"instance": f"host-{instance:04}:9100", "job": f"job-{instance % 10}"}


def all_requests(series: int, live: bool) -> Iterator[bytes]:
    chance = numpy.random.default_rng(1)
    gauges = Family([wire.labels("temperature", sensor=f"s{i}") for i in range(100)], numpy.arange(100))
    tenths = 2000 + chance.integers(-2, 3, (100, DAY // INTERVAL + BATCH)).cumsum(axis=1)
    for at in range(0, tenths.shape[1], BATCH):
        yield from gauges.requests(END - DAY - 300 + at * INTERVAL, tenths[:, at:at + BATCH] / 10)
        if at + SCRAPES >= tenths.shape[1]:  # Prometheus takes nothing an hour older than its newest sample.
            break
    histograms = series // 5 // len(BOUNDS)
    counters = Family([wire.labels("requests_total", path=f"/api/{i % 100 // 4}", code=str(200 + i % 4 * 100),
                                   **target(i // 100)) for i in range(series)], numpy.arange(series) // 100)
    buckets = Family([wire.labels("latency_seconds_bucket", le=bound, method=("GET", "POST")[i % 2], **target(i // 2))
                      for i in range(histograms) for bound in BOUNDS], numpy.arange(histograms * len(BOUNDS)) // 20)
    rates, totals = chance.integers(200, 2000, (series, 1)), numpy.full((series, 1), 10**6)
    counts = numpy.full((histograms * len(BOUNDS), 1), 10**6)
    scrape = 0
    while scrape < SCRAPES:
        width = BATCH if scrape + BATCH < SCRAPES and not live else 1
        first_s = END - HOUR - 300 + scrape * INTERVAL
        totals = totals[:, -1:] * (chance.random((series, 1)) > width / 50_000)
        totals = totals + (rates + chance.integers(0, 50, (series, width))).cumsum(axis=1)
        observed = chance.integers(20, 30, (histograms, len(BOUNDS), width)) * (10 - numpy.arange(10))[:, None] ** 2
        counts = counts[:, -1:] + observed.cumsum(axis=1).reshape(-1, width).cumsum(axis=1)
        yield from counters.requests(first_s, totals)
        yield from buckets.requests(first_s, counts)
        if scrape >= BATCH:
            yield from gauges.requests(first_s, tenths[:, at + scrape:at + scrape + width] / 10)
        scrape += width


def load(servers: Sequence[Database], series: int, live: bool) -> None:
    def write(server: Database, body: bytes) -> None:
        while (response := wire.send(server.port, "/api/v1/write", body)).status == 503:
            time.sleep(0.1)
        if response.status != 204:
            raise RuntimeError(f"{server.name}: {response.status} {response.body[:300]!r}")

    with concurrent.futures.ThreadPoolExecutor(len(servers)) as pool:
        writes: list[concurrent.futures.Future[None]] = []
        for body in all_requests(series, live):
            for done in writes:
                done.result()
            writes = [pool.submit(write, server, body) for server in servers]
        for done in writes:
            done.result()
    for server in servers:
        if isinstance(server, VictoriaMetrics):
            ask(server.port, "/internal/force_flush", b"")


def wait_until_idle(servers: Sequence[Database]) -> None:
    """They merge their files after a load."""
    for _ in range(30):
        before = sum(map(cpu_seconds, servers))
        time.sleep(2)
        if sum(map(cpu_seconds, servers)) - before < 0.15:
            return


# ---- Queries ---------------------------------------------------------------------------------------------------------


class Query(NamedTuple):
    title: str
    path: str
    ranks: bool = False  # Series with nearly equal values may swap, so only the values are compared with the peer's.


def path_of(endpoint: str, seconds: int, **parameters: object) -> str:
    return f"/api/v1/{endpoint}?" + urllib.parse.urlencode({"start": END - seconds, "end": END, "nocache": 1,
                                                            **parameters})


def over_an_hour(expression: str) -> str:
    return path_of("query_range", HOUR - INTERVAL, query=expression, step=INTERVAL)


QUERIES = [
    Query("one series, a day at 1,441 steps",
          path_of("query_range", DAY, query='avg_over_time(temperature{sensor="s7"}[5m])', step=60)),
    Query("`sum by` of rates, 240 steps", over_an_hour("sum by (job) (rate(requests_total[5m]))")),
    Query("`histogram_quantile`, 240 steps",
          over_an_hour("histogram_quantile(0.9, sum by (job, le) (rate(latency_seconds_bucket[5m])))")),
    Query("`topk` of rates, 240 steps", over_an_hour("topk(10, rate(requests_total[5m]))"), ranks=True),
    Query("label values", path_of("label/instance/values", HOUR)),
    Query("label values of a metric", path_of("label/instance/values", HOUR, **{"match[]": "requests_total"})),
    Query("label values of a metric and job",
          path_of("label/instance/values", HOUR, **{"match[]": 'requests_total{job="job-3"}'})),
]


def values_of(server: Database, query: Query, ranks: bool) -> dict[Any, float]:
    data = json.loads(ask(server.port, query.path))["data"]
    if isinstance(data, list):
        return dict.fromkeys(data, 1.0)
    found = {(tuple(sorted(pair for pair in series["metric"].items() if pair[0] != "__name__")), at): float(value)
             for series in data["result"] for at, value in series["values"]}
    if not ranks:
        return found
    ordered = sorted((at, value) for (_, at), value in found.items())
    return {(at, place % 10): value for place, (at, value) in enumerate(ordered)}


def check(servers: Sequence[Database], query: Query) -> None:
    ours = values_of(servers[0], query, query.ranks)
    for peer in servers[1:]:
        theirs = values_of(peer, query, query.ranks)
        tolerance = 0.1 if isinstance(peer, VictoriaMetrics) else 1e-9
        different = [(key, value, theirs.get(key)) for key, value in ours.items()
                     if not math.isclose(value, theirs.get(key, math.nan), rel_tol=tolerance)]
        if different or len(ours) != len(theirs) or not ours:
            raise RuntimeError(f"{query.title}: {len(ours)} values, and {len(theirs)} from {peer.name}; "
                               f"these differ: {different[:3]}")


def cpu_seconds(server: Database) -> float:
    return sum(usage_of(process.pid).cpu_seconds for process in server.processes)


class Turn(NamedTuple):
    ms: float
    cpu_ms: float
    peak_mib: float


def take_turn(server: Database, query: Query) -> Turn:
    for process in server.processes:
        reset_peak_memory(process.pid)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=120)) as connection:
        connection.connect()
        before = cpu_seconds(server)
        times = [timed_get(connection, query.path)[0]]
        while times[0] < QUICK_S and sum(times) < 0.3:
            times.append(timed_get(connection, query.path)[0])
    return Turn(statistics.median(times) * 1e3, (cpu_seconds(server) - before) / len(times) * 1e3,
                sum(peak_memory_mib(process.pid) for process in server.processes))


def measure(servers: Sequence[Database], rounds: int) -> Figures:
    def figure(value: float) -> str:
        return f"{value:,.0f}" if value >= 100 else short(value)

    names = [server.name for server in servers]
    times, cpu, figures = [], [], Figures()
    memory = [["after loading", *(figure(sum(memory_mib(process.pid) for process in server.processes))
                                  for server in servers)]]
    for query in QUERIES:
        check(servers, query)
        turns = list(zip(*[[take_turn(server, query) for server in servers] for _ in range(rounds)]))
        for name, own in zip(names, turns):
            figures.add(query.title, name, *(turn.ms for turn in own))
            figures.add(f"{query.title}: MiB", name, *(turn.peak_mib for turn in own))
        medians = [statistics.median(turn.ms for turn in own) for own in turns]
        times.append([query.title, *map(figure, medians), *(f"{other / medians[0]:.1f}" for other in medians[1:])])
        cpu.append([query.title, *(figure(statistics.median(turn.cpu_ms for turn in own)) for own in turns)])
        memory.append([query.title, *(figure(max(turn.peak_mib for turn in own)) for own in turns)])
    print_table(["time, ms", *names, *(f"times as fast as {name}" for name in names[1:])], times)
    print_table(["CPU time, ms", *names], cpu)
    print_table(["memory, MiB", *names], memory)
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=pathlib.Path, help="the folder of millraced")
    parser.add_argument("--series", type=int, default=100_000, help="counters; at least 1,000")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--live", action="store_true", help="send all counters scrape by scrape, which is slower")
    parser.add_argument("--pool-threads", type=int, default=1, help="Millrace's setting: the cores that it scans on")
    parser.add_argument("--three-nodes", action="store_true", help="a replicated site instead of one node")
    parser.add_argument("--without-prometheus", action="store_true", help="it takes most of the time")
    add_json_option(parser)
    options = parser.parse_args()
    kinds: list[type[Database]] = [Site if options.three_nodes else Node, VictoriaMetrics]
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(fresh(kind, options.programs, f"pool_threads: {options.pool_threads}"))
                   for kind in kinds + ([] if options.without_prometheus else [Prometheus])]
        started = time.monotonic()
        load(servers, options.series, options.live)
        wait_until_idle(servers)
        print(f"loaded in {time.monotonic() - started:.0f} s", file=sys.stderr)
        print(f"{options.series:,} counters\n")
        measure(servers, options.rounds).save(options.json)


if __name__ == "__main__":
    main()
