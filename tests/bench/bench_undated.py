"""Instructions for each line with and without a timestamp, for one or more builds; prints a table. It needs valgrind.

  node     one node receives lines over HTTP, and stores them
  library  `millrace write` sends the same lines

Each figure is the difference between a short and a long run, so that starting and stopping do not count. A request has
5,000 lines with three fields. They are of as many series, or with --series of fewer, which then repeat.
"""
import argparse
import pathlib
import re
import subprocess
import tempfile
import time

from harness import Cluster

LINES = 5000
CALLGRIND = ["valgrind", "--quiet", "--tool=callgrind"]


def request(number: int, series: int, is_dated: bool) -> str:
    first_ns = time.time_ns() // 10**12 * 10**12 + number * LINES
    return "".join(f"pump,hall=h{at % series % 8},id=p{at % series} bar={at % 97}.5,rpm={at % 1500}i,temp=61.{at % 10}"
                   f"{f' {first_ns + at}' if is_dated else ''}\n" for at in range(LINES))


def total(path: pathlib.Path) -> int:
    return int(re.findall(r"^(?:summary|totals): (\d+)", path.read_text(), re.M)[0])


def measure(programs: pathlib.Path, part: str, texts: list[str]) -> int:
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, nodes=1, shards=2, workers=1,
                                                          programs=programs) as cluster:
        out, node = pathlib.Path(folder, "counts"), cluster.nodes[0]
        counted = [*CALLGRIND, f"--callgrind-out-file={out}"]
        if part == "library":
            cluster.start()
            subprocess.run([*counted, str(programs / "millrace"), "write", "--node", cluster.natives()],
                           input="".join(texts), text=True, check=True, capture_output=True)
            return total(out)
        node.bin = pathlib.Path(folder)
        wrapper = node.bin / "millraced"
        wrapper.write_text(f'#!/bin/sh\nexec {" ".join(counted)} "{programs}/millraced" "$@"\n')
        wrapper.chmod(0o755)
        cluster.start()
        for text in texts:
            node.write("/write", text)
        assert node.stop() == 0
        return total(out)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bins", nargs="+", type=pathlib.Path, metavar="BIN")
    parser.add_argument("--series", type=int, default=LINES)
    parser.add_argument("--requests", type=int, default=40)
    options = parser.parse_args()
    print("| Programs | Part | Dated | Undated |\n|---|---|---|---|")
    for part in "node", "library":
        for programs in options.bins:
            figures = []
            for is_dated in True, False:
                texts = [request(number, options.series, is_dated) for number in range(4 + options.requests)]
                short, long = (measure(programs.resolve(), part, some) for some in (texts[:4], texts))
                figures.append(f"{(long - short) / options.requests / LINES:.0f}")
            print(f"| {programs} | {part} | {' | '.join(figures)} |", flush=True)


if __name__ == "__main__":
    main()
