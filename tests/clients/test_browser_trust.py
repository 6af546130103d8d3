"""Chromium, with its certificate checks on, against a managed site (docs/query/web-ui.md)."""
import contextlib
import pathlib

import pytest

from harness import must
from harness.machines import Machine, Machines
from harness.managed import wait_serving
from .browser import Browser
from .panels import store, value
from .tools import HOST


@pytest.fixture
def node(tmp_path):
    with Machines(tmp_path) as machines:
        machine = machines.add()
        machine.complete("init", "--name", "plant-7")
        yield machine


def browser_ca(node: Machine, names: str) -> pathlib.Path:
    must(node.run("config", "set", f"tls.browser_names={names}"))
    path = node.cluster.dir / "browser.crt"
    path.write_text(must(node.run("ca", "show", "--browser")))
    return path


def visit(browser: Browser, node: Machine, host: str) -> str:
    """The word "opens", or the error of Chromium's warning page."""
    browser.driver.get("about:blank")
    browser.driver.get(f"https://{host}:{node.http}/")
    return browser.value("document.getElementById('login') ? 'opens' : "
                         "document.getElementById('error-code').textContent")


def show(display: Browser, node: Machine, kw: int) -> None:
    must(node.run("write", "-", "--db", "mill", data=f"mains kw={kw}\n"))
    display.see(".panel:not(.stale, .loading) .tile:not(.silent) data", str(kw))


def sign_in(display: Browser, node: Machine) -> None:
    """With the command that the page gives."""
    command = display.find("#token-command").text.split()
    assert command[:2] == ["sudo", "millrace"]
    display.find("#stay").click()
    display.type("token", must(node.run(*command[2:])).strip(), display.keys.ENTER)


def survive_restart(display: Browser, node: Machine, kw: int) -> None:
    assert node.stop() == 0
    display.see("#stale", "not responding")
    node.boot()
    wait_serving(node)
    show(display, node, kw)


@pytest.fixture
def wall(node):
    """The address of a dashboard, without its scheme."""
    store(node, "hall", {"refresh": "2s", "panels": [value("Power", "mains", "kw")]})
    return f"://{HOST}:{node.http}/#dashboard=hall&wall=1"


def test_a_display_opens_without_a_warning_and_survives_a_restart(node, wall):
    with contextlib.closing(Browser(ca=browser_ca(node, "127.0.0.0/24"))) as display:
        display.driver.get("http" + wall)
        assert display.value("location.protocol") == "https:" and "dashboard=hall" in display.value("location.hash")
        sign_in(display, node)
        show(display, node, 101)
        survive_restart(display, node, 102)


@pytest.mark.sweep
def test_a_display_with_an_exception_survives_a_restart(browser, node, wall):
    browser.driver.get("https" + wall)
    browser.find("#details-button").click()
    browser.find("#proceed-link").click()
    sign_in(browser, node)
    show(browser, node, 101)
    survive_restart(browser, node, 102)


@pytest.mark.sweep
def test_a_display_survives_three_rotations_and_says_why_the_fourth_ends_it(node, wall):
    with contextlib.closing(Browser(ca=browser_ca(node, HOST))) as display:
        display.driver.get("https" + wall)
        sign_in(display, node)
        show(display, node, 100)
        for _ in range(3):
            must(node.run("ca", "rotate"))
        survive_restart(display, node, 101)
        refused = node.run("ca", "rotate", data="")
        assert refused.returncode == 1 and "browsers" in refused.stderr
        must(node.run("ca", "rotate", "--yes"))
        assert node.stop() == 0
        node.boot()
        display.see("#stale", "no longer trusts its certificate")
        wait_serving(node)
        assert "ERR_CERT_AUTHORITY_INVALID" in visit(display, node, HOST)


@pytest.mark.sweep
@pytest.mark.parametrize("trusted, own, foreign", [
    ("127.0.0.0/24", HOST, ["bank.test"]), ("plant.test", "plant.test", ["bank.test", HOST]),
    (f"test,{HOST}", HOST, ["bank.test"])])
def test_the_browser_refuses_what_the_site_signs_for_other_names(node, trusted, own, foreign):
    """Each foreign name gets a certificate of its own, which a browser with a wider CA accepts."""
    with contextlib.closing(Browser(ca=browser_ca(node, trusted))) as browser:
        assert visit(browser, node, own) == "opens"
        wider = browser_ca(node, "127.0.0.0/24,plant.test,bank.test")
        for host in foreign:
            assert "ERR_CERT_" in visit(browser, node, host)
        assert visit(browser, node, own) == "opens"
    with contextlib.closing(Browser(ca=wider)) as browser:
        assert all(visit(browser, node, host) == "opens" for host in foreign)
