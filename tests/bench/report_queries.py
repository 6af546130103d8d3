"""The passages on the queries of queries/loads.py in the benchmark page and the README, and the file of all times."""
import csv
import io
from typing import Any

from queries.loads import LOADS
from report_text import OWN, TITLES, Block, Contest, Passage, Table, caption, ms, ranked, score, with_rows

QUERIES_CSV = "docs/reference/benchmarks.csv"
QUERY_PEERS = "victoria", "prometheus", "influxdb", "duckdb"
LOSSES_SHOWN = 5


class Queries(Passage):
    """`figures` has the runs and the times by load, query and server."""

    peers = QUERY_PEERS

    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        super().__init__(setup, figures)
        self.queries = {(load, name): servers for load in LOADS for name, servers in figures[load].items()}

    def contests(self) -> list[Contest]:
        return [Contest(f"`{load}/{query}`", {name: ms(found["elapsed_ms"]) for name, found in servers.items()},
                        {name: found["elapsed_ms"] for name, found in servers.items()})
                for (load, query), servers in self.queries.items()]

    def score_against(self, peer: str, key: str) -> list[str]:
        return list(map(str, score([servers[OWN][key] / servers[peer][key]
                                    for servers in self.queries.values() if peer in servers])))

    def loads(self) -> Table:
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

    def section(self) -> list[Block]:
        contests = ranked(self.contests())
        won, tied, lost = score([contest.ratio() for contest in contests])
        return [
            "## Queries",
            f"""One node answers {len(self.queries)} queries, beside {self.versions()}. A peer runs those that are
            written in its language: InfluxQL, PromQL or SQL. To bound the run, InfluxDB gets only those without a
            PromQL form, and Prometheus only the load *kubernetes*. DuckDB is no server: it writes each result to a
            file. VictoriaMetrics uses TLS here, as Millrace does.""",
            self.loads(),
            f"""After storing a load and running each query once, the servers take turns. Each repeats the load's
            queries in rounds for at least {self.setup['seconds']} s, without a cache of results. A round repeats each
            query for 50 ms, or runs a longer one once. Elapsed time is the median until the last byte of the response,
            and CPU time is the mean of the whole server. The servers' last responses must agree in the number and the
            sum of their values, within a tolerance of up to 25% where the languages define a function differently.""",
            "The table counts the queries that Millrace won, tied and lost against each peer.",
            [["Peer", "Elapsed time: won", "Tied", "Lost", "CPU time: won", "Tied", "Lost"],
             *([TITLES[name], *self.score_against(name, "elapsed_ms"), *self.score_against(name, "cpu_ms")]
               for name in self.peers)],
            f"""Against the fastest peer of each query, Millrace won {won}, tied {tied} and lost {lost} by elapsed time.
            These are its worst ratios, followed by its best. [benchmarks.csv](benchmarks.csv) has every query.""",
            [["Query", "Millrace", "Fastest peer"],
             *(contest.row() for contest in contests[:0:-1][:LOSSES_SHOWN] + contests[:1])],
            caption(self.setup)]

    def files(self) -> dict[str, str]:
        text = io.StringIO()
        writer = csv.writer(text, lineterminator="\n")
        writer.writerow(["load", "query", "server", "runs", "elapsed_ms", "cpu_ms"])
        writer.writerows([*key, TITLES[name], found["runs"], f"{found['elapsed_ms']:.3f}", f"{found['cpu_ms']:.3f}"]
                         for key, servers in self.queries.items() for name, found in servers.items())
        return {QUERIES_CSV: text.getvalue()}

    def readme(self, text: str) -> str:
        contests = ranked(self.contests())
        won, _, lost = score([contest.ratio() for contest in contests])
        return with_rows(text, "quer(?:y|ies)", [
            [f"{len(self.queries)} queries, one node", f"faster in {won}", f"faster in {lost}"],
            contests[-1]._replace(title="The query with the worst ratio").row()])
