"""What only the HTTP transport has to get right: proxies, broken responses, failover and portability."""
import ast
import http.client
import http.server
import pathlib
import sys
import threading

import numpy as np
import pytest

import millrace
from harness import Cluster, must, run
from transports import IS_NATIVE, http_url

PACKAGE = pathlib.Path(millrace.__file__).parent
TOKEN = "mrt_" + "5e" * 32
NODE = {"X-Influxdb-Version": "1.8-millrace0.14.0", "Content-Type": "application/json"}


class Proxy(http.server.ThreadingHTTPServer):
    """Passes requests to a node, and each response through the first of `faults`, which is then used up.

    A fault changes the status, headers and body, or returns None to drop the connection. Closing the connection ends a
    body without a Content-Length, as it does behind a proxy that uses HTTP/1.0.
    """

    def __init__(self, port):
        super().__init__(("127.0.0.1", 0), Relay)
        self.port, self.faults, self.requests, self.hides_accept = port, [], [], False
        self.refuses_blocks = False
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.005,), daemon=True).start()


class Relay(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body, proxy = self.rfile.read(int(self.headers["Content-Length"])), self.server
        proxy.requests.append(body)
        node = http.client.HTTPConnection("127.0.0.1", proxy.port)
        path = self.path.replace("encoding=blocks", "encoding=unknown") if proxy.refuses_blocks else self.path
        node.request("POST", path, body, {} if proxy.hides_accept else {"Accept": self.headers["Accept"] or ""})
        said = node.getresponse()
        response = said.status, {name: said.headers[name] for name in NODE if name in said.headers}, said.read()
        node.close()
        if response := proxy.faults.pop(0)(*response) if proxy.faults else response:
            lines = [f"HTTP/1.0 {response[0]} -", *map(": ".join, response[1].items()), "", ""]
            self.wfile.write("\r\n".join(lines).encode() + response[2])


@pytest.fixture
def proxy(site):
    with Proxy(site.nodes[0].http) as server:
        yield server
        server.shutdown()


@pytest.fixture
def far(proxy, address):
    """A client of the same database as `db`, behind the proxy."""
    with millrace.connect(f"{proxy.url}/{address.rpartition('/')[2]}") as client:
        yield client


def drop(*_):
    return None


def login_page(*_):
    return 200, {"Content-Type": "text/html"}, b"<h1>Guest network</h1>"


def cut(size):
    return lambda status, headers, body: (status, headers, body[:size(body) if callable(size) else size])


# ---- Broken responses ------------------------------------------------------------------------------------------------


def test_a_truncated_result_is_fetched_again(db, far, proxy):
    db.write_columns("t", range(5), {"v": range(5), "s": ["x"] * 5}, {"host": "a"})
    sizes = []
    text = "SELECT * FROM t; SELECT count(v) FROM t GROUP BY host"
    proxy.faults = [cut(lambda body: sizes.append(len(body)))]
    whole = list(map(list, far.query_all(text)))
    assert whole == list(map(list, db.query_all(text)))
    between_results = cut(lambda body: body.index(b"\x14" + bytes(9)) + 10)
    for fault in between_results, *map(cut, [0, 1, sizes[0] // 2, sizes[0] - 1]):
        proxy.faults, proxy.requests = [fault], []
        assert list(map(list, far.query_all(text))) == whole
        assert proxy.requests.count(proxy.requests[0]) == 2
    proxy.faults = [cut(-2)]
    assert list(far.promql("t_v", 1, precision="s")) == [(10**9, "t_v", "a", 4)]


def test_text_that_is_not_utf8_arrives_and_json_is_no_result(site, address, far, proxy):
    lines = b't,k=\xe4 v=1,s="a" 1\nt,k=a s="\xc3\xbc\xf6" 2'
    assert site.nodes[0].post(f"/write?encoding=bytes&db={address.rpartition('/')[2]}", lines)[0] == 204
    assert list(far.query("SELECT s FROM t GROUP BY k")) == [(2, "a", "üö"), (1, "ä", "a")]
    assert list(far.promql("t_v", 1, precision="s")) == [(10**9, "t_v", "ä", 1)]
    proxy.hides_accept = True
    with pytest.raises(millrace.UnavailableError, match="pass on the headers Accept"):
        far.query("SELECT s FROM t")


def test_no_prefix_of_a_response_is_a_result_and_no_corruption_hangs(db, far, proxy):
    from millrace._http import items, nodes

    class Recorded(nodes.Response):
        def __init__(self, body):
            self.node, self.pieces = "node", [b"", b"", body]

        def read(self, needed=0):
            return self.pieces.pop()

    db.write_columns("t", range(5), {"v": range(5), "s": ["x", None] * 2 + [""]}, {"host": "a"})
    bodies = []
    proxy.faults = [cut(bodies.append)]
    far.query_all("SELECT * FROM t; SELECT last(s), count(v) FROM t GROUP BY host")
    body, = bodies
    for at in range(len(body)):
        with pytest.raises(nodes.Failure, match="incomplete"):
            list(items.events(Recorded(body[:at])))
        for byte in 0, 5, 24, 255:
            try:
                list(items.events(Recorded(body[:at] + bytes([byte]) + body[at + 1:])))
            except (millrace.Error, nodes.Failure):
                pass


def test_a_stream_that_breaks_off_keeps_failing(db, far, proxy):
    n = np.arange(70_000)
    db.write_columns("t", n, {"v": n})
    for fault in cut(-1), cut(-20_000):
        proxy.faults = [cut(None), fault]
        stream = far.stream("SELECT v FROM t")
        for _ in range(2):
            with pytest.raises(millrace.UnavailableError, match="incomplete"):
                stream.to_pandas()


def test_a_login_page_is_neither_a_result_nor_an_acknowledgment(far, proxy):
    far.write("t", {"v": 1}, time=1)
    for use in (lambda: millrace.connect(proxy.url), lambda: far.query("SELECT v FROM t"), lambda: far.promql("1"),
                lambda: far.write_lines("t v=2i 2"), lambda: far.write_columns("t", [3], {"v": [3]})):
        for fault in login_page, lambda *_: (204, {}, b""), lambda *_: (302, {"Location": "/login"}, b""):
            proxy.faults = [fault]
            with pytest.raises((millrace.UnavailableError, millrace.TimedOutError), match="not from a Millrace node"):
                use()
    assert far.counts == (4, 1, 3)


def test_a_port_that_demands_tls_names_the_remedy(proxy):
    proxy.faults = [lambda *_: (403, {}, b'{"error":"this port requires TLS: use https"}')]
    with pytest.raises(millrace.UnavailableError, match="use https://"):
        millrace.connect(proxy.url)


def test_types_are_learned_again_after_a_conflict_without_a_flush(db, far):
    far.write("t", {"v": 1.5}, time=1)
    db.query("DROP MEASUREMENT t")
    db.write_lines("t v=2i 2")
    far.write("t", {"v": 3.5}, time=3)
    far.write_lines("other v=1 1", flush=False)  # This waits for the queued row.
    far.write("t", {"v": 4}, time=4)
    with pytest.raises(millrace.TypeConflictError):
        far.flush()
    assert list(db.query("SELECT v FROM t")) == [(2, 2), (4, 4)]


def test_a_write_is_repeated_with_the_same_timestamps_and_a_change_is_not(db, far, proxy):
    proxy.faults = [drop, lambda *_: (503, NODE, b'{"error":"no leader"}'), lambda *_: (502, {}, b""),
                    lambda *_: (429, {}, b"")]
    assert far.write_lines("t v=1\nt,host=a v=2") == 2
    assert len(db.query("SELECT v FROM t")) == 2 and far.counts == (2, 2, 0)
    proxy.faults, proxy.requests = [drop], []
    with pytest.raises(millrace.TimedOutError, match="may or may not have run"):
        far.query("DELETE FROM t")
    assert len(proxy.requests) == 1


def test_a_repeat_after_silence_gets_a_warning(site, monkeypatch):
    def silence(_):
        monkeypatch.undo()
        raise TimeoutError

    with millrace.connect(http_url(site), database="silence") as db:
        monkeypatch.setattr(http.client.HTTPConnection, "getresponse", silence)
        with pytest.warns(millrace.DataWarning, match="sent twice .*no response"):
            db.write_lines("t v=1 1")
        assert db.counts == (1, 1, 0)


def test_a_partial_write_fails_the_flush_and_is_counted(db, far):
    far.write("t", {"w": 1, "s": "x"}, time=1)
    with pytest.raises(millrace.LimitError) as caught:
        far.write_columns("t", [2, 3, 4], {"w": [2, 3, 4], "s": ["x", "x" * 2**20, "x"]})
    assert (caught.value.rows_taken, far.counts) == (3, (4, 3, 1))
    assert list(db.query("SELECT w FROM t")) == [(1, 1), (2, 2), (4, 4)]


def test_rows_fail_together_when_the_site_is_gone(proxy, address):
    db = millrace.connect(f"{proxy.url}/{address.rpartition('/')[2]}?linger=1h")
    db.write("t", {"v": 1}, time=1)
    db._handle.writer.sender.nodes.settings.__dict__["timeout_s"] = 0.05
    proxy.shutdown()
    proxy.server_close()
    db.write_columns("t", range(100_000), {"v": np.arange(100_000)}, flush=False)
    with pytest.raises(millrace.UnavailableError, match=f"not stored: {proxy.url}: cannot connect"):
        db.flush()
    assert db.counts == (100_001, 1, 100_000)
    db.close()


# ---- Other sites -----------------------------------------------------------------------------------------------------


def test_no_row_is_lost_when_the_node_in_use_is_killed(tmp_path):
    with Cluster(tmp_path, nodes=3, shards=2, workers=1) as site:
        n = np.arange(40_000)
        with millrace.connect(http_url(site.start())) as db, millrace.connect(http_url(site).split(",")[0]) as one:
            assert one.write_columns("t", n[:100], {"v": n[:100]}, {"id": n[:100] % 10}) == 100
            db.write_columns("t", n[100:], {"v": n[100:]}, {"id": n[100:] % 10}, flush=False)
            site.nodes[0].kill()
            db.write_lines("t v=0i")
            assert db.counts == (len(n) - 99, len(n) - 99, 0)
            assert list(db.query("SELECT count(v), sum(v) FROM t")) == [(0, len(n) + 1, n.sum())]


def test_a_frame_is_sent_as_blocks_until_a_node_of_0_14_rejects_them(db, far, proxy):
    def write(first):
        proxy.requests = []
        assert far.write_columns("t", first + n, {"v": n / 2, "s": ["x"] * len(n)}, {"k": n % 3}) == len(n)
        return [body.startswith(b"t,k=") for body in proxy.requests]

    n = np.arange(200)
    assert write(0) == [True, False]  # The first row learns the types.
    proxy.refuses_blocks = True
    assert write(200) == [False, True] and write(400) == [True]
    assert far.counts == (600, 600, 0)
    assert list(db.query("SELECT k, s, v FROM t")) == [(at, str(at % 200 % 3), "x", at % 200 / 2) for at in range(600)]


def test_blocks_that_exceed_the_limit_for_a_body_are_sent_as_shorter_batches_of_lines(far, proxy):
    n, name = np.arange(8000), "v" * 100
    far.write("t", {name: 0}, time=0)
    proxy.faults, proxy.requests = [lambda *_: (413, NODE, b'{"error":"too large"}')], []
    assert far.write_columns("t", n, {name: n}) == len(n) and far.counts == (8001, 8001, 0)
    blocks, *texts = proxy.requests
    assert not blocks.startswith(b"t v") and all(text.startswith(b"t v") and len(text) <= 2**19 for text in texts)
    assert sum(text.count(b"\n") for text in texts) == len(n)


def test_a_node_before_0_14_is_skipped_or_refused(site, far, proxy):
    def outdated(status, headers, body):
        return status, headers | {"X-Influxdb-Version": "1.8-millrace0.9.0"}, body

    proxy.faults = [outdated] * 5
    for use in lambda: millrace.connect(proxy.url), lambda: far.query("SHOW DATABASES"), lambda: far.promql("1"):
        with pytest.raises(millrace.VersionError, match="runs release 0.9.0.*upgrade the site"):
            use()
    with pytest.raises(millrace.TimedOutError, match="may or may not be stored.*upgrade the site"):
        far.write_lines("t v=1 1")
    with millrace.connect(f"{proxy.url},{http_url(site)}") as db:
        assert list(db.promql("1", 0)) == [(0, 1)] and not proxy.faults


# ---- Settings --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("address, text", [
    (f"http://me:{TOKEN}@127.0.0.1", "no USER:PASSWORD"), (f"http://127.0.0.1/{TOKEN}", "contains a token"),
    (f"http://127.0.0.1?tokn={TOKEN}", "parameter 1 is unknown"), (f"http://127.0.0.1?token={TOKEN}%0A", "line break"),
    ("http://127.0.0.1?timeout=5", "must be a duration"), ("http://127.0.0.1?buffer=1KiB", "must be a size"),
    ("http://127.0.0.1:99999", "node 1 must be"), ("http://127.0.0.1,https://127.0.0.1", "same scheme"),
    ("http://127.0.0.1?tls-ca=ca.crt", "use https"), ("http://127.0.0.1?linger=1s&linger=2s", "twice")])
def test_bad_settings_are_rejected_without_quoting_a_token(address, text):
    with pytest.raises(millrace.InvalidError, match=text) as caught:
        millrace.connect(address)
    assert TOKEN not in str(caught.value)


def test_settings_of_other_clients_lead_to_the_http_port(tmp_path, monkeypatch):
    from millrace._http.settings import read

    (tmp_path / "client.conf").write_text(f"# plant\r\nnode = a:7400,[::1],b:8401\r\ntoken = {TOKEN}\r\n", "utf-16")
    monkeypatch.setenv("MILLRACE_CONFIG", str(tmp_path / "client.conf"))
    found = read("millrace:///plant?timeout=1m30s", None)
    assert found.nodes == [("a", 7401), ("::1", 7401), ("b", 8401)]
    assert (found.database, found.token, found.timeout_s) == ("plant", TOKEN, 90) and TOKEN not in repr(found)
    assert read("http://a:7400,http://b/", None).nodes == [("a", 7400), ("b", 7401)]


def test_a_wrong_port_is_named_and_the_next_node_is_used(site):
    node = site.nodes[0]
    for port, text in (node.admin, "admin port"), (node.native, ""):
        with pytest.raises(millrace.UnavailableError, match=f"127.0.0.1:{port}: .*({text}|no response)"):
            millrace.connect(f"http://127.0.0.1:{port}", connect_timeout=0.1)
    with millrace.connect(f"http://127.0.0.1:{node.admin},127.0.0.1:{node.http}") as db:
        assert db.transport == "http" and list(db.promql("1", 0)) == [(0, 1)]


# ---- Portability -----------------------------------------------------------------------------------------------------

# Each of these exists on Windows and macOS. Of the modules that differ between systems, only the listed names do.
PORTABLE = """array codecs collections contextlib ctypes dataclasses datetime decimal fractions functools gc http
    importlib io itertools json math numbers operator os re socket ssl struct sys threading time typing urllib
    warnings weakref""".split()
PORTABLE_NAMES = {"os": "PathLike _exit environ fsdecode fsencode getpid path urandom",
                  "time": "get_clock_info monotonic sleep time_ns", "clock": "time_ns",
                  "socket": "IPPROTO_TCP TCP_NODELAY create_connection gaierror",
                  "sys": "_getframe byteorder maxsize modules stderr", "threading": "Condition Lock RLock Thread "
                  "current_thread", "ctypes": "CFUNCTYPE POINTER PYFUNCTYPE Structure byref c_char_p c_int c_int64 "
                  "c_void_p py_object pythonapi string_at"}


def unportable(source):
    nodes = list(ast.walk(ast.parse(source)))
    imports = [alias for node in nodes if isinstance(node, ast.Import) for alias in node.names]
    modules = {alias.asname or alias.name for alias in imports} & set(PORTABLE_NAMES)
    found = {alias.name.partition(".")[0] for alias in imports}
    for node in nodes:
        if isinstance(node, ast.ImportFrom) and not node.level:
            found.add(f"from {node.module}" if node.module in PORTABLE_NAMES else node.module.partition(".")[0])
        elif isinstance(node, ast.Attribute) and (module := getattr(node.value, "id", None)) in modules:
            found.add(module if node.attr in PORTABLE_NAMES[module].split() else f"{module}.{node.attr}")
    return found - {*PORTABLE, *modules, "millrace", "numpy", "pandas", "pyarrow"}


def test_the_pure_part_uses_nothing_that_only_posix_has():
    assert unportable("import os, fcntl\nfrom os import fork\nos.getuid()") == {"fcntl", "from os", "os.getuid"}
    files = [path for path in PACKAGE.rglob("*.py") if "parquet" not in path.name]
    assert len(files) > 15
    for path in files:
        assert not unportable(path.read_text()), path


def test_the_standard_library_is_enough(site):
    script = """if True:
        import sys
        sys.path.insert(0, sys.argv[1])
        import millrace
        with millrace.connect(sys.argv[2], database="plain") as db:
            db.write_columns("t", [1, 2], {"v": [1.5, None], "s": [None, "x"]}, {"host": "a"})
            db.write_frame("copy", db.stream("SELECT * FROM t"), tags=["host"])
            print(list(result := db.query("SELECT * FROM copy")))
        try:
            result.__arrow_c_stream__()
        except ImportError as error:
            print(error)"""
    rows, error = must(run(sys.executable, "-B", "-I", "-S", "-c", script, PACKAGE.parent, http_url(site))).splitlines()
    assert rows == "[(1, 'a', None, 1.5), (2, 'a', 'x', None)]" and "pip install pyarrow" in error
    if not IS_NATIVE:
        said = run(sys.executable, "-B", "-m", "millrace.parquet", "lake", "--db", "plain")
        assert said.returncode == 1 and "needs the extension module" in said.stderr
