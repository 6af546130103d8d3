"""The workloads and the text of docs/reference/benchmarks.md and of the README's table, for report.py.

Every result comes from the figures of a run. The prose gives only methods and reasons, since the next run could
contradict any claim about which server is faster.
"""
import csv
import io
from typing import Any, NamedTuple, Sequence, Union

from queries.loads import LOADS
from report_jobs import JOBS_SECTION, Jobs
from report_lasting import LASTING, Lasting
from report_latency import LATENCY, Latency
from report_text import (MARGIN, OWN, PEERS, SINGLE, TITLES, WRITE_TITLES, Block, Contest, Table, caption, extremes,
                         listed, markdown, marked, ms, number, ranked, rate, replaced, score, with_section)
from report_tsbs import TSBS, Tsbs

LOSSES_SHOWN = 5
OPTIONS = "Options of `millrace-loadgen`"


class Workload(NamedTuple):
    title: str
    flags: str  # For millrace-loadgen.


class Recording(NamedTuple):
    title: str
    source: str


QUERY_PEERS = ("victoria", "prometheus", "influxdb", "duckdb")

POSTS = "--protocol http --connections 4 --batch 1000"
DEVICES = "--protocol mqtt --workload devices --connections 64"
REMOTE = "--protocol remote-write --workload metrics --batch 1000"
LINES = "--protocol http --connections 1 --batch 1000 --rate 20000"
DURING_FAULTS = "--rate 5000 --batch 50 --series 1000"
QUIET = "--protocol mqtt --workload devices --connections 200 --rate 200"
TRANSACTIONS, SHAPES, MIXED = "transactions", "shapes", "mixed"  # Each can be measured and replaced by itself.
WITH_QUERIES = "--benchmark --queries 30"
MIXED_LOADS = [Workload("100,000 a second", "--rate 100000"), Workload("1,200,000 a second", "--rate 1200000"),
               Workload("as fast as possible", "")]
QUERY_KINDS = "latest", "chart", "overview"

# By section: its peers and its workloads.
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

# By the name of its folder. tests/bench/README.md says which parts are used.
RECORDINGS = {
    "beijing": Recording("Air quality, hourly", "UCI, Beijing Multi-Site Air Quality"),
    "skab": Recording("Pump rig, every second", "Skoltech Anomaly Benchmark"),
    "ett": Recording("Transformers, hourly", "Electricity Transformer Dataset"),
    "office": Recording("Office, every minute", "`LuisM78/Occupancy-detection-data`"),
    "cloudwatch": Recording("Server metrics", "Numenta Anomaly Benchmark"),
    "temperatures": Recording("Temperatures with ten digits", "Numenta Anomaly Benchmark"),
    "traffic": Recording("Road traffic", "Numenta Anomaly Benchmark"),
    "gas": Recording("Gas sensors, hourly", "UCI, Air Quality"),
    "room": Recording("Sensors of a room", "UCI, Room Occupancy Estimation"),
}


# ---- Passages --------------------------------------------------------------------------------------------------------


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


class Transactions:
    """The passages on the section TRANSACTIONS."""

    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        self.setup, self.figures = setup, figures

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

    def page(self, text: str) -> str:
        return with_section(text, self.section())

    def readme(self, text: str) -> str:
        return text


class Shapes:
    """The passage on the section SHAPES."""

    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        self.setup, self.figures = setup, figures

    def sparse_table(self) -> Table:
        rows = [["Workload", "Bytes", "CPU time", OPTIONS]]
        for title, flags in SPARSE:
            found = self.figures["sparse"][title]
            rows.append([title, number(found["bytes"]), f"{number(found['cpu_ns'] / 1e3)} µs", f"`{flags}`"])
        return rows

    def section(self) -> list[Block]:
        setup = self.setup
        peer = f", beside VictoriaMetrics {setup['peers']['victoria']}" if "victoria" in setup["peers"] else ""
        return [
            "## Many tables and sparse rows",
            f"""Prometheus sends one sample for each series, and each metric is a table. These are requests of 1,000
            samples by remote write, measured like the [other writes](#writes-beside-other-servers){peer}.""",
            *rate_tables(SHAPES, self.figures["rates"]), caption(setup),
            f"""A PLC reports only the few of its values that have changed. Each of these loads posts lines to a new
            site for {setup['seconds']} s, with `{LINES}` and the options below, and the shards then seal.
            The table gives the cost of one value: its bytes in the segments of one node, and the CPU time of all three
            nodes.""",
            self.sparse_table(), caption(setup)]

    def page(self, text: str) -> str:
        return with_section(text, self.section())

    def readme(self, text: str) -> str:
        return text


class Mixed:
    """The passage on the section MIXED."""

    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        self.setup, self.figures = setup, figures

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

    def page(self, text: str) -> str:
        return with_section(text, self.section())

    def readme(self, text: str) -> str:
        return text


ALONE: dict[str, type[Union[Lasting, Transactions, Tsbs, Shapes, Latency, Mixed, Jobs]]] = {
    LASTING: Lasting, TRANSACTIONS: Transactions, TSBS: Tsbs, SHAPES: Shapes, LATENCY: Latency, MIXED: Mixed,
    JOBS_SECTION: Jobs}


class Report:
    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        self.setup, self.figures = setup, figures
        self.alone = {name: passage(setup, figures[name]) for name, passage in ALONE.items()}
        self.queries = {(load, name): servers for load in LOADS for name, servers in figures[load].items()}

    # ---- Figures -----------------------------------------------------------------------------------------------------

    def present(self, peers: Sequence[str]) -> list[str]:
        return [name for name in peers if name in self.setup["peers"]]

    def versions(self) -> str:
        return listed([f"{TITLES[name]} {version}" for name, version in self.setup["peers"].items()]) or "missing"

    def query_contests(self) -> list[Contest]:
        return [Contest(f"`{load}/{query}`", {name: ms(found["elapsed_ms"]) for name, found in servers.items()},
                        {name: found["elapsed_ms"] for name, found in servers.items()})
                for (load, query), servers in self.queries.items()]

    def disk_contests(self) -> list[Contest]:
        contests = []
        for recording, servers in self.figures["disk"].items():
            sizes = {name: found["bytes"] / found["values"] for name, found in servers.items()}
            contests.append(Contest(recording, {name: f"{size:.2f}" for name, size in sizes.items()}, sizes))
        return contests

    def score_against(self, peer: str, key: str) -> list[str]:
        return list(map(str, score([servers[OWN][key] / servers[peer][key]
                                    for servers in self.queries.values() if peer in servers])))

    # ---- Sections ----------------------------------------------------------------------------------------------------

    def environment(self) -> list[Block]:
        setup = self.setup
        missing = [peer.title for name, peer in PEERS.items() if name not in setup["peers"]]
        return [
            "# Benchmarks",
            f"""`tests/bench/report.py` generated this page from the release build of {setup['release']}. The CPU and
            the commit stand below each table. The machine has {setup['memory']} of memory, {setup['file_system']} and
            {setup['system']}. All nodes and the load generator share it, so no figure includes a network. To measure
            your own hardware, see [Load testing](../operate/load-testing.md).""",
            f"""Millrace runs as a site from `millrace init`, with default settings. Its clients use TLS, verify the
            certificate and send a token. The peers are {self.versions()}. Each is a single node without
            authentication, and without TLS unless a section says so. In the source tree, `tests/bench/README.md` lists
            their settings.""",
            f"**Warning:** this run lacks {listed(missing)}." if missing else "",
            f"""Each figure comes from one run, and runs vary. The best figure of a workload is bold only if it leads by
            more than {MARGIN - 1:.0%}; anything closer counts as a tie. All data is generated, except under
            [Disk space](#disk-space)."""]

    def writes(self) -> list[Block]:
        seconds, warmup = past_first_seal("http", self.setup["seconds"], self.setup["warmup"])
        return [
            "## Writes beside other servers",
            f"""Each workload runs on a new server for {seconds} s, after a warm-up of {warmup} s. So the run includes
            seals, unless it is too slow to need one. Rates count what was acknowledged, and P99 is the latency of a
            request or message. Afterward, every row is read back from Millrace, and the values in the other databases
            are counted. An error or a missing value fails the run.""",
            "The servers promise different things. Bold figures compare Millrace's three nodes with the peers.",
            [["Server", "Acknowledges a write"],
             ["Millrace, three nodes", "after an fsync on two nodes"],
             ["Millrace, one node", "after an fsync on that node"],
             *([PEERS[name].title, PEERS[name].acknowledges] for name in self.present(list(PEERS))
               if PEERS[name].acknowledges)],
            "### HTTP",
            "All servers receive the same line protocol.",
            *rate_tables("http", self.figures["http"]), caption(self.setup),
            "### MQTT",
            "64 devices publish JSON with one value and a timestamp, with QoS 1.",
            *rate_tables("mqtt", self.figures["mqtt"]), caption(self.setup)]

    def failover(self) -> list[Block]:
        return [
            "## Failover",
            f"""The C library writes 5,000 rows a second to three nodes for {self.setup['seconds']} s, and a node that
            leads a shard fails meanwhile. A killed process (SIGKILL) has its connections closed at once. A node that
            stops responding (SIGSTOP) is only noticed by timeouts, like one that has lost power. A wait counts from the
            time at which the row was due, and every row must be read back. The load generator has the options
            `{DURING_FAULTS}`.""",
            [["Fault", "Longest wait of a write"],
             *([title, ms(self.figures["failover"][fault])] for fault, title in FAULTS.items())],
            caption(self.setup)]

    def quiet_site(self) -> list[Block]:
        found = self.figures["quiet"]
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

    def query_loads(self) -> Table:
        scale = self.setup["scale"]
        data = {
            "cpu": f"14 hours of {100 * scale} hosts, shaped like the Time Series Benchmark Suite",
            "iot": f"a day of {20 * scale} trucks, shaped like that suite's other case",
            "meters": f"{2 * scale} days of five meters, every two seconds",
            "series": f"{100_000 * scale:,} series of two rows each",
            "kubernetes": f"two hours of {2000 * scale:,} live series, each replaced after half an hour",
            "home": f"{40 * scale} tables with text and irregular times, as from Home Assistant",
            "wide": f"ten hours of five devices with {50 * scale} fields",
            "backfill": f"{110 * scale} days of 20 sensors, imported one after the other",
            "reimport": "the same, imported twice"}
        return [["Load", "Queries", "Data"], *([load, str(len(self.figures[load])), data[load]] for load in LOADS)]

    def query_times(self) -> list[Block]:
        contests = ranked(self.query_contests())
        won, tied, lost = score([contest.ratio() for contest in contests])
        return [
            "## Queries",
            f"""One node of each server answers {len(self.queries)} queries, in InfluxQL, PromQL or SQL. A peer runs
            those that are written in its language. To bound the run, InfluxDB gets only those without a PromQL form,
            and Prometheus only the load *kubernetes*. DuckDB is no server: it writes each result to a file.
            VictoriaMetrics uses TLS here, as Millrace does.""",
            self.query_loads(),
            f"""After storing a load and running each query once, the servers take turns. Each repeats the load's
            queries in rounds for at least {self.setup['seconds']} s, without a cache of results. A round repeats each
            query for 50 ms, or runs a longer one once. Elapsed time is the median until the last byte of the response,
            and CPU time is the mean of the whole server. The servers' last responses must agree in the number and the
            sum of their values, within a tolerance of up to 25% where the languages define a function differently.""",
            "The table counts the queries that Millrace won, tied and lost against each peer.",
            [["Peer", "Elapsed time: won", "Tied", "Lost", "CPU time: won", "Tied", "Lost"],
             *([TITLES[name], *self.score_against(name, "elapsed_ms"), *self.score_against(name, "cpu_ms")]
               for name in self.present(QUERY_PEERS))],
            f"""Against the fastest peer of each query, Millrace won {won}, tied {tied} and lost {lost} by elapsed time.
            These are its worst ratios, followed by its best. [benchmarks.csv](benchmarks.csv) has every query.""",
            [["Query", "Millrace", "Fastest peer"],
             *(contest.row() for contest in contests[:0:-1][:LOSSES_SHOWN] + contests[:1])],
            caption(self.setup)]

    def disk_table(self) -> Table:
        servers = [OWN, *self.present(("victoria", "duckdb"))]
        rows = [["Recording", "Source", "Values", *({**TITLES, "duckdb": "Parquet"}[name] for name in servers)]]
        for recording, texts, costs in self.disk_contests():
            rows.append([*RECORDINGS[recording], f"{self.figures['disk'][recording][OWN]['values']:,}",
                         *(marked(texts, costs)[name] for name in servers)])
        return rows

    def changed_values(self) -> str:
        counts = []
        for name in OWN, *self.present(("victoria",)):
            found = [servers[name] for servers in self.figures["disk"].values()]
            counts.append(f"{sum(one['changed'] for one in found):,} for {TITLES[name]}")
        return listed(counts)

    def disk_space(self) -> list[Block]:
        if not self.figures["disk"]:
            return ["## Disk space", "**Warning:** this run lacks the public recordings, so it has no sizes."]
        return [
            "## Disk space",
            """The table gives bytes per value and replica, including timestamps, for nine public recordings. They
            belong to their authors, and are not part of Millrace. Its encodings were designed with the first seven.""",
            self.disk_table(), caption(self.setup),
            f"""All values are written as floats. The databases are measured after their merges, without logs and the
            index of series. DuckDB writes one Parquet file with zstd for each recording, in the smaller of the format's
            two versions. The number of values that were not read back bit for bit is {self.changed_values()}.""",
            """Decimals with few digits are smallest, so round a value to the precision of its sensor before you write
            it. A decimal that was a float32, or that arithmetic has moved in its last digits, costs a few more bits.
            Other floats take 5 to 8 bytes, unless they repeat.""",
            """Each shard has a file for each day, with an overhead of 400 bytes or more, until compaction merges the
            small ones. With a retention of under 768 days it merges fewer, so a site with only a few thousand values a
            day then takes more than the table shows."""]

    def page(self) -> str:
        lasting, short, tsbs, shapes, latency, mixed, jobs = (passage.section() for passage in self.alone.values())
        return markdown([*self.environment(), *lasting, *short, *tsbs, *self.writes(), *shapes, *self.failover(),
                         *self.quiet_site(), *self.query_times(), *latency, *mixed, *jobs, *self.disk_space()])

    def queries_csv(self) -> str:
        text = io.StringIO()
        writer = csv.writer(text, lineterminator="\n")
        writer.writerow(["load", "query", "server", "runs", "elapsed_ms", "cpu_ms"])
        writer.writerows([*key, TITLES[name], found["runs"], f"{found['elapsed_ms']:.3f}", f"{found['cpu_ms']:.3f}"]
                         for key, servers in self.queries.items() for name, found in servers.items())
        return text.getvalue()

    # ---- The README --------------------------------------------------------------------------------------------------

    def summary(self) -> Table:
        """Each comparison shows Millrace's best and worst ratio, so no choice of rows can hide a loss."""
        queries = ranked(self.query_contests())
        won, _, lost = score([contest.ratio() for contest in queries])
        rows = [["Workload", "Millrace", "Best peer"],
                *extremes(rate_contests(self.figures["http"])), *extremes(rate_contests(self.figures["mqtt"]))]
        if queries:
            rows += [[f"{len(self.queries)} queries, one node", f"faster in {won}", f"faster in {lost}"],
                     queries[-1]._replace(title="The query with the worst ratio").row()]
        if contests := self.disk_contests():
            peer = f"VictoriaMetrics {self.sizes('victoria')}" if "victoria" in contests[0].costs else ""
            rows.append(["Bytes per recorded value", self.sizes(OWN), peer])
        return rows

    def sizes(self, server: str) -> str:
        contests = sorted(self.disk_contests(), key=lambda contest: contest.costs[server])
        return f"{contests[0].texts[server]} to {contests[-1].texts[server]}"

    def readme(self, text: str) -> str:
        for passage in self.alone.values():
            text = passage.readme(text)
        table = markdown([
            f"""In the [benchmarks](docs/reference/benchmarks.md), three nodes with TLS and their clients share
            {self.setup['cores']} ({self.setup['processor'].split(',')[0]}). Each peer is one node without TLS,
            except for VictoriaMetrics in the queries. It and mosquitto acknowledge without an fsync. Rates count
            values. For HTTP and MQTT, the table shows Millrace's best and worst comparison.""",
            self.summary()])
        return replaced(text, r"(?<=\n)In the \[benchmarks\].*?(?=\n<!--)", table, "README.md")
