"""`millrace init` and `millrace join` without root or systemd (docs/start/installation.md). tests/fleet has both."""
import json
import os
import shutil
import socket
import stat

import pytest

from harness import BIN, millrace, must, run, spawn, wait_until
from harness.machines import Machines, token_in

ROW = "pump,id=7 pressure=4.25 1700000000000000000\n"


@pytest.fixture(name="machines")
def no_machines(tmp_path):
    with Machines(tmp_path) as machines:
        yield machines


def refusal(result, code=1):
    assert result.returncode == code, result
    return result.stderr


def names(folder):
    return sorted(path.name for path in folder.iterdir())


def start_alone(machine, row=None):
    machine.start()
    machine.wait_ready()
    if row:
        machine.write("/write", row)
        wait_until(lambda: machine.status()["shards"][0]["series"], "the status lacks the row")


def test_three_machines_become_a_site_and_one_is_replaced(machines):
    a, b, c = machines.add(), machines.add(), machines.add()
    stale = token_in(a.complete("init", "--name", "plant-7", "--nodes", 3))
    said = must(a.set_up("init", "--nodes", 3))
    assert "Node 1 of plant-7 is serving at 127.0.0.1" in said and "On 2 more machines" in said
    assert "canceled" in refusal(b.set_up("join", stale))
    assert names(b.dir) == [] and names(b.etc) == ["millraced.yaml"]
    must(a.sudo("write", "-", data=ROW))

    token = token_in(said)
    assert "Node 2 has joined plant-7, and has its replicas. With two nodes, writes stop" in b.complete("join", token)
    assert "Node 2 has joined" in must(b.set_up("join", token))
    assert "Node 3 has joined plant-7, and has its replicas. Any one node can fail." in c.complete("join", token)
    assert {name: stat.S_IMODE(path.stat().st_mode) for name, path in dict(
        keys=c.dir / "keys", member=c.etc / "member.yaml", ca=c.etc / "tls/ca.crt", client=c.etc / "client.conf",
    ).items()} == dict(keys=0o700, member=0o640, ca=0o644, client=0o600)
    assert "already node 3 of plant-7" in refusal(c.set_up("init", "--name", "plant-7"))
    assert "already node 1 of plant-7" in refusal(a.set_up("init", "--name", "plant-8"))
    assert "mrj_" not in must(a.set_up("init", "--nodes", 3))
    assert "cannot revoke itself" in refusal(b.sudo("cluster", "revoke", 2))

    c.kill()
    shutil.rmtree(c.dir)
    assert "--replace" in refusal(c.set_up("init", "--name", "plant-7"))
    assert "--replace" in refusal(c.set_up("join"))
    assert "--replace 3" in refusal(c.set_up("join", a.invite()))
    wait_until(lambda: a.sudo("cluster", "invite", "--replace", 3).returncode == 0, "node 3 still responds")
    assert "Node 3 has joined" in c.complete("join", a.invite("--replace", 3))
    assert ROW in must(c.sudo("export")) and len(a.members()) == 3


@pytest.mark.extra
@pytest.mark.parametrize("configured, nodes, shards, is_warned", [("", 3, 4, False), ("", 9, 9, False),
                                                                  ("shards: 4, ", 9, 4, True)])
def test_the_shards_follow_the_announced_nodes(machines, configured, nodes, shards, is_warned):
    a = machines.add()
    a.config.write_text(a.config.read_text().replace("shards: 1, ", configured))
    a.complete("init", "--name", "p", "--nodes", nodes)
    assert len(json.loads(must(a.sudo("cluster", "nodes", "--json")))["shards"]) == shards
    assert ("store no more than 8" in a.sudo("cluster", "invite", "--uses", nodes - 1).stderr) == is_warned


def test_an_arbiter_joins_and_a_member_moves(machines):
    a, b, c = machines.add(), machines.add(), machines.add()
    b.complete("join", token_in(a.complete("init", "--name", "p", "--nodes", 2)))
    assert "as its arbiter. Any one node can fail." in c.complete("join", a.invite("--arbiter"))
    assert "several nodes" in refusal(b.set_up("join", machines.add().complete("init", "--name", "q", "--nodes", 2)
                                               .split()[-1]))
    assert "Any one node can fail." in c.complete("join", "--host", "localhost")
    assert [(node["host"], node["arbiter"]) for node in a.members()][1:] == [("127.0.0.1", False), ("localhost", True)]


def test_a_node_with_rows_is_converted_after_asking(machines):
    a = machines.add()
    start_alone(a, ROW)
    said = refusal(a.set_up("init", "--name", "plant-7", "--yes"))
    assert "cuts off 127.0.0.1, which wrote over http without a token" in said
    assert "add --yes" in refusal(a.set_up("init", "--name", "plant-7", "--force"))
    assert "has 1 shard;" in refusal(a.set_up("init", "--name", "plant-7", "--shards", 8))
    assert "keys" not in names(a.dir) and names(a.etc) == ["millraced.yaml"]

    assert "Node 1 of plant-7 is serving" in a.complete("init", "--name", "plant-7", "--yes", "--force")
    status = json.loads(must(a.sudo("status", "--json")))["nodes"][0]
    assert (status["cluster"], status["site_name"]) == ("alone", "plant-7")
    assert ROW in must(a.sudo("export"))
    assert a.sudo("export", "--node", f"127.0.0.1:{a.native}").returncode != 0

    token = must(a.sudo("token", "add", "meter", "--role", "writer")).strip()
    must(a.sudo("write", "-", "--node", f"127.0.0.1:{a.native}", "--token", token, data=ROW))
    assert "other roles" in refusal(a.sudo("token", "add", "meter", "--role", "admin"))
    said = refusal(a.sudo("cluster", "invite", "--client", "meter", "--role", "admin"))
    assert "admin.sock: the client meter" in said
    said = a.sudo("cluster", "invite", "--client", "new", "--role", "reader", "--db", "default", "--db", "nodb")
    assert "mrj_" in must(said) and "nodb does not exist" in said.stderr and "default" not in said.stderr


def test_join_sets_rows_aside_only_when_told(machines):
    a, b = machines.add(), machines.add()
    token = token_in(a.complete("init", "--name", "p", "--nodes", 2))
    without_log = machines.add()
    (without_log.dir / "shard-1").mkdir(parents=True)
    (without_log.dir / "shard-1/00000001.mrs").touch()
    assert "has rows" in refusal(without_log.set_up("join", token))
    assert "cannot read the log" in refusal(without_log.set_up("init", "--name", "q"))

    start_alone(b, ROW)
    assert "has rows" in refusal(b.set_up("join", token))
    assert "stop it first" in refusal(b.set_up("join", token, "--set-aside"))
    b.kill()
    assert "has rows" in refusal(b.set_up("join", token))
    b.complete("join", token, "--set-aside")
    assert ROW not in b.sudo("export").stdout

    old = machines.add()
    (b.dir / "former-1").rename(old.dir)
    start_alone(old)
    assert ROW in must(old.run("export"))


@pytest.mark.extra
@pytest.mark.parametrize("has_run_init", [False, True])
def test_join_sets_a_node_without_rows_aside_unasked(machines, has_run_init):
    a, b = machines.add(), machines.add()
    token = token_in(a.complete("init", "--name", "p", "--nodes", 2))
    if has_run_init:
        b.complete("init", "--name", "slip")
    else:
        start_alone(b)
    assert b.stop() == 0
    assert "former-1" in must(b.set_up("join", token))
    assert (b.etc / "tls/ca.crt").read_text() == (a.etc / "tls/ca.crt").read_text()


def test_a_member_gets_its_files_again_and_its_gateway_a_token(machines):
    a, other = machines.add(), machines.add()
    a.complete("init", "--name", "p")
    written = {name: (a.etc / name).read_text() for name in ("member.yaml", "tls/ca.crt")}
    (a.etc / "member.yaml").unlink()
    (a.etc / "tls/ca.crt").write_text("# Mine.\n" + written["tls/ca.crt"])
    must(a.sudo("ca", "rotate"))
    for machine in (a, other):
        (machine.etc / "gateway.yaml").write_text("log_level: info\n")
    assert "It has the only copy" in a.complete("join")
    assert (a.etc / "member.yaml").read_text() == written["member.yaml"]
    ca = (a.etc / "tls/ca.crt").read_text()
    assert ca.endswith("# Mine.\n") and ca.count("BEGIN") == 1 and must(a.sudo("ca", "show")) in ca
    own = (a.etc / "gateway-site.yaml").read_text()
    must(a.set_up("join"))
    assert (a.etc / "gateway-site.yaml").read_text() == own

    token = a.invite("--gateway", "--client", "hall")
    assert "needs no invitation" in refusal(a.set_up("join", token))
    for _ in range(2):
        assert "joined as the gateway hall" in must(other.set_up("join", token))
    assert names(other.etc) == ["gateway-site.crt", "gateway-site.yaml", "gateway.yaml", "millraced.yaml"]
    for machine in (a, other):
        assert_gateway_stores_a_message(machine, a)


def test_a_member_starts_with_its_data_directory_alone(machines):
    a, b = machines.add(), machines.add()
    a.complete("init", "--name", "p")
    b.complete("join", a.invite())
    for machine in a, b:
        assert machine.stop() == 0
        (machine.etc / "member.yaml").unlink()
        machine.boot()
    must(b.sudo("cluster", "wait"))
    assert len(json.loads(must(b.sudo("status", "--json")))["nodes"]) == 2


def assert_gateway_stores_a_message(machine, node):
    port, table = machine.admin + 1, f"t{machine.number}"
    (machine.etc / "gateway.yaml").write_text(f"coap: {{host: 127.0.0.1, port: {port}, allow: [127.0.0.0/8]}}\n")
    post = b"\x50\x02\x00\x01" + bytes([0xB0 + len(table)]) + table.encode() + b'\xff{"v": 7}'

    def is_stored():
        with socket.socket(type=socket.SOCK_DGRAM) as device:
            device.sendto(post, ("127.0.0.1", port))
        return f"{table}," in node.sudo("export").stdout

    with spawn(BIN / "millrace-gateway", "--config", machine.etc / "gateway.yaml") as gateway:
        try:
            wait_until(is_stored, "the gateway stores nothing")
        finally:
            gateway.kill()


@pytest.mark.extra
def test_a_restored_site_keeps_its_ca_with_the_site_key(machines, tmp_path):
    a, b, other = machines.add(), machines.add(), machines.add()
    a.complete("init", "--name", "p")
    must(a.sudo("write", "-", data=ROW))
    assert a.stop() == 0
    must(millrace("backup", a.dir, tmp_path / "backup"))
    must(millrace("restore", "--id", 1, "--cluster", "q", "--nodes", 1, tmp_path / "backup", b.dir))
    must(other.set_up("init", "--name", "other"))
    right, wrong = (("--site-key", machine.dir / "keys/site.key") for machine in (a, other))
    assert "--cluster" in refusal(b.set_up("init", "--name", "p", *right))
    assert "loses its CA" in refusal(b.set_up("init", "--name", "q"))
    assert "hexadecimal" in refusal(b.set_up("init", "--name", "q", "--site-key", a.etc / "tls/ca.crt"))
    assert "not that of the restored site" in refusal(b.set_up("init", "--name", "q", *wrong))
    assert "keys" not in names(b.dir)
    # The node may be founding the site while the command is repeated, so the same key is not written again.
    must(b.set_up("init", "--name", "q", *right))
    written_ns = (b.dir / "keys/site.key").stat().st_mtime_ns
    must(b.set_up("init", "--name", "q", *right))
    assert (b.dir / "keys/site.key").stat().st_mtime_ns == written_ns
    assert "Node 1 of q is serving" in b.complete("init", "--name", "q", *right)
    assert (b.etc / "tls/ca.crt").read_text() == (a.etc / "tls/ca.crt").read_text()
    assert ROW in must(b.sudo("export"))
    assert "--set-aside" in refusal(a.set_up("join", b.invite()))
    must(b.set_up("join", b.invite()))

    # A restore refuses the old name, so it takes a second one to get that name back.
    namesake = machines.add()
    assert b.stop() == 0
    must(millrace("backup", b.dir, tmp_path / "second"))
    must(millrace("restore", "--id", 1, "--cluster", "p", "--nodes", 1, tmp_path / "second", namesake.dir))
    namesake.complete("init", "--name", "p", *right)
    a.boot()
    assert "does not know the invitation" in refusal(a.set_up("join", namesake.invite()))


@pytest.mark.extra
def test_a_node_that_cannot_reach_the_site_names_the_ports(machines):
    a, b = machines.add(), machines.add()
    token = token_in(a.complete("init", "--name", "p", "--nodes", 2))
    must(b.set_up("join", token))
    must(a.sudo("write", "-", data=ROW))  # The new node does not vote yet.
    a.kill()
    b.boot()
    said = refusal(b.set_up("join", token, "--timeout", "1s"))
    assert f"cannot reach node 1 at 127.0.0.1, TCP port {a.peer}: Connection refused" in said


def test_slips_change_nothing(machines):
    a = machines.add()
    assert "expected --name" in refusal(a.set_up("init"), 2)
    assert "--name expects" in refusal(a.set_up("init", "--name", 'a"b'), 2)
    for host in ("0.0.0.0", "::", "10.0.0.1:7400", "a b"):
        assert "--host expects" in refusal(a.set_up("init", "--name", "p", "--host", host), 2)
    assert "--no-start" in refusal(millrace("init", "--name", "p", "--config", a.config), 2)
    assert "millrace restore" in refusal(a.set_up("init", "--name", "p", "--site-key", a.config))
    with socket.create_server(("127.0.0.1", a.http)):
        assert f"uses TCP port {a.http}" in refusal(a.set_up("init", "--name", "p"))
    (a.etc / "own.crt").touch()
    with a.config.open("a") as config:
        config.write(f"tls: {{cert: {a.etc}/own.crt, key: {a.etc}/own.key, ca: {a.etc}/own.crt}}\n")
    assert "not the package's certificate" in refusal(a.set_up("init", "--name", "p"))
    assert not a.dir.exists() and names(a.etc) == ["millraced.yaml", "own.crt"]


def test_init_starts_afresh_and_no_node_opens_half_of_a_directory(machines):
    a = machines.add()
    must(a.set_up("init", "--name", "image"))
    key = (a.dir / "keys/site.key").read_text()
    (a.dir / "former.partial").mkdir()
    assert "was interrupted" in refusal(run(BIN / "millraced", "--config", a.config))
    assert "again without --set-aside" in must(a.set_up("init", "--name", "copy", "--set-aside"))
    assert "Node 1 of copy" in a.complete("init", "--name", "copy")
    assert (a.dir / "former-1/keys/site.key").read_text() == key != (a.dir / "keys/site.key").read_text()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root changes its user")
@pytest.mark.parametrize("is_linked", [False, True])
def test_root_writes_nothing_below_a_folder_of_the_node(machines, is_linked):
    a = machines.add()
    a.dir.mkdir()
    if is_linked:
        a.dir.symlink_to(a.dir.rename(machines.dir / "disk"))
    for folder in (a.dir, a.etc):
        os.chown(folder, 4242, 4242)
    assert "the node's user can change" in refusal(a.set_up("init", "--name", "p"))
