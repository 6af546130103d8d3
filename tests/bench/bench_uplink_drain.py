"""How fast an uplink drains a backlog on loopback: bench_uplink_drain BIN [--values N] [--series N] [--json FILE]

One node with four shards holds the backlog, and one with seven is the center, behind TLS. The clock runs from the start
of the gateway until the site's marks have no backlog. `millrace uplink verify` then has to find both ends equal.
"""
import argparse
import json
import os
import pathlib
import tempfile
import time

from harness import Cluster, must, wait_until
from harness.uplink import NAME, Center, Site

FIELDS, ROWS_PER_SECOND = 10, 200_000


def processor_seconds(process):
    fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def peak_mib(process):
    return int(pathlib.Path(f"/proc/{process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def drain(site, center):
    rows = sum(shard["rows"] for shard in site.cluster.wait_equal())
    nodes = {"site": site.cluster.nodes[0].process, "center": center.cluster.nodes[0].process}
    before = {name: processor_seconds(process) for name, process in nodes.items()}
    began = time.monotonic()
    with site.gateway(every="1s") as gateway:
        wait_until(lambda: sum(shard["rows"] for shard in center.cluster.nodes[0].status()["shards"]) >= rows,
                   site.status, pause_max=0.2)
        site.wait_sent()
        seconds = time.monotonic() - began
        result = {"values": rows * FIELDS, "seconds": seconds, "values_per_second": rows * FIELDS / seconds,
                  "gateway_peak_mib": peak_mib(gateway.process),
                  "gateway_cpu_seconds": processor_seconds(gateway.process),
                  **{f"{name}_cpu_seconds": processor_seconds(nodes[name]) - before[name] for name in nodes}}
        must(site.run("uplink", "verify", NAME, "--config", gateway.path))
    return result


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin")
    parser.add_argument("--values", type=int, default=50_000_000)
    parser.add_argument("--series", type=int, default=1000)
    parser.add_argument("--json")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, \
            Cluster(f"{folder}/center", nodes=1, shards=7, programs=options.bin) as far, \
            Cluster(f"{folder}/site", nodes=1, shards=4, programs=options.bin) as near:
        center = Center(far, tls=True)
        site = Site(near, center)
        load = near.load("--db", site.database, "--series", options.series, "--fields", FIELDS, "--warmup", 0,
                         "--rate", ROWS_PER_SECOND, "--duration", options.values / FIELDS / ROWS_PER_SECOND)
        load.output()
        result = drain(site, center)
    for name, value in result.items():
        print(f"{name:22} {value:14,.1f}")
    if options.json:
        pathlib.Path(options.json).write_text(json.dumps(result, indent=1))


if __name__ == "__main__":
    main()
