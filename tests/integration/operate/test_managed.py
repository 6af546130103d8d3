"""Managed sites (docs/operate/managed-tls.md): founding, certificates, peers' keys, revocation and restore."""
import json
import os
import pathlib
import shutil
import socket
import ssl

import pytest

from harness.clocks import DAY, YEAR, Clocks
from harness.managed import ManagedSite, node_status, strict_context, wait_serving
from harness.programs import BIN, run, wait_success
from harness.waiting import TIMEOUT, wait_until

OLD_BIN = os.environ.get("MILLRACE_LEVEL_7_BIN")


@pytest.fixture
def site(tmp_path):
    with ManagedSite(tmp_path) as managed:
        yield managed


def certificate(port, ca, name="127.0.0.1"):
    """The verified certificate at a port, or None."""
    try:
        with socket.create_connection(("127.0.0.1", port), TIMEOUT) as plain:
            with strict_context(ca).wrap_socket(plain, server_hostname=name) as connection:
                return connection.getpeercert()
    except OSError:
        return None


def client(node, ca, token, *arguments, programs=BIN, **options):
    """Run the CLI as a remote client that trusts the CA in this file."""
    return run(pathlib.Path(programs) / "millrace", *arguments, "--node", f"127.0.0.1:{node.native}",
               environment={"MILLRACE_TLS_CA": str(ca), "MILLRACE_TOKEN": token}, **options)


def curl(node, ca, *arguments):
    """The status code of a query."""
    return run("curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "--noproxy", "*", "--cacert", ca, *arguments,
               f"https://127.0.0.1:{node.http}/query?q=SHOW+DATABASES").stdout


def write(node, line):
    wait_success(lambda: node.run("write", "-", data=line + "\n"))


def rows(node):
    return wait_success(lambda: node.run("export"))


def fails_to_start(node, message, code=1):
    node.start()
    assert node.wait_exit() == code and message in node.tail(3), node.tail()
    node.process = None


def openssl(*arguments):
    result = run("openssl", *arguments)
    assert result.returncode == 0, result.stderr


def issue(directory, name, *extensions, issuer=None):
    """Make NAME.crt and NAME.key, and return the options with which curl presents them."""
    openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
            "-keyout", directory / f"{name}.key", "-out", directory / f"{name}.crt",
            *(["-CA", directory / f"{issuer}.crt", "-CAkey", directory / f"{issuer}.key"] if issuer else []),
            *(word for extension in extensions for word in ("-addext", extension)))
    return "--cert", directory / f"{name}.crt", "--key", directory / f"{name}.key"


def issue_leaf(directory, name, path, issuer):
    return issue(directory, name, f"subjectAltName=URI:spiffe://millrace/site/test/{path}",
                 "basicConstraints=critical,CA:FALSE", "keyUsage=digitalSignature",
                 "extendedKeyUsage=serverAuth,clientAuth", issuer=issuer)


def test_a_node_with_rows_becomes_managed_and_never_opens_or_founds_otherwise(tmp_path):
    with ManagedSite(tmp_path, upgraded=True) as site:
        node = site.start().nodes[0]
        write(node, "t v=1 1")
        assert node.status()["level"] == 1 and node.stop() == 0
        site.found()
        status = node_status(node)
        assert status["level"] == status["speaks"] and "t v=1 1" in rows(node)
        assert status["tls"]["managed"] and status["tls"]["mode"] == "demand" and status["tls"]["problems"] == []
        wait_until(lambda: not list(node.dir.glob("keys/founder*")), "the founder's file stays")
        token = site.new_token("me")
        assert curl(node, site.ca) == "401" and curl(node, site.ca, "-H", f"Authorization: Bearer {token}") == "200"
        assert "cluster invite" in node.run("cluster", "add", 2, "127.0.0.2").stderr
        assert node.stop() == 0

        member, keys = node.config.with_name("member.yaml"), node.dir / "keys"
        member.unlink()
        fails_to_start(node, "there is no member.yaml")
        site.write_member_file(node)
        key = (keys / "site.key").read_text()
        (keys / "site.key").write_text("0" * 72 + "\n")
        (keys / "node.key.copy").unlink()
        node.start()
        wait_serving(node)
        assert (keys / "site.key").read_text() == key and (keys / "node.key.copy").exists()
        assert site.ca.read_text() == site.admin("ca", "show") and node.stop() == 0
        shutil.rmtree(node.dir)
        fails_to_start(node, "invite --replace 1")


def test_clients_keep_their_ca_for_three_rotations(site):
    node = site.found()
    first, token = site.ca.read_text(), site.new_token("me")
    assert certificate(node.native, first)["notAfter"] == "Dec 31 23:59:59 9999 GMT"
    for _ in range(3):
        site.admin("ca", "rotate")
    newest = site.admin("ca", "show")
    assert newest != first and certificate(node.http, first) and certificate(node.http, newest, "localhost")
    assert curl(node, site.ca, "-H", f"Authorization: Bearer {token}") == "200"
    for programs in filter(None, [BIN, OLD_BIN]):
        result = client(node, site.ca, token, "status", programs=programs)
        assert result.returncode == 0, result.stderr
    refused = node.run("ca", "rotate")
    assert refused.returncode == 1 and "--yes" in refused.stderr and site.admin("ca", "show") == newest
    site.admin("ca", "rotate", "--yes")
    assert certificate(node.http, newest) and not certificate(node.http, first)


def test_stored_settings_change_names_dates_and_the_cas_of_clients(site):
    node = site.found()
    ca = site.ca.read_text()
    assert not certificate(node.http, ca, "plant.example")
    assert "neither a DNS name" in node.run("config", "set", "tls.names=a/b").stderr
    site.admin("config", "set", "tls.names=plant.example,192.0.2.7", "tls.lifetime=30d")
    wait_until(lambda: certificate(node.http, ca, "plant.example"), node.tail)
    assert certificate(node.native, ca, "192.0.2.7")
    site.admin("cluster", "confirm-clock")
    dated = wait_until(lambda: "9999" not in (found := certificate(node.http, ca))["notAfter"] and found, node.tail)
    assert ssl.cert_time_to_seconds(dated["notAfter"]) - ssl.cert_time_to_seconds(dated["notBefore"]) == 30 * DAY - 1
    assert "9999" in certificate(node.native, ca)["notAfter"]

    site.admin("role", "set", "me", "admin")
    issue(site.dir, "company")
    me, as_node = issue_leaf(site.dir, "me", "client/me", "company"), issue_leaf(site.dir, "n", "node/1", "company")
    assert curl(node, site.ca, *me) == "401"
    site.admin("config", "put", "secrets/company", site.dir / "company.crt")
    site.admin("config", "put", "secrets/own", site.ca)
    node.run("config", "set", "tls.client_ca=company,own")
    wait_until(lambda: curl(node, site.ca, *me) == "200", node.tail)
    assert curl(node, site.ca, *as_node) == "000"
    assert "own is not in use" in node_status(node)["tls"]["problems"][0]["detail"]


def test_a_revoked_node_is_no_peer_and_no_clock_keeps_the_others_apart(site):
    first = site.found()
    second, third = site.join(), site.join()
    site.admin("cluster", "wait")
    write(first, "t v=1 1")
    old_ca, token = site.ca.read_text(), site.new_token("me")
    assert third.stop() == 0
    stolen = shutil.copytree(third.dir, site.dir / "stolen", ignore=shutil.ignore_patterns("admin.sock"))
    third.start()
    wait_serving(third)

    result = json.loads(site.admin("cluster", "revoke", 3, "--json", "--timeout", "1m"))
    assert result["rotated"] and result["unheard"] == [] and result["admins"] == ["me"]
    assert result["certificate"] != old_ca and len(result["nodes"]) == 2
    assert third.wait_exit() == 2 and not (third.dir / "keys").exists()
    site.retired.append(site.nodes.pop())
    fails_to_start(third, "was removed from the site", code=2)
    assert json.loads(site.admin("cluster", "revoke", 3, "--json"))["pin"] == result["pin"]
    site.wait_retired(third)

    # The copy of its disk has a key that the site no longer knows.
    shutil.rmtree(third.dir)
    shutil.copytree(stolen, third.dir)
    third.start()
    assert third.wait_exit() == 2 and not (third.dir / "keys").exists()

    clocks = Clocks(site)
    assert first.stop() == 0 and second.stop() == 0
    clocks.set(first, 10 * YEAR)
    clocks.set(second, 30 * DAY - int(os.path.getmtime(stolen)))
    clocks.start(first, second)
    wait_serving(first)
    wait_serving(second)
    wait_success(lambda: client(second, site.ca, token, "write", "-", data="t v=2 2\n"))
    assert "t v=1 1" in rows(second) and "t v=2 2" in rows(first)
    assert node_status(first)["tls"]["problems"] == node_status(second)["tls"]["problems"] == []


def test_status_and_wait_say_why_a_node_does_not_connect(site):
    first = site.found()
    second = site.prepare_join()
    wait_until(lambda: f"127.0.0.1:{second.peer}" in first.run("cluster", "wait", "--timeout", "200ms").stderr,
               "cluster wait does not name the peer port")
    with ManagedSite(site.dir / "other") as other:  # Another site of the same name, at the address of node 2.
        other.nodes[0].peer = second.peer
        other.move_configuration(other.nodes[0])
        other.found()
        wait_until(lambda: "does not have the key" in first.run("node", "status").stdout, first.tail)
    assert first.stop() == 0
    second.start()
    wait_until(lambda: "not received the site's CA" in node_status(second).get("ready_detail", ""), second.tail)
    assert not certificate(second.native, site.ca.read_text()) and not certificate(second.http, site.ca.read_text())
    first.start()
    wait_serving(second)
    assert certificate(second.native, site.ca.read_text())


def restore(directory, backup):
    site = ManagedSite(directory, name="restored")
    result = run(BIN / "millrace", "restore", "--id", 1, "--cluster", site.name, "--nodes", 1, backup,
                 site.nodes[0].dir)
    assert result.returncode == 0, result.stderr
    return site


def test_a_backup_has_no_key_and_is_founded_again_with_or_without_site_key(site):
    node = site.found()
    site.join()
    site.admin("cluster", "wait")
    write(node, "t v=1 1")
    token, backup, site_key = site.new_token("me"), site.dir / "backup", node.dir / "keys/site.key"
    site.admin("config", "put", "secrets/hall", "-", data="open sesame")
    site.admin("cluster", "invite")
    assert site.close() == [0, 0]
    assert run(BIN / "millrace", "backup", node.dir, backup).returncode == 0
    key_header = bytes.fromhex("30770201010420")  # How the DER of every private key on P-256 begins.
    key = site_key.read_text()[:64]
    for path in [node.log, *filter(pathlib.Path.is_file, backup.rglob("*"))]:
        contents = path.read_bytes()
        assert not any(clear in contents for clear in (b"open sesame", key_header, key.encode(), bytes.fromhex(key)))
    refused = run(BIN / "millrace", "restore", "--id", 1, "--cluster", "b", backup, site.dir / "refused")
    assert refused.returncode == 1 and "--nodes 1" in refused.stderr

    with restore(site.dir / "without", backup) as without:
        restored = without.found()
        assert without.ca.read_text() != site.ca.read_text() and "hall" not in without.admin("config", "list")
        assert "t v=1 1" in client(restored, without.ca, token, "export").stdout
    with restore(site.dir / "with", backup) as same:
        fails_to_start(same.nodes[0], "run millrace init")
        same.prepare(restored.dir / "keys/site.key").start()
        wait_until(lambda: "not that of the restored site" in node_status(same.nodes[0]).get("ready_detail", ""),
                   same.nodes[0].tail)
        assert same.nodes[0].stop() == 0
        restored = same.found(site_key)
        assert "t v=1 1" in client(restored, site.ca, token, "export").stdout
        assert "hall" in same.admin("config", "list") and b"site/invitation-" not in saved_state(restored)
        same.join()


def saved_state(node):
    assert node.stop() == 0
    state = (node.dir / "meta.mrc").read_bytes()
    node.start()
    wait_serving(node)
    return state


def test_a_lost_majority_is_recovered_and_revoked_and_a_disk_is_replaced(site):
    first = site.found()
    second = site.join()
    site.admin("cluster", "wait")
    write(first, "t v=1 1")
    refused = first.run("cluster", "revoke", 2)
    assert refused.returncode == 1 and "node recover --lost 2" in refused.stderr
    second.kill()
    site.retired.append(site.nodes.pop())
    wait_success(lambda: first.run("node", "recover", "--lost", 2))
    wait_serving(first)
    result = json.loads(wait_success(lambda: first.run("cluster", "revoke", 2, "--json")))
    assert result["certificate"] != site.ca.read_text() and "t v=1 1" in rows(first)
    second.start()
    assert second.wait_exit() == 2 and not (second.dir / "keys").exists()

    site.join()
    last = site.join()
    site.admin("cluster", "wait")
    assert last.stop() == 0
    site.admin("ca", "rotate")
    assert "t v=1 1" in rows(site.join(replace=last))
    last.start()
    assert last.wait_exit() == 2 and not (last.dir / "keys").exists()


def test_revoke_fails_while_a_member_has_not_applied_it_and_a_key_fits_one_id(site):
    first = site.found()
    second, third = site.prepare_join(), site.prepare_join()
    result = first.run("cluster", "revoke", 2, "--timeout", "100ms")
    assert result.returncode == 1 and "3 at 127.0.0.1. Replace them" in result.stderr, result.stderr
    shutil.rmtree(third.dir / "keys")
    shutil.copytree(second.dir / "keys", third.dir / "keys")
    fails_to_start(third, "is not what this node has joined with")
