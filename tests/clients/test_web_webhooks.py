"""An admin manages webhooks in the Alerts view of a managed site, with the browser's certificate checks on."""
import base64
import contextlib
import json
import ssl

import pytest

from harness import must, wait_until
from harness.machines import Machines
from harness.tls import Pki
from harness.webhooks import Hook, put
from .browser import Browser
from .tools import HOST

pytestmark = pytest.mark.sweep
SECRET = "t0ps3cret"


@pytest.fixture
def node(tmp_path):
    with Machines(tmp_path) as machines:
        machine = machines.add()
        machine.complete("init", "--name", "plant-7")
        must(machine.run("config", "set", f"tls.browser_names={HOST}"))
        yield machine


def sign_in(browser, node, role):
    browser.driver.get(f"https://{HOST}:{node.http}/#alerts")
    browser.find("#token")
    browser.type("token", must(node.run("token", "add", role, "--role", role)).strip(), browser.keys.ENTER)
    browser.find("#alerts")


def fill(browser, **values):
    for name, value in values.items():
        field = browser.find(f"#webhook-form [name={name}]")
        if field.tag_name == "select":
            field.find_element("css selector", f"[value={value}]").click()
        else:
            field.send_keys(browser.keys.CONTROL, "a", browser.keys.NULL, value)


def save(browser, **values):
    fill(browser, **values)
    browser.find("#webhook-form .primary").click()
    wait_until(lambda: not browser.texts("#webhook-dialog"), lambda: str(browser.texts("#webhook-form .error")))


def click(browser, label):
    browser.tap(f"#webhooks [aria-label='{label}']")


def expect_test(browser, name, text):
    click(browser, f"Test {name}")
    browser.see("#webhook-list [role=status]", text)


def test_an_admin_adds_changes_tests_and_removes_a_webhook(node, tmp_path):
    (tmp_path / "browser.crt").write_text(must(node.run("ca", "show", "--browser")))
    pki = Pki(tmp_path / "pki")
    pki.node(1)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(pki.path("node1.crt"), pki.path("node1.key"))
    with Hook() as hook, Hook(context) as untrusted, \
            contextlib.closing(Browser(ca=tmp_path / "browser.crt")) as browser:
        put(node, "webhooks/own", {"url": f"{untrusted.url}/{SECRET}", "token": SECRET})
        sign_in(browser, node, "admin")
        browser.find("#add-webhook").click()
        fill(browser, name="own", url=f"{hook.url}/{SECRET}", login="token", token=SECRET)
        browser.find("#webhook-form .primary").click()
        browser.see("#webhook-form .error", "choose another name")
        browser.shoot("webhook-dialog", "dark", 360)
        save(browser, name="phone")
        expect_test(browser, "phone", "Delivered, with HTTP status 200")
        path, headers, body = hook.accepted[-1]
        assert (path, headers["Authorization"], headers["Priority"]) == (f"/{SECRET}", f"Bearer {SECRET}", "high")
        assert b"test" in body

        hook.respond = lambda body: (404, f"Cannot POST /{SECRET}".encode())
        expect_test(browser, "phone", "Not delivered: HTTP status 404: check the URL")
        expect_test(browser, "own", "certificate is not trusted")
        assert not browser.texts("[aria-label='Change own']")
        browser.shoot("webhooks", "dark", 360)
        browser.shoot("webhooks-wide")
        hook.down()
        expect_test(browser, "phone", "the connection was refused")

        # The secrets stay unless one of them is entered, and then all are needed.
        hook.respond = lambda body: (200, b"")
        hook.up()
        click(browser, "Change phone")
        assert browser.find("#webhook-form [name=url]").get_property("value") == ""
        save(browser, format="teams")
        click(browser, "Change phone")
        fill(browser, url=f"{hook.url}/{SECRET}")
        assert browser.find("#webhook-form [name=token]").get_property("required")
        save(browser, login="basic", user="ann", password=SECRET)
        must(node.run("write", "-", data="oven temp=300\n"))
        put(node, "rules/ovens.yml", {"groups": [{"name": "a", "interval": "100ms",
                                                  "rules": [{"alert": "Hot", "expr": "oven_temp > 250"}]}]})
        wait_until(lambda: b"Hot is firing" in hook.accepted[-1][2], node.tail)
        path, headers, body = hook.accepted[-1]
        assert (path, json.loads(body)["type"]) == (f"/{SECRET}", "message")
        assert headers["Authorization"] == "Basic " + base64.b64encode(f"ann:{SECRET}".encode()).decode()
        assert "phone-token" not in must(node.run("config", "list"))
        shown = browser.driver.page_source + must(node.run("config", "get", "webhooks/phone"))

        click(browser, "Remove phone")
        browser.driver.switch_to.alert.accept()
        wait_until(lambda: not browser.texts("[aria-label='Test phone']"), "the webhook is still listed")
        assert "phone" not in must(node.run("config", "list"))
        trail = ("query", "--db", "_audit", "--format", "csv", "SELECT client, action, detail, error FROM events")
        wait_until(lambda: "drop webhooks/phone" in must(node.run(*trail)), node.tail)
        events = must(node.run(*trail))
        assert "admin,test webhook" in events and SECRET not in shown + events + node.log.read_text()

        browser.find("#leave").click()
        browser.find("#token")
        sign_in(browser, node, "editor")
        wait_until(lambda: browser.texts("#rules .rule") and browser.value(
            "document.getElementById('webhooks-error').textContent"), "the view has not loaded")
        assert not browser.texts("#webhooks")


def test_the_list_follows_the_site_and_a_removed_webhook_leaves_nothing(node, tmp_path):
    def heat(**ovens):
        must(node.run("write", "-", data="".join(f"oven,id={oven} temp={temp}\n" for oven, temp in ovens.items())))

    def add(url):
        browser.find("#add-webhook").click()
        save(browser, name="phone", format="alertmanager", url=url, login="token", token=f" {SECRET} ")

    (tmp_path / "browser.crt").write_text(must(node.run("ca", "show", "--browser")))
    heat(over=20, lasting=20)
    put(node, "rules/ovens.yml", {"groups": [{"name": "a", "interval": "100ms",
                                              "rules": [{"alert": "Hot", "expr": "oven_temp > 250"}]}]})
    with Hook() as hook, Hook() as successor, contextlib.closing(Browser(ca=tmp_path / "browser.crt")) as browser:
        sign_in(browser, node, "admin")
        add(hook.url)
        hook.respond = lambda body: (200, b"<html>Please log in")
        expect_test(browser, "phone", "check the URL; if that is the receiver's response, use millrace config")
        hook.respond = lambda body: (200, b"")
        expect_test(browser, "phone", "Delivered")
        assert hook.accepted[0][1]["Authorization"] == f"Bearer {SECRET}"
        assert browser.texts("#webhook-list .state") == ["no backlog"]

        hook.respond = lambda body: (500, b"")
        heat(over=300, lasting=300)
        browser.see("#webhook-list .state", "2 waiting HTTP status 500")
        assert "Delivered" not in browser.texts("#webhook-list")[0]
        heat(over=20)
        browser.see("#webhook-list .state", "3 waiting")
        browser.shoot("webhook-failing-360", "dark", 360)
        browser.shoot("webhook-failing")

        # Someone else changes it while the dialog is open. The next dialog has that version.
        click(browser, "Change phone")
        put(node, "webhooks/phone", must(node.run("config", "get", "webhooks/phone")) + "send_resolved: false\n")
        browser.find("#webhook-form .primary").click()
        browser.see("#webhook-form .error", "someone else has changed")
        browser.find("#webhook-form .cancel").click()
        click(browser, "Change phone")
        assert not browser.find("#webhook-form [name=resolved]").is_selected()
        browser.find("#webhook-form [name=resolved]").click()
        save(browser)

        click(browser, "Remove phone")
        browser.driver.switch_to.alert.accept()
        browser.see("#webhook-list", "There are no webhooks")
        wait_until(lambda: "phone" not in node.run("status", "--json").stdout, node.tail)
        browser.driver.refresh()
        browser.see("#webhook-list", "There are no webhooks")
        add(successor.url)
        wait_until(lambda: successor.told("lasting"), node.tail)
        heat(lasting=20)
        wait_until(lambda: successor.told("lasting") == ["firing", "resolved"], node.tail)
        assert not successor.told("over")
        must(node.run("config", "drop", "webhooks/phone"))
        browser.see("#webhook-list", "There are no webhooks")
        browser.shoot("webhook-removed")
