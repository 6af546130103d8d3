"""python3 -m sitesim python3 -m sitesim.speed: twenty minutes of three nodes, with a write of ten rows each second.

The launcher's last line has the simulated time and the CPU time, which include the setup of the site.
"""
import time

from .search.clients import HttpClient, Outcome
from .search.plan import Layout
from .search.site import Site

SECONDS = 1200


def main() -> None:
    site = Site(Layout())
    node = site.nodes[1]
    with HttpClient(site) as client:
        client.connect(node)
        for second in range(SECONDS):
            lines = "".join(f"tank,id={tank} level={second % 97} {time.time_ns()}\n" for tank in range(10))
            result = client.write(node, lines, client.WRITE_S)
            assert result.outcome is Outcome.ACKNOWLEDGED, result
            time.sleep(1)


main()
