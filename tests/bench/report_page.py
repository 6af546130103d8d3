"""The text of docs/reference/benchmarks.md and of the README's table, for report.py.

Every result comes from the figures of a run. The prose gives only methods and reasons, since the next run could
contradict any claim about which server is faster.
"""
import re
import statistics
import textwrap
from typing import Any, Callable, Sequence, Union

BEGIN = "<!-- tests/bench/report.py writes from here. -->"
END = "<!-- tests/bench/report.py writes up to here. -->"
COLUMNS = 120

# The names of the servers in the benchmarks' results.
SITE, NODE, BUDGET = "Millrace, three nodes", "Millrace, one node", "Millrace, 5 GB a day"
VICTORIA, INFLUX, PROMETHEUS = "victoria-metrics", "influxdb", "Prometheus"

Table = list[list[str]]  # The first row is the header.
Block = Union[str, Table]  # A heading, a paragraph or a table.

# By load of peers/floors.py: its title, and what its rate counts.
WRITES = {
    "many": ("Single-row messages, 500 in flight per connection, 100 per system call", "rows"),
    "each": ("Single-row messages, 100 in flight, one per system call", "rows"),
    "waiting": ("Single-row messages, one in flight", "rows"),
    "wide10k": ("HTTP, ten fields, 10,000 lines per request", "points"),
    "fields": ("C library, ten fields", "points"),
}
COMPARED = {"single": "One line per request", "sensors": "One field, 1000 lines", "rows": "Ten fields, 1000 lines"}
PANELS = ["one sensor, a day", "one sensor, a year", "all sensors, a day", "all sensors, a year"]
SUM_OF_RATES = "`sum by` of rates, 240 steps"
QUERIES = ["one series, a day at 1,441 steps", SUM_OF_RATES, "`histogram_quantile`, 240 steps",
           "`topk` of rates, 240 steps", "label values of a metric"]
OTHERS = {
    "floors loads tls soak memory": "More write loads, baselines, TLS, sustained load, memory limits",
    "ingest": "MQTT fleets with TLS, workers, a million series, reconnect storms",
    "history singles panels queries rows frames years": "Queries among writes, large results, years of segments",
    "trickle steady": "A quiet site beside its peers, and for an hour",
    "connections kills subscriber modbus opcua": "Idle MQTT connections, node failures, brokers, Modbus, OPC UA",
    "backlog drain outages pace down verify sites": "Uplinks",
    "growth shards restart start delete drop": "Membership changes, spare shards, restarts, deletes",
    "codec scan catalog store log lines payload": "One module each",
}


def number(value: float) -> str:
    """Three significant digits at most, and never an exponent."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:.3f}".rstrip("0").rstrip(".")


def rate(value: float) -> str:
    rounded = float(f"{value:.3g}")
    for size, prefix in ((1e6, "M"), (1e3, "k")):
        if rounded >= size:
            return f"{number(rounded / size)} {prefix}"
    return number(rounded)


def capitalized(text: str) -> str:
    return text[0].upper() + text[1:]


def markdown(blocks: Sequence[Block]) -> str:
    def text_of(block: Block) -> str:
        if not isinstance(block, str):
            head, *rows = (f"| {' | '.join(row)} |" for row in block)
            return "\n".join([head, "|---" * len(block[0]) + "|", *rows])
        # A link or a piece of code stays on one line.
        text = re.sub(r"\[.*?\]|`.*?`", lambda found: found[0].replace(" ", "\0"), " ".join(block.split()))
        return textwrap.fill(text, COLUMNS, break_long_words=False, break_on_hyphens=False).replace("\0", " ")

    return "\n\n".join(map(text_of, blocks)) + "\n"


class Report:
    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        self.setup, self.figures = setup, figures

    # ---- Figures -----------------------------------------------------------------------------------------------------

    def median(self, benchmark: str, row: str, column: str) -> float:
        """For a benchmark that writes the format of peers/figures.py."""
        return float(statistics.median(self.figures[benchmark][row][column]))

    def median_of_runs(self, benchmark: str, figure: Callable[[Any], float], **wanted: str) -> float:
        """For a benchmark that writes a list of the load generator's summaries."""
        return statistics.median(map(figure, self.runs(benchmark, wanted)))

    def runs(self, benchmark: str, wanted: dict[str, str]) -> list[Any]:
        return [run for run in self.figures[benchmark] if wanted.items() <= run.items()]

    def throughput(self, benchmark: str, unit: str, suffix: str, **wanted: str) -> str:
        """Only acknowledged writes count. The cell also shows failed ones, so that a rate cannot hide them."""
        value = self.median_of_runs(benchmark, lambda run: run[f"acknowledged_{unit}_per_s"], **wanted)
        errors = sum(sum(run["errors"].values()) for run in self.runs(benchmark, wanted))
        return rate(value) + suffix + (f" ({errors} errors)" if errors else "")

    def write_rate(self, load: str) -> str:
        return self.throughput("writes", WRITES[load][1], f" {WRITES[load][1]}/s", load=load)

    def write_latency(self, load: str, percentile: str) -> str:
        return f"{number(self.median_of_runs('writes', lambda run: run['latency_us'][percentile], load=load) / 1e3)} ms"

    def compared_rate(self, load: str, server: str, suffix: str = "") -> str:
        return self.throughput("compare", "points", suffix, data=load, server=server)

    def bytes_per_value(self, server: str) -> str:
        return number(self.median_of_runs("compare", lambda run: run["bytes_per_value"], data="stored-sensors",
                                          server=server))

    def panel_time(self, panel: str, server: str) -> str:
        return f"{number(self.median('dashboards', f'after the import: {panel}', server))} ms"

    def query_time(self, query: str, server: str) -> str:
        return f"{number(self.median('promql', query, server))} ms"

    def mqtt_rate(self, shape: str, server: str) -> str:
        return rate(self.median("mqtt", shape, server))

    def failover_time(self) -> str:
        return f"{number(self.figures['failover']['first_ack_ms']['median'])} ms"

    def daily_writes(self, server: str) -> str:
        return f"{number(self.median('quiet', 'written in the median second, GB a day', server))} GB"

    def live_delay(self, percentile: str) -> str:
        return f"{number(self.median('uplink-delay', 'live delay, s', percentile))} s"

    # ---- Sections ----------------------------------------------------------------------------------------------------

    def environment(self) -> list[Block]:
        setup, peers = self.setup, self.setup["peers"]
        return [
            "# Benchmarks",
            f"""`tests/bench/report.py` generated this page from one run of commit {setup['commit']} (release
            {setup['release']}) on {setup['date']}. The machine has {setup['machine']}. All processes share it,
            including the load generator. Speed varies between machines and runs, so compare figures only within
            this page.""",
            f"""A site has three nodes with one worker each and four shards, unless stated otherwise, and acknowledges a
            write after a quorum has fsynced it. The peers are single nodes from the distribution: VictoriaMetrics
            {peers['victoria-metrics']}, InfluxDB {peers['influxdb']}, Prometheus {peers['prometheus']} and mosquitto
            {peers['mosquitto']}. Each figure is the median of three rounds, in which the peers take turns. All data
            is generated."""]

    def writes(self) -> list[Block]:
        return [
            "## Write throughput",
            """Each [load](../operate/load-testing.md) runs on a fresh site for two seconds after a warm-up, while the
            nodes still enlarge their log files. Messages use 64 connections, and each is a transaction of one row. A
            writer that waits for every response pays for [the hops of a commit](../internals/probes.md) each time.""",
            [["Workload", "Throughput", "P50", "P99"],
             *([title, self.write_rate(load), self.write_latency(load, "p50"), self.write_latency(load, "p99")]
               for load, (title, _) in WRITES.items())]]

    def identical_workloads(self) -> list[Block]:
        servers = (SITE, NODE, VICTORIA, INFLUX)
        return [
            "## Identical workloads",
            """Each server receives the same lines over HTTP for 1.5 s, from 64 connections for single lines and
            otherwise from four. Rates are points a second. VictoriaMetrics acknowledges before any fsync.""",
            [["Workload", SITE, NODE, "VictoriaMetrics", "InfluxDB"],
             *([title, *(self.compared_rate(load, server) for server in servers)] for load, title in COMPARED.items()),
             ["Bytes per value", *map(self.bytes_per_value, servers)]],
            """The bytes are for a million rows of 200 sensors, with two decimal values, a counter and a state. They
            count the peers' data files, and one replica's segments without the log and the series catalog."""]

    def queries(self) -> list[Block]:
        servers = (NODE, VICTORIA, PROMETHEUS)
        return [
            "## Dashboards",
            """Both servers import a year of 200 sensors with a value every five minutes, and must return the same
            means. Times run from the HTTP request to the last byte of the response, without a cache of results.""",
            [["Panel", "Millrace", "VictoriaMetrics"],
             *([capitalized(panel), self.panel_time(panel, SITE), self.panel_time(panel, VICTORIA)]
               for panel in PANELS)],
            "## PromQL",
            """One node of each server holds 10,000 counters and 2000 histogram buckets for 65 minutes, and 100 gauges
            for a day. Millrace scans on one core by default, and VictoriaMetrics on all.""",
            [["Query", "Millrace", "VictoriaMetrics", "Prometheus"],
             *([capitalized(query), *(self.query_time(query, server) for server in servers)] for query in QUERIES)]]

    def python(self) -> list[Block]:
        clients = {"native": "Millrace, extension module", "http": "Millrace, HTTP in pure Python",
                   "influxdb": "python3-influxdb with InfluxDB"}
        return [
            "## Python",
            """A pandas frame of a million values, in 100,000 rows of 100 series, is written to one node and read back
            with `SELECT *`. The two frames must be equal.""",
            [["Client", "Write", "Read"],
             *([title, *(f"{number(self.median('frames', name, column))} s" for column in ("write, s", "read, s"))]
               for name, title in clients.items())]]

    def mqtt(self) -> list[Block]:
        return [
            "## MQTT",
            """Clients publish one JSON value per message with QoS 1, for 1.5 s. Rates are acknowledged messages a
            second. The broker has no subscriber and stores nothing, whereas each acknowledgment of Millrace waits for
            an fsync on a quorum.""",
            [["Connections × messages in flight", "Millrace", "mosquitto"],
             *([shape.replace("x", "×"), self.mqtt_rate(shape, "millrace"), self.mqtt_rate(shape, "mosquitto")]
               for shape in self.figures["mqtt"])]]

    def failover(self) -> list[Block]:
        return [
            "## Failover",
            f"""A shard's leader is killed with SIGKILL under 5000 rows a second, and every acknowledged row must be
            read back. The longest wait of a write is {self.failover_time()}."""]

    def quiet_site(self) -> list[Block]:
        def row(title: str, name: str, unit: str) -> list[str]:
            return [title, *(number(self.median("quiet", name, server)) + unit for server in (SITE, BUDGET))]

        return [
            "## A quiet site",
            """200 devices each post one line a second, measured for seven seconds on the most expensive node. The
            [write budget](../operate/sizing.md#flash-storage) is 5 GB a day, with an empty bucket. Daily writes are
            extrapolated from the median second, which leaves out seals and the zeros with which a new node fills its
            log files.""",
            [["Figure", "Without a budget", "With a budget"],
             ["Written a day", self.daily_writes(SITE), self.daily_writes(BUDGET)],
             row("Share of a core", "CPU, % of a core", "%"),
             row("P50", "P50, ms", " ms"), row("P99", "P99, ms", " ms")]]

    def uplinks(self) -> list[Block]:
        senders = ("uplink", "line protocol, gzip", "vmagent")
        return [
            "## Uplinks",
            """A site sends 200 series of five random walks at 1 Hz over TLS. The table counts bytes of TCP payload per
            value.""",
            [["Interval", "Uplink", "Line protocol with gzip", "vmagent"],
             *([every, *(number(self.median("uplink-bytes", every, sender)) for sender in senders)]
               for every in self.figures["uplink-bytes"])],
            f"""With six hours of backlog, 1 Mbit/s, a round trip of 600 ms and `every: 1s`, live rows reach the center
            in {self.live_delay('P50')} (P50) and {self.live_delay('P99')} (P99). These two figures are from one
            transfer, measured for 15 s."""]

    def scaling(self) -> list[Block]:
        def per_million(nodes: str, column: str) -> float:
            rounds = self.figures["scaling"][nodes]
            return float(statistics.median(value / points * 1e6
                                           for value, points in zip(rounds[column], rounds["points"])))

        def stored(nodes: str) -> float:
            rounds = self.figures["scaling"][nodes]
            return float(rounds["MB stored"][-1] / sum(rounds["points"]) * 1e6)

        return [
            "## Scaling out",
            """Sites with 12 shards are offered 2 million points a second, in consecutive rounds of three seconds. The
            costs are those of the average node per million points. Stored bytes are counted at the end, and include
            unsealed rows.""",
            [["Site", "CPU time", "Written", "Stored", "P50"],
             *([nodes, f"{number(per_million(nodes, 'CPU s') * 1e3)} ms",
                f"{number(per_million(nodes, 'MB written'))} MB", f"{number(stored(nodes))} MB",
                f"{number(self.median('scaling', nodes, 'P50 ms'))} ms"] for nodes in self.figures["scaling"])],
            """Whatever its share of the data, each node commits often and creates its own log files. Spare shards cost
            more with small requests, since each request is divided among the shards.
            [Adding and removing nodes](../operate/scaling.md) has a model for separate machines."""]

    def page(self) -> str:
        return markdown([
            *self.environment(), *self.writes(), *self.identical_workloads(), *self.queries(), *self.python(),
            *self.mqtt(), *self.failover(), *self.quiet_site(), *self.uplinks(), *self.scaling(),
            "## Other benchmarks",
            "`tests/bench/run_all.sh NAME...` runs these, and has their exact commands.",
            [["Names", "Subject"], *([f"`{names}`", subject] for names, subject in OTHERS.items())]])

    # ---- The README --------------------------------------------------------------------------------------------------

    def summary(self) -> Table:
        year = "all sensors, a year"
        return [
            ["Workload", "Millrace", "Peers, on one node"],
            ["Single-row messages, 64 connections with 500 in flight each", self.write_rate("many"), ""],
            ["The same with one in flight each", self.write_rate("waiting"), ""],
            ["Ten-field rows through the C library", self.write_rate("fields"), ""],
            *([title, self.compared_rate(load, SITE, " points/s"),
               f"VictoriaMetrics {self.compared_rate(load, VICTORIA)}, InfluxDB {self.compared_rate(load, INFLUX)}"]
              for load, title in (("rows", "Ten-field rows over HTTP, 1000 per request"),
                                  ("sensors", "The same with one field"))),
            *([title, f"{self.mqtt_rate(load, 'millrace')} messages/s",
               f"mosquitto {self.mqtt_rate(load, 'mosquitto')}, without storing them"]
              for load, title in (("64 x 20", "MQTT with QoS 1, 64 connections with 20 in flight each"),
                                  ("64 x 1", "MQTT with one in flight each"))),
            *([title, self.panel_time(panel, SITE), f"VictoriaMetrics {self.panel_time(panel, VICTORIA)}"]
              for panel, title in ((PANELS[0], "A panel of one sensor's day"), (year, "A year of 200 sensors"))),
            ["PromQL: `sum by` over the rates of 10,000 series, on one node", self.query_time(SUM_OF_RATES, NODE),
             f"VictoriaMetrics {self.query_time(SUM_OF_RATES, VICTORIA)}, "
             f"Prometheus {self.query_time(SUM_OF_RATES, PROMETHEUS)}"],
            ["Bytes per sensor value and replica", self.bytes_per_value(SITE),
             f"VictoriaMetrics {self.bytes_per_value(VICTORIA)}, InfluxDB {self.bytes_per_value(INFLUX)}"],
            ["Pause in writes when a leader's process is killed", self.failover_time(), ""],
            ["Daily disk writes of a node for 200 small writes a second",
             f"{self.daily_writes(SITE)}, or {self.daily_writes(BUDGET)} with a write budget", ""],
            ["Delay of live rows (P99) on an uplink of 1 Mbit/s with a backlog", self.live_delay("P99"), ""]]

    def readme(self, text: str) -> str:
        """Replace what stands between the two markers."""
        if text.count(BEGIN) != 1 or text.count(END) != 1:
            raise SystemExit(f"README.md needs each of these lines once:\n{BEGIN}\n{END}")
        peers = self.setup["peers"]
        table = markdown([
            f"""These figures are from one short run of commit {self.setup['commit']}, with generated data. Three nodes
            and the load generator share {self.setup['machine'].split(' (')[0]}, and every write is synced on a quorum.
            [Benchmarks](docs/reference/benchmarks.md) has the methods and more figures. The peers are VictoriaMetrics
            {peers['victoria-metrics']}, InfluxDB {peers['influxdb']}, Prometheus {peers['prometheus']} and mosquitto
            {peers['mosquitto']}.""", self.summary()])
        return f"{text[:text.index(BEGIN)]}{BEGIN}\n\n{table}\n{text[text.index(END):]}"
