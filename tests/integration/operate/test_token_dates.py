"""The dates of tokens. The unit tests of node/site/tokens have the rules for records and for clocks."""
import contextlib
import json
import socket
import time

import pytest
from harness import frames, millrace, mqtt, wait_success, wait_until
from harness.clocks import DAY, YEAR, Clocks
from harness.problems import listed, wait_problem
from harness.waiting import COMMAND_PAUSE, TIMEOUT

REQUIRED = "access: {required: true}\n"


def admin(node, *arguments, **options):
    return wait_success(lambda: node.run(*arguments, **options))


def add(node, name, *options):
    return admin(node, "token", "add", name, "--role", "reader,writer", *options).strip()


def tokens(node, name):
    return json.loads(admin(node, "token", "list", name, "--json"))["tokens"]


def wait_token(node, name, condition):
    return wait_until(lambda: condition(token := tokens(node, name)[-1]) and token, lambda: tokens(node, name),
                      pause_max=COMMAND_PAUSE)


def login(node, token):
    """The status and the body of a request with this token."""
    return node.request(node.http, "/page/status", headers={"Authorization": f"Token {token}"})


def wait_login(node, token, status):
    def attempt():
        with contextlib.suppress(OSError):
            return login(node, token)[0] == status

    wait_until(attempt, lambda: login(node, token))


def connect(node, token):
    connection = socket.create_connection(("127.0.0.1", node.native), timeout=TIMEOUT)
    assert frames.exchange(connection, frames.hello())[0] == frames.HELLO_OK
    return connection, frames.exchange(connection, frames.frame(frames.AUTH, 1, token.encode()))


@pytest.mark.simulated
def test_a_rotation_is_visible_from_any_node_and_after_a_restart(make_cluster):
    cluster = make_cluster(shards=1, settings=REQUIRED)
    for node in cluster.nodes:
        node.start()
    first = cluster.nodes[0]
    began = int(time.time())
    old, new = add(first, "meter"), add(first, "meter", "--expires", "90d")
    older, newer = tokens(first, "meter")
    assert began <= older["created_unix_s"] <= newer["created_unix_s"] <= time.time() + 1
    assert (older["token"], older["expires_unix_s"], older["last_use_unix_s"]) == ("older", None, None)
    assert (newer["token"], newer["expires_unix_s"]) == ("newer", newer["created_unix_s"] + 90 * DAY)

    for node in cluster.nodes:
        name = f"at-{node.number}"
        wait_login(node, add(first, name), 200)
        assert wait_token(first, name, lambda token: token["last_use_unix_s"])["last_use_unix_s"] >= began
    wait_login(cluster.nodes[2], new, 200)
    wait_token(first, "meter", lambda token: token["last_use_unix_s"])
    before = tokens(first, "*")
    assert [token["client"] for token in before if not token["last_use_unix_s"]] == ["meter"]

    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    assert tokens(cluster.nodes[1], "*") == before
    assert admin(first, "token", "list", "meter").splitlines()[1].split()[3:] == ["never", "never", "valid"]
    wait_login(first, old, 200)
    refused = cluster.run("token", "list", "--token", old)
    assert refused.returncode == 1 and "admin role" in refused.stderr


@pytest.mark.simulated
def test_an_expired_token_is_refused_on_every_port_whatever_the_clock_says(make_cluster):
    cluster = make_cluster(nodes=1, shards=1)
    node, clocks = cluster.nodes[0], Clocks(cluster)
    node.configure([node], settings=REQUIRED + f"mqtt: {{port: {node.native + 4}}}\n")
    clocks.start(node)
    weekly, lasting = add(node, "weekly", "--expires", "7d"), add(node, "lasting", "--expires", "300d")
    devices = admin(node, "role", "enroll", "-", "reader", "--expires", "7d", data="d1\nd2\n").split()[1:]
    wait_login(node, lasting, 200)
    native, response = connect(node, weekly)
    with native, mqtt.Client(node.native + 4, password=weekly) as device:
        assert (response[0], device.reason) == (frames.AUTH + 1, 0)
        warning = wait_problem(node, "token", "client weekly is in use, and expires within 7 days")
        assert (warning["severity"], warning["count"]) == ("warning", 1)
        assert "weekly" not in login(node, lasting)[1], "a reader learns the names of clients"

        clocks.set(node, 8 * DAY)
        assert b"expired" in device.read_to_end()[-1].body
        assert native.recv(1) == b""
    connection, (kind, error) = connect(node, weekly)
    connection.close()
    assert kind == frames.ERROR and b"this token of client weekly expired at 20" in error
    with mqtt.Client(node.native + 4, password=weekly) as device:
        assert device.reason == 0x86 and b"expired" in device.connack.body
    for token in weekly, devices[1].split(",")[1]:
        status, body = login(node, token)
        assert status == 401 and "expired" in body

    brief = add(node, "brief", "--expires", "1s")
    wait_until(lambda: all(each["kind"] != "token" for each in listed(node)[1]), lambda: listed(node))
    wait_token(node, "brief", lambda token: token["expired"])
    wait_login(node, probe := add(node, "probe"), 200)
    wait_token(node, "probe", lambda token: token["last_use_unix_s"])  # So a pass has seen the expiry.
    for ahead_s in -time.time(), 12 * YEAR, 0:
        node.kill()
        clocks.set(node, ahead_s)
        clocks.start(node)
        if ahead_s >= 0:
            wait_problem(node, "clock", "ahead of the time by which" if ahead_s else "behind the time by which")
        for token, status in (probe, 200), (lasting, 200), (weekly, 401), (brief, 401):
            wait_login(node, token, status)

    # The operator says that the eight days have never passed. Only what has run out stays expired.
    admin(node, "cluster", "confirm-clock")
    wait_login(node, weekly, 200)
    assert login(node, brief)[0] == 401
    wait_token(node, "probe", lambda token: token["created_unix_s"] < time.time() + 60)


def test_a_lifetime_needs_a_unit():
    for command in ["token", "add", "meter"], ["role", "enroll", "-", "reader"]:
        done = millrace(*command, "--expires", "90")
        assert done.returncode == 2 and "with its unit" in done.stderr
