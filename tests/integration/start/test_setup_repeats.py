"""`millrace init` and `millrace join` on machines that are not new: repeats, copied disks and restored sites."""
import json
import re
import shutil

import pytest

from harness import BIN, millrace, must, run, wait_success, wait_until
from harness.machines import Machines, token_in
from harness.problems import listed, wait_problem

UNCHANGED = "Nothing was changed.\n"


@pytest.fixture(name="machines")
def no_machines(tmp_path):
    with Machines(tmp_path) as machines:
        yield machines


def refusal(result, code=1):
    assert result.returncode == code, result
    return result.stderr


def with_gateway(machine):
    (machine.etc / "gateway.yaml").write_text("log_level: info\n")
    return machine


def accepts(machine, token):
    result = machine.sudo("db", "list", "--node", f"127.0.0.1:{machine.native}", "--token", token)
    assert result.returncode == 0 or "denied" in result.stderr, result
    return "does not recognize" not in result.stderr


def gateway_token(machine):
    return re.search(r"mrt_\w+", (machine.etc / "gateway-site.yaml").read_text())[0]


def test_a_repeat_applies_or_refuses_each_option_and_says_if_nothing_has_changed(machines):
    a, other, gateway = with_gateway(machines.add()), machines.add(), with_gateway(machines.add())
    token = token_in(a.complete("init", "--name", "p", "--nodes", 2))
    must(other.set_up("init", "--name", "q"))
    must(a.sudo("node", "wait"))
    written = {path: path.stat().st_ino for folder in (a.etc, a.dir / "keys") for path in folder.rglob("*")}
    for command in (["join"], ["join", "--host", "127.0.0.1"], ["join", token],
                    ["init", "--name", "p", "--shards", 1, "--site-key", a.dir / "keys/site.key", "--yes"]):
        assert must(a.set_up(*command)).endswith(UNCHANGED)
    assert written == {path: path.stat().st_ino for path in written}

    assert "another key" in refusal(a.set_up("init", "--site-key", other.dir / "keys/site.key"))
    assert "missing" in refusal(a.set_up("init", "--site-key", a.etc / "missing"))
    assert "with 1 shard." in refusal(a.set_up("init", "--shards", 2))
    assert "--db does not apply" in refusal(a.set_up("join", token, "--db", "plant"), 2)
    assert "is canceled" in must(a.set_up("init", "--nodes", 1))
    assert "was canceled" in refusal(machines.add().set_up("join", token))
    assert must(a.set_up("init", "--nodes", 1)).endswith(UNCHANGED)

    token = a.invite("--gateway", "--client", "hall", "--db", "default")
    assert "--host does not apply" in refusal(gateway.set_up("join", token, "--host", "127.0.0.1"), 2)
    assert [must(gateway.set_up("join", token)).endswith(UNCHANGED) for _ in range(2)] == [False, True]
    must(gateway.set_up("join", a.invite("--gateway", "--client", "hall", "--replace")))
    clients = json.loads(must(a.sudo("role", "list", "--json")))["clients"]
    assert [client["databases"] for client in clients if client["name"] == "hall"] == [["default"]]
    must(a.sudo("role", "set", "hall", "editor"))
    must(gateway.set_up("join", a.invite("--gateway", "--client", "hall", "--replace")))
    clients = json.loads(must(a.sudo("role", "list", "--json")))["clients"]
    assert [client["roles"] for client in clients if client["name"] == "hall"] == [["reader"]]


def test_an_invitation_ends_with_its_inviters_token_and_does_not_undo_a_restriction(machines, tmp_path):
    a = machines.add()
    a.complete("init", "--name", "p")
    boss = must(a.sudo("token", "add", "boss", "--role", "admin")).strip()
    heir = a.invite("--client", "heir", "--role", "admin", "--node", f"127.0.0.1:{a.native}", "--token", boss)
    again = a.invite("--client", "boss", "--role", "admin", "--replace")
    must(a.sudo("token", "drop", "boss"))
    assert "was canceled" in refusal(millrace("join", heir, "--config", tmp_path / "heir"))
    must(a.sudo("role", "set", "boss", "reader"))
    assert "after this invitation was made" in refusal(millrace("join", again, "--config", tmp_path / "boss"))


@pytest.mark.extra
def test_the_gateway_of_a_replaced_node_loses_its_token_but_not_its_restrictions(machines):
    a, b, c, new = machines.add(), machines.add(), with_gateway(machines.add()), with_gateway(machines.add())
    token = token_in(a.complete("init", "--name", "p", "--nodes", 3))
    for machine in b, c:
        machine.complete("join", token)
    must(a.sudo("role", "set", "gateway-3", "reader", "--db", "default"))
    assert accepts(a, gateway_token(c))
    must(a.sudo("config", "put", "webhooks/out", "-", data=f"url: http://127.0.0.1:{c.admin + 1}/\n"))
    c.kill()
    token = token_in(wait_success(lambda: a.sudo("cluster", "invite", "--replace", 3)))
    must(new.set_up("join", token))
    wait_until(lambda: not accepts(a, gateway_token(c)), "the old disk's token is valid")
    new.complete("join", token)
    (client,) = json.loads(must(a.sudo("role", "list", "--json")))["clients"]
    assert (client["roles"], client["databases"]) == (["reader"], ["default"]) and accepts(a, gateway_token(new))
    must(a.sudo("role", "set", "panel", "writer"))
    new.kill()
    revoked = json.loads(must(a.sudo("cluster", "revoke", 3, "--json", "--timeout", "1m")))
    assert (revoked["clients"], revoked["webhooks"]) == (["panel"], ["webhooks/out"])


# ---- Copies ----

def clone(machines, original):
    """A machine with a copy of a stopped one's disk. It has the same ports, at another address."""
    copy = machines.add()
    shutil.copytree(original.dir, copy.dir, ignore=lambda *_: ["admin.sock"])
    shutil.copy(original.etc / "member.yaml", copy.etc)
    copy.config.write_text(f"node: {{data_dir: {copy.dir}}}\nworkers: 1\n"
                           f"listen: {{host: 127.0.0.2, admin_port: {copy.admin}, native_port: {original.native}, "
                           f"http_port: {original.http}, peer_port: {original.peer}}}\n")
    return copy


def move(machine):
    """Make the disk seem to come from other hardware. Returns False if this machine has none to compare."""
    record = machine.dir / "keys/hardware"
    return record.exists() and record.write_text("0123456789abcdef\n") > 0


def test_a_copy_of_a_disk_does_not_become_a_second_site(machines):
    a = machines.add()
    token = token_in(a.complete("init", "--name", "p", "--nodes", 2))
    assert a.stop() == 0
    b = clone(machines, a)
    b.boot()  # Nothing tells it from the original.
    assert "may be a copy" in refusal(b.set_up("join", token, "--host", "127.0.0.2"), 3)
    a.boot()
    must(a.sudo("node", "wait"))
    assert "is a copy of that of node 1" in refusal(b.set_up("join", token, "--host", "127.0.0.2"))
    assert b.stop() == 0
    for command in ["join"], ["join", token], ["init", "--name", "p"]:
        assert "is a copy of that of node 1" in refusal(b.set_up(*command, "--host", "127.0.0.2"))
    move(b)
    assert "is a copy of the disk of node 1" in refusal(run(BIN / "millraced", "--config", b.config), 2)
    assert "Node 2 of p" in must(b.set_up("join", token, "--host", "127.0.0.2", "--set-aside"))


def test_a_disk_in_other_hardware_serves_and_is_a_problem_until_join_confirms_it(machines):
    a = machines.add()
    token = token_in(a.complete("init", "--name", "p", "--nodes", 2))
    assert a.stop() == 0
    if not move(a):
        pytest.skip("this machine has no hardware of its own")
    a.boot()
    must(a.sudo("write", "-", data="t v=1 1"))
    assert wait_problem(a, "recovery", "another machine")["severity"] == "critical"
    for command in ["init", "--name", "p"], ["join", token]:
        assert "on another machine" in refusal(a.set_up(*command))
    a.complete("join")
    wait_until(lambda: listed(a) == (0, []), lambda: listed(a))
    assert must(a.set_up("init", "--name", "p")).endswith(UNCHANGED)


# ---- Restored and converted sites ----

@pytest.mark.extra
def test_init_is_repeated_while_the_restored_node_of_a_larger_site_starts(machines, tmp_path):
    a, b, restored = machines.add(), machines.add(), machines.add()
    b.complete("join", token_in(a.complete("init", "--name", "p", "--nodes", 2)))
    must(a.sudo("backup", a.dir, tmp_path / "backup"))
    must(millrace("restore", "--id", 1, "--cluster", "q", "--nodes", 1, tmp_path / "backup", restored.dir))
    assert "run millrace init" in run(BIN / "millraced", "--config", restored.config, "--set", "cluster.id=q").stderr
    command = ("init", "--name", "q", "--site-key", a.dir / "keys/site.key")
    must(restored.set_up(*command))
    restored.start()
    wait_until(lambda: "stores opened" in restored.log.read_text(), restored.tail)
    wait_until(lambda: "is serving" in must(restored.set_up(*command)), restored.tail)


def test_a_single_node_that_has_cluster_join_is_converted(machines):
    a = machines.add()
    a.start()
    a.wait_ready()
    a.write("/write", "t v=1 1")
    wait_until(lambda: (a.dir / "sitemap").exists(), "the site has no map")
    assert a.stop() == 0
    a.config.write_text(a.config.read_text().replace("shards: 1,", "shards: 1, join: true,"))
    said = a.complete("init", "--name", "p", "--yes")  # Its last run stores the site's name.
    assert "Node 1 of p is serving" in said and not said.endswith(UNCHANGED)


def test_a_restore_finds_later_revocations_where_it_is_told_to(machines, tmp_path):
    a, other, restored = machines.add(), machines.add(), machines.add()
    a.complete("init", "--name", "p")
    kept, dropped = (must(a.sudo("token", "add", name, "--role", "admin")).strip() for name in ("kept", "dropped"))
    for folder in "old", "new":
        (tmp_path / folder).mkdir()
    must(a.sudo("backup", a.dir, tmp_path / "old/monday"))
    must(a.sudo("role", "drop", "dropped"))
    assert a.stop() == 0
    survivor = a.dir.rename(tmp_path / "new/data")

    def restore(to, *options):
        return millrace("restore", "--id", 1, "--cluster", "q", *options, tmp_path / "old/monday", to)

    result = restore(tmp_path / "unaware")
    assert must(result) and "admins are: kept, dropped" in result.stderr and "later state" not in result.stderr
    assert re.search(r"written at 2\d{3}-.*revoked after 2\d{3}-", result.stderr, re.DOTALL)
    other.start()
    other.wait_ready()
    assert "not of the same site" in refusal(restore(restored.dir, "--revocations-from", other.dir))
    assert "dropped since: dropped" in restore(tmp_path / "new/beside").stderr
    assert "dropped since: dropped" in restore(restored.dir, "--revocations-from", survivor).stderr
    restored.complete("init", "--name", "q", "--site-key", survivor / "keys/site.key")
    assert accepts(restored, kept) and not accepts(restored, dropped)
