#!/usr/bin/env python3
"""Check that the README repeats only figures of docs/reference/benchmarks.md.

tests/bench/report.py writes both the page and the README's headlines and table, which stand between marker comments.
Every number between the markers must be on the page with the same unit, and the rest of the README may state no speed.

    check_figures.py ROOT BUILD       prints one line a fault; exits 1 if there was any
    check_figures.py --self-test      shows that each kind of fault is found
"""
import pathlib
import re
import sys

from support import checks

README, PAGE = "README.md", "docs/reference/benchmarks.md"
BEGIN = "<!-- tests/bench/report.py writes from here. -->"
END = "<!-- tests/bench/report.py writes up to here. -->"

# A word that contains a digit, such as a number or a commit, with its prefix or unit.
FIGURE = re.compile(r"\w*\d(?:\w|[.,]\d)*(?:\s+(?:k|M|million|ms|s|MB|GB)\b)?")
SPEED = re.compile(r"\d\s(?:(?:k|M|million)\s)?(?:points|rows|messages|transactions|values)"
                   r"(?:/s|\s(?:a|per)\ssecond)|\d\s(?:ms|µs)\b|\btimes\s(?:faster|slower|as\sfast)")


def plain(figure: str) -> str:
    """A line may have been wrapped between a number and its unit."""
    return " ".join(figure.split()).replace("million", "M")


def check(root: pathlib.Path, _build: pathlib.Path) -> tuple[int, list[str]]:
    if not (root / README).exists():
        return 0, []
    text = (root / README).read_text()
    passages = [found.span() for found in re.finditer(f"{re.escape(BEGIN)}.*?{re.escape(END)}", text, re.DOTALL)]
    if not passages:
        return 1, [f"{README}:1: the markers of tests/bench/report.py are missing"]
    known = set(map(plain, FIGURE.findall((root / PAGE).read_text())))
    faults = [(found.start(), f'"{plain(found[0])}" is not in {PAGE}; run tests/bench/report.py')
              for passage in passages for found in FIGURE.finditer(text, *passage) if plain(found[0]) not in known]
    faults += [(found.start(), "a figure of speed stands outside the generated table")
               for found in SPEED.finditer(text) if not any(begin < found.start() < end for begin, end in passages)]
    return 2, [f"{README}:{text.count(chr(10), 0, at) + 1}: {what}" for at, what in sorted(faults)]


def self_test() -> int:
    def readme(table: str, prose: str = "Up to 32 nodes.") -> dict[str, str]:
        return {README: f"{prose}\n{BEGIN}\n{table}\n{END}\n"}

    good = {PAGE: "Commit 912db917 took 52\nms.\n| 2.69 M rows/s | 10,000 |\n",
            **readme("Of 912db917: | 2.69 M rows/s | 52 ms | 10,000 series |")}
    return int(checks.self_test(check, good, [
        ("another number", readme("2.7 M rows/s"), 'README.md:3: "2.7 M" is not in'),
        ("a part of a number", readme("69 M rows/s"), '"69 M" is not in'),
        ("another unit", readme("52 s"), '"52 s" is not in'),
        ("another commit", readme("Of f955e5c7"), '"f955e5c7" is not in'),
        ("a rate in the prose", readme("", "It takes 5.8\nmillion points/s."), "README.md:1: a figure of speed"),
        ("a time in the prose", readme("", "A panel takes 52 ms."), "a figure of speed"),
        ("a ratio in the prose", readme("", "It is ten times faster."), "a figure of speed"),
        ("a second passage", readme(f"52 ms\n{END}\n{BEGIN}\n2.7 million"), 'README.md:6: "2.7 M" is not in'),
        ("no markers", {README: "2.69 M rows/s\n"}, "the markers of tests/bench/report.py are missing"),
    ]))


if __name__ == "__main__":
    sys.exit(checks.main(check, self_test))
