"""`millrace config`: what is stored and refused, history and undo. The effect of each setting is tested with it."""
import concurrent.futures
import json
import socket
import struct

import pytest

from harness import TIMEOUT, frames, must, run
from harness.managed import ManagedSite
from harness.tls import Pki, configure, settings

pytestmark = pytest.mark.default_election_timeout

RULES = "groups:\n- name: pumps\n  rules:\n  - alert: Hot\n    expr: pump_temperature > 80\n"
CONFIG, CONFIG_OK = 170, 171
UNCHANGED, CHANGED, CONFLICT = range(3)
INCOMPLETE = 5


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


def shown(node, path):
    return [(row["value"], row["source"], sorted(row["nodes"])) for row in change(node, "show", path)["settings"]]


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


def test_values_of_any_shape_are_read_from_arguments_and_files(node):
    rules = '[{topic: "plant/{line}/#", table: "a: \\"b\\" ä"}]'
    assert change(node, "set", f"mqtt.rules={rules}", "rules.external_labels=site=a, hall=#2")["changed"]
    assert get(node, "mqtt.rules") == rules + "\n"
    block = "# A comment.\n- topic: 'plant/{line}/#'\n  table: 'a: \"b\" ä'\n"
    assert not change(node, "set", "mqtt.rules", "--file", "-", data=block)["changed"]
    assert not change(node, "set", "--file", "-", data=get(node, "settings"))["changed"]
    assert shown(node, "rules.external_labels") == [('"site=a, hall=#2"', "stored", [1])]

    must(config(node, "put", "settings", "-", data="mqtt: {database: a}  # Why.\n"))
    assert not change(node, "set", "mqtt.database=a")["changed"] and "# Why." in get(node, "settings")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_of_windows_editors_are_stored_as_utf_8(node, tmp_path, encoding):
    for name, text in {"rules/a.yml": RULES, "dashboards/a": '{"title": "Größe"}\n',
                       "settings": "mqtt:\n  database: a\n"}.items():
        (tmp_path / "file").write_text(text, encoding=encoding, newline="\r\n")
        must(config(node, "put", name, tmp_path / "file"))
        assert change(node, "get", name)["text"] == text.replace("\n", "\r\n")
    assert get(node, "mqtt.database") == "a\n"


def test_bad_input_is_refused_with_its_cause(node):
    for arguments, data, cause in [
            ("set mqtt.prot=1", None, "config: unknown setting mqtt.prot: did you mean mqtt.port?"),
            ("set mqtt.rule=[]", None, "did you mean mqtt.rules?"),
            ("unset mqtt.prot", None, "did you mean mqtt.port?"),
            ("show retention", None, "did you mean databases.retention?"),
            ("set mqtt.database=a mqtt.port=x", None, "config: mqtt.port: "),
            ("set mqtt.port=1 mqtt.port=2", None, "mqtt.port is set twice"),
            ("set mqtt.port 1883", None, "expected SETTING=VALUE"),
            ("set listen.http_port=80", None, "listen.http_port cannot be stored"),
            ("set alertmanager.password=hunter2", None, "secret"),
            ("set tls.mode=demand --force", None, "node 1 has none"),
            ("set mqtt.rules=[{topic:", None, "invalid YAML"),
            ("set --file -", "mqtt: {rules: &a [*a]}", "contains itself"),
            ("set --file -", "- topic: a", "set SETTING --file FILE"),
            ("put settings -", "mqtt:\n  port: x\n", "settings:2: mqtt.port"),
            ("put settings -", "", "standard input is empty"),
            ("put rules/a.yml -", RULES.replace("80", ")"), "rules/a.yml:5: "),
            ("put dashboards/a -", "[1]", "expected a JSON object"),
            ("put dashboards/a -", '{\n"a": }', "dashboards/a:2: invalid JSON"),
            ("put dashboards/a /dev/zero", None, "/dev/zero: "),
            ("put dashboards/a -", '{"a": "' + "x" * 512 * 1024 + '"}', "at most 512 KiB"),
            ("put rule/a.yml -", RULES, "expected settings, rules/NAME"),
            ("put rules/../a -", RULES, "invalid document name"),
            ("put site/ca -", "x", "no known kind"),
            ("drop site/undo-barrier", None, "no known kind"),
            ("put secrets/a -", "hunter2", "millrace init"),
            ("put secrets/a hunter2", None, "from a file, or from standard input"),
            ("get secrets/a", None, "cannot be read back"),
            ("undo 999999", None, "no version 999999"),
            ("list --force", None, "does not apply")]:
        done = config(node, *arguments.split(), data=data)
        assert done.returncode in (1, 2) and cause in done.stderr and "hunter2" not in done.stderr, done
    assert change(node, "list")["documents"] == []


def test_a_full_site_refuses_more_but_can_drop(node):
    large = RULES + "# " + "x" * 500 * 1024
    for name in "abcd":
        must(config(node, "put", f"rules/{name}", "-", data=large))
    assert "2 MiB in all" in refusal(node, "put", "rules/e", "-", "--dry-run", data=large)
    assert "did you mean rules/a?" in config(node, "get", "rules/A").stderr
    must(config(node, "drop", "rules/a"))
    must(config(node, "put", "rules/e", "-", data=large))


def test_concurrent_editors_lose_nothing(node):
    wanted = {"mqtt.database": "a", "rules.database": "b", "rules.interval": "20s", "prometheus.lookback": "2m"}
    with concurrent.futures.ThreadPoolExecutor(len(wanted)) as pool:
        reports = list(pool.map(lambda item: change(node, "set", "=".join(item)), wanted.items()))
    assert len({report["version"] for report in reports}) == len(wanted)
    assert {path: get(node, path).strip() for path in wanted} == wanted

    base = change(node, "put", "dashboards/a", "-", "--base", 0, data="{}")["version"]
    must(config(node, "put", "dashboards/a", "-", "--base", base, data='{"title": "mine"}'))
    assert "get it again" in refusal(node, "put", "dashboards/a", "-", "--base", base, data='{"title": "yours"}')


def test_a_retry_after_a_lost_response_changes_nothing(node):
    request = b"\2\0\0" + struct.pack("<I", 1) + b"\14dashboards/a" + struct.pack("<QB", 0, 0) + b"\2{}"
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(TIMEOUT)
        connection.connect(str(node.dir / "admin.sock"))
        frames.exchange(connection, frames.hello())

        def send():
            kind, payload = frames.exchange(connection, frames.frame(CONFIG, 1, request))
            assert kind == CONFIG_OK, payload
            return payload[0]

        assert [send(), send()] == [CHANGED, UNCHANGED]
        must(config(node, "put", "dashboards/a", "-", data='{"title": "later"}'))
        assert send() == CONFLICT and "later" in get(node, "dashboards/a")


def test_undo_reverts_one_change_once(node):
    first = change(node, "set", "mqtt.database=a", "rules.database=a")["version"]
    second = change(node, "set", "rules.database=b", "rules.interval=20s")["version"]
    must(config(node, "put", "rules/a.yml", "-", data=RULES))
    undo = change(node, "undo")
    assert undo["changes"] == [{"document": "rules/a.yml", "action": "drop"}]
    assert not change(node, "undo")["changed"] and get(node, "rules/a.yml") is None
    assert change(node, "undo", undo["version"])["changed"] and get(node, "rules/a.yml") == RULES

    assert "rules.database has changed again" in refusal(node, "undo", first)
    assert change(node, "undo", first, "--force")["changed"] and not change(node, "undo", first)["changed"]
    assert get(node, "settings") == "rules:\n  interval: 20s\n"
    entry, = (each for each in change(node, "history", "settings")["changes"] if each["version"] == second)
    assert entry["settings"] == {"rules.database": {"before": "a", "after": "b"},
                                 "rules.interval": {"before": None, "after": "20s"}}


def test_authentication_needs_force_both_ways_and_readers_get_only_dashboards(node):
    def remote(*arguments, token="", **options):
        return run(node.cluster.bin / "millrace", "config", *arguments, "--node", node.cluster.natives(),
                   environment={"MILLRACE_TOKEN": token}, **options)

    must(config(node, "put", "dashboards/a", "-", data="{}"))
    assert "admin socket" in remote("set", "mqtt.database=a").stderr
    node.write("/write?db=default", "pump value=1 1700000000000000000\n")
    assert "cuts off 127.0.0.1" in refusal(node, "set", "access.required=true")
    must(config(node, "set", "access.required=true", "--force"))

    for role in ("reader", "admin"):
        must(node.run("role", "set", role, role))
    reader, admin = (node.run("token", "add", role).stdout.strip() for role in ("reader", "admin"))
    assert remote("get", "dashboards/a").returncode == 1 and remote("get", "dashboards/a", token=reader).stdout == "{}"
    listed = json.loads(remote("list", "--json", token=reader).stdout)["documents"]
    assert [each["name"] for each in listed] == ["dashboards/a"]
    for arguments in ("get settings", "history", "show", "drop dashboards/a", "put dashboards/b -", "undo --force"):
        assert remote(*arguments.split(), token=reader, data="{}").returncode == 1, arguments
    must(remote("drop", "dashboards/a", token=admin))
    created, dropped = change(node, "history", "dashboards/a")["changes"][-2:]
    assert (created["client"], dropped["client"]) == ("", "admin")

    for arguments in ("set access.required=no", "unset access", "drop settings", f"undo {dropped['version'] - 1}"):
        assert "no longer demand authentication" in refusal(node, *arguments.split())
    must(config(node, "undo", dropped["version"] - 1, "--force"))
    assert remote("list").returncode == 0


def test_each_node_is_checked_before_a_change_and_reports_after_it(make_cluster, tmp_path):
    cluster, pki = make_cluster(shards=1, workers=1), Pki(tmp_path / "pki")
    for each, retention in zip(cluster.nodes, ("30d", "720h", "60d")):
        (tmp_path / str(each.number)).mkdir()
        (tmp_path / f"{each.number}/pumps.yml").write_text(RULES.replace("80", "90" if retention == "60d" else "80"))
        each.configure(cluster.nodes, settings=f"databases: {{retention: {retention}}}\nmqtt: {{database: plant}}\n"
                                               f"rules: {{files: {tmp_path}/{each.number}/*.yml}}\n")
        pki.node(each.number)
        configure(each, settings(pki, each, "accept"))
    first, second, third = cluster.start().nodes
    assert sorted(shown(first, "databases.retention")) == [("30d", "file", [1, 2]), ("60d", "file", [3])]
    for arguments in ("set databases.retention=720h", "adopt"):
        message = refusal(first, *arguments.split())
        assert "node 3's own databases.retention: 60d" in message and "node 2" not in message
    assert "node 3's own rule file" in message
    message = refusal(first, "put", "rules/pumps.yml", "-", data=RULES.strip())
    assert "node 3's own rule file" in message and "node 1" not in message and "node 2" not in message

    assert change(second, "adopt", "mqtt")["changed"] and get(first, "settings") == "mqtt:\n  database: plant\n"
    adopted = change(first, "adopt", "--force")
    assert [each["state"] for each in adopted["nodes"]] == ["applied"] * 3
    assert get(third, "rules/pumps.yml") == RULES and not change(third, "adopt")["changed"]
    assert {row[:2] for row in shown(first, "databases.retention")} == {("30d", "stored")}

    with socket.create_server(("127.0.0.1", 0)) as taken:
        done = config(first, "set", f"mqtt.port={taken.getsockname()[1]}")
        assert done.returncode == INCOMPLETE and done.stdout.count("failed: mqtt.port") == 3
        must(config(first, "undo"))

    assert third.stop() == 0
    assert "node 3 is unreachable" in refusal(first, "set", "tls.mode=demand")
    done = config(first, "set", "rules.interval=20s")
    assert done.returncode == INCOMPLETE and "node 3: unreachable" in done.stdout and "node 2: applied" in done.stdout


def test_a_secret_is_never_shown_and_stays_while_it_is_in_use(tmp_path):
    with ManagedSite(tmp_path / "site", shards=1) as site:
        node = site.found()
        assert shown(node, "access.required") == [("true", "managed", [1])]
        assert "no longer demand TLS" in refusal(node, "set", "tls.mode=accept")
        must(config(node, "set", "mqtt.database=a"))
        first = change(node, "put", "secrets/am", "-", data="\ufeffhunter2\r\n")
        assert first["changed"] and not change(node, "put", "secrets/am", "-", data="hunter2")["changed"]
        assert change(node, "put", "secrets/am", "-", data="hunter22")["changed"]
        assert "1 byte to 64 KiB" in refusal(node, "put", "secrets/am", "-", data="\n")
        assert "concerns a secret" in refusal(node, "undo")

        must(config(node, "set", "alertmanager.urls=http://127.0.0.1:1", "alertmanager.token={secret: am}"))
        assert "secrets/am is in use" in refusal(node, "drop", "secrets/am")
        names = [each["name"] for each in change(node, "list")["documents"]]
        assert names == ["secrets/am", "settings"] and get(node, "site/ca") is None
        assert "no known kind" in refusal(node, "drop", "site/ca", "--force")
        assert "secrets/" not in config(node, "history").stdout
        outputs = [first, *(change(node, word) for word in ("list", "history", "show")), node.log.read_text()]
        assert "hunter2" not in str(outputs)
        must(config(node, "drop", "settings", "secrets/am"))
    assert [path for path in node.dir.rglob("*") if path.is_file() and b"hunter2" in path.read_bytes()] == []
