"""Invitations: `millrace cluster invite`, and what a site does with their tokens."""
import base64
import hashlib
import json
import re
import secrets
import shutil
import socket
import ssl
import struct
import threading
import time

import pytest

from harness import BIN, TIMEOUT, millrace, must, run, wait_until
from harness.clocks import DAY, Clocks
from harness.frames import ERROR, crc32c, exchange, frame, hello, read_frame
from harness.link import Link
from harness.managed import ManagedSite, node_status
from harness.programs import wait_success
from harness.tls import Pki, configure, settings, uri

pytestmark = pytest.mark.default_election_timeout

INVITE, JOIN, JOIN_OK = 174, 176, 177
NODE, CLIENT = 1, 4
FROM_INIT = 2
HOUR = 3600


def own_token():
    return "mrt_" + secrets.token_hex(13)


def string(text):
    return bytes([len(text)]) + text.encode()


def body_of(token):
    """Version, kind, secret, site ID, pin, name, and from offset 74 the addresses."""
    return base64.urlsafe_b64decode(token[4:] + "==")[2:-4]


def token_of(body):
    whole = struct.pack("<H", len(body) + 6) + body + struct.pack("<I", crc32c(body))
    return "mrj_" + base64.urlsafe_b64encode(whole).decode().rstrip("=")


def at_port(token, port):
    return token_of(body_of(token)[:74] + b"\1" + string("127.0.0.1") + struct.pack("<H", port))


def send_join(node, secret, kind=CLIENT, level=13, source="127.0.0.1", tls=True):
    """The text of the error, or None."""
    payload = secret + struct.pack("<BI", kind, level) + string(own_token())
    if kind == NODE:
        payload += string("127.0.0.9") + struct.pack("<HHH", 1, 2, 3) + string("") + secrets.token_bytes(32)
    with socket.create_connection(("127.0.0.1", node.native), TIMEOUT, (source, 0)) as plain:
        with unverified().wrap_socket(plain) if tls else plain as connection:
            exchange(connection, hello())
            kind, response = exchange(connection, frame(JOIN, 1, payload))
    assert kind in (ERROR, JOIN_OK)
    return response.decode(errors="replace") if kind == ERROR else None


def unverified():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def invite(node, *options):
    return must(node.run("cluster", "invite", *options)).strip()


def listed(node, token):
    identifier = hashlib.sha256(body_of(token)[2:18]).hexdigest()[:8]
    return next(item for item in json.loads(invite(node, "--list", "--json"))["invitations"]
                if item["id"] == identifier)


def clients(node):
    return {client["name"]: client for client in json.loads(must(node.run("role", "list", "--json")))["clients"]}


def driver(*arguments, node=None):
    return run(BIN / "join_driver", *arguments, environment=node and {"MILLRACE_NODE": str(node.dir / "admin.sock")})


def refused(result, words):
    assert result.returncode != 0 and words in result.stderr, result


def as_client(config, *arguments, **options):
    return millrace(*arguments, environment={"MILLRACE_CONFIG": str(config)}, **options)


def secure(cluster):
    """Give the nodes an ordinary CA, and require authentication."""
    cluster.pki = Pki(cluster.dir / "pki")
    cluster.pki.leaf("monitor", uri("client/monitor"))
    for node in cluster.nodes:
        cluster.pki.node(node.number)
        configure(node, "access: {required: true}\n" + settings(cluster.pki, node, "accept"))
    return cluster


def wait_serving(node):
    wait_until(lambda: node.run("cluster", "invite", "--list").returncode == 0, node.tail)


@pytest.fixture(name="center", scope="module")
def fixture_center(make_shared_cluster):
    cluster = secure(make_shared_cluster(nodes=3, shards=1))
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    wait_serving(cluster.nodes[0])
    return cluster


# ---- Clients, gateways and uplinks ----

def test_a_laptop_joins_through_any_node_and_can_repeat_that(center, tmp_path):
    for node in center.nodes[:2]:  # At least one of them does not lead.
        name, config = f"laptop-{node.number}", tmp_path / str(node.number) / "client.conf"
        token = invite(center.nodes[0], "--client", name, "--role", "reader,writer", "--db", "plant",
                       "--host", f"127.0.0.1:{node.native + 9},127.0.0.1:{node.native}")
        assert name in must(as_client(config, "join", "-", data=f"  {token[:50]}\r\n{token[50:]}\n"))
        saved = config.read_text()
        assert config.stat().st_mode & 0o077 == 0
        must(as_client(config, "write", "-", "--db", "plant", data="pump v=1i\n"))
        refused(as_client(config, "write", "-", "--db", "shop", data="pump v=1i\n"), "no permission")
        refused(as_client(config, "cluster", "invite", "--client", "x", "--role", "reader"), "admin")

        must(as_client(config, "join", token))
        assert config.read_text() == saved and clients(node)[name]["tokens"] == 1
        refused(as_client(tmp_path / "other.conf", "join", token), "is used up")
        assert not list(tmp_path.glob("other.conf*"))
        assert listed(node, token)["joined"] == [{"client": name}]
        refused(node.run("cluster", "invite", "--cancel", listed(node, token)["id"]), "role drop")

        must(node.run("role", "drop", name))
        refused(as_client(config, "join", token), "revoked")
        stored = b"".join(path.read_bytes() for path in [node.log, *node.dir.glob("meta.mrc*")] if path.exists())
        for secret in (token.encode(), body_of(token)[2:18], re.search(r"mrt_\w+", saved)[0].encode()):
            assert secret not in stored


@pytest.mark.parametrize("options", [[], ["--replace"]], ids=["new", "replace"])
def test_a_spare_invitation_does_not_bring_back_a_dropped_client(center, tmp_path, options):
    node, name = center.nodes[0], f"spare{len(options)}"
    used, spare = (invite(node, "--client", name, "--role", "admin", *options) for _ in range(2))
    must(as_client(tmp_path / "first.conf", "join", used))
    assert listed(node, spare)["state"] == "canceled"
    must(node.run("role", "drop", name))
    refused(as_client(tmp_path / "second.conf", "join", spare), "canceled")
    assert name not in clients(node)


def test_a_wrong_token_is_named_and_changes_nothing(center, tmp_path):
    node = center.nodes[0]
    token = invite(node, "--client", "careful", "--role", "reader")
    canceled = json.loads(invite(node, "--client", "canceled", "--role", "reader", "--json"))
    invite(node, "--cancel", canceled["id"])
    expired = invite(node, "--client", "expired", "--role", "reader", "--expires", "1s")
    wait_until(lambda: listed(node, expired)["state"] == "expired", "it does not expire")

    def changed(offset):
        body = bytearray(body_of(token))
        body[offset] ^= 2
        return token_of(bytes(body))

    for text, words in [
            (token[:-9], "cut off"), (token[:30] + token[30:60].swapcase() + token[60:], "mistyped"),
            (changed(0), "newer release"), (own_token(), "token of a client"), (expired, "has expired"),
            (canceled["token"], "was canceled"), (changed(2), "does not know"), (changed(18), "another site"),
            (changed(26), "CA was rotated"), (changed(58), "not a node of the site"),
            (at_port(token, node.native + 9), "can be reached")]:
        result = as_client(tmp_path / "client.conf", "join", text)
        refused(result, words)
        assert text not in result.stderr and not list(tmp_path.iterdir())
    assert "of the kind client, not node" in send_join(node, body_of(token)[2:18], NODE)
    assert "TLS" in send_join(node, body_of(token)[2:18], tls=False)
    (tmp_path / "client.conf").write_text("node = elsewhere\n")
    refused(as_client(tmp_path / "client.conf", "join", token), "--config")
    refused(as_client(tmp_path / "unused.conf", "join", token, "--config", tmp_path / "client.conf/below"),
            "client.conf/below: Not a directory")
    assert listed(node, token)["state"] == "open" and not {"careful", "canceled", "expired"} & set(clients(node))
    assert re.search(rf"{canceled['id']} +client +canceled +0/1 .* canceled", invite(node, "--list"))


@pytest.mark.parametrize("identity, issuer, words", [
    (uri("node/1", site="other"), "ca", "not a node of the site"),
    (uri("client/thief"), "ca", "not a node of the site"),
    (uri("node/1"), "monitor", "does not vouch"),
    (uri("node/1"), "foreign", "does not vouch")])
def test_nothing_is_sent_to_a_server_that_only_shows_the_ca(center, tmp_path, identity, issuer, words):
    pki, received = center.pki, []
    pki.ca("foreign")
    pki.leaf("fake", identity, ca=issuer)
    chain = tmp_path / "chain.crt"
    chain.write_text("".join(pki.path(f"{name}.crt").read_text() for name in ("fake", issuer, "ca")))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(chain, pki.path("fake.key"))

    def serve(listener):
        try:
            with context.wrap_socket(listener.accept()[0], server_side=True) as connection:
                received.append(connection.recv(4096))
        except OSError:
            received.append(b"")

    token = invite(center.nodes[0], "--client", "victim", "--role", "admin")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIMEOUT)
        server = threading.Thread(target=serve, args=(listener,))
        server.start()
        refused(as_client(tmp_path / "client.conf", "join", at_port(token, listener.getsockname()[1])), words)
        server.join()
    assert received == [b""]


def test_a_name_is_taken_over_only_with_replace_and_only_when_the_token_is_used(center):
    node = center.nodes[0]
    token = invite(node, "--client", "ship-7", "--role", "admin")
    must(node.run("role", "set", "ship-7", "reader", "--connections", "9"))
    old = must(node.run("token", "add", "ship-7")).strip()
    refused(driver(token, own_token()), "canceled")
    refused(node.run("cluster", "invite", "--client", "ship-7", "--role", "admin"), "--replace")
    assert listed(node, token)["state"] == "canceled"

    def read_as(secret):
        return millrace("db", "list", "--node", center.natives(), "--token", secret)

    refused(driver("--uplink", "ship-7", "fleet", node=node), "is no uplink")
    must(read_as(old))
    must(node.run("role", "set", "ship-7", "writer", "--tag", "site=ship-7", "--connections", "9"))
    token, new = must(driver("--uplink", "ship-7", "fleet", node=node)).strip(), own_token()
    refused(read_as(old), "bound to a tag")
    assert json.loads(must(driver(token, new)))["database"] == "fleet"
    wait_until(lambda: "does not recognize" in read_as(old).stderr, "the old token is still valid")
    refused(read_as(new), "bound to a tag")
    ship = clients(node)["ship-7"]
    assert (ship["roles"], ship["databases"], ship["tag"], ship["tokens"], ship["limits"]["connections"]) == (
        ["writer"], ["fleet"], "site=ship-7", 1, 9)


def test_an_invitation_ends_with_the_rights_of_its_inviter(center, tmp_path):
    node, config = center.nodes[0], tmp_path / "client.conf"
    must(as_client(config, "join", invite(node, "--client", "boss", "--role", "admin")))
    token = must(as_client(config, "cluster", "invite", "--client", "heir", "--role", "admin")).strip()
    assert listed(node, token)["inviter"] == "boss"
    must(node.run("role", "set", "boss", "reader"))
    refused(driver(token, own_token()), "was canceled")


def test_gateways_are_admitted_exactly_as_often_as_was_asked(center):
    node = center.nodes[0]
    token = invite(node, "--gateway", "--uses", "2")
    names = [json.loads(must(driver(token, own_token())))["client"] for _ in range(2)]
    refused(driver(token, own_token()), "is used up")
    for _ in range(2):
        must(driver("--own-gateway", own_token(), 2, node=node))
    known = clients(node)
    assert len(set(names)) == 2
    assert all((known[name]["roles"], known[name]["tokens"]) == (["reader", "writer"], 1)
               for name in [*names, "gateway-2"])
    must(node.run("role", "drop", "gateway-2"))
    must(node.run("role", "set", "gateway-2", "reader"))
    refused(driver("--own-gateway", own_token(), 2, node=node), "is no gateway")


def test_a_flood_delays_only_its_own_address(center):
    node = center.nodes[1]
    token = invite(node, "--client", "patient", "--role", "reader")
    wait_until(lambda: "too many requests" in send_join(node, bytes(16), source="127.0.0.77"), "there is no limit",
               pause_max=0.01)
    must(driver(at_port(token, node.native), own_token()))
    must(node.run("role", "set", "monitor", "reader"))
    node.context = center.pki.context("monitor")
    assert node.metric("millrace_join_limited_total") >= 1 and node.metric("millrace_join_refused_total") >= 1


def test_a_node_that_was_busy_and_then_has_another_ca_ends_the_retries(tmp_path):
    with ManagedSite(tmp_path / "before") as before, ManagedSite(tmp_path / "after") as after:
        first, second = before.found(), before.join()
        before.admin("cluster", "wait")
        token = invite(first, "--client", "late", "--role", "reader")
        second.kill()
        with Link([first.native, after.found().native]) as address:  # It leads to each in turn.
            result = millrace("join", at_port(token, address.port), "--config", tmp_path / "client.conf")
            assert result.returncode == 1 and "a different CA" in result.stderr and address.connections == 2, result


def test_options_that_would_invite_the_wrong_thing_are_refused(center):
    for options, words in [
            ("", "cluster add ID HOST"), ("--role reader", "needs --client"), ("--client a", "needs --role"),
            ("--client a --role admin --db b", "cannot be restricted"), ("--replace", "ID of a node"),
            ("--client a --role reader --uses 2", "several uses"), ("--list --uses 2", "cannot be combined"),
            ("--host a,b,c,d", "up to 3"), ("--cancel 00000000", "no invitation")]:
        refused(center.nodes[0].run("cluster", "invite", *options.split()), words)


def test_invitations_need_tls_and_a_known_admin(make_cluster):
    cluster = make_cluster(nodes=1, shards=1)
    node = cluster.start().nodes[0]
    refused(node.run("cluster", "invite", "--client", "me", "--role", "admin"), "need TLS")
    refused(cluster.run("cluster", "invite", "--list"), "admin socket")
    refused(driver("--uplink", "ship-7", "fleet", node=node), "access.required")


@pytest.mark.extra
def test_no_clock_revives_or_extends_an_invitation(make_cluster):
    cluster = secure(make_cluster(nodes=1, shards=1))
    node, clocks = cluster.nodes[0], Clocks(cluster)
    clocks.set(node, 0, synchronized=True)
    clocks.start(node)
    cluster.wait_ready()
    short, long = (invite(node, "--client", "me", "--role", "admin", "--expires", period) for period in ("1h", "9d"))
    clocks.set(node, 2 * DAY, synchronized=True)
    wait_until(lambda: listed(node, short)["state"] == "expired", node.tail)
    assert listed(node, long)["state"] == "open"
    clocks.set(node, HOUR // 2, synchronized=True)
    wait_until(lambda: listed(node, long)["state"] == "expired", node.tail)
    for token in (short, long):
        refused(driver(token, own_token()), "has expired")


@pytest.mark.extra
def test_a_full_list_forgets_its_oldest_tombstone_and_no_open_invitation(make_cluster):
    cluster = secure(make_cluster(nodes=1, shards=1))
    node = cluster.nodes[0]
    node.start()
    cluster.wait_ready()

    def states():
        return [item["state"] for item in json.loads(invite(node, "--list", "--json"))["invitations"]]

    def create(count, flags=0):
        """A response takes 200 ms, so the requests overlap. Some find the leader busy."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(TIMEOUT)
            connection.connect(str(node.dir / "admin.sock"))
            exchange(connection, hello())
            for number in range(count):
                record = (bytes([1, CLIENT]) + secrets.token_bytes(32) + struct.pack("<qBQ", HOUR * 10**9, 1, 0)
                          + string("me") + bytes([1, 0, flags]) + bytes(11))
                connection.sendall(frame(INVITE, number + 1, b"\1" + record))
                time.sleep(0.003)
            return [read_frame(connection) for _ in range(count)]

    wait_until(lambda: create(1, FROM_INIT) and len(states()) == 2, node.tail)
    assert states() == ["canceled", "open"]
    wait_until(lambda: create(257 - states().count("open")) and states() == ["open"] * 256, node.tail)
    refused(node.run("cluster", "invite", "--gateway"), "256 invitations are open")


@pytest.mark.extra
@pytest.mark.parametrize("presented, trusted", [(["sub"], ["ca"]), ([], ["sub"]), (["sub", "ca"], ["ca", "sub"])])
def test_a_client_joins_a_center_whose_ca_has_an_intermediate(make_cluster, tmp_path, presented, trusted):
    cluster = make_cluster(nodes=1, shards=1, workers=1)
    node, pki, config = cluster.nodes[0], Pki(cluster.dir / "pki"), tmp_path / "client.conf"
    pki.leaf("sub", "", "basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign", "extendedKeyUsage=",
             "subjectAltName=")
    pki.node(1, ca="sub")
    for file, names in ("node1", ["node1", *presented]), ("ca", trusted):
        pki.path(f"{file}.crt").write_text("".join(pki.path(f"{name}.crt").read_text() for name in names))
    configure(node, "access: {required: true}\n" + settings(pki, node, "accept"))
    node.start()
    cluster.wait_ready()
    must(as_client(config, "join", invite(node, "--client", "me", "--role", "reader")))
    must(as_client(config, "db", "list"))


@pytest.mark.extra
def test_a_join_is_admitted_once_although_the_meta_leader_is_killed(make_cluster):
    cluster = secure(make_cluster(nodes=3, shards=1))
    for node in cluster.nodes:
        node.start()
    for delay_s in (0.02, 0.05, 0.1, 0.2):
        cluster.wait_ready()
        token, own = wait_success(lambda: cluster.nodes[0].run("cluster", "invite", "--gateway")).strip(), own_token()
        leader = cluster.node(wait_until(lambda: node_status(cluster.nodes[0])["meta_leader"], "there is no leader"))
        killer = threading.Timer(delay_s, leader.kill)
        killer.start()
        name = json.loads(must(driver(token, own)))["client"]
        killer.join()
        leader.start()
        wait_serving(leader)
        assert listed(leader, token)["joined"] == [{"client": name}]


# ---- Nodes ----

def join_node(node, token, own, port=None):
    node.dir.mkdir(exist_ok=True)
    return driver(token, own, node.dir, port or node.native)


def test_a_node_joins_a_managed_site_once_and_with_a_key_of_its_own(make_cluster, tmp_path):
    second, third = make_cluster(nodes=3, shards=1, workers=1).nodes[1:]
    with ManagedSite(tmp_path / "site", shards=1) as site:
        first = site.found()
        refused(first.run("cluster", "invite", "--arbiter"), "first add the second")
        refused(first.run("cluster", "invite", "--replace", "1"), "cannot be replaced")

        token, own = invite(first), own_token()
        assert "too old" in send_join(first, body_of(token)[2:18], NODE, level=7)
        refused(join_node(second, token, own, port=first.native), "--replace 1")
        shutil.copytree(first.dir / "keys", third.dir / "keys")
        refused(join_node(third, token, own), "already has the key")
        shutil.rmtree(third.dir)
        assert json.loads(must(join_node(second, token, own))) == {
            "repeat": 0, "cluster": "test", "host": "127.0.0.1", "client": "", "database": "", "node": 2, "shards": 1}
        assert listed(first, token)["joined"] == [{"node": 2, "pending": True}]
        refused(join_node(second, token, own_token()), "is used up")
        refused(join_node(third, token, own), "another key")
        assert json.loads(must(join_node(second, token, own)))["repeat"] == 1
        site.move_configuration(second)
        site.write_member_file(second)
        second.start()
        wait_until(lambda: not listed(first, token)["joined"][0]["pending"], "node 2 may still repeat its request")
        refused(join_node(second, token, own), "has connected")


@pytest.mark.extra
def test_an_arbiter_and_a_replacement_join_a_managed_site(tmp_path):
    with ManagedSite(tmp_path, shards=1) as site:
        first = site.found()
        must(first.run("write", "-", data="pump v=7i 1700000000000000000\n"))
        second = site.join()
        site.join(arbiter=True)
        site.admin("cluster", "wait")
        refused(first.run("cluster", "invite", "--replace", "2"), "cannot be replaced")
        second.kill()
        second, config = site.join(replace=second), tmp_path / "client.conf"
        must(as_client(config, "join", invite(second, "--client", "me", "--role", "reader")))
        assert "7" in must(as_client(config, "query", "--table", "pump", "--format", "csv")).split(",")[-1]
