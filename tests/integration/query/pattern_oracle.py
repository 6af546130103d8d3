"""Send generated regular expressions to Debian's influxdb and to a site, and compare which values they match.

    MILLRACE_BIN=build/dev/bin PYTHONPATH=tests:tests/integration python3 -m query.pattern_oracle [COUNT [SEED]]

It fails if the site rejects a pattern that InfluxDB accepts, or matches other values. The site may accept more.
"""
import collections
import contextlib
import json
import pathlib
import random
import sys
import tempfile
import urllib.request

from harness import SEED, Cluster
from harness.influxql import Case, influxdb, send

VALUES = ["", "a", "b", "ab", "aab", "abab", "A", "Ab", "k", "K", "\u212a", "ſ", "é", "É", "aéa", "€", "日本", "1", "a1",
          "12", "-", "a-b", "_", ".", "a.b", " ", "a b", "\t", "\v", "a\n", "\na", "a\nb", ":", "]", "{", "a{,2}",
          "web-1"]
ATOMS = r"""a a b b A k s é É € 1 - _ : . . ^ $ \. \- \_ \d \D \w \W \s \S \b \B \A \z \n \t \v \x61 \x{e9} \141 \0
    \pL \PL \p{Lu} \p{^Ll} \p{Han} \pN \p{Any} \Qa.\E \Q\E \Qb { } ] {,2}
    (?i) (?s) (?m) (?U) (?-i) () (?:) (|a)""".split()
IN_CLASS = r"a b k A é 1 - - . ^ ] [ : _ a-c A-Z .-. à-ü \d \w \W \s \S \pL \PL \n \- \] [:alpha:] [:^digit:]".split()
REPEATS = "* + ? *? +? ?? {2} {0} {1,} {0,2} {1,2}? {02} ** {2}{2}".split()
GROUPS = "( ( (?: (?i: (?s: (?m: (?i-s: (?P<n>".split()


def generate(rng: random.Random, depth: int = 0) -> str:
    parts = []
    for _ in range(rng.randint(1, 4)):
        kind = rng.random()
        if kind < 0.2:
            parts.append("[" + "^" * (rng.random() < 0.3) + "".join(rng.choices(IN_CLASS, k=rng.randint(1, 3))) + "]")
        elif kind < 0.35 and depth < 2:
            parts.append(rng.choice(GROUPS) + generate(rng, depth + 1) + ")")
        else:
            parts.append(rng.choice(ATOMS))
        parts.append(rng.choices([rng.choice(REPEATS), "|", ""], [3, 1, 6])[0])
    return "".join(parts)


def load(port: int) -> None:
    """Row N has the value N and bit N, so that a sum tells which values match."""
    send(port, Case("CREATE DATABASE d"))
    lines = "".join(f'm s="{value}",bit={1 << at}i {at}\n' for at, value in enumerate(VALUES))
    urllib.request.urlopen(f"http://127.0.0.1:{port}/write?db=d", lines.encode()).close()


def matched(port: int, pattern: str) -> list[str] | None:
    """None: the pattern is rejected."""
    status, body = send(port, Case(f"SELECT sum(bit) FROM d..m WHERE s =~ /{pattern}/")).split(" ", 1)
    result = json.loads(body)["results"][0] if status == "200" else {"error": body}
    bits = result["series"][0]["values"][0][1] if "series" in result else 0
    return None if "error" in result else [value for at, value in enumerate(VALUES) if bits >> at & 1]


def main() -> int:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 5000
    rng = random.Random(int(sys.argv[2]) if len(sys.argv) > 2 else SEED)
    outcomes: collections.Counter[str] = collections.Counter()
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(Cluster(folder, nodes=1, shards=1)) as cluster:
        cluster.start()
        with influxdb(pathlib.Path(folder)) as port:
            load(port)
            load(cluster.nodes[0].http)
            for _ in range(count):
                # The empty group keeps InfluxDB from turning ^...$ into a comparison, which it gets wrong with (?m).
                pattern = rng.choice(["(){}", "()^{}$", "()^(?:{})$"]).format(generate(rng))
                theirs, ours = matched(port, pattern), matched(cluster.nodes[0].http, pattern)
                outcome = ("rejected by InfluxDB" if theirs is None else "equal" if theirs == ours else
                           "wrongly rejected" if ours is None else "wrongly matched")
                outcomes[outcome] += 1
                if outcome.startswith("wrongly"):
                    print(outcome, pattern, sorted({*theirs} ^ {*ours}) if theirs and ours else "")
    print(dict(outcomes))
    return 1 if any(outcome.startswith("wrongly") for outcome in outcomes) else 0


if __name__ == "__main__":
    sys.exit(main())
