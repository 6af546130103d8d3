"""The line protocol target of an uplink, against a mock. tests/clients/uplink_targets.py has real servers."""
import base64
import contextlib
import gzip
import http.server
import ssl
import threading
import time

import pytest

from harness import TIMEOUT
from harness.target import Target
from harness.tls import Pki


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        mock = self.server
        lines = gzip.decompress(self.rfile.read(int(self.headers["Content-Length"]))).decode().splitlines()
        mock.requests.append((self.path, self.headers["Authorization"], lines))
        status = mock.judge(lines)
        mock.stored += lines if status == 204 else []
        body = b"" if status == 204 else b"no\ngood"
        with contextlib.suppress(OSError):
            self.wfile.write(b"HTTP/1.1 %d X\r\nLocation: /moved\r\nContent-Length: %d\r\n\r\n%s"
                             % (status, len(body), body))

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def serve(context=None):
    """`judge` gives the status for the lines of a request, which are stored all or not at all."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as mock:
        if context:
            mock.socket = context.wrap_socket(mock.socket, server_side=True)
        mock.url = f"http{'s' if context else ''}://127.0.0.1:{mock.server_port}/write?db=fleet"
        mock.requests, mock.stored, mock.judge = [], [], lambda lines: 204
        threading.Thread(target=mock.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield mock
        finally:
            mock.shutdown()


@pytest.fixture
def mock():
    with serve() as mock:
        yield mock


@pytest.fixture
def target(mock):
    with Target(mock.url) as target:
        target.must("claim")
        yield target


def page(table, count, bad=()):
    return [f"{table} {'bad' if i in bad else 'v'}=1i {i}" for i in range(count)]


def rejecting(status):
    return lambda lines: status if any("bad" in line for line in lines) else 204


def test_lines_have_the_tag_and_only_what_line_protocol_can_say(mock, tmp_path):
    (tmp_path / "token").write_text("secret\n")
    with Target(mock.url, tag="site=ship 7", token_file=tmp_path / "token") as target:
        target.must("claim")
        reply = target.store(['pump,site=aft a=-999,b=5u,c=9223372036854775808u,d="x\\"y" 1', "pump a=-999 2"],
                             ["fan on=t 3"])
    assert mock.requests == [("/write?db=fleet", "Token secret", [
        'pump,site=ship\\ 7,site_=aft b=5i,d="x\\"y" 1', "pump,site=ship\\ 7,site_=aft c=9223372036854775808u 1",
        "fan,site=ship\\ 7 on=true 3"])]
    assert (reply.lines, reply.stored) == (["unwritable pump 1 2 2"], 4)


@pytest.mark.parametrize("status", [400, 422])
def test_rejected_lines_are_isolated_and_named(mock, target, status):
    mock.judge = rejecting(status)
    reply = target.store(page("a", 100), page("b", 200, bad={77}), page("c", 50))
    assert (reply.lines, reply.stored) == (["rejected b 77 77 1"], 349)
    assert reply.texts[0].endswith(f"status {status}: no good")
    assert mock.stored == page("a", 100) + page("b", 77) + page("b", 200)[78:] + page("c", 50)


def test_the_search_is_bounded_and_accounts_for_every_line(mock, target):
    mock.judge = rejecting(400)
    reply = target.store(page("a", 1000, bad=range(0, 1000, 3)))
    assert len(mock.requests) <= 32
    ranges = [[int(word) for word in line.split()[2:]] for line in reply.lines]
    refused = [i for first, last, _ in ranges for i in range(first, last + 1)]
    assert sorted(refused + [int(line.split()[-1]) for line in mock.stored]) == list(range(1000))
    assert sum(count for _, _, count in ranges) + reply.stored == 1000


def test_a_request_that_is_too_large_is_halved_and_later_ones_are_smaller(mock, target):
    mock.judge = lambda lines: 413 if sum(map(len, lines)) > 3000 else 204
    assert target.store(page("a", 2000)).lines == [] and mock.stored == page("a", 2000)
    mock.requests.clear()
    target.store(page("a", 2000))
    assert all(mock.judge(lines) == 204 for _, _, lines in mock.requests)
    reply = target.store(['b s="x" 1', f'b s="{"x" * 4000}" 2', 'b s="x" 3'])
    assert (reply.lines, mock.stored[-2:]) == (["too_large b 2 2 1"], ['b s="x" 1', 'b s="x" 3'])


@pytest.mark.parametrize("status", [301, 400, 401, 404, 413, 429, 500, 503])
def test_a_server_that_accepts_nothing_loses_no_rows(mock, target, status):
    mock.judge = lambda lines: status
    reply = target.send(page("a", 10))
    assert (reply.code, reply.settled, reply.lines) == ("denied" if status == 401 else "unavailable", 0, [])
    assert f"status {status}" in reply.detail and {path for path, _, _ in mock.requests} == {"/write?db=fleet"}


def test_a_lone_bad_line_is_refused_even_where_an_empty_request_is(mock, target):
    mock.judge = lambda lines: rejecting(400)(lines) if lines else 400
    target.store(page("a", 2))
    assert target.store(page("a", 1, bad={0})).lines == ["rejected a 0 0 1"]


def test_a_silent_server_times_out(mock):
    released = threading.Event()
    mock.judge = lambda lines: released.wait(TIMEOUT) and 204
    with Target(mock.url, patience_ms=200) as target:
        target.must("claim")
        reply = target.send(page("a", 1))
        released.set()
    assert (reply.code, reply.settled) == ("timeout", 0)


def test_the_cap_holds(mock):
    with Target(mock.url, bytes_per_second=100_000) as target:
        target.must("claim")
        start = time.monotonic()
        reply = target.must("walk 10 800")
        assert 60_000 < reply.bytes_sent <= 100_000 * (time.monotonic() - start + 0.36)
    assert len(mock.stored) == 8000


def test_tls_checks_the_server_and_basic_authentication_is_sent(tmp_path):
    pki = Pki(tmp_path)
    pki.node(1)
    pki.ca("other")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
    pki.path("password").write_text("pass word")
    with serve(context) as mock:
        for options, code in ({}, "unavailable"), ({"tls_ca": pki.path("other.crt")}, "unavailable"), (
                {"tls_ca": pki.path("ca.crt")}, "ok"):
            with Target(mock.url, user="me", token_file=pki.path("password"), **options) as target:
                target.must("claim")
                assert target.send(page("a", 1)).code == code
    assert [request[1] for request in mock.requests] == ["Basic " + base64.b64encode(b"me:pass word").decode()]


def test_options_that_would_lose_or_expose_rows_are_refused(mock, tmp_path):
    for url, options, word in ((mock.url + "&precision=s", {}, "nanoseconds"), (mock.url, {"tls_ca": "x"}, "https"),
                               ("http://", {}, "invalid URL"), (mock.url, {"tag": "site"}, "NAME=VALUE")):
        with Target(url, **options) as target:
            assert target.created.code == "invalid" and word in target.created.detail
    (tmp_path / "token").write_text("one\r\nX-Other: two")
    with Target(mock.url, token_file=tmp_path / "token") as target:
        assert "expected one line" in target.run("claim").detail
