"""The figures of a benchmark as JSON: {row: {column: [one value a round]}}."""
import argparse
import json
import pathlib
from typing import Optional


class Figures:
    def __init__(self) -> None:
        self.rows: dict[str, dict[str, list[float]]] = {}

    def add(self, row: str, column: str, *values: float) -> None:
        self.rows.setdefault(row, {}).setdefault(column, []).extend(values)

    def save(self, path: Optional[pathlib.Path]) -> None:
        if path:
            path.write_text(json.dumps(self.rows, indent=2) + "\n")


def add_json_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--json", type=pathlib.Path, help="file for the figures of every round")
