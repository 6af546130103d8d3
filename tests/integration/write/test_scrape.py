"""The gateway scrapes targets that this file serves, and stores their samples in a site."""
import contextlib
import gzip
import http.server
import json
import signal
import ssl
import threading
import time

import pytest

from harness import must, reserve_ports, wait_until
from harness.clocks import Clocks
from harness.modbus import Gateway
from harness.rules import api
from harness.tls import Pki


class Target(http.server.ThreadingHTTPServer):
    """Serves `pages`, which has (status, headers, body) for each path. A header that is None is left out."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.requests.append((self.path, self.headers))
            if isinstance(self.connection, ssl.SSLSocket):
                self.server.client_certificate = self.connection.getpeercert(True)
            status, headers, body = self.server.pages.get(self.path, (404, {}, b""))
            with contextlib.suppress(OSError):
                self.send_response(status)
                for name, value in {"Content-Length": len(body), **headers}.items():
                    if value is not None:
                        self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, *_):
            pass

    def __init__(self, body=b"", context=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.context, self.client_certificate = context, None
        self.address, self.requests, self.pages = f"127.0.0.1:{self.server_port}", [], {}
        self.serve(body)
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def get_request(self):
        connection, address = super().get_request()
        return self.context.wrap_socket(connection, server_side=True) if self.context else connection, address

    def serve(self, body):
        self.pages["/metrics"] = (200, {}, body)

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


@pytest.fixture
def target():
    with Target(b"a 1\n") as server:
        yield server


def attempt(folder, address, **keys):
    return Gateway(folder / "gateway.yaml", {"scrape": [{"job": "j", "targets": [address], **keys}]}).run("try", "j")


# ---- Requests ------------------------------------------------------------------------------------


@pytest.mark.parametrize("page, error", [
    ((200, {"Content-Encoding": "gzip"}, gzip.compress(b"a 1\n" * 100000)), "raise body_max"),
    ((200, {"Content-Encoding": "gzip"}, gzip.compress(b"a 1\nb 12345678\n", 0)[:-13]), "truncated"),
    ((200, {"Content-Encoding": "gzip"}, gzip.compress(b"a 1\nb 2\n", 0)[:-12]), "truncated"),
    ((200, {"Content-Encoding": "gzip"}, b"a 1\n"), "corrupt"),
    ((200, {"Content-Length": None}, b"a 1\nb 12"), "within a line"),
    ((200, {"Content-Length": 99}, b"a 1\n"), "remaining|missing"),
    ((200, {}, b"<html>Log in</html>"), "line 1"),
    ((200, {"Content-Type": "application/openmetrics-text"}, b"a 1 1700000000\n# EOF\n"), "OpenMetrics"),
    ((401, {}, b"a 1\n"), "401"),
    ((302, {"Location": "/metrics"}, b""), "redirects")], ids=lambda value: value if isinstance(value, str) else "")
def test_a_bad_response_gives_only_the_report(tmp_path, target, page, error):
    target.pages["/metrics"] = page
    result = attempt(tmp_path, target.address, body_max="64KiB")
    assert result.returncode == 1 and any(text in result.stderr for text in error.split("|")), result
    assert result.stdout.startswith("up{") and result.stdout.split()[1] == "0"


def test_https_to_a_plain_target_names_the_remedy(tmp_path, target):
    result = attempt(tmp_path, target.address, scheme="https")
    assert result.returncode == 1 and "use scheme: http," in result.stderr, result


def test_a_token_follows_redirects_only_within_its_server(tmp_path):
    pki = Pki(tmp_path / "pki")
    pki.node(1)
    pki.ca("other")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
    (tmp_path / "token").write_text("three-eels\n")
    with Target(context=context) as target, Target(b"a 1\n", context) as other:
        keys = {"tls_ca": "pki/ca.crt", "token_file": "token"}
        target.pages = {"/metrics": (307, {"Location": "/metrics/"}, b"moved"),
                        "/metrics/": (200, {"Content-Encoding": "gzip"}, gzip.compress(b"a ") + gzip.compress(b"7")),
                        "/away": (302, {"Location": f"https://{other.address}/metrics?key=three-eels"}, b"")}
        result = attempt(tmp_path, target.address, **keys)
        assert result.returncode == 0 and result.stdout.split()[1] == "7", result
        assert [headers["Authorization"] for _, headers in target.requests] == ["Bearer three-eels"] * 2

        result = attempt(tmp_path, target.address, path="/away", **keys)
        assert result.returncode == 1 and other.address in result.stderr and "eels" not in result.stderr
        result = attempt(tmp_path, other.address, **{**keys, "tls_ca": "pki/other.crt"})
        assert result.returncode == 1 and "check tls_ca" in result.stderr
        assert "needs scheme: https" in attempt(tmp_path, other.address).stderr
        assert not other.requests


# ---- With a site ---------------------------------------------------------------------------------


def values(node, query):
    return [(series["metric"], series["value"][1]) for series in api(node, "query", query=query)["result"]]


def wait_values(node, query, *wanted):
    wait_until(lambda: sorted(value for _, value in values(node, query)) == sorted(wanted), lambda: values(node, query))


def wait_status(site, code, text="", *options):
    wait_until(lambda: (status := site.run("status", *options)).returncode == code and text in status.stdout,
               lambda: site.run("status", *options).stdout, pause_max=0.5)


def test_series_begin_and_end_and_the_status_names_a_problem(make_cluster, tmp_path, target):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    node, port = site.nodes[0], reserve_ports(1)
    site.blocks.append(port)
    job = {"job": "j", "every": "200ms", "labels": {"machine": "m"},
           "targets": [{"address": target.address, "labels": {"hall": "Süd"}}]}
    config = {"site": {"nodes": f"127.0.0.1:{node.native}"}, "metrics": {"port": port}, "scrape": [job]}
    target.serve(b'a{job="own"} NaN\nb 2\n')
    with Gateway(tmp_path / "gateway.yaml", config) as gateway:
        wait_values(node, "a", "NaN")
        assert {"__name__": "a", "job": "j", "exported_job": "own", "instance": target.address, "machine": "m",
                "hall": "Süd"} in [labels for labels, _ in wait_until(lambda: values(node, "a"), "a is missing")]
        target.serve(b"b 3\nb 4\n")
        wait_values(node, '{__name__=~"a|b"}', "3")
        problem, = wait_until(lambda: node.status()["task_problems"], "the status has no problem")
        assert (problem["kind"], problem["name"], problem["database"]) == ("scrape", "j", "default")
        wait_status(site, 1, f"scrape j: {target.address}: left out b in line 2")
        metrics = node.get("/metrics", port)[1]
        assert 'scrape_active{scrape_job="j",database="default"} 1\n' in metrics
        assert 'scrape_left_out_samples_total{scrape_job="j",database="default"} 0\n' not in metrics

        job["targets"] = [target.address]
        gateway.path.write_text(json.dumps(config))
        target.serve(b"b 5\n")
        gateway.process.send_signal(signal.SIGHUP)
        wait_values(node, '{hall="Süd"}')
        wait_values(node, "b", "5")
        wait_until(lambda: not node.status()["task_problems"], node.status)
    times = [time for series in api(node, "query", query="up[1h]")["result"] for time, _ in series["values"]]
    assert times and all(round(time * 1000) % 200 == 0 for time in times)


def test_rotated_credentials_need_no_reload(make_cluster, tmp_path):
    def server_context():
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
        context.load_verify_locations(pki.path("ca.crt"))
        context.verify_mode = ssl.CERT_REQUIRED
        return context

    def issue(token):
        pki.ca("ca")
        pki.node(1)
        pki.node(2)
        (tmp_path / "token").write_text(token)

    node, pki = make_cluster(nodes=1, shards=1, workers=1).start().nodes[0], Pki(tmp_path / "pki")
    issue("old\n")
    with Target(b"a 1\n", server_context()) as target:
        job = {"job": "j", "every": "200ms", "targets": [target.address], "token_file": "token",
               "tls_ca": "pki/ca.crt", "tls_cert": "pki/node2.crt", "tls_key": "pki/node2.key"}
        with Gateway(tmp_path / "gateway.yaml", {"site": {"nodes": f"127.0.0.1:{node.native}"}, "scrape": [job]}):
            wait_values(node, "a", "1")
            issue("new\n")
            target.context = server_context()
            wait_until(lambda: target.requests[-1][1]["Authorization"] == "Bearer new" and target.client_certificate ==
                       ssl.PEM_cert_to_DER_cert(pki.path("node2.crt").read_text()), node.status)


@pytest.mark.extra
def test_the_status_names_a_clone_a_denied_lease_and_a_stopped_gateway(make_cluster, tmp_path, target):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    must(site.run("db", "create", "plant"))
    must(site.run("role", "set", "gateway", "writer", "--db", "default"))
    (tmp_path / "token").write_text(must(site.run("token", "add", "gateway")))
    must(site.run("role", "set", "me", "admin"))
    admin = ("--token", must(site.run("token", "add", "me")).strip())
    must(site.nodes[0].run("config", "set", "access.required=true"))
    job = {"job": "j", "targets": [target.address], "every": "1s", "database": "plant"}
    config = {"site": {"nodes": f"127.0.0.1:{site.nodes[0].native}", "token_file": "token"}, "scrape": [job]}
    with Gateway(tmp_path / "first.yaml", config) as first:
        wait_status(site, 1, 'gateway gateway: its client may not write to the database "plant"', *admin)
        must(site.run("role", "set", "gateway", "writer", "--all-databases", *admin))
        first.wait_said("scraping began")
        wait_status(site, 0, "", *admin)
        with Gateway(tmp_path / "clone.yaml", config) as clone:
            wait_status(site, 1, "scrape job j gets no lease: another gateway uses the same machine name", *admin)
            job["labels"] = {"machine": "clone"}
            clone.path.write_text(json.dumps(config))
            clone.process.send_signal(signal.SIGHUP)
            clone.wait_said("scraping began")
            wait_status(site, 0, "", *admin)
            clone.path.write_text(json.dumps({"site": config["site"]}))
            clone.process.send_signal(signal.SIGHUP)
            wait_until(lambda: clone.said().count("reloaded") == 2, clone.said)
    wait_status(site, 1, "no other gateway has the same sources, such as scrape job j on ", *admin)
    with Gateway(tmp_path / "first.yaml", config):
        wait_status(site, 0, "", *admin)


@pytest.mark.extra
def test_a_clock_that_is_set_back_a_little_overwrites_no_sample(make_cluster, tmp_path, target):
    def samples():
        return [sample for series in api(node, "query", query="a[1h]")["result"] for sample in series["values"]]

    site = make_cluster(nodes=1, shards=1, workers=1)
    node, clocks = site.nodes[0], Clocks(site)
    clocks.start(node)
    site.wait_ready()
    config = {"site": {"nodes": f"127.0.0.1:{node.native}"},
              "scrape": [{"job": "j", "targets": [target.address], "every": "200ms"}]}
    with Gateway(tmp_path / "gateway.yaml", config) as gateway:
        wait_until(lambda: len(samples()) >= 25, gateway.said)
        before = samples()
        target.serve(b"a 2\n")
        clocks.set(node, -4)
        wait_until(lambda: sum(value == "2" for _, value in samples()) >= 15, gateway.said)
        assert all(sample in samples() for sample in before)
        assert "went back" not in gateway.said()
        clocks.set(node, -300)
        wait_until(lambda: "job=j: the site's time went back by 29" in gateway.said(), gateway.said)


@pytest.mark.extra
def test_a_clock_that_is_set_far_back_overwrites_no_sample(make_cluster, tmp_path, target):
    def times_of(value):
        lines = site.run("export", "--table", "a").stdout.splitlines()
        return {int(line.split()[-1]) for line in lines if f" value={value} " in line}

    site = make_cluster(nodes=1, shards=1, workers=1)
    node, clocks = site.nodes[0], Clocks(site)
    clocks.start(node)
    site.wait_ready()
    config = {"site": {"nodes": f"127.0.0.1:{node.native}"},
              "scrape": [{"job": "j", "targets": [target.address], "every": "200ms"}]}
    with Gateway(tmp_path / "gateway.yaml", config) as gateway:
        first = wait_until(lambda: len(times := times_of(1)) >= 25 and times, gateway.said)
        ahead_ns = max(first) + 200 * 10**9
        target.serve(b"a 2\n")
        clocks.set(node, 300)
        wait_until(lambda: any(at > ahead_ns for at in times_of(2)), gateway.said)
        target.serve(b"a 3\n")
        clocks.set(node, (min(first) - time.time_ns()) / 10**9 - 2)
        again = wait_until(lambda: {at for at in times_of(3) if max(first) <= at < ahead_ns}, gateway.said)
    assert first <= times_of(1) and {at % 200_000_000 for at in again} == {1}


@pytest.mark.extra
def test_a_standby_continues_the_slots_of_a_killed_gateway(make_cluster, tmp_path, target):
    """How many slots are skipped depends on the machine's speed. gateway_lease.c asserts the bound of the delay."""
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    node = site.nodes[0]
    config = {"site": {"nodes": f"127.0.0.1:{node.native}"},
              "scrape": [{"job": "j", "targets": [target.address], "every": "5s"}]}

    def slots():
        return [time for series in api(node, "query", query="a[1h]")["result"] for time, _ in series["values"]]

    with Gateway(tmp_path / "first.yaml", config) as first:
        wait_until(slots, first.said)
        with Gateway(tmp_path / "second.yaml", config) as second:
            first.process.kill()
            before = len(slots())  # One more may be in flight.
            wait_until(lambda: len(slots()) >= before + 2, second.said)
            second.wait_said("job=j scraping began")
    assert all(time % 5 == 0 for time in slots()), slots()
