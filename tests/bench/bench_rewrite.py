"""A rewrite, compared with reading and writing its values through the library: bench_rewrite BIN [--values N]

BIN needs bench.copy too. Each case gets a site of its own. Its CPU time is that of the command and of the nodes, until
they have finished their compactions. That leaves out the erasure of the old rows, which comes ten minutes later.
"""
import argparse
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any

from harness import TIMEOUT, Cluster, total, wait_until


def node_cpu_s(cluster: Cluster) -> float:
    """The CPU time of the nodes so far, once they are idle."""
    def read() -> float:
        stats = [pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
                 for node in cluster.nodes]
        return sum(int(stat[11]) + int(stat[12]) for stat in stats) / os.sysconf("SC_CLK_TCK")

    def is_idle() -> bool:
        before = read()
        time.sleep(1.5)
        return read() - before < 0.025 * len(cluster.nodes) and not any(total(cluster, "compactions"))

    wait_until(is_idle, "the nodes are still busy", 20 * TIMEOUT)
    return read()


def measure(cluster: Cluster, command: list[Any]) -> dict[str, float]:
    before, start = node_cpu_s(cluster), time.monotonic()
    process = subprocess.Popen(command, env=os.environ | {"MILLRACE_NODE": cluster.natives()},
                               stdin=subprocess.DEVNULL, stdout=sys.stderr)
    _, process.returncode, usage = os.wait4(process.pid, 0)
    assert process.returncode == 0, command
    seconds, own = time.monotonic() - start, usage.ru_utime + usage.ru_stime
    return {"seconds": round(seconds, 2), "cpu_s": round(own + node_cpu_s(cluster) - before, 2),
            "command_cpu_s": round(own, 2), "command_mib": round(usage.ru_maxrss / 1024, 1)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", type=pathlib.Path, help="directory with the programs")
    parser.add_argument("--values", type=int, default=100_000_000)
    parser.add_argument("--series", type=int, default=100)
    parser.add_argument("--fields", type=int, default=4, choices=range(1, 11))
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--cases", default="library,move,library_in_place,in_place")
    arguments = parser.parse_args()
    rewrite = [arguments.bin / "millrace", "rewrite", "--table", "meter"]
    commands = {"library": [arguments.bin / "bench.copy", "copy"],
                "library_in_place": [arguments.bin / "bench.copy", "meter"],
                "move": [*rewrite, "--where", "hall=north", "--set-tag", "hall=south"],
                "in_place": [*rewrite, *(f"--scale={name}=10" for name in "abcdefghij"[:arguments.fields])]}
    shape = [arguments.series, arguments.fields, arguments.values // arguments.series // arguments.fields]
    for case in arguments.cases.split(","):
        with tempfile.TemporaryDirectory(prefix="millrace-rewrite.") as directory, \
                Cluster(directory, nodes=arguments.nodes, workers=1, programs=arguments.bin) as cluster:
            cluster.start()
            measure(cluster, [arguments.bin / "bench.copy", *map(str, shape)])
            result = measure(cluster, commands[case])
            print(json.dumps({"case": case, "values": arguments.values, **result}), flush=True)


if __name__ == "__main__":
    main()
