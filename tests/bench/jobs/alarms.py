"""Alarms on single series, beside the same limits as rules in Prometheus.

Every series reports once a second, and a tenth of them have an alarm. Each server runs beside a twin that takes the
same rows but has no alarms. The difference in their CPU time is scaled to one evaluation of all alarms.
"""
import contextlib
import json
import random
import re
import struct
import time
from collections.abc import Sequence
from typing import Any

from harness import must, wait_until
from harness.prometheus_wire import field, pack
from queries.servers import Prometheus, Request, Server
from sections.servers import ManagedNode

from .bench import Bench, Cost, Costs
from .shapes import Sensor

LIMIT = 200
WRITES_PER_SECOND = 5
INTERVALS = 2  # How many are measured, after one of warm-up.
FAULTY = 100  # One alarm in so many must fire.

Values = Sequence[tuple[int, float]]  # By the number of the sensor.


def rule_file(rules: list[dict[str, Any]], interval_s: int, **more: str) -> str:
    """Each rule has its own group, as each alarm of the web UI has."""
    return json.dumps({"groups": [{"name": f"g{at}", "interval": f"{interval_s}s", **more,
                                   "rules": [{"alert": f"High{at}", **rule}]} for at, rule in enumerate(rules)]},
                      ensure_ascii=False)


class Watched:
    """A server that takes the values of sensors."""
    server: Server
    evaluations_metric = ""

    def write(self, values: Values, ms: int) -> None:
        raise NotImplementedError

    def evaluations(self) -> float:
        text = self.server.send(Request("/metrics")).decode()
        return sum(map(float, re.findall(rf"^{self.evaluations_metric}\S* (\S+)$", text, re.MULTILINE)))

    def firing(self) -> list[str]:
        alerts = json.loads(self.server.send(Request(f"{self.server.prometheus_prefix}/api/v1/alerts")))
        return sorted(alert["labels"]["alertname"] for alert in alerts["data"]["alerts"] if alert["state"] == "firing")


class WatchedNode(Watched):
    evaluations_metric = "millrace_rules_evaluations_total"

    def __init__(self, bench: Bench, stack: contextlib.ExitStack, sensors: list[Sensor], alarms: int) -> None:
        self.server = node = ManagedNode(bench.programs, stack.enter_context(bench.scratch()))
        stack.enter_context(node)
        self.starts = [f"{table},{','.join(map('='.join, tags.items()))} {name}=" for table, name, tags in sensors]
        self.write([(at, 0.0) for at in range(len(sensors))], time.time_ns() // 10**6 - 1000)
        node.site.prepare_seals()  # The series of a running site are indexed.
        rules = [{"alarm": {"table": table, "field": name, "tags": dict([next(iter(tags.items()))]), "above": LIMIT}}
                 for table, name, tags in sensors[:alarms]]
        if rules:
            must(node.site.cluster.nodes[0].run("config", "put", "rules/limits.yml", "-",
                                                data=rule_file(rules, bench.interval_s, database="bench")))

    def write(self, values: Values, ms: int) -> None:
        lines = "".join(f"{self.starts[at]}{value} {ms}\n" for at, value in values)
        self.server.send(Request(f"{self.server.write_path}&precision=ms", lines.encode()))


class RuledPrometheus(Prometheus):
    def command(self) -> list[str]:
        command = super().command()
        (self.folder / "config").write_text("rule_files: [rules.yml]")
        return command


class WatchedPrometheus(Watched):
    evaluations_metric = "prometheus_rule_evaluations_total"

    def __init__(self, bench: Bench, stack: contextlib.ExitStack, sensors: list[Sensor], alarms: int) -> None:
        # Names in other alphabets would need Prometheus 3.
        metrics = {key: f"metric{at}" for at, key in enumerate({(table, name) for table, name, _ in sensors})}
        series = [{"__name__": metrics[table, name], **{f"tag{at}": text for at, text in enumerate(tags.values())}}
                  for table, name, tags in sensors]
        self.starts = [b"".join(field(1, field(1, name) + field(2, text)) for name, text in labels.items())
                       for labels in series]
        rules = [{"expr": f'{labels["__name__"]}{{tag0="{labels["tag0"]}"}} > {LIMIT}'} for labels in series[:alarms]]
        folder = stack.enter_context(bench.scratch())
        (folder / "rules.yml").write_text(rule_file(rules, bench.interval_s))
        self.server = stack.enter_context(RuledPrometheus(bench.programs, folder))

    def write(self, values: Values, ms: int) -> None:
        when = field(2, ms)
        body = b"".join(field(1, self.starts[at] + field(2, struct.pack("<Bd", 9, value) + when))
                        for at, value in values)
        self.server.send(Request("/api/v1/write", pack(body), {"Content-Type": "application/x-protobuf",
                                                               "Content-Encoding": "snappy"}))


def feed(bench: Bench, servers: list[Watched], sensors: int, seconds: int, faulty: range) -> None:
    dice, start = random.Random(1), time.monotonic()
    for watched in servers:
        watched.server.reconnect()
    for turn in range(seconds * WRITES_PER_SECOND):
        values = [(at, bench.shape.sensor_value(dice) + LIMIT * (at in faulty))
                  for at in range(turn % WRITES_PER_SECOND, sensors, WRITES_PER_SECOND)]
        for watched in servers:
            watched.write(values, time.time_ns() // 10**6)
        time.sleep(max(0, start + (turn + 1) / WRITES_PER_SECOND - time.monotonic()))


def alarms(bench: Bench) -> Costs:
    count = max(1, round(1000 * bench.scale))
    sensors, faulty = list(map(bench.shape.sensor, range(10 * count))), range(0, count, FAULTY)
    with contextlib.ExitStack() as stack:
        servers: list[Watched] = [kind(bench, stack, sensors, rules) for kind in (WatchedNode, WatchedPrometheus)
                                  for rules in (count, 0)]
        feed(bench, servers, len(sensors), bench.interval_s + 1, range(0))
        assert not any(watched.firing() for watched in servers), "an alarm fires without a fault"
        evaluations = [watched.evaluations() for watched in servers]
        before = [watched.server.cpu_seconds() for watched in servers]
        feed(bench, servers, len(sensors), INTERVALS * bench.interval_s, faulty)
        seconds = [watched.server.cpu_seconds() - cpu_s for watched, cpu_s in zip(servers, before)]
        ours, theirs = (Cost(0, (seconds[at] - seconds[at + 1]) * count / (servers[at].evaluations() - evaluations[at]))
                        for at in (0, 2))
        for watched in servers[::2]:
            wait_until(lambda: watched.firing() == sorted(f"High{at}" for at in faulty), watched.firing)
    return ours, theirs
