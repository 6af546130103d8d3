"""Bytes on the wire for each value: an uplink, gzipped line protocol and vmagent, for the same rows.

The rows are 200 series of five random walks at 1 Hz. A round of N seconds is emulated by writing N seconds of rows at
once. All three use TLS on open connections, and the series are known from a first round. Bytes are TCP's payload.

The line protocol is sent by a second uplink. It and vmagent write to VictoriaMetrics. vmagent has one queue, and blocks
large enough for a round, which is its best case. The figures are medians of the rounds.
"""
import contextlib
import pathlib
import re
import signal
import statistics
import subprocess
import time
import urllib.request
from typing import Any, Iterator

from harness import TIMEOUT, release_ports, reserve_ports, spawn, wait_until
from harness.link import Link
from harness.modbus import Gateway
from harness.uplink import Site
from peers.figures import Figures, add_json_option
from uplink_runs import FIELDS, SERIES, Walks, applied_rows, ends, parser_of, verify

# By the seconds in a round: the target, which is 1.3 times the bytes of bare blocks.
TARGETS = {1: 3.46, 10: 1.42, 60: 0.62, 300: 0.55}
SENDERS = ("uplink", "line protocol, gzip", "vmagent")


@contextlib.contextmanager
def server(log: pathlib.Path, program: str, *flags: str) -> Iterator[int]:
    """Its HTTP port."""
    port = reserve_ports(1)
    with open(log, "wb") as output, spawn(program, f"-httpListenAddr=127.0.0.1:{port}", *flags, stdout=output,
                                          stderr=output, stdin=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: re.search(r"starting \w+ server at|started \w+ in", log.read_text()), log.read_text)
            yield port
        finally:
            process.kill()
            release_ports(port)


class Senders:
    def __init__(self, site: Site, gateway: Gateway, agent: int, victoria: int, context: Any) -> None:
        self.site, self.gateway, self.agent, self.victoria, self.context = site, gateway, agent, victoria, context
        self.walks, self.second, self.rows = Walks(), int(time.time()) - 7200, 0

    def received(self) -> list[int]:
        """The values that VictoriaMetrics has from its two senders."""
        with urllib.request.urlopen(f"https://127.0.0.1:{self.victoria}/metrics", context=self.context) as response:
            return [int(count) for count in re.findall(
                r'^vm_rows_inserted_total\{type="(?:influx|promremotewrite)"\} (\d+)', response.read().decode(), re.M)]

    def round(self, seconds: int) -> None:
        lines = "".join(self.walks.lines(self.second + i) for i in range(seconds))
        self.second += seconds
        self.rows += seconds * SERIES
        self.gateway.process.send_signal(signal.SIGSTOP)  # It must not see half a round.
        self.site.cluster.nodes[0].write(f"/write?db={self.site.database}", lines)
        self.gateway.process.send_signal(signal.SIGCONT)
        urllib.request.urlopen(f"http://127.0.0.1:{self.agent}/write?extra_label=site={self.site.name}",
                               lines.encode(), TIMEOUT).close()
        wait_until(lambda: applied_rows(self.site.center) == self.rows, self.site.status)
        wait_until(lambda: self.received() == [self.rows * len(FIELDS)] * 2, self.received)


def measure(senders: Senders, links: list[Link], rounds: int) -> Figures:
    figures = Figures()
    senders.round(10)
    print(f"{'':8}" + "".join(f"{name:>26}" for name in SENDERS))
    print(f"{'round':8}" + f"{'sent':>14}{'received':>12}" * 3 + f"{'target':>10}")
    for seconds, target in TARGETS.items():
        row, values = f"{seconds} s", seconds * SERIES * len(FIELDS)
        for _ in range(rounds):
            before = [(link.up, link.down) for link in links]
            senders.round(seconds)
            for name, link, (up, down) in zip(SENDERS, links, before):
                figures.add(row, name, (link.up - up) / values)
                figures.add(row, f"{name}: received", (link.down - down) / values)
        medians = {name: statistics.median(own) for name, own in figures.rows[row].items()}
        print(f"{row:>6}  " + "".join(f"{medians[name]:14.2f}{medians[f'{name}: received']:12.2f}" for name in SENDERS)
              + f"{target:10.2f}", flush=True)
    return figures


def main() -> None:
    parser = parser_of(__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="of each length")
    add_json_option(parser)
    options = parser.parse_args()
    with ends(options.bin) as (near, center), contextlib.ExitStack() as stack:
        site, pki, enter = Site(near, center), center.pki, stack.enter_context
        assert pki is not None
        victoria = enter(server(near.dir / "victoria.log", "victoria-metrics", f"-storageDataPath={near.dir}/victoria",
                                "-tls", f"-tlsCertFile={pki.path('node1.crt')}",
                                f"-tlsKeyFile={pki.path('node1.key')}"))
        links = [enter(Link(port)) for port in (center.ports(), victoria, victoria)]
        agent = enter(server(near.dir / "vmagent.log", "vmagent", f"-remoteWrite.tmpDataPath={near.dir}/vmagent",
                             f"-remoteWrite.url=https://{links[2].address}/api/v1/write", "-remoteWrite.queues=1",
                             f"-remoteWrite.tlsCAFile={pki.path('ca.crt')}", "-remoteWrite.maxRowsPerBlock=1000000"))
        lines = {"name": "lines", "to": f"https://{links[1].address}/write", "tag": f"site={site.name}",
                 "into": None, "token_file": None}
        gateway = enter(site.gateway(to=links[0].address, more=[lines]))
        measure(Senders(site, gateway, agent, victoria, pki.context()), links, options.rounds).save(options.json)
        verify(site, gateway)


if __name__ == "__main__":
    main()
