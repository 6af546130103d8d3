"""The workload of the Time Series Benchmark Suite, and its passages in the benchmark page and the README."""
from typing import Any

from report_text import (OWN, PEERS, SINGLE, TITLES, WRITE_TITLES, Block, Passage, Table, caption, listed, marked, ms,
                         number, rate, score, with_headline)

TSBS = "tsbs"
TSBS_PEERS = "victoria", "influxdb"
DATA = "--use-case=cpu-only --seed=123"
DAYS = 3  # Millrace could load one day before its first seal, which would leave out the cost of sealing.
LOAD = "--workers=2 --batch-size=10000"
QUERY = "--workers=1"
BURN_IN = 2

# How many queries of each type are timed. InfluxDB needs seconds for those that read all hosts.
QUERIES = {
    "single-groupby-1-1-1": 1000, "single-groupby-1-1-12": 1000, "single-groupby-1-8-1": 1000,
    "single-groupby-5-1-1": 1000, "single-groupby-5-1-12": 500, "single-groupby-5-8-1": 500,
    "cpu-max-all-1": 500, "cpu-max-all-8": 200, "cpu-max-all-32-24": 30,
    "double-groupby-1": 10, "double-groupby-5": 10, "double-groupby-all": 10,
    "high-cpu-1": 500, "high-cpu-all": 10, "lastpoint": 10, "groupby-orderby-limit": 10}
WITHOUT_PROMQL = "high-cpu-1", "high-cpu-all", "lastpoint", "groupby-orderby-limit"


def hosts(scale: int) -> int:
    """A trial has the scale 1. The largest query reads 32 hosts."""
    return 1000 if scale > 1 else 40


class Tsbs(Passage):
    """`figures` has the version of TSBS, and by server its load, its queries' medians, and how it was compiled."""

    peers = TSBS_PEERS

    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        super().__init__(setup, figures)
        self.version, self.servers = figures["version"], figures["servers"]

    def speedup(self, own: str, peer: str) -> str:
        return f"{self.servers[own]['values_per_s'] / self.servers[peer]['values_per_s']:.1f}"

    def score(self, own: str, peer: str) -> tuple[int, int, int]:
        return score([self.servers[own]["queries"][query] / time
                      for query, time in self.servers[peer]["queries"].items()])

    def load_table(self) -> Table:
        syncs = {OWN: "after an fsync on two nodes", SINGLE: "after an fsync on that node",
                 **{name: PEERS[name].acknowledges for name in self.peers}}
        rows = [["Server", "Acknowledges a write", "Values", "CPU time per value"]]
        for name, found in self.servers.items():
            rows.append([WRITE_TITLES[name], syncs[name], rate(found["values_per_s"]), f"{number(found['cpu_ns'])} ns"])
        return rows

    def query_table(self) -> Table:
        rows = [["Query", "Runs", *(WRITE_TITLES[name] for name in self.servers)]]
        for query, count in QUERIES.items():
            times = {name: found["queries"][query] for name, found in self.servers.items() if query in found["queries"]}
            texts = marked({name: ms(time) for name, time in times.items()},
                           {name: time for name, time in times.items() if name != OWN})
            rows.append([f"`{query}`", f"{count:,}", *(texts.get(name, "") for name in self.servers)])
        return rows

    def verdict(self, peer: str) -> str:
        sentences = [f"Against {TITLES[peer]}, one node loads {self.speedup(SINGLE, peer)} times as fast, and three "
                     f"nodes {self.speedup(OWN, peer)} times."]
        for own, subject in (SINGLE, "One node wins"), (OWN, "Three nodes win"):
            won, tied, lost = self.score(own, peer)
            losses = [f"`{query}`" for query, time in self.servers[peer]["queries"].items()
                      if score([self.servers[own]["queries"][query] / time])[2]]
            sentences.append(f"{subject} {won} of the queries, with {tied} tied and {lost} lost"
                             + (f": {listed(losses)}." if losses else "."))
        return " ".join(sentences)

    def section(self) -> list[Block]:
        count = hosts(self.setup["scale"])
        peers = listed([f"{TITLES[name]} {self.setup['peers'][name]} ({self.servers[name]['build']})"
                        for name in self.peers])
        return [
            "## TSBS",
            f"""The [Time Series Benchmark Suite](https://github.com/timescale/tsbs) (commit {self.version}) runs
            unchanged. Its case `cpu-only` has {DAYS} days of {count:,} hosts, each of which reports ten values every
            10 s. Millrace is measured with the suite's programs for InfluxDB, over TLS and with a token. The peers are
            {peers}. Each is one node without TLS. Neither Millrace nor InfluxDB caches results, so VictoriaMetrics's
            cache is off. All of Millrace's three nodes share the cores with the client. The suite's other cases and
            databases were not measured.""",
            f"""Data and queries are generated with `{DATA} --scale={count}`. The loaders have `{LOAD}`, and
            send the same uncompressed lines. With three nodes, one worker sends to the leader and one to a follower.
            Afterward, the stored values are counted. CPU time is that of all nodes, until their merges have ended.""",
            self.load_table(), caption(self.setup),
            f"""The queries then run one at a time (`{QUERY} --burn-in={BURN_IN}`), and the table gives their medians.
            With three nodes, they go to a follower, which adds a hop. Bold figures compare one node with the peers.
            The suite has no PromQL for four types. It does not check responses, so the first of each type is compared
            between Millrace and InfluxDB, and must not be empty in VictoriaMetrics.""",
            self.query_table(), caption(self.setup), *map(self.verdict, self.peers)]

    def readme(self, text: str) -> str:
        peer = self.peers[0]
        (won, _, lost), (three_won, _, three_lost) = self.score(SINGLE, peer), self.score(OWN, peer)
        return with_headline(text, "TSBS", f"""- **In [TSBS](docs/reference/benchmarks.md#tsbs) `cpu-only`, one node
            loads {self.speedup(SINGLE, peer)} times as fast as {TITLES[peer]}**, and three nodes
            {self.speedup(OWN, peer)} times. Of the {len(self.servers[peer]['queries'])} queries that both run, one node
            wins {won} and loses {lost}; three nodes win {three_won} and lose {three_lost}.""")
