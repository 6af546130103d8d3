"""The latency of small requests, which latency.c sends one at a time. It also prints what they cost the nodes."""
import contextlib
import dataclasses
import pathlib
import statistics
import subprocess
import time
from typing import Any

from bench_ingest import Site
from harness import ROOT, must, output_of, spawn
from peers.usage import usage_of
from report_latency import PLAIN, REQUESTS, TLS, Request

from .servers import Plan

PUMPS, READINGS = 1000, 60
TURN = 500  # Requests on one connection.


@dataclasses.dataclass
class Timing:
    durations_ns: list[int] = dataclasses.field(default_factory=list)
    cpu_seconds: float = 0  # Of the nodes, like the next one. Both include connecting and warming up.
    wake_ups: int = 0

    def figures(self) -> dict[str, float]:
        percentiles, count = statistics.quantiles(self.durations_ns, n=100), len(self.durations_ns)
        return {"p50_us": percentiles[49] / 1e3, "p99_us": percentiles[98] / 1e3,
                "cpu_us": self.cpu_seconds * 1e6 / count, "wake_ups": self.wake_ups / count}


class Target:
    """A site with the pumps' readings, and the program that sends requests to it."""

    def __init__(self, resources: contextlib.ExitStack, programs: pathlib.Path, security: str, nodes: int) -> None:
        self.site = site = Site(resources, programs, programs / "millraced", [], nodes)
        if security == TLS:
            site.start_managed()
        else:
            site.start_plain()
        now = int(time.time())
        must(site.cluster.nodes[0].run("write", "-", data="".join(
            f"pump,id={pump} bar={4.25 + abs(pump - 7) + age} {now - age}000000000\n"
            for age in reversed(range(READINGS)) for pump in range(PUMPS))))
        site.settle()
        self.addresses = f"{site.cluster.natives()} {site.shard_leader().http}"
        login = [site.ca, site.token] if security == TLS else []
        self.client = resources.enter_context(spawn(self.compile(programs), site.dir, *login, text=True,
                                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE))

    def compile(self, programs: pathlib.Path) -> pathlib.Path:
        program, libraries = self.site.dir / "latency", programs.parent / "lib"
        output_of("cc", "-O2", "-D_GNU_SOURCE", f"-I{ROOT}", pathlib.Path(__file__).with_suffix(".c"), "-o", program,
                  f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-lmillrace", "-lssl", "-lcrypto")
        return program

    def take_turn(self, request: Request, timing: Timing) -> None:
        assert self.client.stdin and self.client.stdout
        before = [usage_of(process.pid) for process in self.site.processes]
        print(request.kind, TURN, self.addresses, file=self.client.stdin, flush=True)
        durations = self.client.stdout.readline().split()
        assert len(durations) == TURN, f"the request {request.kind} has failed"
        for process, earlier in zip(self.site.processes, before):
            used = usage_of(process.pid).since(earlier)
            timing.cpu_seconds += used.cpu_seconds
            timing.wake_ups += used.wake_ups
        timing.durations_ns += map(int, durations)


def measure(plan: Plan, security: str) -> dict[str, Any]:
    timings = {name: Timing() for name in REQUESTS}
    with contextlib.ExitStack() as resources:
        targets = {nodes: Target(resources, plan.programs, security, nodes) for nodes in (3, 1)}
        end = time.monotonic() + min(5 * plan.seconds, 240)  # The selector finds no sample after five minutes.
        while time.monotonic() < end:
            for name, request in REQUESTS.items():
                targets[request.nodes].take_turn(request, timings[name])
    figures = {name: timing.figures() for name, timing in timings.items()}
    for name, found in figures.items():
        print(f"{security:6}{name:18}" + "".join(f"{value:9.1f} {key}" for key, value in found.items()))
    return figures


def latency(plan: Plan) -> dict[str, Any]:
    return {security: measure(plan, security) for security in (PLAIN, TLS)}
