"""A foreign web page in Chromium, against a node without authentication. All names in .test lead to loopback."""
import functools
import http.server
import threading

import pytest

from harness import must, run, wait_until
from harness.nodejs import require_nodejs
from .tools import HOST

QUERY = "/query?db=plant&q=SELECT+bar+FROM+pump"
LINES = "\npump bar=9.75 1\n"


@pytest.fixture(scope="module")
def node(make_shared_cluster):
    site = make_shared_cluster(nodes=1, shards=1)
    node = site.nodes[0]
    with node.config.open("a") as config:
        config.write(f"tcp: {{port: {node.native + 4}, database: plant, allow: [{HOST}]}}\n"
                     f"mqtt: {{port: {node.native + 5}, database: plant}}\n")
    node.start("--set", "listen.browser_names=plant.test")
    site.wait_ready()
    node.write("/write?db=plant&precision=ns", "pump bar=4.25 1")
    return node


@pytest.fixture(scope="module")
def page_port(tmp_path_factory):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path_factory.mktemp("page"))
    with http.server.ThreadingHTTPServer((HOST, 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


def fetch(browser, url, **options):
    """The status and the text as the page sees them, or None."""
    return browser.value("fetch(...arguments).then(async r => [r.status, await r.text()], () => null)", url, options)


def expect_unchanged(node):
    rows = must(node.run("export", "--db", "plant"))
    assert "bar=4.25" in rows and "9.75" not in rows, rows


@pytest.mark.parametrize("name", ["news.test", HOST])
def test_a_page_of_another_origin_writes_to_no_port(shared_browser, node, page_port, name):
    shared_browser.driver.get(f"http://{name}:{page_port}/")
    own, post = f"http://{HOST}:{node.http}", {"method": "POST", "mode": "no-cors", "body": LINES}
    for path in "/write?db=plant&precision=ns", "/api/v2/write?bucket=plant&precision=ns":
        assert fetch(shared_browser, own + path, **post) == [0, ""]  # It has arrived, and its response is hidden.
    assert fetch(shared_browser, own + QUERY) is None
    assert fetch(shared_browser, own + "/ping") is None
    for port in node.native, node.peer, node.native + 4, node.native + 5:
        assert fetch(shared_browser, f"http://{HOST}:{port}/", **post) is None
        assert shared_browser.value("new Promise(done => { const socket = new WebSocket(arguments[0]); "
                                    "socket.onopen = socket.onerror = event => done(event.type); })",
                                    f"ws://{HOST}:{port}/") == "error"
    expect_unchanged(node)


def test_a_page_whose_name_points_at_the_node_gets_nothing(shared_browser, node):
    """As after DNS rebinding, the script and the node have one origin."""
    disguise = {"headers": {"User-Agent": "curl/8.0", "Accept-Language": "*"}, "referrerPolicy": "no-referrer"}
    for port, path in (node.http, QUERY), (node.admin, "/status"):
        shared_browser.driver.get(f"http://news.test:{port}/health")
        for options in {}, disguise, {"method": "POST", "body": LINES}:
            status, text = fetch(shared_browser, "/write?db=plant&precision=ns" if "body" in options else path,
                                 **options)
            assert status == 403 and "listen.browser_names" in text
    expect_unchanged(node)


def test_fetch_in_nodejs_is_not_taken_for_a_browser(node):
    require_nodejs()
    script = (f"require('dns').lookup = (name, options, done) => done(null, [{{address: '{HOST}', family: 4}}]);"
              f"fetch('http://news.test:{node.http}{QUERY}').then(response => response.text()).then(console.log)")
    assert "4.25" in must(run("node", "-e", script, environment={"no_proxy": "*", "NO_PROXY": "*"}))


@pytest.mark.parametrize("name", ["plant.test", HOST])
def test_a_link_opens_the_nodes_own_page(shared_browser, node, page_port, name):
    shared_browser.driver.get(f"http://news.test:{page_port}/")
    shared_browser.value("location = arguments[0]", f"http://{name}:{node.http}/")
    wait_until(lambda: shared_browser.value("location.hostname") == name, "the link is not followed")
    shared_browser.see("body", "pump")
    assert "4.25" in fetch(shared_browser, QUERY)[1]
