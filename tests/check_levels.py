#!/usr/bin/env python3
"""Check that old feature levels are tested only where an entry is applied, or a file is read or written.

A site serves only from LEVEL_OLDEST on, so any other test of a lower level is a branch that never runs.

    check_levels.py ROOT BUILD       prints one line a fault; exits 1 if there was any
    check_levels.py --self-test      shows that each kind of fault is found
"""
import pathlib
import re
import sys

from support import checks

HEADER = "client/common/protocol/level.h"
PRODUCT = ("node", "storage", "replication", "client", "loadgen")
PERMITTED = {
    # These apply the entries of the meta group.
    "client/common/protocol/drop_number.c",
    "client/common/protocol/policy_order.c",
    "node/cluster/meta/meta_access.c",
    "node/cluster/meta/meta_database.c",
    "node/cluster/meta/meta_forget.c",
    "node/cluster/meta/meta_level.c",
    "node/cluster/meta/meta_registry.c",
    "node/worker/gate_audit.c",
    # These read or write its state, or open a log by it.
    "client/cli/offline/cli_carry.c",
    "client/cli/offline/cli_former.c",
    "client/cli/offline/cli_state.c",
    "client/common/meta/meta_state.c",
    "node/cluster/replica/replica_open.c",
}
COMMENT_OR_STRING = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"', re.S)
# A feature level that is compared with a number, as in `node_level(node) >= 7` or `state->level < 10`.
WITH_NUMBER = re.compile(r"(?:\b(?:node_level|links_level|level_of|millrace_feature_level)\([^()]*\)|"
                         r"\b(?:state|conn|health)(?:\.|->)level|\bsite_level) *(?:[<>]=?|[=!]=) *[1-9]")


def old_levels(header: str) -> list[str]:
    """LEVEL_FIRST is left out, because it also stands for a program that reports no level."""
    levels = {name: int(number) for name, number in re.findall(r"\b(LEVEL_\w+) = (\d+)", header)}
    return [name for name, number in levels.items() if 1 < number < levels["LEVEL_OLDEST"]]


def check(root: pathlib.Path, _build: pathlib.Path) -> tuple[int, list[str]]:
    if not (root / HEADER).exists():
        return 0, []
    old = re.compile(rf"\b(?:{'|'.join(old_levels((root / HEADER).read_text()))})\b")
    paths = sorted(path for folder in PRODUCT for path in (root / folder).rglob("*.[ch]"))
    faults = []
    for path in paths:
        name, text = path.relative_to(root).as_posix(), path.read_text()
        if name == HEADER or (name not in PERMITTED and "level" not in text.lower()):
            continue
        code = COMMENT_OR_STRING.sub(lambda found: "\n" * found[0].count("\n"), text)
        if name in PERMITTED and not old.search(code):
            faults.append(f"{name}:1: it tests no old level; remove it from PERMITTED")
        for number, line in enumerate(code.splitlines(), 1):
            if name not in PERMITTED and (found := old.search(line)):
                faults.append(f"{name}:{number}: no site serves below LEVEL_OLDEST; delete this test of {found[0]}")
            if WITH_NUMBER.search(line):
                faults.append(f"{name}:{number}: a level is compared with a number; use its name in {HEADER}")
    return len(paths), faults


def self_test() -> int:
    applies, serves = "node/cluster/meta/meta_level.c", "node/api/port.c"
    good = {HEADER: "LEVEL_FIRST = 1,\nLEVEL_AUDIT = 10,\nLEVEL_OLDEST = 13,\nLEVEL_NEW = 14,\n",
            applies: "return level >= LEVEL_AUDIT;\n",
            serves: '/* LEVEL_AUDIT\n */ f("LEVEL_AUDIT", LEVEL_FIRST, LEVEL_OLDEST, node_level(n) < LEVEL_NEW);\n'}
    return int(checks.self_test(check, good, [
        ("an old level", {serves: "/*\n */\nif (level < LEVEL_AUDIT)\n"}, "port.c:3: no site serves below"),
        ("one in a header", {"client/lib/io.h": "enum { NEEDED = LEVEL_AUDIT };\n"}, "this test of LEVEL_AUDIT"),
        ("a number", {serves: "if (node_level(node) >= 7)\n"}, "compared with a number"),
        ("a needless permission", {applies: "return true;\n"}, "remove it from PERMITTED"),
    ]))


if __name__ == "__main__":
    sys.exit(checks.main(check, self_test))
