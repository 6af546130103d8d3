"""The recordings of sections/disk.py, and their passages in the benchmark page and the README."""
from typing import NamedTuple

from report_text import OWN, TITLES, Block, Contest, Passage, Table, caption, listed, marked, with_rows

DISK = "disk"
DISK_PEERS = "victoria", "duckdb"


class Recording(NamedTuple):
    title: str
    source: str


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


class Disk(Passage):
    """`figures` has the bytes, the values and the changed values by recording and server."""

    peers = DISK_PEERS

    def contests(self) -> list[Contest]:
        contests = []
        for recording, servers in self.figures.items():
            sizes = {name: found["bytes"] / found["values"] for name, found in servers.items()}
            contests.append(Contest(recording, {name: f"{size:.2f}" for name, size in sizes.items()}, sizes))
        return contests

    def table(self) -> Table:
        servers = [OWN, *self.peers]
        rows = [["Recording", "Source", "Values", *({**TITLES, "duckdb": "Parquet"}[name] for name in servers)]]
        for recording, texts, costs in self.contests():
            rows.append([*RECORDINGS[recording], f"{self.figures[recording][OWN]['values']:,}",
                         *(marked(texts, costs)[name] for name in servers)])
        return rows

    def changed_values(self) -> str:
        counts = []
        for name in OWN, "victoria":
            found = [servers[name] for servers in self.figures.values()]
            counts.append(f"{sum(one['changed'] for one in found):,} for {TITLES[name]}")
        return listed(counts)

    def section(self) -> list[Block]:
        return [
            "## Disk space",
            f"""The table gives bytes per value and replica, including timestamps, beside {self.versions()}. The nine
            public recordings belong to their authors, and are not part of Millrace. Its encodings were designed with
            the first seven.""",
            self.table(), caption(self.setup),
            f"""All values are written as floats. The databases are measured after their merges, without logs and the
            index of series. DuckDB writes one Parquet file with zstd for each recording, in the smaller of the format's
            two versions. The number of values that were not read back bit for bit is {self.changed_values()}.""",
            """Decimals with few digits are smallest, so round a value to the precision of its sensor before you write
            it. A decimal that was a float32, or that arithmetic has moved in its last digits, costs a few more bits.
            Other floats take 5 to 8 bytes, unless they repeat.""",
            """Each shard has a file for each day, with an overhead of 400 bytes or more, until compaction merges the
            small ones. With a retention of under 768 days it merges fewer, so a site with only a few thousand values a
            day then takes more than the table shows."""]

    def sizes(self, server: str) -> str:
        contests = sorted(self.contests(), key=lambda contest: contest.costs[server])
        return f"{contests[0].texts[server]} to {contests[-1].texts[server]}"

    def readme(self, text: str) -> str:
        title = "Bytes per recorded value"
        return with_rows(text, title, [[title, self.sizes(OWN), f"VictoriaMetrics {self.sizes('victoria')}"]])
