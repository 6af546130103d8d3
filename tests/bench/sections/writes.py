"""The sections that millrace-loadgen drives. Each run has a new server, and fails on any error or missing row."""
import concurrent.futures
import itertools
import json
import re
import statistics
import subprocess
import tempfile
import time
import urllib.parse
from collections.abc import Sequence
from typing import Any

from bench_ingest import Site
from bench_mqtt import mosquitto
from harness import TIMEOUT, must, run, wait_until
from harness.programs import overridden
from peers.usage import memory_mib, usage_of
from queries.servers import Request, Server
from report_lasting import WRITERS, duration_s
from report_text import OWN, SINGLE
from report_writes import (DURING_FAULTS, FAULTS, LINES, MIXED_LOADS, QUIET, SHAPES, SPARSE, TRANSACTIONS, WITH_QUERIES,
                           WRITES, past_first_seal)

from .servers import Plan, get_from, managed_site, new_server

Figures = dict[str, Any]


def load(plan: Plan, address: Sequence[object], flags: str, seconds: float) -> Figures:
    """The generator's summary. With --verify, its exit code says whether each row was read back exactly once."""
    with tempfile.NamedTemporaryFile("r") as file:
        words = overridden(*address, *flags.split(), "--duration", seconds, "--json", file.name)
        print(must(run(plan.programs / "millrace-loadgen", *words, stderr=subprocess.STDOUT,
                       timeout=4 * seconds + 2 * TIMEOUT)))
        summary: Figures = json.load(file)
    assert not summary["errors"], f"{flags}: {summary['errors']}"
    assert not summary.get("verify", {}).get("surplus"), f"{flags}: rows were applied twice"
    return summary


# ---- Rates -----------------------------------------------------------------------------------------------------------


def stored_values(server: Server) -> int:
    server.reconnect()
    if server.speaks_influxql:
        text = server.send(Request("/query?db=bench&" + urllib.parse.urlencode({"q": "SELECT count(*) FROM /.*/"})))
        return sum(sum(table["values"][0][1:]) for table in json.loads(text)["results"][0]["series"])
    server.send(Request("/internal/force_flush", b""))
    text = server.send(Request("/api/v1/query?" + urllib.parse.urlencode(
        {"query": 'sum(count_over_time({device!=""}[1h]) keep_metric_names)', "latency_offset": "1ms"})))
    return sum(int(float(one["value"][1])) for one in json.loads(text)["data"]["result"])


def rate_of(plan: Plan, name: str, flags: str) -> Figures:
    if name in (OWN, SINGLE):
        with managed_site(plan.programs, nodes=3 if name == OWN else 1) as site:
            return load(plan, site.address, f"{flags} --warmup {plan.warmup} --verify", plan.seconds)
    if name == "mosquitto":
        with mosquitto() as port:
            return load(plan, ["--target", f"127.0.0.1:{port}"], f"{flags} --warmup {plan.warmup}", plan.seconds)
    with new_server(name, plan.programs) as server, server:
        address = ["--target", f"127.0.0.1:{server.port}", "--db", "bench"]
        # The warm-up is a run of its own, since a summary does not count the values of --warmup.
        runs = [load(plan, address, flags, seconds) for seconds in (plan.warmup, plan.seconds)]
        written = sum(summary["acknowledged_points"] for summary in runs)
        wait_until(lambda: stored_values(server) >= written,
                   lambda: f"{name} has {stored_values(server)} of {written} values", pause_max=1)
        return runs[1]


def rates(section: str, plan: Plan) -> Figures:
    """The generator's summary by workload and server."""
    peers, workloads = WRITES[section]
    seconds, warmup = past_first_seal(section, plan.seconds, plan.warmup)
    plan = plan._replace(seconds=seconds, warmup=warmup)
    return {workload.title: {name: rate_of(plan, name, workload.flags) for name in (OWN, SINGLE, *peers)}
            for workload in workloads}


def compared(plan: Plan) -> Figures:
    return {protocol: rates(protocol, plan) for protocol in ("http", "mqtt")}


def lasting_rate(plan: Plan, flags: str) -> Figures:
    with managed_site(plan.programs) as site:
        summary = load(plan, site.address, f"{flags} --verify", duration_s(plan.seconds))
        metrics = get_from(site, site.cluster.nodes[0].http, "/metrics", site.token).decode()
    counts = re.findall(r"^millrace_segment_(sealed|compacted)_total (\d+)$", metrics, re.MULTILINE)
    return summary | {what: int(count) for what, count in counts}


def lasting(plan: Plan) -> Figures:
    return {title: lasting_rate(plan, flags) for title, flags in WRITERS.items()}


def mixed(plan: Plan) -> Figures:
    seconds, warmup = past_first_seal(TRANSACTIONS, plan.seconds, plan.warmup)
    plan = plan._replace(seconds=seconds, warmup=warmup)
    return {title: rate_of(plan, OWN, f"{WITH_QUERIES} {flags}") for title, flags in MIXED_LOADS}


def sparse_cost(plan: Plan, flags: str) -> Figures:
    with managed_site(plan.programs) as site:
        return site.cost_of_a_value(lambda: load(plan, site.address, f"{LINES} {flags}", plan.seconds))


def shapes(plan: Plan) -> Figures:
    return {"rates": rates(SHAPES, plan), "sparse": {title: sparse_cost(plan, flags) for title, flags in SPARSE}}


# ---- Failover --------------------------------------------------------------------------------------------------------


def has_rows(site: Site) -> bool:
    statuses = json.loads(site.cluster.nodes[0].run("status", "--json").stdout)["nodes"]
    return any(shard["rows"] for status in statuses for shard in status["shards"])


def longest_wait_ms(plan: Plan, fault: str) -> float:
    flags = f"{DURING_FAULTS} --warmup {plan.warmup} --verify"
    with managed_site(plan.programs) as site, concurrent.futures.ThreadPoolExecutor(1) as pool:
        leader = site.shard_leader()
        summary = pool.submit(load, plan, site.address, flags, plan.seconds)
        wait_until(lambda: summary.done() or has_rows(site), "the load does not start")
        time.sleep(plan.warmup + plan.seconds / 4)
        assert not summary.done(), f"the load ended before the fault: {summary.result()}"
        if fault == "killed":
            leader.kill()
        elif fault == "frozen":
            leader.freeze()
        return float(summary.result()["latency_us"]["max"] / 1e3)


def failover(plan: Plan) -> Figures:
    return {fault: longest_wait_ms(plan, fault) for fault in FAULTS}


# ---- A quiet site ----------------------------------------------------------------------------------------------------


def quiet(plan: Plan) -> Figures:
    """The costs are those of the most expensive node."""
    seconds, warmup = 2 * plan.seconds, 2 + plan.warmup  # A device counts as quiet once it has been silent.
    flags = f"{QUIET} --warmup {warmup} --verify"
    with managed_site(plan.programs) as site, concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(load, plan, site.address, flags, seconds + 2)
        wait_until(lambda: running.done() or has_rows(site), "the load does not start")
        time.sleep(warmup)
        samples = [[usage_of(process.pid) for process in site.processes]]
        for _ in range(seconds):
            time.sleep(1)
            samples.append([usage_of(process.pid) for process in site.processes])
        memory = max(memory_mib(process.pid) for process in site.processes)
        assert not running.done(), f"the load ended before the last sample: {running.result()}"
        summary = running.result()
    totals = [last.since(first) for first, last in zip(samples[0], samples[-1])]
    return {"seconds": seconds, "memory_mib": memory, "latency_us": summary["latency_us"],
            "cpu_percent": max(100 * total.cpu_seconds / total.seconds for total in totals),
            "gb_per_day": max(statistics.median(after.since(before).gb_per_day()
                                                for before, after in itertools.pairwise(node))
                              for node in zip(*samples))}
