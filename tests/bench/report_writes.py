"""The write loads of sections/writes.py, and their passages in the benchmark page and the README."""
from typing import Any, NamedTuple, Sequence

from report_text import (OWN, PEERS, SINGLE, WRITE_TITLES, Block, Contest, Passage, Table, caption, extremes, marked,
                         ms, number, rate, with_rows)

OPTIONS = "Options of `millrace-loadgen`"


class Workload(NamedTuple):
    title: str
    flags: str  # For millrace-loadgen.


POSTS = "--protocol http --connections 4 --batch 1000"
DEVICES = "--protocol mqtt --workload devices --connections 64"
REMOTE = "--protocol remote-write --workload metrics --batch 1000"
LINES = "--protocol http --connections 1 --batch 1000 --rate 20000"
DURING_FAULTS = "--rate 5000 --batch 50 --series 1000"
QUIET = "--protocol mqtt --workload devices --connections 200 --rate 200"
TRANSACTIONS, SHAPES, MIXED = "transactions", "shapes", "mixed"
WITH_QUERIES = "--benchmark --queries 30"
MIXED_LOADS = [Workload("100,000 a second", "--rate 100000"), Workload("1,200,000 a second", "--rate 1200000"),
               Workload("as fast as possible", "")]
QUERY_KINDS = "latest", "chart", "overview"

# The peers and the workloads of each table.
WRITES: dict[str, tuple[Sequence[str], list[Workload]]] = {
    TRANSACTIONS: ((), [Workload("Native messages, 500 in flight", "--benchmark"),
                        Workload("The same as text", "--benchmark --text-rows"),
                        Workload("The same on all nodes", "--benchmark --placement spread"),
                        Workload("The same, 100 in each write", "--benchmark --batch 100"),
                        Workload("`millrace_messages_send()`", "--benchmark --protocol library-messages"),
                        Workload("The benchmark over MQTT", "--benchmark --protocol mqtt"),
                        Workload("Native messages, one in flight", "--benchmark --in-flight 1"),
                        Workload("C library, batches of ten fields", "--workload rows")]),
    "http": (("victoria", "influxdb"), [
        Workload("HTTP, ten-field batches", f"{POSTS} --workload rows --series 1000"),
        Workload("HTTP, one-field batches", f"{POSTS} --workload sensors --series 10000"),
        Workload("HTTP, single lines", "--protocol http --connections 64 --workload single --series 1000")]),
    "mqtt": (("mosquitto",), [Workload("MQTT devices, 1,000 in flight", f"{DEVICES} --in-flight 1000"),
                              Workload("MQTT devices, 20 in flight", f"{DEVICES} --in-flight 20"),
                              Workload("MQTT devices, one in flight", DEVICES)]),
    SHAPES: (("victoria",), [
        Workload("50 metrics, 4 connections", f"{REMOTE} --connections 4 --metrics 50 --series 8000"),
        Workload("50 metrics, 48 connections", f"{REMOTE} --connections 48 --metrics 50 --series 48000"),
        Workload("500 metrics, 4 connections", f"{REMOTE} --connections 4 --metrics 500 --series 8000")]),
}
SPARSE = [
    Workload("Ten PLCs, each with 500 names of its own", "--workload sparse --metrics 500 --fields 3 --series 10"),
    Workload("The same with shared names", "--workload sparse-shared --metrics 500 --fields 3 --series 10"),
    Workload("One of 5,000 fields", "--workload sparse --metrics 5000 --fields 1 --series 1"),
    Workload("5,000 names in a tag", "--workload random --fields 1 --series 5000")]
FAULTS = {"none": "None", "killed": "The process is killed", "frozen": "The node stops responding"}


def rate_contests(figures: dict[str, Any]) -> list[Contest]:
    contests = []
    for title, servers in figures.items():
        rates = {name: summary["acknowledged_points_per_s"] for name, summary in servers.items() if name != SINGLE}
        contests.append(Contest(title, {name: rate(value) for name, value in rates.items()},
                                {name: 1 / value for name, value in rates.items()}))
    return contests


def rate_tables(section: str, figures: dict[str, Any]) -> list[Block]:
    """The options of each workload, and then its results."""
    rows = [["Workload", "Server", "Rows", "Values", "P99"]]
    for title, texts, costs in rate_contests(figures):
        for name, found in figures[title].items():
            rows.append([title if name == OWN else "", WRITE_TITLES[name], rate(found["acknowledged_rows_per_s"]),
                         marked(texts, costs).get(name, rate(found["acknowledged_points_per_s"])),
                         ms(found["latency_us"]["p99"] / 1e3)])
    return [[["Workload", OPTIONS], *([title, f"`{flags}`"] for title, flags in WRITES[section][1])], rows]


def past_first_seal(section: str, seconds: int, warmup: int) -> tuple[int, int]:
    """The duration and the warm-up of a write load. At the page's size, the transactions have those of --benchmark."""
    return (2 if section == TRANSACTIONS else 1) * seconds, seconds + warmup


class Transactions(Passage):
    """`figures` has the generator's summary by workload and site."""

    def table(self) -> Table:
        rows = [["Workload", "Rows", "Values", "Slowest second", "P99", "Longest wait", "Rows on one node", OPTIONS]]
        for title, flags in WRITES[TRANSACTIONS][1]:
            found, single = self.figures[title][OWN], self.figures[title][SINGLE]
            rows.append([title, rate(found["acknowledged_rows_per_s"]), rate(found["acknowledged_points_per_s"]),
                         rate(found["slowest_second_rows_per_s"]),
                         *(ms(found["latency_us"][key] / 1e3) for key in ("p99", "max")),
                         rate(single["acknowledged_rows_per_s"]), f"`{flags}`"])
        return rows

    def section(self) -> list[Block]:
        setup = self.setup
        seconds, warmup = past_first_seal(TRANSACTIONS, setup["seconds"], setup["warmup"])
        return [
            "## Transactions",
            f"""These shorter runs compare the ways to send transactions. Each has a new site and lasts {seconds} s,
            after a warm-up of {warmup} s that outlasts the wait for the first seal. Every row is then read back. Only
            the column *Rows on one node* is of a site without replicas.""",
            self.table(), caption(setup),
            """With `--placement spread` and MQTT, the followers forward two thirds of the rows. With one in flight on
            each connection, a message waits for a whole commit. The last workload is not made of transactions: two
            clients send batches of 10,000 rows to 100,000 series, and each row has ten values."""]


class Compared(Passage):
    """`figures` has the generator's summary by protocol, workload and server."""

    peers = *WRITES["http"][0], *WRITES["mqtt"][0]

    def section(self) -> list[Block]:
        seconds, warmup = past_first_seal("http", self.setup["seconds"], self.setup["warmup"])
        return [
            "## Writes beside other servers",
            f"""Each workload runs on a new server for {seconds} s, after a warm-up of {warmup} s. So the run includes
            seals, unless it is too slow to need one. Rates count what was acknowledged, and P99 is the latency of a
            request or message. Afterward, every row is read back from Millrace, and the values in the other databases
            are counted. An error or a missing value fails the run.""",
            f"The peers are {self.versions()}. Bold figures compare them with Millrace's three nodes.",
            [["Server", "Acknowledges a write"],
             ["Millrace, three nodes", "after an fsync on two nodes"],
             ["Millrace, one node", "after an fsync on that node"],
             *([PEERS[name].title, PEERS[name].acknowledges] for name in self.peers)],
            "### HTTP",
            "All servers receive the same line protocol.",
            *rate_tables("http", self.figures["http"]), caption(self.setup),
            "### MQTT",
            "64 devices publish JSON with one value and a timestamp, with QoS 1.",
            *rate_tables("mqtt", self.figures["mqtt"]), caption(self.setup)]

    def readme(self, text: str) -> str:
        """It gets Millrace's best and worst ratio, so no choice of rows can hide a loss."""
        for protocol, figures in self.figures.items():
            text = with_rows(text, protocol.upper(), extremes(rate_contests(figures)))
        return text


class Shapes(Passage):
    """`figures` has the generator's summary by workload and server, and the cost of a value in each sparse load."""

    peers = WRITES[SHAPES][0]

    def sparse_table(self) -> Table:
        rows = [["Workload", "Bytes", "CPU time", OPTIONS]]
        for title, flags in SPARSE:
            found = self.figures["sparse"][title]
            rows.append([title, number(found["bytes"]), f"{number(found['cpu_ns'] / 1e3)} µs", f"`{flags}`"])
        return rows

    def section(self) -> list[Block]:
        setup = self.setup
        return [
            "## Many tables and sparse rows",
            f"""Prometheus sends one sample for each series, and each metric is a table. These are requests of 1,000
            samples by remote write, measured like the [other writes](#writes-beside-other-servers), beside
            {self.versions()}.""",
            *rate_tables(SHAPES, self.figures["rates"]), caption(setup),
            f"""A PLC reports only the few of its values that have changed. Each of these loads posts lines to a new
            site for {setup['seconds']} s, with `{LINES}` and the options below, and the shards then seal.
            The table gives the cost of one value: its bytes in the segments of one node, and the CPU time of all three
            nodes.""",
            self.sparse_table(), caption(setup)]


class Mixed(Passage):
    """`figures` has the generator's summary for each rate."""

    def table(self) -> Table:
        def latencies(found: dict[str, Any]) -> str:
            return f"{number(found['p50'] / 1e3)} / {ms(found['p99'] / 1e3)}" if found["p50"] is not None else "none"

        rows = [["Writes", "Rows", "P99 of writes", *(f"`{kind}`" for kind in QUERY_KINDS), "Failed queries"]]
        for title, _ in MIXED_LOADS:
            found = self.figures[title]
            rows.append([title, rate(found["acknowledged_rows_per_s"]), ms(found["latency_us"]["p99"] / 1e3),
                         *(latencies(found["queries"][kind]["latency_us"]) for kind in QUERY_KINDS),
                         str(found["queries"]["errors"])])
        return rows

    def section(self) -> list[Block]:
        seconds, warmup = past_first_seal(TRANSACTIONS, self.setup["seconds"], self.setup["warmup"])
        return [
            "## Queries under write load",
            f"""Three nodes take [transactions](#transactions) for {seconds} s, after a warm-up of {warmup} s. Meanwhile
            they answer 30 [queries](../operate/load-testing.md#run-queries-beside-the-writes) a second about the rows
            that are arriving. The table gives their P50 and P99, from the time at which a query was due. The load
            generator has the options `{WITH_QUERIES}`, and `--rate`.""",
            self.table(), caption(self.setup)]


class Failover(Passage):
    """`figures` has the longest wait in milliseconds for each fault."""

    def section(self) -> list[Block]:
        return [
            "## Failover",
            f"""The C library writes 5,000 rows a second to three nodes for {self.setup['seconds']} s, and a node that
            leads a shard fails meanwhile. A killed process (SIGKILL) has its connections closed at once. A node that
            stops responding (SIGSTOP) is only noticed by timeouts, like one that has lost power. A wait counts from the
            time at which the row was due, and every row must be read back. The load generator has the options
            `{DURING_FAULTS}`.""",
            [["Fault", "Longest wait of a write"],
             *([title, ms(self.figures[fault])] for fault, title in FAULTS.items())],
            caption(self.setup)]


class Quiet(Passage):
    """`figures` has the costs of one node, and the latency."""

    def section(self) -> list[Block]:
        found = self.figures
        return [
            "## A quiet site",
            f"""200 MQTT devices each publish one value a second to three nodes. The costs are those of the most
            expensive node over {found['seconds']} s. Daily writes are extrapolated from the median second, which leaves
            out seals and the zeros with which a new node fills its log files. The latency includes the wait for a
            [shared commit](../operate/sizing.md#flash-storage). The load generator has the options `{QUIET}`.""",
            [["Written a day", "Share of a core", "Memory", "P50", "P99"],
             [f"{number(found['gb_per_day'])} GB", f"{number(found['cpu_percent'])}%",
              f"{number(found['memory_mib'])} MiB", *(ms(found["latency_us"][key] / 1e3) for key in ("p50", "p99"))]],
            caption(self.setup)]
