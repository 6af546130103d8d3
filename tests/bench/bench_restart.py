"""How long writers wait when a site restarts node by node: bench_restart BIN [--rounds N] [--json FILE]

Each round restarts one of three nodes with SIGTERM, under 400 single rows a second from clients that know
all nodes. The longest latency of the round, from the time at which a row was due to its answer, is the
gap. Beside it: the longest latency of the same load without a restart. No request may fail and no row
be lost, or the program fails.
"""
import argparse
import json
import os
import pathlib
import statistics
import tempfile
import time

from harness import Cluster


def load(cluster, directory, victim, protocol):
    """The longest latency in ms of four seconds of load, with a restart in the middle."""
    summary = directory / "load.json"
    process = cluster.load("--duration", "4", "--rate", "400", "--batch", "1", "--series", "1000",
                           "--protocol", protocol, "--verify", "--json", str(summary))
    time.sleep(1.5)
    if victim:
        assert victim.stop() == 0, victim.tail()
        victim.start()
    process.output()
    result = json.loads(summary.read_text())
    assert not result["errors"], result
    return result["latency_us"]["max"] / 1e3


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--protocol", default="native", help="native or http")
    parser.add_argument("--json", help="file for the figures")
    arguments = parser.parse_args()

    figures = []
    with tempfile.TemporaryDirectory(prefix="millrace-restart.") as directory:
        directory = pathlib.Path(directory)
        cluster = Cluster(directory / "site", nodes=3, shards=4, workers=1, programs=arguments.bin)
        cluster.start()
        try:
            cluster.wait_preferred_leaders()
            calm = load(cluster, directory, None, arguments.protocol)
            for number in range(arguments.rounds):
                figures.append(load(cluster, directory, cluster.nodes[number % 3], arguments.protocol))
                cluster.wait_ready()
                print(f"round {number + 1}: {figures[-1]:.0f} ms", flush=True)
                time.sleep(4)
        finally:
            cluster.close()
    result = {"bench": "restart", "protocol": arguments.protocol, "rounds": len(figures),
              "calm_max_ms": calm, "gap_ms": {"median": statistics.median(figures), "max": max(figures)},
              "load_average": os.getloadavg()[0]}
    print(f"longest wait while a node restarts: median {result['gap_ms']['median']:.0f} ms, longest "
          f"{max(figures):.0f} ms of {len(figures)}; without a restart {calm:.0f} ms; "
          f"load average {result['load_average']:.1f}")
    if arguments.json:
        pathlib.Path(arguments.json).write_text(json.dumps(result, indent=2) + "\n")


if __name__ == "__main__":
    main()
