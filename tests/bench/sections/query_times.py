"""The times of the queries of one load, on each server that can express them.

All servers store the load and warm up at once, which is not timed. Then they take turns, while the others are idle.
"""
import concurrent.futures
import contextlib
import dataclasses
import math
import statistics
import time
from typing import Any

from queries.loads import LOADS, Load, Query
from queries.servers import Digest, InfluxDB, Server, VictoriaMetrics, VictoriaMetricsWithTls
from report_queries import QUERY_PEERS
from report_text import OWN

from .servers import Plan, new_server

TURN_SECONDS = 0.05  # In each round, a shorter query is repeated for so long.


@dataclasses.dataclass
class Timing:
    elapsed: list[float] = dataclasses.field(default_factory=list)
    cpu_seconds: float = 0
    response: bytes = b""  # The last one.


def queries_of(server: Server, load: Load) -> list[Query]:
    """InfluxDB would need most of the whole run for all queries, so it gets those that PromQL cannot express."""
    return [query for query in load.queries if server.takes(load) and server.request(query)
            and not (isinstance(server, InfluxDB) and query.prometheus)]


def with_tls(server: Server) -> Server:
    """TLS is a large part of a short query's time, and only VictoriaMetrics is that fast among the peers."""
    return VictoriaMetricsWithTls(server.programs, server.folder) if isinstance(server, VictoriaMetrics) else server


def prepare(server: Server, load: Load) -> None:
    server.write(load)
    server.settle()
    for query in queries_of(server, load):
        server.send(server.required_request(query))


def take_turn(server: Server, query: Query, timing: Timing) -> None:
    request, cpu, end = server.required_request(query), server.cpu_seconds(), time.perf_counter() + TURN_SECONDS
    while (started := time.perf_counter()) < end:
        timing.response = server.send(request)
        timing.elapsed.append(time.perf_counter() - started)
    timing.cpu_seconds += server.cpu_seconds() - cpu


def time_group(server: Server, queries: list[Query], seconds: int) -> dict[Query, Timing]:
    timings = {query: Timing() for query in queries}
    server.reconnect()
    server.send(server.required_request(queries[0]))  # This opens the connection.
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for query, timing in timings.items():
            take_turn(server, query, timing)
    return timings


def agree(query: Query, one: Digest, other: Digest) -> bool:
    return all(math.isclose(a, b, rel_tol=query.tolerance) for a, b in zip(one, other, strict=True))


def query_times(name: str, plan: Plan) -> dict[str, Any]:
    """The figures by query and server."""
    load = LOADS[name](plan.scale)
    batches = list(load.batches())
    load.batches = lambda: batches
    figures: dict[str, Any] = {query.name: {} for query in load.queries}
    with contextlib.ExitStack() as stack:
        servers = [with_tls(stack.enter_context(new_server(kind, plan.programs)))
                   for kind in (OWN, *QUERY_PEERS)]
        servers = [stack.enter_context(server) for server in servers if queries_of(server, load)]
        with concurrent.futures.ThreadPoolExecutor(len(servers)) as pool:
            list(pool.map(lambda server: prepare(server, load), servers))
            list(pool.map(Server.settle, servers))
        for server in servers:
            for query, timing in time_group(server, queries_of(server, load), plan.seconds).items():
                runs = len(timing.elapsed)
                figures[query.name][server.name] = {
                    "runs": runs, "elapsed_ms": statistics.median(timing.elapsed) * 1e3,
                    "cpu_ms": timing.cpu_seconds / runs * 1e3, "digest": server.digest(query, timing.response)}
    wrong = []
    for query in load.queries:
        digests = {server: found["digest"] for server, found in figures[query.name].items()}
        if not digests[OWN][0] or not all(agree(query, digests[OWN], digest) for digest in digests.values()):
            wrong.append(f"{query.name}: {digests}")
    assert not wrong, "these results are empty or differ:\n" + "\n".join(wrong)
    return figures


def queries(plan: Plan) -> dict[str, Any]:
    return {name: query_times(name, plan) for name in LOADS}
