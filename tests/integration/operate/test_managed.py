"""Managed sites (docs/operate/security.md): founding, certificates, peers' keys, revocation and restore."""
import json
import os
import pathlib
import re
import secrets
import shutil
import socket
import ssl
import time

import pytest

from harness import releases
from harness.clocks import DAY, YEAR, Clocks
from harness.managed import ManagedSite, node_status, strict_context, wait_serving
from harness.programs import BIN, ROOT, run, wait_success
from harness.waiting import TIMEOUT, wait_until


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


def example(site, node, words, **variables):
    """Run the example on the manual's page that has these words, on this node. Returns its output."""
    page = (ROOT / "docs/operate/security.md").read_text()
    code, = (code for code in re.findall(r"^```sh\n(.*?)^```$", page, re.DOTALL | re.MULTILINE) if words in code)
    code = code.replace("sudo ", "").replace("10.0.0.1:7401", f"127.0.0.1:{node.http}")
    result = run("bash", "-euc", f"cd '{site.dir}'\n{code}", environment={
        "PATH": f"{BIN.resolve()}:{os.environ['PATH']}", "MILLRACE_NODE": str(node.dir / "admin.sock"),
        "no_proxy": "*", **variables})
    assert result.returncode == 0, result.stderr
    return result.stdout


def join_as_client(site, token):
    return run(BIN / "millrace", "join", token, "--config", site.dir / f"{secrets.token_hex(4)}.conf")


def invitations(site):
    return json.loads(site.admin("cluster", "invite", "--list", "--json"))["invitations"]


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
    return result.stdout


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


def test_a_scrub_at_the_admin_socket_reaches_every_node(site):
    site.found()
    site.join()
    last = site.join()
    output = wait_success(lambda: site.nodes[0].run("scrub"))
    assert len(re.findall(r"^node \d+ +\d+ files?\b", output, re.MULTILINE)) == 3, output
    assert last.stop() == 0
    result = site.nodes[0].run("scrub")
    assert result.returncode == 1 and re.search(rf"^node {last.number} +cannot be reached", result.stdout, re.M), result
    result = site.nodes[0].run("scrub", "--no-wait")
    assert result.returncode == 0 and f"node {last.number} did not start a scrub" in result.stderr, result


def test_a_site_that_is_not_managed_has_no_ca_to_rotate(make_cluster):
    node = make_cluster(nodes=1, shards=1).start().nodes[0]
    refused = node.run("ca", "rotate", "--yes")
    assert refused.returncode != 0 and "has its own CA, and keys to revoke" in refused.stderr, refused


def test_a_node_with_rows_becomes_managed_and_never_opens_or_founds_otherwise(tmp_path):
    with ManagedSite(tmp_path) as site:
        node = site.start().nodes[0]
        write(node, "t v=1 1")
        assert node.stop() == 0
        site.found()
        status = node_status(node)
        assert "t v=1 1" in rows(node)
        assert status["tls"]["managed"] and status["tls"]["mode"] == "demand" and status["tls"]["problems"] == []
        wait_until(lambda: not list(node.dir.glob("keys/founder*")), "the founder's file stays")
        token = site.new_token("me")
        assert (curl(node, site.ca), curl(node, site.ca, "-H", f"Authorization: Bearer {token}")) == ("401", "200")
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
    old = releases.programs(releases.PREVIOUS)
    node = site.found()
    first, token = site.ca.read_text(), site.new_token("me")
    assert certificate(node.native, first)["notAfter"] == "Dec 31 23:59:59 9999 GMT"
    invitation = site.admin("cluster", "invite", "--client", "late", "--role", "reader")
    for _ in range(3):
        site.admin("ca", "rotate")
    assert "CA was rotated" in join_as_client(site, invitation).stderr and invitations(site) == []
    assert join_as_client(site, site.admin("cluster", "invite", "--client", "late", "--role", "reader")).returncode == 0
    newest = site.admin("ca", "show")
    assert newest != first and certificate(node.http, first) and certificate(node.http, newest, "localhost")
    assert curl(node, site.ca, "-H", f"Authorization: Bearer {token}") == "200"
    for programs in BIN, old:
        result = client(node, site.ca, token, "status", programs=programs)
        assert result.returncode == 0, result.stderr
    refused = node.run("ca", "rotate")
    assert refused.returncode == 1 and "--yes" in refused.stderr and site.admin("ca", "show") == newest
    site.admin("ca", "rotate", "--yes")
    assert certificate(node.http, newest) and not certificate(node.http, first)


def test_a_node_without_its_admin_socket_says_so(site):
    node = site.found()
    token = site.new_token("me")
    assert node.stop() == 0
    node.start("--set", f"listen.admin_socket={site.dir}/missing/admin.sock")
    wait_until(lambda: "admin socket" in client(node, site.ca, token, "status").stdout, node.tail)


def test_a_site_of_the_previous_release_is_upgraded_node_by_node_and_rolled_back(tmp_path):
    old = releases.programs(releases.PREVIOUS)
    with ManagedSite(tmp_path, programs=old) as site:
        first, second, third = site.found(), site.join(), site.join()
        site.admin("cluster", "wait")
        token, rows = site.new_token("me"), []

        def old_client(node, *arguments, **options):
            """It keeps the library, the token and the CA from before the upgrade."""
            return wait_success(lambda: client(node, site.ca, token, *arguments, programs=old, **options))

        def write_and_read(node):
            lines = [f"pump,id={n % 8} v={n}i {n}" for n in range(len(rows), len(rows) + 8)]
            old_client(node, "write", "-", "--db", "plant", data="\n".join(lines))
            rows.extend(lines)
            exported = old_client(node, "export", "--db", "plant").splitlines()
            assert sorted(line for line in exported if line.startswith("pump")) == sorted(rows)

        def change(programs, *nodes):
            for node in nodes:
                assert node.stop() == 0, node.tail()
                node.bin = programs
                node.start()
                wait_serving(node)
                wait_success(lambda: node.run("node", "wait", "--caught-up"))
                write_and_read(node)

        write_and_read(first)
        change(BIN, first, second)
        site.admin("ca", "rotate")  # The previous release must read the keys that this one stores.
        rotated = site.admin("ca", "show")
        assert rotated != site.ca.read_text()
        change(old, second, first)
        assert all(certificate(node.native, rotated) for node in (first, second))
        change(BIN, first, second, third)
        site.bin = BIN
        wait_success(lambda: first.run("cluster", "finalize"))
        write_and_read(site.join())
        assert all(certificate(node.native, rotated) for node in site.nodes)


def test_stored_settings_add_names_and_dates_but_no_date_of_a_wrong_clock(site):
    clocks = Clocks(site)
    node = site.found(environment=clocks.environment(site.nodes[0]))
    ca = site.ca.read_text()

    def is_dated():
        return "9999" not in wait_until(lambda: certificate(node.http, ca), node.tail)["notAfter"]

    assert not certificate(node.http, ca, "plant-7.example.com")
    assert "neither a DNS name" in node.run("config", "set", "tls.names=a/b").stderr
    example(site, node, "tls.lifetime")
    assert wait_until(lambda: certificate(node.native, ca, "plant-7.example.com"), node.tail) and not is_dated()
    site.admin("cluster", "confirm-clock")
    wait_until(is_dated, node.tail)
    dated = certificate(node.http, ca, "plant-7.example.com")
    assert ssl.cert_time_to_seconds(dated["notAfter"]) - ssl.cert_time_to_seconds(dated["notBefore"]) == 90 * DAY - 1
    assert "9999" in certificate(node.native, ca)["notAfter"]
    clocks.set(node, 10 * YEAR)
    wait_until(lambda: not is_dated(), node.tail)
    site.admin("config", "set", "tls.names=192.0.2.7")
    assert wait_until(lambda: certificate(node.http, ca, "192.0.2.7"), node.tail) and not is_dated()


def test_only_a_stored_ca_vouches_for_clients_and_never_that_of_the_site(site):
    node = site.prepare()
    assert run(BIN / "found_driver", "--ca-key", node.dir, site.dir / "ca.key").returncode == 0
    site.found()
    site.admin("role", "set", "me", "admin")
    issue(site.dir, "company-ca")
    me = issue_leaf(site.dir, "me", "client/me", "company-ca")
    as_node = issue_leaf(site.dir, "node", "node/1", "company-ca")
    from_site = issue_leaf(site.dir, "minted", "client/me", "ca")
    assert curl(node, site.ca, *me) == curl(node, site.ca, *from_site) == "401"

    example(site, node, "tls.client_ca")
    wait_until(lambda: curl(node, site.ca, *me) == "200", node.tail)
    assert curl(node, site.ca, *as_node) == curl(node, site.ca, *from_site) == "000"
    with from_site[1].open("a") as chain:  # The company signs the site's CA, so that its browsers trust the site.
        chain.write(openssl("x509", "-in", site.ca, "-CA", site.dir / "company-ca.crt", "-CAkey",
                            site.dir / "company-ca.key"))
    assert curl(node, site.ca, *from_site) == "000"

    site.admin("config", "put", "secrets/own", site.ca)
    assert "secrets/own last changed" in node.run("config", "history").stderr
    for name, *change in (("nope", "set", "tls.client_ca=nope"), ("own", "set", "tls.client_ca=company,own"),
                          ("company", "put", "secrets/company", site.ca)):
        refused = node.run("config", *change)
        assert refused.returncode == 1 and f"cannot use secrets/{name}" in refused.stderr, refused
    assert node.run("status").returncode == 0
    node.run("config", "set", "--force", "tls.client_ca=company,own")
    assert "own is not in use" in wait_until(lambda: node_status(node)["tls"]["problems"], node.tail)[0]["detail"]
    assert node.run("status").returncode == 1
    assert curl(node, site.ca, *me) == "200" and curl(node, site.ca, *from_site) == "000"


def copy_of(node, name):
    assert node.stop() == 0
    copy = shutil.copytree(node.dir, node.dir.with_name(name), ignore=shutil.ignore_patterns("admin.sock"))
    node.start()
    wait_serving(node)
    return copy


@pytest.mark.extra
def test_a_revoked_node_erases_its_keys_and_the_site_gets_one_new_ca(site):
    first = site.found()
    second, third = site.prepare_join(), site.prepare_join()
    second.start()
    third.start()
    site.admin("cluster", "wait")
    write(first, "t v=1 1")
    site.admin("role", "set", "me", "admin")

    said = example(site, first, "cluster revoke")
    assert "has a new CA" in said and "renew their tokens: me" in said
    result = json.loads(site.admin("cluster", "revoke", 3, "--json"))
    assert result["rotated"] and result["unheard"] == [] and len(result["nodes"]) == 2
    assert result["certificate"] != site.ca.read_text() and result["cross_certificates"] == 1
    assert third.wait_exit() == 2 and not (third.dir / "keys").exists()
    site.retired.append(site.nodes.pop())
    fails_to_start(third, "was removed from the site", code=2)
    assert "t v=1 1" in rows(second)


@pytest.mark.extra
def test_the_meta_leader_is_revoked_and_no_clock_keeps_the_others_apart(site):
    first = site.found()
    second, third = site.join(), site.join()
    site.admin("cluster", "wait")
    write(first, "t v=1 1")
    token, stolen = site.new_token("me"), copy_of(first, "stolen")
    for command in "drain", "undrain":  # The copy has restarted the first node, so another one leads.
        wait_success(lambda: second.run("node", command))
        wait_success(lambda: third.run("node", command))
        wait_until(lambda: node_status(second)["meta_leader"] == 1, second.tail)

    result = json.loads(wait_success(lambda: second.run("cluster", "revoke", 1, "--json", "--timeout", "1m")))
    assert result["rotated"] and result["unheard"] == [] and result["admins"] == ["me"]
    assert first.wait_exit() == 2 and not (first.dir / "keys").exists()
    site.retired.append(site.nodes.pop(0))
    site.wait_retired(first)
    shutil.rmtree(first.dir)
    shutil.copytree(stolen, first.dir)
    first.start()
    assert first.wait_exit() == 2 and not (first.dir / "keys").exists()

    clocks = Clocks(site)
    assert second.stop() == 0 and third.stop() == 0
    clocks.set(second, 10 * YEAR)
    clocks.set(third, 30 * DAY - time.time())
    clocks.start(second, third)
    wait_serving(second)
    wait_serving(third)
    wait_success(lambda: client(third, site.ca, token, "write", "-", data="t v=2 2\n"))
    assert "t v=1 1" in rows(third) and "t v=2 2" in rows(second)
    assert node_status(second)["tls"]["problems"] == node_status(third)["tls"]["problems"] == []


@pytest.mark.extra
def test_an_arbiter_applies_a_revocation_and_a_node_without_its_map_trusts_no_former_key(site):
    first = site.found()
    second, arbiter = site.join(), site.join(arbiter=True)
    site.admin("cluster", "wait")
    write(first, "t v=1 1")
    second.kill()
    site.retired.append(site.nodes.pop(1))
    result = json.loads(wait_success(lambda: first.run("cluster", "revoke", 2, "--json")))
    assert result["rotated"] and result["unheard"] == [] and "t v=1 1" in rows(first)
    wait_until(lambda: not list(arbiter.dir.glob("keys/first.map*")), arbiter.tail)
    assert arbiter.stop() == 0
    arbiter.dir.rename(site.dir / "lost")
    shutil.copytree(site.dir / "lost/keys", arbiter.dir / "keys")
    arbiter.start()
    wait_until(lambda: "invite --replace 3" in node_status(arbiter).get("ready_detail", ""), arbiter.tail)


@pytest.mark.extra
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


@pytest.mark.extra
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
    assert refused.returncode == 1 and "with --nodes" in refused.stderr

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
        assert "hall" in same.admin("config", "list") and invitations(same) == []
        same.join()


def has_revocation(node):
    return b"site/revoked-2" in (node.dir / "meta.mrc").read_bytes()


def test_a_restored_site_keeps_old_keys_that_are_put_back_and_forgets_its_revocations(site):
    node = site.found()
    site.prepare_join()
    site.admin("cluster", "revoke", 2)
    wait_until(lambda: has_revocation(node), "the revocation is not saved")
    ca, backup = site.admin("ca", "show"), site.dir / "backup"
    assert node.stop() == 0 and run(BIN / "millrace", "backup", node.dir, backup).returncode == 0
    with restore(site.dir / "restored", backup) as restored:
        keys = shutil.copytree(node.dir / "keys", restored.nodes[0].dir / "keys")
        restored.write_member_file(restored.nodes[0])
        fails_to_start(restored.nodes[0], "is from before the restore")
        restored.found(keys.rename(site.dir / "old-keys") / "site.key")
        assert restored.ca.read_text() == ca
        wait_until(lambda: not has_revocation(restored.nodes[0]), "the restored site keeps the revocation")


@pytest.mark.extra
def test_a_lost_majority_is_recovered_and_revoked_and_a_disk_is_replaced(site):
    first = site.found()
    second = site.join()
    site.admin("cluster", "wait")
    write(first, "t v=1 1")
    refused = first.run("cluster", "revoke", 2)
    assert refused.returncode == 1 and "node recover --lost 2" in refused.stderr
    second.kill()
    site.retired.append(site.nodes.pop())
    recovered = wait_until(lambda: (done := first.run("node", "recover", "--lost", 2)).returncode == 0 and done,
                           first.tail)
    assert "is valid again" in recovered.stderr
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


def test_a_key_fits_one_id_until_revoke_ends_it_with_its_gateway_and_all_invitations(site):
    first = site.found()
    second, third = site.prepare_join(), site.prepare_join()
    shutil.rmtree(third.dir / "keys")
    shutil.copytree(second.dir / "keys", third.dir / "keys")
    fails_to_start(third, "is not what this node has joined with")
    wait_until(lambda: (first.dir / "sitemap").read_bytes().count(b"127.0.0.1") == 3, "the map is not saved")
    shutil.copy(first.dir / "sitemap", third.dir)
    third.start()
    gateway = f"mrt_{secrets.token_hex(13)}"
    assert run(BIN / "join_driver", "--own-gateway", gateway, 2,
               environment={"MILLRACE_NODE": str(first.dir / "admin.sock")}).returncode == 0
    invitation = site.admin("cluster", "invite", "--client", "heir", "--role", "admin")
    assert curl(first, site.ca, "-H", f"Authorization: Bearer {gateway}") == "200"
    for node in first, third:  # Each has tried to connect to the other.
        wait_until(lambda node=node: "does not have the key that node 3 presents" in node.run("node", "status").stdout,
                   node.tail)

    result = first.run("cluster", "revoke", 2, "--timeout", "100ms")
    assert result.returncode == 1 and "3 at 127.0.0.1. Replace them" in result.stderr, result.stderr
    assert curl(first, site.ca, "-H", f"Authorization: Bearer {gateway}") == "401"
    assert join_as_client(site, invitation).returncode == 1 and invitations(site) == []
    assert "gateway-2" not in (listed := site.admin("role", "list")) and "heir" not in listed
    assert third.wait_exit() == 2 and not (third.dir / "keys").exists()
    site.retired.append(site.nodes.pop())
