"""Send random SELECTs with aggregates to Debian's influxdb and to a site, and print those whose responses differ.

    MILLRACE_BIN=build/dev/bin PYTHONPATH=tests:tests/integration python3 -m query.influxql_random [COUNT [SEED]]

It avoids the differences that influxql_cases_select.py lists. Two errors are equal, whatever their texts.
"""
import random
import sys

from harness import SEED
from harness.influxql import Case, send
from query.influxql_cases_select import AGGREGATES, FILLS, TRANSFORMS
from query.influxql_data import START
from query.influxql_topics import both, same

FIELDS = {"cpu": ["usage", "idle", "procs"], "net": ["rx", "tx"], "cpu, mem": ["usage", "used", "procs", "nothing"]}


def expression(dice: random.Random, table: str, transforms: bool) -> str:
    roll = dice.random()
    if roll < 0.2:
        right = dice.choice([expression(dice, table, transforms), "2", "0.5", "0", "-3"])
        return f"({expression(dice, table, transforms)} {dice.choice('+-*/')} {right})"
    if roll < 0.3:
        return f"atan({expression(dice, table, transforms)})"
    call = f"{dice.choice(AGGREGATES + ['median'])}({dice.choice(FIELDS[table])})"
    for _ in range(dice.choice([0, 0, 0, 1, 1, 2]) * transforms):
        call = dice.choice(TRANSFORMS).format(call)
    return call


def statement(dice: random.Random) -> str:
    def maybe(chance: float, *texts: str) -> list[str]:
        return [dice.choice(texts)] * (dice.random() < chance)

    table, first = dice.choice(list(FIELDS)), START + dice.randint(-100, 400)
    width = dice.choice([7, 20, 45, 60, 150, 3600])
    windows = maybe(0.8, f"time({width}s)", f"time({width}s, {dice.randint(-99, 99)}s)")
    tags = maybe(0.6, "host", "*", "region, dev", "/e/")
    # With an offset and no start, InfluxDB fills windows from the year 1677 on.
    start = maybe(1 if "," in "".join(windows) else 0.8, f"time > {first}s", f"time >= {first}s")
    where = start + [f"time {dice.choice(['<', '<='])} {first + dice.randint(0, 400)}s"]
    where += maybe(0.5, "host = 'b'", "host =~ /a|c/", "region != 'eu'", f"{FIELDS[table][0]} > 8")
    fields = [expression(dice, table, bool(windows and start)) for _ in range(dice.randint(1, 3))]
    others = maybe(0.3, "last(state)", "min(up) | first(up)", "count(*)", "max(/p/) AS m", "count(distinct(state))")
    fills = [fill for fill in FILLS if fill.isalpha() or not others]
    return " ".join([
        "SELECT", ", ".join(fields + others),
        "FROM", table, "WHERE", " AND ".join(where), *["GROUP BY"] * bool(windows + tags), ", ".join(windows + tags),
        *maybe(0.7, *(f"fill({fill})" for fill in fills)), *maybe(0.3, "ORDER BY time DESC"),
        *maybe(0.3, "LIMIT 1", "LIMIT 4", "LIMIT 3 OFFSET 2"), *maybe(0.2 * len(start), "tz('Asia/Kathmandu')")])


def main() -> int:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 3000
    seed = int(sys.argv[2]) if len(sys.argv) > 2 else SEED
    dice, different, with_rows = random.Random(seed), 0, 0
    with both() as (port, site):
        for q in sorted((statement(dice) for _ in range(count)), key=len):
            theirs, ours = (send(at, Case(q, url="db=d&epoch=s")) for at in (port, dice.choice(site.nodes).http))
            with_rows += '"values"' in theirs
            if not same(theirs, ours) and not ('"error"' in theirs and '"error"' in ours):
                print(f"{q}\n  influxdb {theirs.strip()}\n  millrace {ours.strip()}")
                different += 1
    print(f"seed {seed}: {different} of {count} answers differ; {with_rows} have rows")
    return 1 if different else 0


if __name__ == "__main__":
    sys.exit(main())
