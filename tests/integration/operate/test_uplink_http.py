"""The line protocol target of an uplink, against a mock. tests/clients/test_uplink_targets.py has real servers."""
import base64
import contextlib
import gzip
import http.server
import json
import ssl
import threading
import time

import pytest

from harness import TIMEOUT, wait_until
from harness.modbus import Gateway
from harness.target import Target
from harness.tls import Pki


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        mock = self.server
        lines = gzip.decompress(self.rfile.read(int(self.headers["Content-Length"]))).decode().split("\n")[:-1]
        mock.requests.append((self.path, self.headers["Authorization"], lines))
        status = mock.respond(lines)
        if status is None:
            self.close_connection = True
            return
        status, body = status if isinstance(status, tuple) else (status, "" if status == 204 else "no\ngood")
        mock.stored += lines if status == 204 else []
        headers = mock.headers + ("Location: /moved?p=hunter2\r\n" if status == 301 else "")
        with contextlib.suppress(OSError):
            self.wfile.write(f"HTTP/1.1 {status} X\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def serve(context=None):
    """`respond` gives the status, or also the body, for the lines of a request. With 204, they are stored.
    With None, the server hangs up."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as mock:
        if context:
            mock.socket = context.wrap_socket(mock.socket, server_side=True)
        mock.url = f"http{'s' if context else ''}://127.0.0.1:{mock.server_port}/write?db=fleet"
        mock.requests, mock.stored, mock.respond, mock.headers = [], [], lambda lines: 204, ""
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
    assert mock.requests[1:] == [("/write?db=fleet&precision=ns", "Token secret", [
        'pump,site=ship\\ 7,site_=aft b=5i,d="x\\"y" 1', "pump,site=ship\\ 7,site_=aft c=9223372036854775808u 1",
        "fan,site=ship\\ 7 on=true 3"])]
    assert (reply.lines, reply.stored) == (["unwritable pump 1 2 2"], 4)


def test_a_staleness_marker_is_skipped_without_a_loss(mock, target):
    reply = target.store(["pump a=-998,b=1 1", "pump a=-998 2"], ["pump,id=x\x01y a=-998 3"])
    assert (reply.lines, reply.stored, mock.stored) == ([], 1, ["pump b=1 1"])


def test_a_request_is_sent_again_in_full_if_a_reused_connection_closes(mock, target):
    statuses = iter([204, None, 204])
    mock.respond = lambda lines: next(statuses)
    assert target.store(page("a", 2)).stored == 2
    assert target.store(page("b", 3)).stored == 2 + 3
    assert mock.stored == page("a", 2) + page("b", 3) and mock.requests[-2] == mock.requests[-1]


def test_a_field_named_time_gets_a_line_of_its_own(mock, target):
    assert target.store(["pump time=5i,v=1i 1"]).stored == 2
    assert mock.stored == ["pump v=1i 1", "pump time=5i 1"]


@pytest.mark.parametrize("status", [400, 422])
def test_rejected_lines_are_isolated_and_named(mock, target, status):
    mock.respond = rejecting(status)
    reply = target.store(page("a", 100), page("b", 200, bad={77}), page("c", 50))
    assert (reply.lines, reply.stored) == (["rejected b 77 77 1"], 349)
    assert reply.texts[0].endswith(f"status {status}: no good")
    assert mock.stored == page("a", 100) + page("b", 77) + page("b", 200)[78:] + page("c", 50)


@pytest.mark.parametrize("bad, requests_max", [(range(0, 300, 3), 500), (range(0, 300, 50), 110), (range(300), 380)])
def test_only_lines_that_fail_alone_are_skipped(mock, target, bad, requests_max):
    mock.respond = rejecting(400)
    reply = target.store(page("a", 300, bad))
    assert reply.lines == [f"rejected a {i} {i} 1" for i in bad] and reply.stored == 300 - len(bad)
    assert list(dict.fromkeys(mock.stored)) == [line for line in page("a", 300, bad) if "bad" not in line]
    assert len(mock.requests) <= requests_max


@pytest.mark.parametrize("failures", [1, 5, 9, 20])
def test_a_proxy_that_rejects_everything_for_a_while_loses_no_rows(mock, target, failures):
    mock.respond = lambda lines: 400 if len(mock.requests) <= failures else 204
    assert target.store(page("a", 50)).lines == [] and set(mock.stored) == set(page("a", 50))


def test_an_error_that_quotes_a_huge_request_is_still_a_rejection(mock, target):
    mock.respond = lambda lines: (400, "x" * 3_000_000) if rejecting(400)(lines) == 400 else 204
    assert target.store(page("a", 3, bad={1})).lines == ["rejected a 1 1 1"]


@pytest.mark.parametrize("response, headers", [((200, "<html>Please log in"), ""), ((200, "OK"), ""),
                                               ((200, ""), "Refresh: 0; url=/login\r\n")])
def test_a_page_is_no_acknowledgment(mock, target, response, headers):
    mock.respond, mock.headers = lambda lines: response, headers
    reply = target.send(page("a", 10))
    assert (reply.code, reply.settled, reply.lines) == ("unavailable", 0, []) and "login page" in reply.detail
    mock.respond, mock.headers = lambda lines: (200, ""), ""
    target.must("claim")
    assert target.store(page("a", 10)).stored == 10


@pytest.mark.parametrize("headers, sent, skipped", [
    ("", ["t n=1i 1"], 3),
    ("X-Influxdb-Build: OSS\r\n", ['t n=1i,s="a', 'b v=9",q"=2i 1', r"t,path=\\srv n=3i 2"], 0),
    ("X-Server-Hostname: vm\r\n", [r't n=1i,s="a\nb v=9" 1', r"t,path=\\\\srv n=3i 2"], 1)])
def test_lines_are_in_the_dialect_of_the_server(mock, target, headers, sent, skipped):
    mock.headers = headers
    reply = target.store(['t n=1i,s="a\vb v=9",q"=2i 1', r"t,path=\\srv n=3i 2"])
    assert (mock.stored, sum(int(line.split()[-1]) for line in reply.lines)) == (sent, skipped)


HOUR = 3600 * 10**9
LIMIT = "max-values-per-tag limit exceeded (9/9)"


def like_influxdb(mock, reasons):
    """Each hour is a shard, and only the first that fails is reported. `reasons` are those for some fields."""
    def respond(lines):
        dropped = {}
        for line in lines:
            reason = reasons.get(line.split()[1].split("=")[0])
            if reason:
                dropped.setdefault(int(line.split()[-1]) // HOUR, []).append(reason)
            else:
                mock.stored.append(line)
        if not dropped:
            return 204
        first = dropped[min(dropped)]
        return 400, json.dumps({"error": f"partial write: {max(first)} dropped={len(first)}"})
    return respond


def test_a_partial_write_counts_the_dropped_lines_of_every_shard(mock, target):
    mock.respond = like_influxdb(mock, {"bad": "field type conflict"})
    lines = [f"a,id={i // 500} {'v' if i % 100 else 'bad'}=1i {i % 500 * HOUR // 100}" for i in range(1000)]
    for rounds, sent_max in (1, 2000), (2, 1000):
        mock.requests.clear()
        reply = target.store(lines)
        assert sum(int(line.split()[-1]) for line in reply.lines) == 10 and reply.stored == 990 * rounds
        assert sum(len(request[2]) for request in mock.requests) <= sent_max
    assert set(mock.stored) == {line for line in lines if "bad" not in line}


@pytest.mark.parametrize("first", ["v", "bad"])
def test_a_limit_is_waited_for_even_behind_another_error(mock, target, first):
    mock.respond = like_influxdb(mock, {"bad": "field type conflict", "new": LIMIT})
    reply = target.send([f"a {first}=1i 1", "a v=1i 2", f"a v=1i {HOUR}", f"a new=1i {HOUR + 1}"])
    assert (reply.code, reply.settled) == ("unavailable", 0) and LIMIT in reply.detail


def test_errors_have_no_credentials_and_a_redirect_has_its_location(mock, tmp_path):
    (tmp_path / "token").write_text("t0ken")
    with Target(mock.url + "&u=someone&p=hunter%32", token_file=tmp_path / "token") as target:
        for response, end in (((404, "URI: /write?db=fleet&p=hunter%32; unknown"), "404: URI: /write unknown"),
                              ((401, "wrong: hunter2, t0ken"), "401: wrong: ***, ***"),
                              (301, "301, a redirect to /moved")):
            mock.respond = lambda lines, response=response: response
            target.must("claim")
            assert target.send(page("a", 1)).detail.endswith(end)


def test_a_request_that_is_too_large_is_halved_and_later_ones_are_smaller(mock, target):
    mock.respond = lambda lines: 413 if sum(map(len, lines)) > 3000 else 204
    assert target.store(page("a", 2000)).lines == [] and mock.stored == page("a", 2000)
    mock.requests.clear()
    target.store(page("a", 2000))
    assert all(mock.respond(lines) == 204 for _, _, lines in mock.requests)
    reply = target.store(['b s="x" 1', f'b s="{"x" * 4000}" 2', 'b s="x" 3'])
    assert (reply.lines, mock.stored[-2:]) == (["too_large b 2 2 1"], ['b s="x" 1', 'b s="x" 3'])


@pytest.mark.parametrize("status", [301, 400, 401, 404, 413, 429, 500, 503])
def test_a_server_that_accepts_nothing_loses_no_rows(mock, target, status):
    mock.respond = lambda lines: status
    reply = target.send(page("a", 10))
    assert (reply.code, reply.settled, reply.lines) == ("denied" if status == 401 else "unavailable", 0, [])
    assert f"status {status}" in reply.detail
    assert {path for path, _, _ in mock.requests} == {"/write?db=fleet&precision=ns"}


def test_a_lone_bad_line_is_refused_even_where_an_empty_request_is(mock, target):
    mock.respond = lambda lines: rejecting(400)(lines) if lines else 400
    target.store(page("a", 2))
    assert target.store(page("a", 1, bad={0})).lines == ["rejected a 0 0 1"]


def test_a_gateway_obeys_retry_after_and_reports_no_password(mock, make_cluster, tmp_path):
    def respond(_):
        times.append(time.monotonic())
        return (503, "too many requests for " + mock.requests[-1][0]) if len(times) == 1 else 204

    times, mock.respond, mock.headers = [], respond, "Retry-After: 2\r\n"
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    site.nodes[0].write("/write?db=d", "pump v=1i 1\n")
    uplink = {"name": "hq", "database": "d", "to": mock.url + "&p=hunter2", "every": "200ms"}
    with Gateway(tmp_path / "g.yaml", {"site": {"nodes": site.natives()}, "uplinks": [uplink]}) as gateway:
        wait_until(lambda: mock.stored, gateway.said)
    assert times[1] - times[0] >= 2  # Load can only lengthen it.
    assert "too many requests for /write" in gateway.said() and "hunter2" not in gateway.said()


def test_a_silent_server_times_out(mock):
    released = threading.Event()
    mock.respond = lambda lines: released.wait(TIMEOUT) and 204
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


def test_a_corrected_ca_file_is_used_without_a_reload(tmp_path):
    pki, ca = Pki(tmp_path), tmp_path / "trusted.crt"
    pki.node(1)
    pki.ca("other")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
    ca.write_bytes(pki.path("other.crt").read_bytes())
    with serve(context) as mock, Target(mock.url, tls_ca=ca) as target:
        target.must("claim")
        assert "certificate" in target.send(page("a", 1)).detail
        ca.write_bytes(pki.path("ca.crt").read_bytes())
        target.must("claim")
        assert target.send(page("a", 1)).code == "ok"


def test_options_that_would_lose_or_expose_rows_are_refused(mock, tmp_path):
    for url, options, word in ((mock.url + "&precision=s", {}, "nanoseconds"), (mock.url, {"tls_ca": "x"}, "https"),
                               ("http://127.0.0.1:8086?db=a", {}, "path"), ("http://127.0.0.1/ping", {}, "path"),
                               ("http://127.0.0.1/insert/0/prometheus/api/v1/import/csv", {}, "path"),
                               ("http://", {}, "invalid URL"), (mock.url, {"tag": "site"}, "NAME=VALUE")):
        with Target(url, **options) as target:
            assert target.created.code == "invalid" and word in target.created.detail
    (tmp_path / "token").write_text("one\r\nX-Other: two")
    with Target(mock.url, token_file=tmp_path / "token") as target:
        assert "expected one line" in target.run("claim").detail
