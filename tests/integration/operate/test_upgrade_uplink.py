"""A site of the previous release, with an uplink, a subscription and a continuous query, is upgraded under load."""
import concurrent.futures
import contextlib
import itertools
import pathlib
import threading
import time

import pytest

from harness import BIN, must, releases, run, wait_success, wait_until
from harness.rollups import differences, do, values
from harness.uplink import Center, Site

pytestmark = pytest.mark.default_election_timeout

SUMS = "SELECT sum(v) AS v {} FROM pump GROUP BY time(1m), * fill(none)"
START_NS = (int(time.time()) - 86400) * 10**9


class Writer:
    """Writes numbered rows through the library of the previous release, and keeps those that are acknowledged."""

    def __init__(self, cluster):
        self.cluster, self.rows, self.is_over = cluster, [], threading.Event()
        self.programs = cluster.bin  # The writer keeps them when the cluster is upgraded.

    def run(self):
        for first in itertools.count(0, 200):
            if self.is_over.wait(0.05):
                return
            lines = [f"pump,id={n % 20} v={n}i {START_NS + n * 10**8}" for n in range(first, first + 200)]
            wait_success(lambda: run(self.programs / "millrace", "write", "-", "--db", "plant", "--node",
                                     self.cluster.natives(), data="\n".join(lines)))
            self.rows += lines

    def wait_more(self):
        count = len(self.rows)
        wait_until(lambda: len(self.rows) > count + 200, "no rows are written")


def change(node, programs):
    assert node.stop() == 0, node.tail()
    node.bin = pathlib.Path(programs).resolve()
    node.start()
    node.cluster.wait_ready()


@pytest.mark.parametrize("first", ["center", pytest.param("site", marks=pytest.mark.long)])
def test_a_site_is_upgraded_node_by_node_before_or_after_its_center(make_cluster, first):
    old = releases.programs(releases.PREVIOUS)
    center = Center(make_cluster(shards=3, workers=1, programs=old))
    site = Site(make_cluster(shards=2, workers=1, programs=old, settings="storage: {seal_bytes: 64KiB}\n"), center)
    node = site.cluster.nodes[0]
    do(node, "plant", "CREATE RETENTION POLICY year ON plant DURATION INF REPLICATION 1")
    do(node, "plant", f"""CREATE CONTINUOUS QUERY sums ON plant RESAMPLE EVERY 300ms BEGIN
                          {SUMS.format("INTO year.sums")} END""")
    writer, followed = Writer(site.cluster), set()

    def follow():
        followed.update(site.admin("tail", "--db", "plant", "--table", "pump", "--name", "app", "--all",
                                   "--once").splitlines())

    def upgrade(end):
        # The first node is also rolled back, as it may until the upgrade is finalized.
        nodes = end.cluster.nodes
        for changed, programs in (nodes[0], BIN), (nodes[0], old), *zip(nodes, [BIN] * 3):
            change(changed, programs)
            writer.wait_more()
            follow()
        end.cluster.bin = BIN
        if end is site:  # The old gateway has run beside the new nodes, and the new one takes over.
            gateways.close()
            gateways.enter_context(site.gateway(2))
            writer.wait_more()
        end.cluster.finalize()
        writer.wait_more()
        follow()

    with contextlib.ExitStack() as gateways, concurrent.futures.ThreadPoolExecutor() as pool:
        gateways.enter_context(site.gateway())
        writing = pool.submit(writer.run)
        try:
            writer.wait_more()
            follow()
            site.wait_status(lambda status: status["sent_rows"])
            for end in (site, center) if first == "site" else (center, site):
                upgrade(end)
        finally:
            writer.is_over.set()
        writing.result()

        assert site.export() == sorted(writer.rows)
        site.wait_equal()
        follow()
        assert followed == set(writer.rows)

        # The upgrade has not looked like a reinstall: old rows can still be corrected and deleted.
        site.write(f"pump,id=0 v=-1i {START_NS}")
        site.delete("--table", "pump", "--where", "id=1")
        site.wait_equal()
        status = site.wait_sent()
        assert (status["lost"], status["refused"], status["error"] or None) == (None, None, None), status
        must(center.run("uplink", "status"))

    def wrong_sums():
        stored = values(do(node, "plant", "SELECT v FROM year.sums GROUP BY *"))
        return differences({("pump", *key[1:]): value for key, value in stored.items()},
                           values(do(node, "plant", SUMS.format(""))))

    wait_until(lambda: not wrong_sums(), lambda: wrong_sums()[:5])
    print(f"{len(writer.rows)} rows")
