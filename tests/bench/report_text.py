"""What the passages of the benchmark page share: the servers, the form of figures, and who counts as faster.

Every result comes from the figures of a run. The prose gives only methods and reasons, since the next run could
contradict any claim about which server is faster.
"""
import abc
import re
import textwrap
from typing import Any, NamedTuple, Sequence, Union

COLUMNS = 120
MARGIN = 1.1  # Figures that differ by a smaller factor are a tie.

Table = list[list[str]]  # The first row is the header.
Block = Union[str, Table]  # A heading, a paragraph or a table.


class Peer(NamedTuple):
    title: str
    program: str
    version_flag: str
    acknowledges: str = ""  # Only for those that take timed writes.


OWN = "millrace"
SINGLE = "millrace-single"  # One node, in the sections on writes. It takes part in no comparison.
PEERS = {
    "victoria": Peer("VictoriaMetrics", "victoria-metrics", "--version", "from memory, before any fsync"),
    "influxdb": Peer("InfluxDB", "influxd", "version", "after an fsync on its one node"),
    "mosquitto": Peer("mosquitto", "mosquitto", "-h", "without storing the message, which has no subscriber"),
    "prometheus": Peer("Prometheus", "prometheus", "--version"),
    "duckdb": Peer("DuckDB", "duckdb", "--version"),
}
TITLES = {OWN: "Millrace", **{name: peer.title for name, peer in PEERS.items()}}
WRITE_TITLES = {**TITLES, OWN: "Millrace, three nodes", SINGLE: "Millrace, one node"}


def number(value: float) -> str:
    """Three significant digits at most, and never an exponent."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:.3f}".rstrip("0").rstrip(".")


def rate(value: float) -> str:
    rounded = float(f"{value:.3g}")
    for size, prefix in ((1e6, "M"), (1e3, "k")):
        if rounded >= size:
            return f"{number(rounded / size)} {prefix}/s"
    return f"{number(rounded)}/s"


def ms(value: float) -> str:
    return f"{number(value)} ms"


def listed(items: Sequence[str]) -> str:
    return " and ".join(filter(None, [", ".join(items[:-1]), *items[-1:]]))


def marked(texts: dict[str, str], costs: dict[str, float]) -> dict[str, str]:
    """The text of the server with the lowest cost becomes bold, unless another ties with it."""
    best, *others = sorted(costs, key=costs.__getitem__)
    return texts | ({best: f"**{texts[best]}**"} if others and costs[others[0]] > MARGIN * costs[best] else {})


def markdown(blocks: Sequence[Block]) -> str:
    def text_of(block: Block) -> str:
        if not isinstance(block, str):
            head, *rows = (f"| {' | '.join(row)} |" for row in block)
            return "\n".join([head, "|---" * len(block[0]) + "|", *rows])
        # A link, a piece of code or a duration stays on one line.
        text = re.sub(r"\[.*?\]|`.*?`|\d m?s\b", lambda found: found[0].replace(" ", "\0"), " ".join(block.split()))
        return textwrap.fill(text, COLUMNS, subsequent_indent="  " * text.startswith("- "), break_long_words=False,
                             break_on_hyphens=False).replace("\0", " ")

    return "\n\n".join(text_of(block) for block in blocks if block) + "\n"


class Contest(NamedTuple):
    """One workload, with the figure of each server as text, and as a cost, of which less is better."""
    title: str
    texts: dict[str, str]
    costs: dict[str, float]

    def rival(self) -> str:
        return min((name for name in self.costs if name != OWN), key=self.costs.__getitem__)

    def ratio(self) -> float:
        """Above 1, the best peer is better than Millrace."""
        return self.costs[OWN] / self.costs[self.rival()]

    def row(self) -> list[str]:
        rival = self.rival()
        texts = marked(self.texts, {name: self.costs[name] for name in (OWN, rival)})
        return [self.title, texts[OWN], f"{TITLES[rival]} {texts[rival]}"]


def ranked(contests: Sequence[Contest]) -> list[Contest]:
    """Those that have a peer, from Millrace's best to its worst."""
    return sorted((contest for contest in contests if len(contest.costs) > 1), key=Contest.ratio)


def extremes(contests: Sequence[Contest]) -> Table:
    found = ranked(contests)
    return [contest.row() for contest in found[:1] + found[1:][-1:]]


def score(ratios: Sequence[float]) -> tuple[int, int, int]:
    """How many Millrace won, tied and lost."""
    won, lost = sum(ratio * MARGIN < 1 for ratio in ratios), sum(ratio > MARGIN for ratio in ratios)
    return won, len(ratios) - won - lost, lost


def caption(setup: dict[str, Any]) -> str:
    """It stands below each table of results, since figures of different CPUs cannot be compared."""
    return (f"*{setup['cores']} ({setup['processor']}), {setup['memory']}, {setup['system']}, {setup['file_system']}; "
            f"{setup['release']} at {setup['commit']}, {setup['date']}.*")


def replaced(text: str, pattern: str, passage: str, path: str) -> str:
    text, count = re.subn(pattern, lambda _: passage, text, flags=re.DOTALL)
    if count != 1:
        raise SystemExit(f"{path} has {count} passages to replace instead of one. Restore it, and use --render.")
    return text


def with_headline(readme: str, words: str, headline: str) -> str:
    """Replace the item of the README's first list whose first line has these words."""
    return replaced(readme, rf"(?<=\n)- [^\n]*{words}[^\n]*\n(?:  [^\n]*\n)*", markdown([headline]), "README.md")


def with_rows(readme: str, words: str, rows: Table) -> str:
    """Replace the adjacent rows of the README's table of results whose first cells have these words."""
    text = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    return replaced(readme, rf"(?<=\n)(?:\| [^|\n]*{words}[^\n]*\n)+(?=.*\n<!--)", text, "README.md")


class Passage(abc.ABC):
    """The text for the figures of one section. It replaces its own parts of the page and the README, and no others."""

    peers: Sequence[str] = ()  # The section cannot be measured without them.

    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        self.setup, self.figures = setup, figures

    def versions(self) -> str:
        return listed([f"{TITLES[name]} {self.setup['peers'][name]}" for name in self.peers])

    @abc.abstractmethod
    def section(self) -> list[Block]:
        """The first block is a heading that the page already has."""

    def page(self, text: str) -> str:
        blocks = self.section()
        return replaced(text, rf"(?<=\n){blocks[0]}\n.*?(?=\n## |\Z)", markdown(blocks), "The benchmark page")

    def readme(self, text: str) -> str:
        return text

    def files(self) -> dict[str, str]:
        """The texts of further files, by their paths in the source tree."""
        return {}
