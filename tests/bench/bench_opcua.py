"""Collecting from OPC UA: bench_opcua BIN [--server KIND] [--variables N] [--seconds N] [--json FILE]

A gateway subscribes with encryption to variables that all change once a second, and stores them in three nodes. It
reports the gateway's processor time and memory, and compares the rows with the server's ledger.
"""
import argparse
import contextlib
import json
import os
import pathlib
import re
import tempfile
import time

from bench_modbus import processor_seconds
from harness import Cluster
from harness.opcua import KINDS, Collection, Server


def measure(line, gateway, seconds):
    line.wait_round()  # The gateway has subscribed.
    first = line.wait_round()
    before, begin = processor_seconds(gateway), time.monotonic()
    time.sleep(seconds)
    core = (processor_seconds(gateway) - before) / (time.monotonic() - begin)
    last = line.wait_round()
    times, variables = line.server.ledger("round"), line.server.options["sensors"]
    status = pathlib.Path(f"/proc/{gateway.process.pid}/status").read_text()
    return {"samples": (last - first + 1) * variables, **line.sensor_faults(first, last), "core": core,
            "samples_per_s": (last - first) * variables / (times[last] - times[first]) * 1e9,
            "peak_mib": int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--server", choices=KINDS, default=KINDS[0])
    parser.add_argument("--variables", type=int, default=10000)
    parser.add_argument("--seconds", type=int, default=30)
    parser.add_argument("--json", help="file for the figures")
    arguments = parser.parse_args()

    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="millrace-opcua.")))
        server = stack.enter_context(Server(folder / "server", arguments.server, programs=arguments.bin,
                                            sensors=arguments.variables))
        site = stack.enter_context(Cluster(folder / "site", workers=1, programs=arguments.bin)).start()
        line = Collection(site, server, "plant", paths=["Plant/{machine}/#"], repeat="0s",
                          exclude=[f"Plant/{name}/#" for name in ("Line", "Types", "Shapes", "Quality")])
        result = {"bench": "opcua", **measure(line, stack.enter_context(line.gateway()), arguments.seconds),
                  "load_average": os.getloadavg()[0]}
    print("{samples_per_s:,.0f} samples/s: {lost} of {samples:,} lost, {invented} invented; {core:.1%} of a core, "
          "{peak_mib:.0f} MiB; load average {load_average:.1f}".format(**result))
    if arguments.json:
        pathlib.Path(arguments.json).write_text(json.dumps(result) + "\n")


if __name__ == "__main__":
    main()
