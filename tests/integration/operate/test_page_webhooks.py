"""/page/webhooks on a managed site. tests/clients/test_web_webhooks.py has the page itself."""
import http.client
import json
import re
import threading

import pytest

from harness import wait_until
from harness.managed import ManagedSite, strict_context, wait_serving
from harness.webhooks import Hook


@pytest.fixture(name="site", scope="module")
def open_site(tmp_path_factory):
    with ManagedSite(tmp_path_factory.mktemp("webhooks"), shards=1) as site:
        node = site.found()
        node.context = strict_context(site.ca.read_text())
        site.headers = {"X-Requested-With": "millrace", "Authorization": "Token " + site.new_token("root")}
        yield site


def post(site, path, body=b""):
    return site.nodes[0].post(path, body if isinstance(body, bytes) else json.dumps(body).encode(), site.headers)


def save(site, name, **form):
    """Without a form, it drops the webhook."""
    listed = json.loads(site.nodes[0].post("/page/webhooks", None, site.headers)[1])["webhooks"]
    base = next((one["version"] for one in listed if one["name"] == name), 0)
    return post(site, f"/page/webhooks?name={name}&base={base}" + "&drop=true" * (not form), form or b"")


def delivers(site, name):
    status, text = post(site, f"/page/webhooks?name={name}&test=true")
    assert status == 200, text
    return json.loads(text)["delivered"]


def test_a_credential_goes_only_to_the_url_that_was_entered_with_it(site):
    with Hook() as first, Hook() as second:
        assert save(site, "pair", url=first.url, login="token", token="one")[0] == 200
        for form in {"url": second.url}, {"token": "two"}:
            status, text = save(site, "pair", login="token", **form)
            assert status == 400 and "together" in text
        assert save(site, "pair", login="token", format="ntfy")[0] == 200 and delivers(site, "pair")
        assert save(site, "pair", url=second.url, login="token", token="two")[0] == 200 and delivers(site, "pair")
        assert [[headers["Authorization"] for _, headers, _ in hook.accepted] for hook in (first, second)] == \
            [["Bearer one"], ["Bearer two"]]
        assert save(site, "pair")[0] == 200


def test_a_refused_change_stores_no_part_of_a_webhook(site):
    site.admin("config", "put", "secrets/webhook-half-token", "-", data="of something else")
    before = site.admin("config", "list")
    assert save(site, "half", url="http://127.0.0.1:1", login="token", token="mine")[0] == 409
    assert site.admin("config", "list") == before


def test_a_test_uses_what_was_saved_just_before(site):
    with Hook() as hook:
        for form in "ntfy", "alertmanager", "ntfy":
            assert save(site, "fresh", url=hook.url, format=form)[0] == 200 and delivers(site, "fresh")
            assert ("Title" in hook.accepted[-1][1]) == (form == "ntfy")
        assert save(site, "fresh")[0] == 200


def test_the_name_of_an_alarm_is_plain_text_after_its_database(site):
    name = 'Fire" [here](http://a.invalid)'
    site.admin("write", "-", "--db", "plant", data="oven temp=300\n")
    with Hook() as phone, Hook() as teams:
        assert save(site, "phone", url=phone.url, format="ntfy")[0] == 200
        assert save(site, "teams", url=teams.url, format="teams")[0] == 200
        assert post(site, "/page/alarms?id=a&base=0", {"name": name, "database": "plant", "table": "oven",
                                                       "field": "temp", "condition": "above", "limit": 250})[0] == 200
        wait_until(lambda: phone.accepted and teams.accepted, site.nodes[0].tail)
        assert phone.accepted[0][1]["Title"] == f"plant: {name} is firing"
        blocks = teams.messages()[0]["attachments"][0]["content"]["body"]
        assert [(block["type"], block["inlines"][0]["text"]) for block in blocks] == [
            ("RichTextBlock", f"plant: {name} is firing"), ("RichTextBlock", "temp of oven is 300, above 250.")]
        site.admin("config", "drop", "rules/a.alarm")
        wait_until(lambda: len(phone.accepted) == len(teams.accepted) == 2, site.nodes[0].tail)
        ended = "No longer firing. While it fired: temp of oven is 300, above 250."
        assert [body.decode() for *_, body in phone.accepted] == ["temp of oven is 300, above 250.", ended]
        assert teams.messages()[1]["attachments"][0]["content"]["body"][1]["inlines"][0]["text"] == ended
        assert [save(site, each)[0] for each in ("phone", "teams")] == [200, 200]


def test_the_cli_drops_a_webhook_with_its_secrets_unless_another_uses_them(site):
    assert save(site, "gone", url="http://127.0.0.1:1", login="token", token="mine")[0] == 200
    site.admin("config", "put", "webhooks/copy", "-", data="url: {secret: webhook-gone-url}")
    site.admin("config", "drop", "webhooks/gone")
    assert re.findall(r"\S*gone\S*", site.admin("config", "list")) == ["secrets/webhook-gone-url"]
    site.admin("config", "drop", "webhooks/copy", "secrets/webhook-gone-url")
    assert save(site, "gone", url="http://127.0.0.1:1", login="token", token="new")[0] == 200
    site.admin("config", "drop", "webhooks/gone", "secrets/webhook-gone-url")
    assert "gone" not in site.admin("config", "list")


def test_a_test_outlives_its_browser_and_its_webhook_and_ends_with_the_node(site):
    node, arrived = site.nodes[0], threading.Semaphore(0)

    def begin(name):
        assert save(site, name, url=hook.url)[0] == 200
        browser = http.client.HTTPSConnection("127.0.0.1", node.http, context=node.context, timeout=60)
        browser.request("POST", f"/page/webhooks?name={name}&test=true", b"", site.headers)
        assert arrived.acquire(timeout=60)
        return browser

    with Hook() as hook:
        hook.respond = lambda body: arrived.release()  # It never responds.
        begin("left").close()
        assert save(site, "left")[0] == 200
        waiting = begin("stopped")
        assert node.stop() == 0
        waiting.close()
        hook.respond = lambda body: (200, b"")
        node.start()
        wait_serving(node)
        assert delivers(site, "stopped")
