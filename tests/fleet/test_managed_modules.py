"""The modules for managed sites, on loopback. They need root, but no host."""
import contextlib
import getpass
import importlib.util
import json
import pathlib
import shutil

import pytest

from harness.stored_uplink import clusters, site_with_center
from lab import run
from releases import ROOT
from test_modules import backup, load, programs, restore  # noqa: F401

access, member, uplink = load("access"), load("member"), load("uplink")
spec = importlib.util.spec_from_file_location("keeper", ROOT / "ansible/plugins/action/millrace_member.py")
keeper = importlib.util.module_from_spec(spec)
spec.loader.exec_module(keeper)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with clusters(tmp_path_factory) as new_cluster:
        yield site_with_center(new_cluster)


def socket_of(end):
    return end.environment["MILLRACE_NODE"]


def apply(end, folder, *clients):
    """As the role does it. Returns whether anything has changed, and what the run says."""
    def record(name):
        return json.loads((folder / name).read_text()) if (folder / name).exists() else {}

    access.ETC = folder / "etc"
    (access.ETC / "tls").mkdir(parents=True, exist_ok=True)
    (access.ETC / "tls/ca.crt").write_text(end.admin("ca", "show"))
    job = access.Access(socket_of(end), {path.stem: path.read_text() for path in folder.glob("*.token")},
                        record("clients.json"), record("tokens.json"))
    errors = job.run(list(clients))
    return keeper.save(folder, job.files, False) or job.changed, " ".join(job.warnings + job.refused + errors)


def grants(end):
    return {client["name"]: (access.grant_of(client), client["tokens"])
            for client in json.loads(end.admin("role", "list", "--json"))["clients"]}


def test_a_site_key_is_never_replaced_or_removed(tmp_path):
    folder = tmp_path / "pki/site_a"
    assert keeper.save(folder, {"site.key": "a\n"}, True) and not folder.exists()
    assert keeper.save(folder, {"site.key": "a\n"}, False) and not keeper.save(folder, {"site.key": "a\n"}, False)
    for files in ({"ca.crt": "other", "site.key": "b\n"}, {"site.key": None}, {"../site_b": "text"}):
        with pytest.raises(ValueError):
            keeper.save(folder, files, False)
    assert {path.name: (path.read_text(), path.stat().st_mode & 0o777) for path in folder.iterdir()} == {
        "site.key": ("a\n", 0o600)}
    assert folder.stat().st_mode & 0o777 == folder.parent.stat().st_mode & 0o777 == 0o700


def test_a_node_that_no_peer_has_followed_is_told_where_they_are(monkeypatch, tmp_path):
    status = {"server": 1, "ready": False, "nodes": [{"server": 1, "host": "192.0.2.7"}],
              "address": {"host": "192.0.2.7", "mapped": "192.0.2.1"}}
    commands = []
    (tmp_path / "member.yaml").touch()
    monkeypatch.setattr(member, "ETC", tmp_path)
    monkeypatch.setattr(member, "node_status", lambda: status)
    monkeypatch.setattr(member, "millrace", lambda *words, stdin="": commands.append(words) or "--peer")
    member.Member({"host": "192.0.2.7", "peers": ["192.0.2.8", "192.0.2.9"], "timeout": 5}).refresh()
    assert commands[-1] == ("join", "--host=192.0.2.7", "--peer=192.0.2.8,192.0.2.9", "--timeout=5s")


@pytest.mark.parametrize("kind, node_id, refusal", [("node", 3, "the ID 2, not 3"), ("arbiter", 2, "two data nodes"),
                                                    ("replacement", 1, "cannot be replaced")])
def test_an_invitation_is_for_one_kind_and_id(site, monkeypatch, kind, node_id, refusal):
    monkeypatch.setattr(member, "SOCKET", socket_of(site))
    with pytest.raises(member.Refusal, match=refusal):
        member.Member({"kind": kind, "node_id": node_id, "timeout": 5}).invite()


@pytest.mark.parametrize("command", ["role drop {}", "token drop {}", "role set {} reader --db a",
                                     "role set {} reader,writer --db a --db b --connections 1",
                                     "role set {} reader --all-databases"])
def test_a_run_keeps_what_an_admin_has_taken_away(site, tmp_path, command):
    name = tmp_path.name[-20:]
    client = {"name": name, "roles": ["reader", "writer"], "databases": ["a", "b"]}
    assert apply(site, tmp_path, client) == (True, "") and apply(site, tmp_path, client) == (False, "")
    token = (tmp_path / f"{name}.token").read_text()
    site.admin(*command.format(name).split())
    before = grants(site)
    for wanted in (client, {**client, "databases": ["a", "b", "c"]}):
        changed, said = apply(site, tmp_path, wanted)
        assert not changed and name in said and grants(site) == before
    if "drop" in command:  # Nor does a rotation of its token admit the client again.
        (tmp_path / f"{name}.token").unlink()
        changed, said = apply(site, tmp_path, client)
        assert not changed and name in said and grants(site) == before
    assert apply(site, tmp_path, {**client, "roles": []}) == apply(site, tmp_path, client) == (True, "")
    assert grants(site)[name] == (access.grant_of(client), 1) and (tmp_path / f"{name}.token").read_text() != token


def test_a_token_is_checked_without_counting_as_used_and_an_unlisted_client_is_named(site, tmp_path, monkeypatch):
    client, file = {"name": "press", "roles": ["writer"], "databases": ["a"]}, tmp_path / "press.token"
    with monkeypatch.context() as patch:
        patch.delattr(access.Access, "logs_in")
        assert apply(site, tmp_path, client) == (True, "") and apply(site, tmp_path, client) == (False, "")
    file.write_text(site.admin("token", "add", "press"))
    assert apply(site, tmp_path, client) == (False, "")
    for wrong in ("", "mrt_" + "0" * (len(file.read_text().strip()) - 4)):
        file.write_text(wrong)
        changed, said = apply(site, tmp_path, client)
        assert not changed and "not accept the token in press.token" in said and "enroll FILE writer --db a" in said
    assert "no longer has the client press" in apply(site, tmp_path)[1]
    apply(site, tmp_path, {**client, "roles": []})
    assert apply(site, tmp_path) == (False, "")


def test_the_inventory_changes_its_own_grants_and_limits_the_gateways(site, tmp_path):
    narrow = {"name": "gateway", "roles": ["writer"], "databases": ["a"], "limits": {"connections": 3}}
    site.admin("role", "set", "gateway-7", "reader,writer")
    for wanted in (narrow, {"name": "gateway", "roles": ["reader", "writer"]}):
        assert apply(site, tmp_path, wanted) == (True, "")
        assert grants(site)["gateway-7"] == (access.grant_of(wanted), 0)


@pytest.mark.long
def test_an_uplink_sends_and_keeps_what_an_admin_has_changed(site, tmp_path):
    center = site.center
    center.admin("db", "create", "fleet")
    apply(center, tmp_path, {"name": "uplink-plant-7", "roles": ["writer"], "tag": "site=plant-7"})
    node, = json.loads(center.admin("cluster", "nodes", "--json"))["nodes"]
    target = {"to": "{host}:{native_port}".format(**node), "center": "spiffe://millrace/site/hq",
              "ca": center.admin("ca", "show"), "tag": "site=plant-7"}

    def job():
        record = tmp_path / "uplink-hq.json"
        return uplink.Uplink("hq", socket_of(site), json.loads(record.read_text()) if record.exists() else {})

    def store(token=(tmp_path / "uplink-plant-7.token").read_text().strip(), warning="", **settings):
        running = job()
        changed = running.store({"database": "plant", "into": "fleet", "every": "200ms", **settings}, target, token)
        keeper.save(tmp_path, running.files, False)
        assert [warning in text for text in running.warnings] == [True] * bool(warning)
        return changed

    def remove():
        running = job()
        changed = running.remove()
        keeper.save(tmp_path, running.files, False)
        return changed

    with pytest.raises(uplink.Refusal, match="has not issued a token"):
        store(token="")
    assert store() and not store()
    with site.own:
        center.wait_rows("pump v=1 1")
    site.edit(lambda text: text + "tables:\n  - pump\n")
    assert not store() and store(every="1s") and "tables:\n  - pump\n" in site.admin("config", "get", "uplinks/hq")
    assert store(tables=None) and "tables" not in site.admin("config", "get", "uplinks/hq")
    assert store(deletes="forward")
    site.edit(lambda text: text.replace('deletes: "forward"', "deletes: ignore"))
    assert not store(deletes="forward", warning="deletes") and "ignore" in site.admin("config", "get", "uplinks/hq")
    site.admin("config", "drop", "secrets/uplink-hq", "--force")  # As a restore does.
    with pytest.raises(uplink.Refusal, match="other values"):
        store(deletes="forward")
    site.admin("uplink", "remove", "hq")
    assert not store(warning="has removed") and "uplinks/hq" not in site.admin("config", "list")
    assert not remove() and store() and remove()


@pytest.mark.long
def test_an_interrupted_restore_is_completed_and_erases_nothing(backup, tmp_path, monkeypatch):  # noqa: F811
    """It is killed before each command and each rename in turn."""
    class Killed(Exception):
        pass

    def dying(function):
        def call(*arguments):
            if next(steps, None) is None:
                raise Killed
            return function(*arguments)
        return call

    def files(folder):
        return {path.relative_to(folder): path.stat().st_size for path in folder.rglob("*") if path.is_file()}

    def complete(job):
        job.set_aside(prepared=True)
        return job.place(getpass.getuser())

    first = restore.ManagedRestore(tmp_path / "first/data", tmp_path / "first/work")
    (first.data / "shard-0").mkdir(parents=True)
    for name in ("shard-0/rows", "charter"):
        (first.data / name).write_text("old")
    first.begin(0, 0, 0)
    shutil.copytree(backup, first.parts()[0], dirs_exist_ok=True)
    first.prepare_managed(1, "old-b", "")
    expected = files(first.ready) | {pathlib.Path(".restoring"): len("founding")} | {
        "former-1" / path: size for path, size in files(first.data).items()}
    monkeypatch.setattr(restore, "MEMBERSHIP_FILES", ())
    monkeypatch.setattr(restore, "CONFIG", tmp_path / "none")
    command = restore.run
    monkeypatch.setattr(restore, "run", lambda *words: "" if words[0] == "sync" else command(*words))
    for count in range(1000):
        run("cp", "-al", tmp_path / "first", tmp_path / str(count))
        job, steps = restore.ManagedRestore(tmp_path / f"{count}/data", tmp_path / f"{count}/work"), iter(range(count))
        with monkeypatch.context() as patch, contextlib.suppress(Killed):
            patch.setattr(restore, "run", dying(restore.run))
            patch.setattr(pathlib.Path, "rename", dying(pathlib.Path.rename))
            complete(job)
        assert complete(job).startswith("old-") and files(job.data) == expected
        if next(steps, None) is not None:
            break
    assert 20 < count < 999


@pytest.mark.long
def test_a_restore_checks_the_key_and_learns_later_revocations_from_the_running_node(site, tmp_path):
    data, job = site.node.dir, restore.ManagedRestore(site.node.dir, tmp_path / "work")
    site.admin("token", "add", "thief", "--role", "admin")
    site.admin("backup", str(data), str(tmp_path / "backup"))
    site.admin("role", "drop", "thief")

    def prepare(key_of):
        job.begin(0, 0, 0)
        shutil.copytree(tmp_path / "backup", job.parts()[0], dirs_exist_ok=True)
        job.prepare_managed(1, "plant-7b", (key_of.node.dir / "keys/site.key").read_text(), split=6)

    with pytest.raises(restore.Refusal, match="is not that of the restored site"):
        prepare(site.center)
    assert not job.ready.exists()
    prepare(site)
    assert (job.ready / "log").is_dir() and not (job.ready / "keys").exists() and str(data) in job.warnings[-1]
    assert len(list(job.ready.glob("shard-*"))) == 6
