"""`millrace config`: what is stored and refused, history and undo. The effect of each setting is tested with it."""
import json

import pytest

from harness import must


def config(node, *arguments, **options):
    return node.run("config", *arguments, **options)


def change(node, *arguments, **options):
    done = config(node, *arguments, "--json", **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(done.stdout)


def get(node, name):
    done = config(node, "get", name)
    return done.stdout if done.returncode == 0 else None


def refusal(node, *arguments, **options):
    """The message of a change that fails, and stores nothing."""
    before = change(node, "list")
    done = config(node, *arguments, **options)
    assert done.returncode in (1, 2) and done.stdout == "", done.stdout
    assert change(node, "list") == before
    return done.stderr


@pytest.fixture(scope="module", name="site")
def shared_site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=1, workers=1).start()


@pytest.fixture(name="node")
def node_without_documents(site):
    node = site.nodes[0]
    if names := [each["name"] for each in change(node, "list")["documents"]]:
        must(config(node, "drop", "--force", *names))
    return node


def test_a_change_is_stored_once_and_a_dry_run_stores_nothing(node):
    wanted = ("set", "mqtt.database=plant", "rules.interval=20s")
    trial = change(node, *wanted, "--dry-run")
    assert trial["changed"] and get(node, "settings") is None
    done = change(node, *wanted)
    assert done["changed"] and done["changes"] == trial["changes"]
    assert done["changes"][0]["settings"]["mqtt.database"] == {"before": None, "after": "plant"}
    assert get(node, "settings") == "mqtt:\n  database: plant\nrules:\n  interval: 20s\n"
    again = change(node, *wanted)
    assert (again["changed"], again["version"]) == (False, done["version"])
    assert change(node, "unset", "mqtt")["changed"] and not change(node, "unset", "mqtt.database")["changed"]
    assert get(node, "rules.interval") == "20s\n"
    assert change(node, "unset", "rules.interval")["changes"][0]["action"] == "drop"
