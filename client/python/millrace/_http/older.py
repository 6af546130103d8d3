"""Infers reason codes from the messages of nodes that send none. No other module reads a node's messages.

Those releases are final, so their wording cannot change. Writes have reason codes from 0.9.0 on, and statements from
0.8.0 on.
"""
import re
from typing import Any

_WRITES = {"type conflict": "^field type conflict", "too old": "beyond the retention|does not retain older",
           "limit": r"limit|quota|at most|more than|has over|no new"}
_STATEMENTS = {"not found": "not found", "timeout": "timeout|time limit|limits.query_time", "limit": "limit|exceeds",
               "unavailable": "no leader|not available|no longer available|retry"}


def write_reason(text: str, status: int) -> str:
    unquoted = re.sub(r'"[^"]*"', "", text)  # A quoted name or value may contain any word.
    codes = (code for code, words in _WRITES.items() if re.search(words, unquoted))
    return next(codes, "limit" if status == 422 else "invalid")


def statement_reason(text: str) -> str:
    return next((code for code, words in _STATEMENTS.items() if re.search(words, text)), "invalid")


def conflict(text: str, names: list[str]) -> dict[str, Any]:
    """The members `field_number` and `field_type` for a type conflict of a row with these fields, if it names one."""
    kind = re.search(r", already exists as type (float|integer|unsigned|boolean|string)$", text)
    for number, name in enumerate(names, 1):
        if kind and text.startswith(f'field type conflict: input field "{name}" on measurement "'):
            return {"field_number": number, "field_type": kind[1]}
    return {}
