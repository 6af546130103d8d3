"""What an uplink whose link is down costs its site, compared with a site that has none.

Fresh sites of one node take turns under the heaviest load. The uplink has sent a row, so it has a position; then its
link is cut, and its gateway keeps retrying. The figures are medians. After the last turn the link returns, and
`millrace uplink verify` has to find both ends equal.
"""
import contextlib
import statistics

from harness import total
from harness.link import Link
from harness.uplink import Site
from peers.usage import usage_of
from uplink_runs import ends, parser_of, verify

FIELDS = 10
SETTINGS = "storage: {seal_bytes: 4MiB}\n"  # So that a short run has seals.


def measure(programs: str, seconds: float, has_uplink: bool, drains: bool) -> dict[str, float]:
    with ends(programs, SETTINGS) as (near, center), Link(center.ports()) as link, contextlib.ExitStack() as stack:
        site, pid = Site(near, center), near.nodes[0].process.pid
        site.write("first v=1")
        if has_uplink:
            gateway = stack.enter_context(site.gateway(to=link.address, every="1s"))
            site.wait_sent()
            link.cut()
        before = usage_of(pid)
        near.load("--db", site.database, "--series", 10_000, "--fields", FIELDS, "--warmup", 0,
                  "--duration", seconds).output()
        used, (values,) = usage_of(pid).since(before), total(near, "points")
        (stored,), (sealed_rows,) = total(near, "segment_bytes"), total(near, "segment_rows")
        if has_uplink and drains:
            link.restore()
            verify(site, gateway)
    return {"million values/s": values / used.seconds / 1e6, "CPU ns for each value": used.cpu_seconds / values * 1e9,
            "bytes written for each value": used.written_bytes / values,
            "bytes stored for each value": stored / (sealed_rows * FIELDS)}


def main() -> None:
    parser = parser_of(__doc__)
    parser.add_argument("--seconds", type=float, default=2.5)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    turns = [[measure(options.bin, options.seconds, has_uplink, turn == options.rounds - 1)
              for has_uplink in (False, True)] for turn in range(options.rounds)]
    print(f"{'':30}{'no uplink':>12}{'link down':>12}{'difference':>12}  (target: within 5 %)")
    for name in turns[0][0]:
        without, down = (statistics.median(turn[i][name] for turn in turns) for i in (0, 1))
        print(f"{name:30}{without:12.3f}{down:12.3f}{100 * (down - without) / without:+10.1f} %")


if __name__ == "__main__":
    main()
