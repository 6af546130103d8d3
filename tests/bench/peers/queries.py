"""Five questions of a dashboard over HTTP, beside Debian's influxdb and victoria-metrics; prints a table.

Hosts report ten floats with two decimals every 10 s for 42 minutes, each at a millisecond of its own. Every server gets
the same lines, fresh and alone. A time is the median from sending the request to having the last byte of the JSON, on
an open connection, without compression or a cache of results. All answers must be equal, floats to 1e-9.
"""
import argparse
import contextlib
import http.client
import json
import math
import os
import pathlib
import random
import statistics
import time
import urllib.parse
from typing import Any, Callable, Iterator, NamedTuple, Optional

from .servers import Database, InfluxDB, Node, Site, VictoriaMetrics, ask, fresh, print_table, timed_get
from .usage import memory_mib, peak_memory_mib, reset_peak_memory, usage_of

START = 1_700_000_040  # Seconds; a whole minute.
END = START + 42 * 60
FIELDS = ["user", "system", "idle", "nice", "iowait", "irq", "softirq", "steal", "guest", "guest_nice"]
SECONDS_A_QUESTION = 1.5
Rows = list[list[Any]]


class SealedNode(Node):
    """By default these rows stay in memory. Here nearly all are in segments, as older ones are."""
    name = "Millrace, one node, sealed"

    def start(self) -> None:
        self.settings = "storage: {seal_bytes: 2MiB}"
        super().start()


SERVERS: dict[str, type[Database]] = {"site": Site, "node": Node, "sealed": SealedNode,
                                      "victoria-metrics": VictoriaMetrics, "influxdb": InfluxDB}


def posts(hosts: int) -> Iterator[bytes]:
    """Each host goes along one long random walk, from a place of its own."""
    chance = random.Random(14)
    values, walk = [50.0] * len(FIELDS), []
    for _ in range(20_000):
        values = [min(100, max(0, value + chance.gauss(0, 1))) for value in values]
        walk.append(",".join(f"usage_{name}={value:.2f}" for name, value in zip(FIELDS, values)))
    series = [(f"cpu,host=host_{host},rack=r{host % 100},region=eu-{host % 4}", chance.randrange(19_000))
              for host in range(hosts)]
    for step, second in enumerate(range(START, END, 10)):
        yield "".join(f"{key} {walk[place + step]} {second * 1000 + 1 + host}000000\n"
                      for host, (key, place) in enumerate(series)).encode()


# ---- Questions -------------------------------------------------------------------------------------------------------


class Question(NamedTuple):
    influxql: str
    metricsql: Optional[str]  # A path. None: victoria-metrics cannot be asked this.
    rows_of: Callable[[Any], Rows] = list  # Makes of its "data" what influxql_rows() gives.
    timed: bool = True  # False: its answer has no times of rows, so it is compared without them.


def api(name: str, **parameters: object) -> str:
    return f"/api/v1/{name}?{urllib.parse.urlencode(dict(parameters, nocache=1))}"


QUESTIONS = {
    "mean by host and minute": Question(
        f"SELECT mean(usage_user) FROM cpu WHERE time >= {START}s AND time < {END}s GROUP BY time(1m), host",
        api("query_range", query="avg(avg_over_time(cpu_usage_user[1m])) by (host)", start=START + 60, end=END,
            step=60),
        lambda data: [[one["metric"]["host"], (at - 60) * 1000, float(value)]
                      for one in data["result"] for at, value in one["values"]]),
    "one host's last hour": Question(
        f"SELECT usage_user FROM cpu WHERE host = 'host_7' AND time >= {END - 3600}s AND time < {END}s",
        api("query", query='cpu_usage_user{host="host_7"}[1h]', time=END),
        lambda data: [[round(at * 1000), float(value)] for at, value in data["result"][0]["values"]]),
    "newest value of all hosts": Question(
        "SELECT last(usage_user) FROM cpu GROUP BY host",
        api("query", query="max(cpu_usage_user) by (host)", time=END),
        lambda data: [[one["metric"]["host"], float(one["value"][1])] for one in data["result"]], timed=False),
    "newest 100 rows": Question("SELECT * FROM cpu ORDER BY time DESC LIMIT 100", None),
    "tag values": Question(
        "SHOW TAG VALUES FROM cpu WITH KEY = host", api("label/host/values", start=START, end=END),
        lambda data: [["host", value] for value in data]),
}


def influxql_rows(answer: Any) -> Rows:
    result = answer["results"][0]
    if "series" not in result:
        raise RuntimeError(f"no rows: {result}")
    return [[*series.get("tags", {}).values(), *row] for series in result["series"] for row in series["values"]]


def check_equal(what: str, found: Rows, expected: Rows) -> None:
    if len(found) != len(expected):
        raise RuntimeError(f"{what}: {len(found)} rows, not {len(expected)}")
    for row, other in zip(found, expected):
        if len(row) != len(other) or not all(
                a == b or (float in (type(a), type(b)) and math.isclose(a, b, abs_tol=1e-9))
                for a, b in zip(row, other)):
            raise RuntimeError(f"{what}: {row}, not {other}")


# ---- Runs ------------------------------------------------------------------------------------------------------------


def fill(server: Database, hosts: int) -> None:
    for post in posts(hosts):
        server.wait_for(lambda: ask(server.port, "/write?db=default", post))
    if not isinstance(server, Node):
        server.bytes_a_value(1)  # Waits until all is in files, where every query sees it.
    time.sleep(1)


def cpu_seconds(server: Database) -> float:
    """Other work on the machine changes this less than it changes the time of an answer."""
    return sum(usage_of(process.pid).cpu_seconds for process in server.processes)


def time_answer(server: Database, path: str) -> tuple[str, Any]:
    times: list[float] = []
    before = cpu_seconds(server)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=60)) as connection:
        connection.connect()
        while len(times) < 3 or sum(times) < SECONDS_A_QUESTION:
            seconds, body = timed_get(connection, path)
            times.append(seconds)
    cpu_ms = (cpu_seconds(server) - before) / len(times) * 1e3
    return f"{statistics.median(times) * 1e3:.1f} ms (first {times[0] * 1e3:.0f}, CPU {cpu_ms:.1f})", json.loads(body)


def memory(server: Database, mib_of: Callable[[int], float]) -> str:
    return " + ".join(f"{mib_of(process.pid):.0f}" for process in server.processes) + " MiB"


def measure(server: Database, expected: dict[str, Rows]) -> Iterator[str]:
    """The cells of a server's column. The first answer in InfluxQL goes into `expected`."""
    before = memory(server, memory_mib)
    for process in server.processes:
        reset_peak_memory(process.pid)
    for title, question in QUESTIONS.items():
        cell, what = "no such query", f"{server.name}, {title}"
        if not isinstance(server, VictoriaMetrics):
            path = "/query?" + urllib.parse.urlencode({"db": "default", "epoch": "ms", "q": question.influxql})
            cell, answer = time_answer(server, path)
            rows = influxql_rows(answer)
            check_equal(what, rows, expected.setdefault(title, rows))
        elif question.metricsql:
            cell, answer = time_answer(server, question.metricsql)
            check_equal(what, sorted(question.rows_of(answer["data"])),
                        [row if question.timed else row[::2] for row in expected[title]])
        yield cell
    yield from (before, memory(server, peak_memory_mib), f"{os.getloadavg()[0]:.1f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=pathlib.Path, help="the folder with millraced and millrace")
    parser.add_argument("--hosts", type=int, default=4000, choices=range(8, 10_000), metavar="8..9999")
    parser.add_argument("--only", nargs="+", choices=SERVERS, default=list(SERVERS), help="servers, in this order")
    arguments = parser.parse_args()
    if arguments.only[0] == "victoria-metrics":
        parser.error("begin with a server that speaks InfluxQL: the others are compared with it")
    expected: dict[str, Rows] = {}
    columns = []
    for name in arguments.only:
        with fresh(SERVERS[name], arguments.bin) as server:
            fill(server, arguments.hosts)
            columns.append(list(measure(server, expected)))
    titles = [f"{title}: {len(rows)} rows" for title, rows in expected.items()]
    print_table([f"{arguments.hosts} hosts, {os.cpu_count()} cores", *(SERVERS[name].name for name in arguments.only)],
                list(zip([*titles, "memory before", "most memory while asked", "load average"], *columns)))


if __name__ == "__main__":
    main()
