"""The ten-minute loads, their passage in the benchmark page, and the README's headline."""
import re
from typing import Any

from report_text import Block, Passage, Table, caption, ms, number, rate, with_headline

LASTING = "lasting"
GENERATOR, LIBRARY = "The load generator's connections", "`millrace_messages_send()`"
WRITERS = {GENERATOR: "--benchmark", LIBRARY: "--benchmark --protocol library-messages"}


def duration_s(seconds: int) -> int:
    """For a run whose other loads take `seconds`. A trial, whose loads take one, stays short."""
    return 6 * seconds * seconds


class Lasting(Passage):
    """`figures` has the generator's summary for each writer, with the segments that one node sealed and compacted."""

    def __init__(self, setup: dict[str, Any], figures: dict[str, Any]) -> None:
        super().__init__(setup, figures)
        self.minutes = f"{duration_s(setup['seconds']) / 60:g} minutes"
        self.target = f"{figures[GENERATOR]['target_rows_per_s'] / 1e6:g} million"

    def table(self) -> Table:
        rows = [["Writer", "Rows", "Slowest second", "P99", "Longest wait", "Rows read back", "Segments sealed",
                 "Compacted"]]
        for title in WRITERS:
            found = self.figures[title]
            rows.append([title, rate(found["acknowledged_rows_per_s"]), rate(found["slowest_second_rows_per_s"]),
                         *(ms(found["latency_us"][key] / 1e3) for key in ("p99", "max")),
                         *(f"{count:,}" for count in (found["verify"]["read"], found["sealed"], found["compacted"]))])
        return rows

    def section(self) -> list[Block]:
        return [
            "## Sustained transactions",
            f"""A transaction is a [message](../write/c-library.md#single-row-messages) of one row with one value, which
            is acknowledged on its own after an fsync on two of three nodes. The target is {self.target} a second. Each
            writer sends them to a new site for {self.minutes}, to 10,000 series and with 32,000 in flight. Every row
            is then read back, including those of the warm-up. The segments are those of one node.""",
            self.table(), caption(self.setup),
            f"""The load generator has the options `{WRITERS[GENERATOR]} --verify`, and sends binary rows over 64
            connections to the leader. With `--protocol library-messages`, one thread calls the C library instead."""]

    def headline(self) -> str:
        setup = self.setup
        brand = re.sub(r"\((R|TM)\)| Processor", "", setup["processor"].split(",")[0])
        own, library = (number(self.figures[title]["acknowledged_rows_per_s"] / 1e6) for title in WRITERS)
        return f"""- **{own} million transactions a second for {self.minutes}**, all read back, or {library} million
            through the C library. Each is one row, fsynced on a quorum, with 32,000 in flight. Three nodes and their
            clients share {setup['cores']} ({brand})."""

    def readme(self, text: str) -> str:
        return with_headline(text, "transactions a second", self.headline())
