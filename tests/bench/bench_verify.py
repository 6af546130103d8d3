"""How long `millrace uplink verify` takes to find one changed value, and how many bytes it sends.

A site of 4 shards and a center of 7, one node each, with TLS. A gateway copies the rows: 1000 series of 10 fields, a
row a minute. The command then runs over a link of 1 Mbit/s with a round trip of 600 ms.
"""
import argparse
import json
import pathlib
import random
import subprocess
import tempfile
import time

from harness import Cluster, spawn, wait_until
from harness.link import Link
from harness.uplink import Center, Site

SERIES, FIELDS, START = 1000, 10, 1_700_000_000


def load(site: Site, minutes: int) -> None:
    chance = random.Random(1)
    templates = ["".join(f"pump,id={n} " + ",".join(f"f{k}={chance.randrange(1000) / 10}" for k in range(FIELDS))
                         + " @\n" for n in range(SERIES)).encode() for _ in range(61)]
    with spawn(site.cluster.bin / "millrace", "write", "-", "--node", site.cluster.natives(), "--db", site.database,
               stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as writer:
        assert writer.stdin is not None
        for minute in range(minutes):
            writer.stdin.write(templates[minute % len(templates)].replace(b"@", b"%d000000000" % (START + minute * 60)))
    assert writer.returncode == 0


def measure(site: Site, title: str, hours: int) -> None:
    with Link(site.center.ports(), bytes_per_second=125_000, delay=0.3) as link:
        config = site.gateway(to=link.address).path
        began = time.monotonic()
        done = subprocess.run([site.cluster.bin / "millrace", "uplink", "verify", "hq", "--json", "--config", config,
                               "--node", site.cluster.natives()], stdout=subprocess.PIPE, check=False)
        seconds, result = time.monotonic() - began, json.loads(done.stdout)
        assert (result["hours_different"], result["hours_pending"]) == (hours, 0), result
        print(f"{title:20}{result['values']:12}{seconds:10.1f}{link.up + link.down:12}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin")
    parser.add_argument("--values", type=int, default=100_000_000)
    options = parser.parse_args()
    minutes = max(1, options.values // (SERIES * FIELDS))
    with tempfile.TemporaryDirectory() as folder, \
            Cluster(pathlib.Path(folder, "center"), nodes=1, shards=7, programs=options.bin) as there, \
            Cluster(pathlib.Path(folder, "site"), nodes=1, shards=4, programs=options.bin) as here:
        site = Site(here, Center(there, tls=True))
        load(site, minutes)
        with site.gateway():
            wait_until(lambda: (status := site.status()) and not (status["backlog_rows"] or status["shards_missing"]),
                       site.status, timeout=600, pause_max=1)
        print(f"{'':20}{'values':>12}{'seconds':>10}{'link bytes':>12}")
        measure(site, "equal", 0)
        site.center.write(f"pump,id=41,site={site.name} f3=-1 {START + minutes // 2 * 60}000000000")
        measure(site, "one changed value", 1)


if __name__ == "__main__":
    main()
