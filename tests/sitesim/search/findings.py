"""The broken promises of a run."""
from typing import NamedTuple, Optional

from .running import say


class Violation(NamedTuple):
    check: str  # Which promise is broken, such as "wrong row".
    text: str
    known_fault: Optional[str] = None  # A key of known_faults.DESCRIPTIONS.

    def is_like(self, other: "Violation") -> bool:
        return (self.check, self.known_fault) == (other.check, other.known_fault)


class Findings:
    """Keeps the first violation of each check and known fault, since a cause usually shows many times."""

    def __init__(self) -> None:
        self.violations: list[Violation] = []

    def add(self, check: str, text: str, known_fault: Optional[str] = None) -> None:
        violation = Violation(check, text, known_fault)
        if not any(map(violation.is_like, self.violations)):
            self.violations.append(violation)
            say(f"violation, {check}: {text}")
