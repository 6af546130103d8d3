"""Every program, with its default time limits, behind a dead first DNS server and over a round trip of 3 s."""
import concurrent.futures
import contextlib
import functools
import http.server
import json
import sys
import threading

import pytest

from harness import must, wait_until
from harness.link import Link
from harness.modbus import Gateway
from harness.own_network import dead_first_dns_server, is_inside
from harness.programs import BIN, millrace, run
from harness.python_package import built_package
from harness.stored_uplink import clusters, site_with_center

pytestmark = pytest.mark.stock

PATIENCE_S = 240
PYTHON = "import millrace, sys\nwith millrace.connect(sys.argv[1]) as db: db.query('SELECT * FROM pump')"


@pytest.fixture(name="new_cluster")
def make_clusters(tmp_path_factory):
    with clusters(tmp_path_factory) as new_cluster:
        yield new_cluster


@contextlib.contextmanager
def exporter(folder):
    (folder / "metrics").write_text("bar 4\n")
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=folder)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


def use_everything(site, host, native, web, folder):
    """Reach the center at these ports of `host`, with all programs at once."""
    center, slowly = site.center, functools.partial(millrace, timeout=PATIENCE_S)
    center.admin("db", "create", "fleet")
    center.admin("write", "--db", "fleet", data="pump v=0 0\n")
    login = f"/fleet?tls-ca={center.cluster.ca}&token={center.cluster.new_token('far')}"
    address, invite = f"millrace://{host}:{native}{login}", ["--host", f"{host}:{native}"]

    def join_client():
        token = center.admin("cluster", "invite", "--client", "laptop", "--role", "reader", *invite).strip()
        must(slowly("join", token, "--config", folder / "client.conf"))

    def join_uplink():
        must(site.run("join", site.invitation(*invite), "--db", "plant", timeout=PATIENCE_S))
        wait_until(lambda: center.rows_of("plant-7"), "no row arrives", timeout=PATIENCE_S)
        wait_until(lambda: site.run("uplink", "verify", "hq", "--config", site.config,
                                    timeout=PATIENCE_S).returncode == 0, "no verification", timeout=PATIENCE_S)

    def join_gateway():
        with exporter(folder) as port:
            job = {"job": "j", "database": "fleet", "targets": [f"{host}:{port}"], "every": "2s"}
            gateway = Gateway(folder / "gateway.yaml", {"scrape": [job]})
            token = center.admin("cluster", "invite", "--gateway", *invite).strip()
            must(slowly("join", token, "--config", gateway.path, "--no-start"))
            with gateway:
                wait_until(lambda: len(json.loads(center.run(
                    "query", "--db", "fleet", "--table", "bar", "--format", "json").stdout or "[]")) > 10,
                    gateway.said, timeout=PATIENCE_S, pause_max=1)

    def status():
        shown = slowly("status", "--json", "--node", address)
        assert len(json.loads(shown.stdout)["nodes"]) == 1 and not json.loads(shown.stdout).get("unreachable"), shown

    def delete():
        center.admin("write", "--db", "fleet", data="old,n=7 v=0 0\n")
        done = slowly("delete", "--table", "old", "--where", "n=7", "--yes", "--node", address)
        assert done.returncode == 0 and "stopped early" not in done.stdout + done.stderr, done

    def command(*words, **options):
        return lambda: must(slowly(*words, "--node", address, **options))

    def python(url):
        return lambda: must(run(sys.executable, "-c", PYTHON, url, environment=built_package(), timeout=PATIENCE_S))

    jobs = [join_client, join_uplink, join_gateway, python(address), python(f"https://{host}:{web}{login}"),
            command("write", data="oven t=1 1\n"), command("query", "SELECT * FROM pump"), command("db", "list"),
            command("cluster", "nodes"), command("role", "set", "other", "reader"),
            status, delete,
            lambda: must(run(BIN / "millrace-loadgen", "--nodes", address, "--db", "load", "--series", 10,
                             "--rate", 100, "--duration", "2s", "--verify", timeout=PATIENCE_S))]
    center.admin("db", "create", "load")
    with site.own, concurrent.futures.ThreadPoolExecutor(len(jobs)) as pool:
        failures = [future.exception() for future in [pool.submit(job) for job in jobs]]
    assert not any(failures), "\n".join(f"job {at}: {failure}" for at, failure in enumerate(failures) if failure)


def test_a_dead_first_dns_server_stops_nothing(request, new_cluster, tmp_path):
    if not is_inside(request):
        return
    site = site_with_center(new_cluster)
    site.center.admin("config", "set", "tls.names=hq.test")
    with dead_first_dns_server():
        use_everything(site, "hq.test", site.center.node.native, site.center.node.http, tmp_path)


def test_a_round_trip_of_three_seconds_stops_nothing(new_cluster, tmp_path):
    site = site_with_center(new_cluster)
    with Link(site.center.node.native, delay=1.5) as native, Link(site.center.node.http, delay=1.5) as web:
        use_everything(site, "127.0.0.1", native.port, web.port, tmp_path)
