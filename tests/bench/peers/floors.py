"""Small loads on three nodes, each beside its floor; prints a table and the generator's flags.

A floor is what this machine gives for the same load without Millrace: an echo of the frames, a 4 KiB write with its
sync, an echo that first syncs two of three copies, a web server that only answers 204, victoria-metrics. In every
round site and floor take turns, each fresh and alone. BIN needs the target bench.echo beside the programs.
"""
import argparse
import concurrent.futures
import json
import math
import os
import pathlib
import resource
import statistics
import sys
import tempfile
import time
from typing import Callable, NamedTuple, Sequence

from .servers import (Echo, Nginx, Server, Site, Summary, SyncedEcho, VictoriaMetrics, errors_of, fresh, median_ms,
                      print_table, short)

# Where a process may have few descriptors, idle connections are spread over more generators and more nodes.
DESCRIPTORS = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
HELD = DESCRIPTORS * 3 // 4
IDLE = min(100_000, 9 * HELD)  # The table says how many they were.
GENERATORS = math.ceil(IDLE / HELD)
EACH = math.ceil(IDLE / GENERATORS)
MESSAGES = "--protocol messages --workload sensors --series 10000 --connections 64"
WIDE = "--protocol http --workload rows --series 1000 --connections 4"
FIGURES: dict[str, Callable[[Summary], float]] = {
    "rows/s": lambda run: run["acknowledged_rows_per_s"],
    "points/s": lambda run: run["acknowledged_points_per_s"],
    "ms P50": lambda run: run["latency_us"]["p50"] / 1e3 + run.get("sync_ms", 0),
    "ms P99": lambda run: run["latency_us"]["p99"] / 1e3,
    "s": lambda run: run["seconds"],
}


class Crowded(Site):
    nodes = max(3, GENERATORS | 1)


class Load(NamedTuple):
    title: str
    flags: str
    unit: str
    floors: Sequence[type[Server]]
    goal: str


LOADS = {
    "many": Load("messages, 64 connections, 500 in flight, 100 a write", f"{MESSAGES} --in-flight 500 --batch 100",
                 "rows/s", [Echo], "1.5 M; ratio 0.5"),
    "each": Load("the same, 100 in flight, a write for each", f"{MESSAGES} --in-flight 100", "rows/s", [Echo],
                 "ratio 1"),
    "waiting": Load("64 connections, one in flight", MESSAGES, "rows/s", [Echo, SyncedEcho], "ratio 0.6"),
    "alone": Load("one connection, one in flight", "--protocol messages --workload single --series 10 --connections 1",
                  "ms P50", [Echo, SyncedEcho], "ratio at most 2"),
    "posts": Load("HTTP, one line a post, 64 connections",
                  "--protocol http --workload single --series 1000 --connections 64", "rows/s", [Nginx], "ratio 0.7"),
    "lines": Load("HTTP, one field, 1000 lines a post, 4 connections",
                  "--protocol http --workload sensors --series 10000 --batch 1000 --connections 4", "rows/s",
                  [VictoriaMetrics], "4 M; ratio 3"),
    "lines64": Load("the same from 64 connections",
                    "--protocol http --workload sensors --series 10000 --batch 1000 --connections 64", "rows/s",
                    [VictoriaMetrics], "4 M; ratio 3"),
    "wide": Load("HTTP, ten fields, 1000 lines a post, 4 connections", f"{WIDE} --batch 1000", "points/s",
                 [VictoriaMetrics], "ratio 10"),
    "wide10k": Load("the same, 10,000 lines a post", f"{WIDE} --batch 10000", "points/s", [VictoriaMetrics],
                    "ratio 10"),
    "random": Load("libmillrace, one field, a million known series in random order",
                   "--workload random --series 1000000 --fields 1", "rows/s", [], "6 M"),
    "new": Load("the first rows of a million new series", "--workload new-series --series 1000000 --fields 1", "s",
                [], "2 s"),
    "fields": Load("ten fields, in turn", "--workload rows", "points/s", [], "15 M; P99 100 ms"),
    "idle": Load(f"{IDLE:,} connections to {Crowded.nodes} nodes, a row a minute each",
                 f"--protocol messages --workload single --series {EACH} --connections {EACH} --rate {EACH // 60 + 1}",
                 "ms P99", [], "100,000 in 1 GiB; 50 ms"),
}


def flags_of(name: str, seconds: float) -> str:
    """Random order takes long until nearly all series are known; idle connections until each has sent."""
    warmup, duration = {"random": (max(6, 2 * seconds), seconds), "new": (0, 600),
                        "idle": (0, min(60, 10 * seconds))}.get(name, (max(1, seconds / 3), seconds))
    return f"{LOADS[name].flags} --warmup {warmup:.3g} --duration {duration:g}"


def sync_ms() -> float:
    """The median of writes of 4 KiB with their syncs, into a file that has its blocks, as a node's log does."""
    times = []
    with tempfile.TemporaryFile(buffering=0) as file:
        for _ in range(1000):
            file.write(bytes(4096))
        os.fsync(file)
        for block in range(1000):
            started = time.perf_counter()
            os.pwrite(file.fileno(), b"x" * 4096, block * 4096)
            os.fdatasync(file)
            times.append(time.perf_counter() - started)
    return statistics.median(times) * 1e3


def measure_idle(arguments: argparse.Namespace) -> Summary:
    """Latencies are those of the generator with the worst P99."""
    flags = flags_of("idle", arguments.seconds) + " --verify" * arguments.verify
    with fresh(Crowded, arguments.bin, f"limits: {{connections: {IDLE // Crowded.nodes + 100}}}") as site:
        with concurrent.futures.ThreadPoolExecutor(GENERATORS) as pool:
            runs = list(pool.map(site.load, [f"{flags} --db idle{number}" for number in range(GENERATORS)]))
    return dict(max(runs, key=lambda run: (bool(run["errors"]), run["latency_us"]["p99"])), load="idle",
                server=Site.name, memory_mib=max(run["memory_mib"] for run in runs),
                loadgen_share=sum(run["loadgen_share"] for run in runs),
                messages={what: sum(run["messages"][what] for run in runs) for what in ("connected", "acknowledged")})


def measure(kind: type[Server], name: str, arguments: argparse.Namespace) -> Summary:
    if name == "idle":
        return measure_idle(arguments)
    with fresh(kind, arguments.bin) as server:
        run = server.load(flags_of(name, arguments.seconds) + " --verify" * (arguments.verify and kind is Site))
    if name == "alone" and kind is Echo:
        run["sync_ms"] = sync_ms()
    return dict(run, load=name, server=kind.name)


def row_of(name: str, results: list[Summary]) -> list[str]:
    load = LOADS[name]
    figure = FIGURES[load.unit]
    kinds: list[type[Server]] = [Site, *load.floors]
    ours, *floors = ([run for run in results if run["load"] == name and run["server"] == kind.name]
                     for kind in kinds)
    now = f"{', '.join(short(figure(run)) for run in ours)} {load.unit}{errors_of(ours)}"
    if name == "idle":
        now += (f"; {min(run['messages']['connected'] for run in ours):,} open, "
                f"{min(run['messages']['acknowledged'] for run in ours):,} rows, "
                f"{max(run['memory_mib'] for run in ours):.0f} MiB")
    floor = "; ".join(f"{runs[0]['server']}{' + sync' * ('sync_ms' in runs[0])}: "
                      f"{', '.join(short(figure(run)) for run in runs)}{errors_of(runs)}" for runs in floors)
    ratio = "; ".join(f"{statistics.median(figure(a) / (figure(b) or math.nan) for a, b in zip(ours, runs)):.2f}"
                      for runs in floors)
    return [load.title, now, f"{median_ms(ours, 'p50')}, {median_ms(ours, 'p99')}", floor, ratio, load.goal,
            ", ".join(f"{max(run['loadgen_share'] for run in runs):.0%}" for runs in (ours, *floors)),
            ", ".join(f"{run['load_average']:.1f}" for run in ours)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with Millrace's programs", type=pathlib.Path)
    parser.add_argument("--only", nargs="+", choices=list(LOADS), default=list(LOADS), help="these loads")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=6, help="of each run; idle: ten times as many, up to 60")
    parser.add_argument("--verify", action="store_true", help="read back what the site has acknowledged")
    parser.add_argument("--json", type=pathlib.Path, help="file for the figures of every run")
    arguments = parser.parse_args()
    if any(Echo in LOADS[name].floors for name in arguments.only) and not (arguments.bin / "bench.echo").exists():
        parser.error("bench.echo is missing: cmake --build --preset release --target bench.echo")
    resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS))

    results: list[Summary] = []
    for name in arguments.only:
        load = LOADS[name]
        kinds: list[type[Server]] = [Site, *load.floors]
        for number in range(arguments.rounds):
            for kind in kinds[::-1 if number % 2 else 1]:
                results.append(measure(kind, name, arguments))
                print(f"{name}, round {number + 1}, {kind.name}: {short(FIGURES[load.unit](results[-1]))} {load.unit}",
                      file=sys.stderr)
                if arguments.json:
                    arguments.json.write_text(json.dumps(results, indent=2) + "\n")
    print_table(["load", "each round", "P50, P99", "floor", "ratio", "goal", "generator's share: site, floor",
                 "load average"], [row_of(name, results) for name in arguments.only])
    print_table(["load", "millrace-loadgen"],
                [[name, f"`{flags_of(name, arguments.seconds)}`"] for name in arguments.only])


if __name__ == "__main__":
    main()
