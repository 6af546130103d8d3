"""Senders that have delivered and are now refused, on the ports of a site. Unit tests have the rules."""
import contextlib
import http.client
import itertools
import re
import socket
import ssl
import threading

import pytest
from harness import TIMEOUT, mqtt, prometheus_wire as wire, wait_until
from harness.messages import Device
from harness.problems import listed, wait_problem
from harness.tls import Pki

from .test_access import SecuredSite

pytestmark = pytest.mark.simulated

ROW = "pump v=1i"


@contextlib.contextmanager
def repeating(senders):
    """Call each function of a dictionary twice a second."""
    done = threading.Event()

    def run():
        while not done.wait(0.5):
            for send in list(senders.values()):
                with contextlib.suppress(OSError, AssertionError, http.client.HTTPException):
                    send()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def post(node, context, token, path="/write?db=plant", body=ROW, **headers):
    port = (http.client.HTTPSConnection("127.0.0.1", node.http, context=context) if context else
            http.client.HTTPConnection("127.0.0.1", node.http))
    with contextlib.closing(port):
        port.request("POST", path, body, {"Authorization": f"Bearer {token}", **headers})
        return port.getresponse().status


def publish(node, context, token, name):
    with mqtt.Client(node.native + 4, context=context, client_id=name, user="x", password=token) as device:
        return device.reason or device.publish("cold/" + name, '{"temp": 1.5}')


def write_native(node, context, token):
    with Device(node, context, token) as device:
        return device.use("plant").code or device.write(ROW + "\n")[0].code


def parts(node, severity):
    return {f"{each['subject']}: {each['part']}" for each in listed(node)[1] or [] if each["severity"] == severity}


def test_each_refused_sender_stops_alone_until_it_delivers_to_any_node(make_cluster):
    site = SecuredSite(make_cluster(shards=1, workers=1))
    first, second, third = site.cluster.nodes
    tls, other_ca = site.pki.context(), ssl.create_default_context()
    site.add("fleet", "writer")
    good, fleet = site.tokens["writer"], site.tokens["fleet"]
    samples = wire.pack(wire.write_message([(wire.labels("up"), [(1700000000000, wire.bits(1.0))])]))

    def remote_write(node, context, encoding="snappy"):
        return post(node, context, good, "/prometheus/plant/api/v1/write", samples, **{"Content-Encoding": encoding})

    def deliver(node, token):
        assert [publish(node, tls, token, "a"), publish(node, tls, token, "b"), publish(node, tls, good, "meter"),
                write_native(node, tls, token), post(node, tls, token), post(node, tls, good),
                remote_write(node, tls)] == [0, 0, 0, 0, 204, 204, 204]

    assert remote_write(first, tls, "zstd") == 415
    for _ in range(3):
        deliver(first, fleet)
    site.admin("token", "drop", "fleet")
    assert remote_write(first, None) == 503, "Prometheus keeps its batch"
    stopped = {'port mqtt: device "a" of client fleet', 'port mqtt: device "b" of client fleet',
               'port mqtt: device "meter" of client writer', "port native: client fleet at 127.0.0.1",
               "port http: client fleet at 127.0.0.1", "port remote write: client writer at 127.0.0.1"}
    with repeating({"shared token": lambda: publish(first, tls, fleet, "a"),
                    "at a node that never had it": lambda: publish(second, tls, fleet, "b"),
                    "wrong CA": lambda: publish(first, other_ca, good, "meter"),
                    "stray": lambda: publish(first, tls, "mrt_forgotten", "display\n"),
                    "native": lambda: write_native(first, tls, fleet),
                    "http": lambda: post(first, tls, fleet),
                    "healthy": lambda: post(first, tls, good),
                    "plain": lambda: remote_write(first, None)}):
        wait_until(lambda: parts(third, "critical") == stopped, lambda: listed(third), timeout=90)
        assert parts(third, "warning") == {f"port {port}: unknown senders at 127.0.0.1" for port in ("mqtt", "http")}
        one = next(each for each in listed(third)[1] if each["part"].startswith('device "a"'))
        site.admin("acknowledge", one["id"])
        wait_until(lambda: [each["id"] for each in listed(third)[1] if each["acknowledged"]] == [one["id"]],
                   lambda: listed(third))
    site.add("fleet", "writer")
    deliver(third, site.tokens["fleet"])
    wait_until(lambda: not parts(second, "critical"), lambda: listed(second))


def test_a_sender_is_known_after_its_node_restarts_and_at_a_node_that_it_never_used(make_cluster):
    site = SecuredSite(make_cluster(shards=1, workers=1))
    first, second, third = site.cluster.nodes
    tls, other_ca = site.pki.context(), ssl.create_default_context()
    site.add("fleet", "writer")
    good, fleet = site.tokens["writer"], site.tokens["fleet"]
    for _ in range(3):
        assert [write_native(third, tls, fleet), post(first, tls, good)] == [0, 204]
    senders = {"moved, with a wrong CA": lambda: post(second, other_ca, good)}
    with repeating(senders):
        wait_until(lambda: parts(first, "warning"), lambda: listed(first))  # By then, the token has been shared.
        third.stop()
        site.admin("token", "drop", "fleet")
        third.start()
        senders["revoked"] = lambda: write_native(third, tls, fleet)
        stopped = {"port http: client writer at 127.0.0.1", "port native: client fleet at 127.0.0.1"}
        wait_until(lambda: parts(first, "critical") == stopped, lambda: listed(first), timeout=90)


def test_clones_and_a_sender_of_bad_rows_are_listed(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1)
    node = cluster.nodes[0]
    port = node.native + 4
    with node.config.open("a") as file:
        file.write(f"udp: {{port: {port}, allow: [127.0.0.0/8], database: plant}}\nmqtt: {{port: {port}}}\n")
    cluster.start()
    node.write("/write?db=plant", ROW)
    with socket.socket(type=socket.SOCK_DGRAM) as device, contextlib.ExitStack() as clones:
        device.sendto(ROW.encode(), ("127.0.0.1", port))
        with repeating({"udp": lambda: device.sendto(b"junk", ("127.0.0.1", port)),
                        "http": lambda: node.post("/write?db=plant", b"pump v=true"),
                        "clone": lambda: clones.enter_context(mqtt.Client(port, client_id="twin"))}):
            wait_until(lambda: parts(node, "critical") == {f"port {each}: the sender at 127.0.0.1"
                                                           for each in ("udp", "http")}, lambda: listed(node))
            assert 'port mqtt: device "twin"' in parts(node, "warning")


def test_senders_that_achieve_too_little_are_listed_although_they_store_rows(make_cluster):
    site = SecuredSite(make_cluster(nodes=1, shards=1, workers=1))
    node, tls, grpc = site.node, site.pki.context(), site.pki.context()
    grpc.set_alpn_protocols(["h2"])
    site.add("slow", "writer", "--rows-per-second", "5")
    site.add("stuck", "writer")
    site.add("sloppy", "writer")
    assert post(node, tls, site.tokens["stuck"]) == 204
    stamps = itertools.count(1)

    def write(client, body):
        return post(node, tls, site.tokens[client], body=body)

    def speak_grpc():
        with grpc.wrap_socket(socket.create_connection(("127.0.0.1", node.http)), server_hostname="127.0.0.1") as link:
            assert link.selected_alpn_protocol() == "h2", "gRPC hangs up otherwise"
            link.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            link.recv(1000)

    with repeating({"limited": lambda: write("slow", "\n".join(f"{ROW} {next(stamps)}" for _ in range(50))),
                    "repeats": lambda: write("stuck", f"{ROW} 1\npump v=true 2"),
                    "goes on": lambda: write("sloppy", f"{ROW} {next(stamps)}\npump v=true 2"),
                    "gRPC": speak_grpc}):
        assert "otlp_http" in wait_problem(node, "flow_warning", "gRPC")["remedy"]
        wait_until(lambda: parts(node, "critical") == {"port http: client stuck at 127.0.0.1",
                                                       "port http: client slow at 127.0.0.1, which is behind"},
                   lambda: listed(node), timeout=60 + TIMEOUT, pause_max=2)


def test_a_native_client_with_a_wrong_ca_is_refused_but_one_that_leaves_is_not(make_cluster, tmp_path):
    site, attempts = SecuredSite(make_cluster(nodes=1, shards=1, workers=1)), []
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        site.pki.context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="127.0.0.1").do_handshake()
    hello = hello.read()
    for _ in range(100):
        with socket.create_connection(("127.0.0.1", site.node.native)) as leaver:
            leaver.sendall(hello)
            assert leaver.recv(65536)
    other_ca = Pki(tmp_path / "other").path("ca.crt")
    with repeating({"wrong CA": lambda: attempts.append(
            site.command("db", "list", "--node", site.cluster.natives(), "--tls-ca", other_ca))}):
        cause = wait_problem(site.node, "flow_warning", "port native: unknown senders")["cause"]
    assert "alert" in cause and int(re.search(r"refusals: (\d+)", cause)[1]) < 100, cause
    assert all(attempt.returncode != 0 for attempt in attempts)
