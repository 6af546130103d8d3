"""How many values an uplink sends twice, over at least 50 seals with their compactions, and 20 outages.

The site takes 5,000 rows a second, and seals each shard at 64 KiB. The link has a round trip of 100 ms, and rounds last
a second. It is cut for a second at random moments, and every tenth time for 12 s, which makes a backlog.
"""
import random
import time

from harness import wait_until
from harness.link import Link
from harness.uplink import Site
from uplink_runs import FIELDS, SERIES, applied_rows, ends, parser_of, verify


def main() -> None:
    parser = parser_of(__doc__)
    parser.add_argument("--outages", type=int, default=20)
    parser.add_argument("--seals", type=int, default=50)
    options = parser.parse_args()
    chance = random.Random(1)
    with ends(options.bin, "storage: {seal_bytes: 64KiB}\n") as (near, center), \
            Link(center.ports(), delay=0.05) as link:
        site, node, seals = Site(near, center), near.nodes[0], set()

        def wait(seconds: float) -> None:
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                seals.add(node.status()["shards"][0]["sealed"])
                time.sleep(0.1)

        with site.gateway(to=link.address, every="1s") as gateway:
            load = near.load("--db", site.database, "--series", SERIES, "--fields", len(FIELDS), "--rate", 5000,
                             "--batch", SERIES, "--duration", 3600)
            for outage in range(options.outages):
                rows = applied_rows(center)
                wait_until(lambda: applied_rows(center) > rows, site.status)
                wait(chance.uniform(1, 3))
                link.cut()
                wait(12 if outage % 10 == 4 else 1)
                link.restore()
            while len(seals) <= options.seals:
                wait(1)
            load.stop().output()
            verify(site, gateway)
            rows = applied_rows(site)
            sent = site.wait_status(lambda status: status["sent_rows"] >= applied_rows(center))["sent_rows"]
        print(f"{'values':28}{rows * len(FIELDS):12,}")
        print(f"{'seals of one shard':28}{len(seals) - 1:12}")
        print(f"{'segments compacted':28}{node.metric('millrace_segment_compacted_total'):12.0f}")
        print(f"{'outages':28}{options.outages:12}")
        print(f"{'sent twice':28}{100 * sent / rows - 100:12.2f} % (target: under 5)")
        print(f"{'stored twice at the center':28}{100 * applied_rows(center) / rows - 100:12.2f} %")


if __name__ == "__main__":
    main()
