"""Modbus polling and its failover: bench_modbus BIN [--seconds N] [--buses N] [--rounds N] [--json FILE]

Three nodes and two gateways poll 100 devices of pymodbus, each for 100 words (50 floats) a second. It reports the share
of slots that have a row, and the processor time of the polling gateway. Then that gateway is killed or frozen. The gap
is the longest time between two rows of a device. Here each gateway adds a tag of its own, so that a slot which both
have polled shows as a duplicate; without the tag, one row would replace the other.
"""
import argparse
import collections
import contextlib
import datetime
import json
import os
import pathlib
import random
import signal
import struct
import tempfile
import time

from harness import Cluster, must, wait_until
from harness.modbus import Devices, Gateway

DEVICES, FLOATS = 100, 50


def unit():
    data = struct.pack(f">{FLOATS}f", *(random.uniform(0, 400) for _ in range(FLOATS)))
    return {"input": dict(enumerate(struct.unpack(f">{2 * FLOATS}H", data)))}


def config(cluster, urls, name):
    return {"site": {"nodes": cluster.natives()},
            "profiles": {"meter": {"fields": {f"v{i}": {"input": 2 * i, "type": "f32"} for i in range(FLOATS)}}},
            "modbus": [{"bus": url, "devices": [{"name": f"d{n}", "unit": n, "profile": "meter", "tags": {"by": name}}
                                                for n in range(1 + at, 1 + DEVICES, len(urls))]}
                       for at, url in enumerate(urls)]}


def slots(cluster, begin, end=float("inf")):
    """For each device, the seconds in [begin, end) that have a row, with the gateway that wrote it."""
    found = collections.defaultdict(list)
    for row in json.loads(must(cluster.run("query", "--table", "meter", "--field", "v0", "--json"))):
        second = round(datetime.datetime.fromisoformat(row["time"]).timestamp())
        if begin <= second < end:
            found[row["device"]].append((second, row["by"]))
    return {device: sorted(rows) for device, rows in found.items()}


def wait_polled(cluster, name):
    """Until this gateway has stored a new row of each device."""
    since = time.time()
    wait_until(lambda: sum(rows[-1][1] == name for rows in slots(cluster, since).values()) == DEVICES,
               f"{name} does not poll", pause_max=1)


def processor_seconds(gateway):
    fields = pathlib.Path(f"/proc/{gateway.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def steady(cluster, gateways, seconds):
    begin, before = int(time.time()) + 1, [processor_seconds(gateway) for gateway in gateways]
    time.sleep(seconds + 2)
    cores = [(processor_seconds(gateway) - earlier) / (seconds + 2) for gateway, earlier in zip(gateways, before)]
    filled = sum(len({second for second, _ in rows}) for rows in slots(cluster, begin, begin + seconds).values())
    return {"slots": DEVICES * seconds, "filled": filled, "core_polling": cores[0], "core_standby": cores[1]}


def failover(cluster, victim, heir, blow):
    begin = int(time.time()) - 1
    timeouts = heir.said().count("state=timeout")
    time.sleep(random.random())  # Any moment between two renewals.
    victim.process.send_signal(blow)
    wait_polled(cluster, heir.path.stem)
    if blow == signal.SIGKILL:
        victim.process.wait()
        victim.start()
    else:
        victim.process.send_signal(signal.SIGCONT)
    time.sleep(3)
    gaps = [b[0] - a[0] for rows in slots(cluster, begin).values() for a, b in zip(rows, rows[1:])]
    return {"signal": blow.name, "gap_s": max(gaps), "duplicates": gaps.count(0),
            "timeouts": heir.said().count("state=timeout") - timeouts}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--seconds", type=int, default=30, help="of steady polling")
    parser.add_argument("--buses", type=int, default=DEVICES, help="TCP ports that the devices are spread over")
    parser.add_argument("--rounds", type=int, default=2, help="each has a kill and a freeze")
    parser.add_argument("--json", help="file for the figures")
    arguments = parser.parse_args()

    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="millrace-modbus.")))
        devices = stack.enter_context(Devices(folder / "devices", {n + 1: unit() for n in range(DEVICES)},
                                              buses=arguments.buses))
        cluster = stack.enter_context(Cluster(folder / "site", workers=1, programs=arguments.bin)).start()
        gateways = []
        for name in "a", "b":
            gateways.append(stack.enter_context(Gateway(folder / f"{name}.yaml", config(cluster, devices.urls(), name),
                                                        arguments.bin)))
            wait_polled(cluster, "a")
        result = {"bench": "modbus", **steady(cluster, gateways, arguments.seconds), "failovers": []}
        print(f"{DEVICES} devices on {arguments.buses} buses: {result['filled']} of {result['slots']} slots "
              f"({result['filled'] / result['slots']:.2%}); {result['core_polling']:.1%} of a core, "
              f"{result['core_standby']:.1%} on standby", flush=True)
        for blow in [signal.SIGKILL, signal.SIGSTOP] * arguments.rounds:
            result["failovers"].append(failover(cluster, *gateways, blow))
            print("{signal}: longest gap {gap_s} s, {duplicates} duplicates, {timeouts} device timeouts".format(
                **result["failovers"][-1]), flush=True)
            gateways.reverse()
    result["load_average"] = os.getloadavg()[0]
    print(f"load average {result['load_average']:.1f}")
    if arguments.json:
        pathlib.Path(arguments.json).write_text(json.dumps(result) + "\n")


if __name__ == "__main__":
    main()
