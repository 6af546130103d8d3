"""Dashboard panels beside victoria-metrics, after an import and among single rows; prints tables.

  import   200 sensors report every five minutes for a year (21 M values). The panels are drawn, devices send 300,000
           single rows to another table, and the panels are drawn again. Both servers must return the same values.
           With --single-rows 0, the part ends after the first panels.
  single   Fresh servers get 675,000 single rows from 2000 devices. One device's day is drawn while the rows arrive,
           and in a pause after every 75,000.

A time is the median from sending a request to the last byte of its response, without a cache of results. The servers
take turns within each round.
"""
import argparse
import concurrent.futures
import contextlib
import http.client
import json
import math
import pathlib
import random
import statistics
import time
import urllib.parse
from typing import Iterator, NamedTuple, Sequence

from .figures import Figures, add_json_option
from .servers import Database, Site, VictoriaMetrics, ask, fresh, print_table, short, timed_get
from .usage import peak_memory_mib

SENSORS, STEP, DAY = 200, 300, 86400
NOW = int(time.time())
END = NOW // 3600 * 3600 - 3600  # Of the imported rows.
SINGLE_ROWS_PER_SECOND = 7500
STAGE_ROWS = 75_000
REQUESTS = 15
FIGURES = Figures()


class Panel(NamedTuple):
    table: str
    field: str
    tag: str
    value: str  # Of the tag; empty for all series.
    seconds: int
    window: int
    end: int

    def path(self, server: Database) -> str:
        start = (self.end - self.seconds) // self.window * self.window
        if isinstance(server, VictoriaMetrics):  # It names a window by its end.
            match = f'{{{self.tag}="{self.value}"}}' if self.value else ""
            return "/api/v1/query_range?" + urllib.parse.urlencode({
                "query": f"avg_over_time({self.table}_{self.field}{match}[{self.window}s])", "nocache": 1,
                "start": start + self.window, "end": self.end + self.window - 1, "step": self.window})
        match = f"{self.tag} = '{self.value}' AND " if self.value else ""
        return "/query?" + urllib.parse.urlencode({"db": "default", "epoch": "ms", "q": (
            f"SELECT mean({self.field}) FROM {self.table} WHERE {match}time >= {start}s AND time < {self.end}s "
            f"GROUP BY time({self.window}s), {self.tag}")})

    def values(self, server: Database) -> dict[tuple[str, int], float]:
        """By tag value and start of the window."""
        response = json.loads(ask(server.port, self.path(server)))
        if isinstance(server, VictoriaMetrics):
            return {(series["metric"][self.tag], at - self.window): float(value)
                    for series in response["data"]["result"] for at, value in series["values"]}
        return {(series["tags"][self.tag], at // 1000): value
                for series in response["results"][0]["series"] for at, value in series["values"] if value is not None}


HISTORY = {
    "one sensor, a day": Panel("t", "v", "id", "s7", DAY, 300, END),
    "one sensor, 30 days": Panel("t", "v", "id", "s7", 30 * DAY, 3600, END),
    "one sensor, a year": Panel("t", "v", "id", "s7", 365 * DAY, DAY, END),
    "all sensors, a day": Panel("t", "v", "id", "", DAY, 3600, END),
    "all sensors, a year": Panel("t", "v", "id", "", 365 * DAY, 7 * DAY, END),
}
DEVICE = Panel("load_single", "value", "device", "d7", DAY, 300, NOW + 3600)


def daily_posts(days: int) -> Iterator[bytes]:
    """Rows lie one second after a window begins, so that both servers put them into the same window."""
    chance, tenths = random.Random(1), [200] * SENSORS
    for day in range(END - days * DAY, END, DAY):
        lines = []
        for at in range(day + 1, day + DAY, STEP):
            tenths = [value + step for value, step in zip(tenths, chance.choices((-2, -1, 0, 1, 2), k=SENSORS))]
            lines += [f"t,id=s{sensor} v={value / 10} {at}" for sensor, value in enumerate(tenths)]
        yield "\n".join(lines).encode()


def import_history(servers: Sequence[Database], days: int) -> None:
    for post in daily_posts(days):
        for server in servers:
            server.wait_for(lambda: ask(server.port, "/write?db=default&precision=s", post))


def check_equal(site: Database, peer: Database) -> None:
    for title, panel in HISTORY.items():
        ours, theirs = panel.values(site), panel.values(peer)
        different = [key for key in ours if not math.isclose(ours[key], theirs.get(key, math.nan), abs_tol=1e-6)]
        if different or len(ours) != len(theirs):
            raise RuntimeError(f"{title}: {len(ours)} and {len(theirs)} values; these differ: {different[:5]}")


def panel_ms(server: Database, panel: Panel) -> float:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=60)) as connection:
        connection.connect()
        path = panel.path(server)
        responses = [timed_get(connection, path) for _ in range(REQUESTS)]
    if not all(b'"values"' in body for _, body in responses):
        raise RuntimeError(f"{server.name} returned no rows for {panel}")
    return statistics.median(seconds for seconds, _ in responses) * 1e3


def draw(site: Database, peer: Database, title: str, panels: dict[str, Panel], rounds: int) -> None:
    rows = []
    for name, panel in panels.items():
        ours, theirs = zip(*[(panel_ms(site, panel), panel_ms(peer, panel)) for _ in range(rounds)])
        FIGURES.add(f"{title}: {name}", site.name, *ours)
        FIGURES.add(f"{title}: {name}", peer.name, *theirs)
        rows.append([name, ", ".join(map(short, ours)), ", ".join(map(short, theirs)),
                     f"{statistics.median(b / a for a, b in zip(ours, theirs)):.2f}"])
    print_table([f"{title}, ms", site.name, peer.name, "times as fast"], rows)


def send_single_rows(server: Database, rows: int) -> None:
    """If the server or the machine cannot keep the rate, this takes longer."""
    while rows > SINGLE_ROWS_PER_SECOND // 10:
        summary = server.load(f"--protocol http --workload single --series 2000 --connections 16 "
                              f"--rate {SINGLE_ROWS_PER_SECOND} --duration {rows / SINGLE_ROWS_PER_SECOND:.3f}")
        rows -= summary["acknowledged_points"]


@contextlib.contextmanager
def single_rows(servers: Sequence[Database], rows: int) -> Iterator[None]:
    """The rows arrive at all servers during the block, and have arrived after it."""
    with concurrent.futures.ThreadPoolExecutor(len(servers)) as pool:
        loads = [pool.submit(send_single_rows, server, rows) for server in servers]
        yield
        for load in loads:
            load.result()


def run_import(arguments: argparse.Namespace) -> None:
    with fresh(Site, arguments.bin) as site, fresh(VictoriaMetrics, arguments.bin) as peer:
        import_history([site, peer], arguments.days)
        time.sleep(20)  # Both servers merge their files.
        check_equal(site, peer)
        draw(site, peer, "after the import", HISTORY, arguments.rounds)
        if arguments.single_rows:
            with single_rows([site, peer], arguments.single_rows):
                pass
            draw(site, peer, f"after {arguments.single_rows:,} single rows",
                 HISTORY | {"one of their devices, a day": DEVICE}, arguments.rounds)


def single_round(programs: pathlib.Path) -> dict[str, list[float]]:
    """Each figure for the site and for its peer."""
    with fresh(Site, programs) as site, fresh(VictoriaMetrics, programs) as peer:
        servers = [site, peer]
        busy, paused = [], []
        for _ in range(9):
            with single_rows(servers, STAGE_ROWS):
                time.sleep(0.8 * STAGE_ROWS / SINGLE_ROWS_PER_SECOND)
                busy.append([panel_ms(server, DEVICE) for server in servers])
            paused.append([panel_ms(server, DEVICE) for server in servers])
        return {"one device's day in a pause: median, ms": [statistics.median(times) for times in zip(*paused)],
                "the slowest of nine pauses, ms": [max(times) for times in zip(*paused)],
                "while rows arrive: median, ms": [statistics.median(times) for times in zip(*busy)],
                "the slowest of nine samples, ms": [max(times) for times in zip(*busy)],
                "peak memory of a node, MiB": [max(peak_memory_mib(process.pid) for process in server.processes)
                                               for server in servers]}


def run_single(arguments: argparse.Namespace) -> None:
    runs = [single_round(arguments.bin) for _ in range(arguments.rounds)]
    for run in runs:
        for title, (ours, theirs) in run.items():
            FIGURES.add(title, Site.name, ours)
            FIGURES.add(title, VictoriaMetrics.name, theirs)
    print_table(["675,000 single rows", Site.name, VictoriaMetrics.name],
                [[title, *(", ".join(short(run[title][server]) for run in runs) for server in (0, 1))]
                 for title in runs[0]])


def main() -> None:
    parts = {"import": run_import, "single": run_single}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=pathlib.Path, help="directory with Millrace's programs")
    parser.add_argument("--only", nargs="+", choices=parts, default=list(parts), help="these parts")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--days", type=int, default=365, help="of the import")
    parser.add_argument("--single-rows", type=int, default=300_000, help="after the import")
    add_json_option(parser)
    arguments = parser.parse_args()
    for name in arguments.only:
        parts[name](arguments)
    FIGURES.save(arguments.json)


if __name__ == "__main__":
    main()
