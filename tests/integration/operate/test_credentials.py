"""An omitted option lifts no restriction of a client, and a backup has no credential in plain text."""
import json

import pytest

from harness import millrace, must, releases, wait_success, wait_until
from harness.machines import Machines
from harness.managed import ManagedSite
from harness.stored_site import StoredSite
from harness.webhooks import Hook, put

pytestmark = pytest.mark.default_election_timeout

CANARY = "canary"


def webhook(hook, word):
    """No rule could recognize these credentials."""
    return (f"# {CANARY}\nurl: {hook.url}/{CANARY}-{word}\nheaders: {{X-Code: {CANARY}}}\n"
            f"body: 'code={CANARY}&text={{{{ $status }}}}'\n")


def leaks(node, backup, text=CANARY):
    wait_success(lambda: node.run("backup", node.dir, backup))
    return [path.name for path in backup.rglob("*") if path.is_file() and text.encode() in path.read_bytes()]


def delivers_to(node, hook):
    wait_success(lambda: node.run("webhook", "test", "phone"))
    path, headers, body = hook.accepted[-1]
    assert (headers["X-Code"], body) == (CANARY, f"code={CANARY}&text=firing".encode())
    return path.removeprefix(f"/{CANARY}-")


def test_a_restriction_stays_until_an_option_lifts_it(tmp_path):
    with ManagedSite(tmp_path / "site", shards=1) as site:
        node = site.found()

        def after(*words):
            site.admin("role", "set", "ship", *words)
            client, = (each for each in json.loads(site.admin("role", "list", "--json"))["clients"]
                       if each["name"] == "ship")
            return client["databases"], client.get("tag"), [limit for limit in client["limits"].values() if limit]

        def lifetime():
            token = json.loads(site.admin("token", "list", "ship", "--json"))["tokens"][-1]
            return token["expires_unix_s"] and token["expires_unix_s"] - token["created_unix_s"]

        after("writer", "--db", "a", "--db", "b", "--tag", "site=ship", "--rows-per-second", "5")
        assert after("writer", "--connections", "4") == (["a", "b"], "site=ship", [5, 4])
        assert "--no-tag" in node.run("role", "set", "ship", "reader").stderr
        assert "--all-databases" in node.run("role", "set", "ship", "admin", "--no-tag").stderr
        for role in "reader", "admin":
            assert "would lift" in node.run("cluster", "invite", "--client", "ship", "--replace", "--role", role).stderr
        assert after("writer", "--db", "c", "--rows-per-second", "0") == (["c"], "site=ship", [4])
        assert after("reader", "--no-tag") == (["c"], None, [4])
        assert after("writer", "--all-databases", "--connections", "0") == ([], None, [])

        site.admin("token", "add", "ship", "--expires", "1h")
        site.admin("token", "add", "ship")
        assert lifetime() == 3600
        enroll = ("role", "enroll", "-", "writer", "--existing", "replace")
        assert "--expires never" in node.run(*enroll, data="ship\n").stderr and lifetime() == 3600
        must(node.run(*enroll, "--expires", "2h", data="ship\n"))
        site.admin("token", "add", "ship", "--expires", "never")
        assert lifetime() is None


def test_a_managed_site_encrypts_webhooks_and_their_history(tmp_path):
    with Hook() as hook, ManagedSite(tmp_path / "site", shards=1) as site:
        node = site.found()
        put(node, "webhooks/phone", webhook(hook, "first"))
        put(node, "webhooks/phone", webhook(hook, "second"))
        assert site.admin("config", "get", "webhooks/phone") == webhook(hook, "second")
        assert "unchanged" in site.admin("config", "put", "webhooks/phone", "-", data=webhook(hook, "second"))
        site.admin("config", "undo")
        assert delivers_to(node, hook) == "first"

        for setting in (f"alertmanager.urls=http://me:{CANARY}@127.0.0.1:1", f"alertmanager.token={CANARY}",
                        f"alertmanager.urls=http://127.0.0.1:1/?token={CANARY}", f"alertmanager.password={CANARY}",
                        f"rules.external_url=http://me:{CANARY}@127.0.0.1:1",
                        f'mqtt.brokers=[{{name: a, url: "mqtt://me:{CANARY}@127.0.0.1:1", topics: [a]}}]',
                        f'mqtt.brokers=[{{name: a, url: "mqtt://127.0.0.1:1", topics: [a], password: {CANARY}}}]'):
            assert node.run("config", "set", setting).returncode == 1, setting
        assert not leaks(node, tmp_path / "backup") and CANARY not in node.log.read_text()


def test_a_site_without_a_key_refuses_credentials(make_cluster):
    node, = make_cluster(nodes=1, shards=1, workers=1).start().nodes
    refused = node.run("config", "put", "webhooks/phone", "-", data=f"url: http://127.0.0.1:1\ntoken: {CANARY}\n")
    assert "webhooks/phone:2" in refused.stderr and "{secret: NAME}" in refused.stderr and CANARY not in refused.stderr


@pytest.mark.long
def test_the_webhooks_of_the_previous_release_leave_the_backups(tmp_path):
    """Until its upgrade is finalized, a site stores them as that release does."""
    with Hook() as hook, StoredSite(tmp_path / "old", releases.PREVIOUS) as old, Machines(tmp_path / "new") as site:
        node = old.start().nodes[0]
        for name, word in ("phone", "first"), ("phone", "second"), ("gone", "third"):
            wait_success(lambda: node.run("config", "put", f"webhooks/{name}", "-", data=webhook(hook, word)))
        must(node.run("config", "drop", "webhooks/gone"))
        assert "{secret: NAME}" in node.run("config", "put", "webhooks/new", "-", data="url: http://a\ntoken: b").stderr
        assert not leaks(node, tmp_path / "early", f"{CANARY}-third")
        assert f"{CANARY}-second".encode() in (tmp_path / "early/meta.mrc").read_bytes()
        wait_success(lambda: node.run("cluster", "finalize"))
        wait_until(lambda: must(node.run("config", "history", "webhooks/phone")).count("replace") == 2, node.tail)
        assert not leaks(node, tmp_path / "backup")
        assert delivers_to(node, hook) == "second"

        restored = site.add()
        site.name, site.shards = "again", 2
        must(millrace("restore", "--id", 1, "--cluster", "again", "--nodes", 1, tmp_path / "backup", restored.dir))
        restored.complete("init", "--name", "again", "--site-key", node.dir / "keys/site.key")
        assert wait_success(lambda: restored.run("config", "get", "webhooks/phone")) == webhook(hook, "second")
