"""What TLS costs at full load: bench_tls BIN [--rounds N] [--seconds S] [--json FILE]

Two sites of three nodes stand beside each other, one with TLS on all ports. Each round loads one and
then the other, as fast as it acknowledges. Beside the rates: the CPU time of all processes for a
million points, which depends less on what else the machine does.
"""
import argparse
import json
import os
import pathlib
import statistics
import tempfile

from harness import Cluster
from harness.tls import Pki, configure, settings, uri


def load(cluster, seconds, *flags):
    """M points/s, and CPU seconds for a million points."""
    result = cluster.load("--duration", seconds, "--json", "-", *flags).summary()
    cpu_s = result["cpu_s"]["loadgen"] + result["cpu_s"]["nodes"]
    return result["acknowledged_points_per_s"] / 1e6, cpu_s / result["acknowledged_points"] * 1e6


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--json", help="file for the figures")
    arguments = parser.parse_args()

    plain, secure = [], []
    with tempfile.TemporaryDirectory(prefix="millrace-tls.") as directory:
        pki = Pki(f"{directory}/pki")
        pki.leaf("client", uri("client/load"))
        sites = [Cluster(f"{directory}/{name}", workers=1, programs=arguments.bin) for name in ("plain", "secure")]
        for node in sites[1].nodes:
            pki.node(node.number)
            configure(node, settings(pki, node, "demand"))
            node.context = pki.context("client")
        try:
            for site in sites:
                site.start()
            for number in range(arguments.rounds):
                plain.append(load(sites[0], arguments.seconds))
                secure.append(load(sites[1], arguments.seconds, *pki.flags("client")))
                print(f"round {number + 1}: {plain[-1][0]:.2f} M points/s, with TLS {secure[-1][0]:.2f}; "
                      f"CPU {plain[-1][1]:.3f} and {secure[-1][1]:.3f} s for a million", flush=True)
        finally:
            for site in sites:
                site.close()
    rates, cpu = ([statistics.median(run[i] for run in runs) for runs in (plain, secure)] for i in (0, 1))
    result = {"bench": "tls", "rounds": len(plain), "mpoints_per_s": {"plain": rates[0], "tls": rates[1]},
              "cpu_s_per_mpoints": {"plain": cpu[0], "tls": cpu[1]}, "load_average": os.getloadavg()[0]}
    print(f"with TLS {rates[1] / rates[0]:.0%} of the rate, and {cpu[1] / cpu[0]:.0%} of the CPU time; "
          f"load average {result['load_average']:.1f}")
    if arguments.json:
        pathlib.Path(arguments.json).write_text(json.dumps(result, indent=2) + "\n")


if __name__ == "__main__":
    main()
