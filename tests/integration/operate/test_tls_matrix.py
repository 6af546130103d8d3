"""43 ways to misuse TLS, one case each: `pytest -v` lists them. A node refuses all but the split handshake,
and no byte of a refused peer reaches a parser.
"""
import ctypes
import re
import signal
import socket
import ssl
import subprocess

import pytest

from harness import CLOSE_TIMEOUT, TIMEOUT, must, wait_until
from harness.frames import hello
from harness.tls import DOMAIN, Pki, ask, configure, connect, settings, uri

NODE2 = uri("node/2")
PING = b"GET /ping HTTP/1.0\r\n\r\n"
METRICS = b"GET /metrics HTTP/1.0\r\n\r\n"
AS_CA = ("subjectAltName=", "basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign", "extendedKeyUsage=")


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    pki = Pki(tmp_path_factory.mktemp("pki"))
    pki.node(1)
    pki.node(2)
    pki.leaf("client", uri("client/reader"))
    pki.path("deny").write_text("")
    return pki


@pytest.fixture(scope="module")
def node(pki, make_shared_cluster):
    """Alone, so that only these tests move its counters."""
    cluster = make_shared_cluster(nodes=1, shards=1, settings="access: {required: true}\n")
    node = cluster.nodes[0]
    configure(node, settings(pki, node, "demand", deny=True))
    node.context = pki.context("client")
    cluster.start()
    must(node.run("role", "set", "reader", "reader"))
    assert ask(node.peer, pki.context("node2")) and ask(node.peer, chain(pki, "good")), "good ones get in"
    assert counter(node, "link_received_bytes") > 0
    return node


def counter(node, name):
    return int(re.search(rf"^millrace_{name}_total (\d+)", node.get("/metrics")[1], re.M)[1])


def expect_refusal(node, context, port=None, request=None):
    parsed, refused = counter(node, "link_received_bytes"), counter(node, "tls_refused")
    assert ask(port or node.peer, context, request) == b""
    wait_until(lambda: counter(node, "tls_refused") > refused, "the node has not counted it")
    assert counter(node, "link_received_bytes") == parsed


def lenient(pki, name=None):
    """This side allows everything, so that the node has to refuse it."""
    context = pki.context()
    context.set_ciphers("ALL:@SECLEVEL=0")
    if name:
        context.load_cert_chain(pki.path(f"{name}.crt"), pki.path(f"{name}.key"))
    return context


def openssl(pki, *arguments, data=""):
    return subprocess.run(["openssl", *arguments], input=data, cwd=pki.dir, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", timeout=TIMEOUT, check=False).stdout


# ---- Certificates --------------------------------------------------------------------------------


def leaf(pki, *lines, identity=NODE2, **options):
    pki.leaf("wrong", identity, *lines, **options)
    return lenient(pki, "wrong")


def chain(pki, *names, first=()):
    """A good certificate with these CAs between it and the site's. `first`: extensions of the topmost."""
    for issuer, name in zip(["ca", *names], names):
        pki.leaf(name, "", *AS_CA, *(first if issuer == "ca" else ()), ca=issuer)
    leaf(pki, ca=names[-1])
    together = [pki.path(f"{name}.crt").read_text() for name in ["wrong", *reversed(names)]]
    pki.path("wrong.crt").write_text("".join(together))
    return lenient(pki, "wrong")


def signed_again(pki, lines, *arguments):
    leaf(pki, *lines)
    pki.path("wrong.crt").unlink()
    openssl(pki, "x509", "-req", "-in", "wrong.csr", "-extfile", "wrong.ext", "-out", "wrong.crt", *arguments)
    return lenient(pki, "wrong")


def of_another_ca(pki):
    pki.ca("other")
    return leaf(pki, ca="other")


def not_yet_valid(pki):
    pki.not_yet("wrong", NODE2)
    return lenient(pki, "wrong")


CERTIFICATES = {
    "no certificate": lenient,
    "self-signed": lambda pki: signed_again(pki, [], "-key", "wrong.key"),
    "wrong CA": of_another_ca,
    "expired": lambda pki: leaf(pki, DAYS="-1"),
    "not yet valid": not_yet_valid,
    "CA certificate as leaf": lambda pki: lenient(pki, "ca"),
    "cA true": lambda pki: leaf(pki, "basicConstraints=critical,CA:TRUE"),
    "keyCertSign set": lambda pki: leaf(pki, "keyUsage=critical,digitalSignature,keyCertSign"),
    "EKU only server": lambda pki: leaf(pki, "extendedKeyUsage=serverAuth"),
    "EKU only client": lambda pki: leaf(pki, "extendedKeyUsage=clientAuth"),
    "EKU none": lambda pki: leaf(pki, "extendedKeyUsage="),
    "no SAN": lambda pki: leaf(pki, "subjectAltName="),
    "two URI SANs": lambda pki: leaf(pki, identity=f"{NODE2},URI:{uri('node/3')}"),
    "other trust domain": lambda pki: leaf(pki, identity=uri("node/2", domain="elsewhere.example")),
    "other site": lambda pki: leaf(pki, identity=uri("node/2", site="test2")),
    "path missing": lambda pki: leaf(pki, identity=f"spiffe://{DOMAIN}"),
    "name in CN only": lambda pki: signed_again(pki, ["subjectAltName=DNS:localhost"], "-CA", "ca.crt", "-CAkey",
                                                "ca.key", "-subj", "/CN=" + NODE2.replace("/", r"\/")),
    "wildcard": lambda pki: leaf(pki, identity=uri("node/*")),
    "embedded NUL": lambda pki: leaf(
        pki, f"subjectAltName=DER:30{len(NODE2) + 5:02x}86{len(NODE2) + 3:02x}" + (NODE2 + "\0.b").encode().hex()),
    "64 KB SAN list": lambda pki: leaf(
        pki, identity=NODE2 + "".join(f",DNS:name-{i:04}.a.long.domain.example" for i in range(2000))),
    "chain of 10": lambda pki: chain(pki, *(f"link{i}" for i in range(10))),
    "pathLen violated": lambda pki: chain(pki, "upper", "lower", first=["basicConstraints=critical,CA:TRUE,pathlen:0"]),
    "name constraint violated": lambda pki: chain(pki, "narrow", first=["nameConstraints=permitted;URI:b.example"]),
    "RSA-1024": lambda pki: leaf(pki, KEY="rsa:1024"),
    "SHA-1": lambda pki: leaf(pki, DIGEST="sha1"),
    "weak curve": lambda pki: leaf(pki, KEY="ec -pkeyopt ec_paramgen_curve:prime192v1"),
    "client certificate on peer port": lambda pki: lenient(pki, "client"),
}


@pytest.mark.parametrize("case", CERTIFICATES)
def test_a_certificate_is_refused(node, pki, case):
    expect_refusal(node, CERTIFICATES[case](pki))


def test_a_peer_certificate_on_the_admin_port_is_refused(node, pki):
    assert ask(node.admin, pki.context("node2"), METRICS).startswith(b"HTTP/1.1 401")


def revoke(node, pki, context):
    """Deny the certificate that was made last, by its serial number."""
    assert ask(node.http, context, PING)
    pki.path("deny").write_text(openssl(pki, "x509", "-in", "wrong.crt", "-noout", "-serial").split("=")[1])
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: not ask(node.http, context, PING), "it is still let in")


def test_a_revoked_certificate_is_refused(node, pki):
    context = leaf(pki)
    revoke(node, pki, context)
    expect_refusal(node, context)


def test_a_key_that_does_not_match_is_refused(make_cluster, pki):
    other = make_cluster(nodes=1).nodes[0]
    for key, why in (("", "key values mismatch"), ("ed25519", "key type mismatch")):
        leaf(pki, KEY=key)
        configure(other, settings(pki, other, "demand").replace("node1.key", "wrong.key"))
        other.start()
        assert other.wait_exit() > 0 and why in other.tail()


# ---- Versions, and what is not TLS ---------------------------------------------------------------


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("version", ["TLSv1", "TLSv1_1", "TLSv1_2"], ids=["TLS 1.0", "TLS 1.1", "TLS 1.2 with CBC"])
def test_an_old_version_is_refused(node, pki, version):
    context = lenient(pki, "node2")
    context.minimum_version = context.maximum_version = ssl.TLSVersion[version]
    for port in (node.native, node.peer):
        expect_refusal(node, context, port)
    context.set_ciphers("ECDHE-ECDSA-AES128-SHA256:ECDHE-ECDSA-AES128-SHA:@SECLEVEL=0")
    expect_refusal(node, context, node.http, PING)


@pytest.mark.parametrize("plaintext", [hello(), PING], ids=["plaintext bytes", "HTTP request"])
def test_no_tls_is_refused(node, plaintext):
    parsed = counter(node, "link_received_bytes")
    for port in (node.native, node.peer, node.http, node.admin):
        with socket.create_connection(("127.0.0.1", port), CLOSE_TIMEOUT) as plain:
            plain.sendall(plaintext)
            response = plain.recv(4096)
        assert not response or b"this port requires TLS" in response
    assert counter(node, "link_received_bytes") == parsed


def test_an_exporter_without_tls_counts_as_a_failure(node):
    before = counter(node, "otlp_failed_requests")
    for line in b"POST /prometheus/d/v1/metrics", b"POST /v1/metrics/try", b"POST /write", b"GET /v1/metrics":
        with socket.create_connection(("127.0.0.1", node.http), CLOSE_TIMEOUT) as plain:
            plain.sendall(line + b" HTTP/1.1\r\nReferer: /v1/metrics\r\n\r\n")
            assert b"this port requires TLS" in plain.recv(4096)
        assert counter(node, "otlp_failed_requests") == before + 1
    assert "otlp: refused a request without TLS" in node.log.read_text()


def test_tls_bytes_to_the_admin_socket_are_refused(node):
    with socket.socket(socket.AF_UNIX) as admin:
        admin.settimeout(CLOSE_TIMEOUT)
        admin.connect(str(node.dir / "admin.sock"))
        with pytest.raises((ssl.SSLError, ConnectionError)):
            node.context.wrap_socket(admin)


# ---- Sessions ------------------------------------------------------------------------------------


def test_renegotiation_is_refused(node, pki):
    said = openssl(pki, "s_client", "-tls1_2", "-connect", f"127.0.0.1:{node.http}", data="R\n")
    assert "RENEGOTIATING" in said and "no renegotiation" in said


def test_early_data_is_refused(node, pki):
    """The node issues no session ticket that would allow it, so a server with the node's key does."""
    address = f"127.0.0.1:{node.admin + 1}"

    def has_ticket():
        openssl(pki, "s_client", "-connect", address, "-ign_eof", "-sess_out", "ticket", data=PING.decode())
        return pki.path("ticket").exists()

    with subprocess.Popen(["openssl", "s_server", "-accept", address, "-cert", "node1.crt", "-key", "node1.key",
                           "-www", "-max_early_data", "1024"], cwd=pki.dir) as server:
        try:
            wait_until(has_ticket, "no ticket")
        finally:
            server.kill()
    pki.path("early").write_bytes(PING)
    said = openssl(pki, "s_client", "-connect", f"127.0.0.1:{node.http}", "-ign_eof", "-sess_in", "ticket",
                   "-early_data", "early", data=METRICS.decode())
    assert "Early data was rejected" in said and "HTTP/1.1 401" in said and "HTTP/1.1 204" not in said


def visit(port, context, session=None):
    """The session of a request, which neither resumes one nor gets a ticket."""
    with connect(port, context, session=session) as secure:
        secure.sendall(PING)
        assert secure.recv(100).startswith(b"HTTP/1.1 204")
        assert not secure.session_reused and not (secure.session and secure.session.has_ticket)
        return secure.session


def test_resumption_after_revocation_is_refused(node, pki):
    context = leaf(pki)
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # It can resume by an id too.
    session = visit(node.http, context)
    revoke(node, pki, context)
    with pytest.raises((ssl.SSLError, ConnectionError)):
        visit(node.http, context, session)


def test_a_session_of_another_listener_is_refused(node, pki):
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        context = pki.context("client")
        context.maximum_version = version
        visit(node.admin, context, visit(node.http, context))


def test_a_handshake_in_records_of_one_byte_works(node):
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    session = node.context.wrap_bio(incoming, outgoing)

    def finish(step):
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                plain.sendall(outgoing.read())
                assert incoming.write(plain.recv(65536)), "closed"

    with socket.create_connection(("127.0.0.1", node.native), timeout=TIMEOUT) as plain:
        with pytest.raises(ssl.SSLWantReadError):
            session.do_handshake()
        record = outgoing.read()
        plain.sendall(b"".join(record[:3] + bytes([0, 1, byte]) for byte in record[5:]))
        finish(session.do_handshake)
        session.write(hello())
        assert b"millraced" in finish(session.read)


def responses_after_key_updates(node, count):
    """This calls OpenSSL directly, because Python's ssl module cannot send key updates."""
    lib = ctypes.CDLL("libssl.so.3")

    def make(function, *arguments):
        function.restype = ctypes.c_void_p
        return ctypes.c_void_p(function(*arguments))

    context = make(lib.SSL_CTX_new, make(lib.TLS_client_method))
    session = make(lib.SSL_new, context)
    with socket.create_connection(("127.0.0.1", node.http)) as plain:
        lib.SSL_set_fd(session, plain.fileno())
        assert lib.SSL_connect(session) == 1
        for _ in range(count):
            lib.SSL_key_update(session, 1)
            lib.SSL_do_handshake(session)
        lib.SSL_write(session, PING, len(PING))
        size = lib.SSL_read(session, ctypes.create_string_buffer(100), 100)
    lib.SSL_free(session)
    lib.SSL_CTX_free(context)
    lib.ERR_clear_error()
    return size > 0


def test_ten_thousand_key_updates_are_refused(node):
    assert [responses_after_key_updates(node, count) for count in (32, 33, 10000)] == [True, False, False]


def test_a_close_in_mid_frame_counts_as_truncation(node):
    before = len(node.log.read_text())

    def is_noticed():  # The log takes one such line a second.
        with connect(node.native, node.context) as secure:
            secure.sendall(hello()[:10])
        return "native connection closed: TLS: the connection was closed unexpectedly" in node.log.read_text()[before:]

    wait_until(is_noticed, "it counts as a clean end")
