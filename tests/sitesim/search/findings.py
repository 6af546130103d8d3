"""The broken promises of a run."""
from typing import NamedTuple

from .running import say


class Violation(NamedTuple):
    check: str  # Which promise is broken, such as "wrong row".
    text: str


class Findings:
    """Keeps the first violation of each check, since a cause usually shows many times."""

    def __init__(self) -> None:
        self.violations: list[Violation] = []

    def add(self, check: str, text: str) -> None:
        if all(each.check != check for each in self.violations):
            self.violations.append(Violation(check, text))
            say(f"violation, {check}: {text}")
