"""The certificates that browsers and devices get from a managed site (docs/query/web-ui.md)."""
import http.client
import json
import re
import signal
import socket
import ssl
import subprocess

import pytest

from harness import BIN, ROOT, TIMEOUT, millrace, must, output_of, releases, run, wait_until
from harness.machines import Machines
from harness.managed import strict_context, wait_serving
from harness.problems import listed, wait_problem
from harness.tls import Pki

HOST = "127.0.0.1"


def served(port, ca, name=HOST, version=ssl.TLSVersion.TLSv1_3):
    """The certificate, as DER, that a client of this CA accepts for a name; None if it refuses it."""
    context = strict_context(ca)
    context.maximum_version = version
    try:
        with socket.create_connection((HOST, port), TIMEOUT) as plain:
            with context.wrap_socket(plain, server_hostname=name) as secure:
                return secure.getpeercert(True)
    except ssl.SSLCertVerificationError:
        return None


def refusal(node, *arguments, **options):
    result = node.run(*arguments, **options)
    assert result.returncode == 1, result
    return result.stderr


def warnings(node):
    return [each["cause"] for each in listed(node)[1] if each["kind"] == "certificate"]


def restart(node):
    assert node.stop() == 0
    node.boot()
    wait_serving(node)


@pytest.fixture(scope="module")
def founded(tmp_path_factory):
    """A machine that has had the package's CA, and what init has printed on it."""
    with Machines(tmp_path_factory.mktemp("site")) as machines:
        node = machines.add()
        (node.etc / "tls").mkdir()
        script = (ROOT / "node/package/first-certs.sh").read_text()
        subject = re.search(r'-subj "(.*?)"', script)[1].replace("$name", "ca")
        output_of("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                  subject, "-keyout", machines.dir / "discarded.key", "-out", node.etc / "tls/ca.crt")
        with (node.etc / "tls/ca.crt").open("a") as file:
            file.write(Pki(machines.dir / "other").path("ca.crt").read_text())
        yield node, node.complete("init", "--name", "plant-7")


@pytest.fixture
def node(founded):
    """It has an MQTT port, and no other stored setting."""
    node = founded[0]
    node.mqtt = node.native + 4
    must(node.run("config", "put", "settings", "-", data=f"mqtt: {{port: {node.mqtt}}}\n"))
    node.ca = must(node.run("ca", "show"))
    node.context = strict_context(node.ca)
    return node


def test_the_file_for_devices_begins_with_the_sites_ca(node):
    found = re.findall("(?s)-----BEGIN.*?END CERTIFICATE-----\n", (node.etc / "tls/ca.crt").read_text())
    assert found == [node.ca, (node.cluster.dir / "other/ca.crt").read_text()]


def test_init_says_how_to_open_the_web_ui(founded, node):
    assert f"https://{HOST}:{node.http}/" in founded[1]
    commands = [line.split() for line in re.findall(r"(?m)^  sudo millrace ([^>\n]*)", founded[1])]
    assert [command[0] for command in commands] == ["token", "config", "ca"]
    token, _, browser_ca = (must(node.run(*command)).strip() for command in commands)
    node.context = strict_context(browser_ca)
    assert node.request(node.http, "/query?q=SHOW+DATABASES", headers={"Authorization": f"Token {token}"})[0] == 200


def test_plain_http_redirects_only_a_browser(node):
    def get(accept):
        connection = http.client.HTTPConnection(HOST, node.http, timeout=TIMEOUT)
        connection.request("GET", "/?p=secret", headers={"Accept": accept})
        with connection.getresponse() as response:
            return response.status, response.getheader("Location")

    assert get("text/html,application/xhtml+xml,*/*") == (307, f"https://{HOST}:{node.http}/")
    assert get("*/*") == (403, None)


def test_browsers_get_a_narrow_certificate_and_all_stay_across_a_restart(node):
    assert "config set tls.browser_names" in refusal(node, "ca", "show", "--browser")
    assert "too wide" in refusal(node, "config", "set", "tls.browser_names=0.0.0.0/0")
    assert "add it there too" in refusal(node, "config", "set", "tls.browser_names=127.0.0.0/24",
                                         "tls.names=198.51.100.7")
    must(node.run("config", "set", "tls.browser_names=127.0.0.0/24,198.51.100.7,ui.test",
                  "tls.names=198.51.100.7,plc.test"))
    browser_ca = must(node.run("ca", "show", "--browser"))

    def certificates():
        return [served(node.http, browser_ca, name) for name in (HOST, "198.51.100.7", "ui.test")] + [
            served(port, node.ca, name) for port in (node.http, node.mqtt, node.native)
            for name in (HOST, "198.51.100.7", "localhost", "plc.test")]

    before = certificates()
    assert all(before) and not served(node.http, browser_ca, "plc.test") and not warnings(node)
    restart(node)
    assert certificates() == before and must(node.run("ca", "show", "--browser")) == browser_ca

    must(node.run("config", "set", "tls.browser_names=198.51.100.0/24", "tls.names="))
    assert "ca show --browser" in wait_problem(node, "certificate", f"do not trust this node at {HOST}")["remedy"]
    assert served(node.http, node.ca) and not served(node.http, browser_ca)


def test_what_the_previous_release_has_handed_out_outlasts_an_upgrade_a_join_and_a_restore(tmp_path, monkeypatch):
    """A browser's exception is tied to the bytes of a certificate, which a node never stores, but signs again."""
    def cas(machine):
        return [must(machine.sudo("ca", "show", *options)) for options in ((), ("--browser",))]

    def certificates(machine):
        return [served(machine.native, ca), served(machine.http, ca, "localhost"), served(machine.http, browser_ca)]

    with Machines(tmp_path) as site:
        first, joined, restored = site.add(), site.add(), site.add()
        with monkeypatch.context() as previous:
            first.bin = releases.programs(releases.PREVIOUS)
            previous.setattr("harness.programs.BIN", first.bin)
            first.complete("init", "--name", "p", "--shards", 1)
            must(first.sudo("config", "set", "tls.browser_names=127.0.0.0/24"))
            ca, browser_ca = cas(first)
            wait_until(lambda: all(certificates(first)), first.tail)
            before, invitation = certificates(first), first.invite()
            must(first.sudo("backup", first.dir, tmp_path / "backup"))

        first.bin = BIN
        restart(first)
        joined.complete("join", invitation)
        must(millrace("restore", "--id", 1, "--cluster", "q", "--nodes", 1, tmp_path / "backup", restored.dir))
        restored.complete("init", "--name", "q", "--site-key", first.dir / "keys/site.key")
        assert all(certificates(joined) + certificates(restored))
        assert certificates(first) == before
        assert cas(first) == cas(joined) == cas(restored) == [ca, browser_ca]


class Company(Pki):
    """Its root "ca" has signed the CA "issuing"."""

    def __init__(self, directory):
        super().__init__(directory)
        self.leaf("issuing", "urn:issuing", "basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign",
                  "extendedKeyUsage=", "subjectAltName=", DAYS="300")
        self.root = self.text("ca.crt")

    def text(self, *names):
        return "".join(self.path(name).read_text() for name in names)

    def bundle(self, *lines, names="DNS:web.test,DNS:*.plant.test", **environment):
        self.leaf("web", "", f"subjectAltName={names}", *lines, ca="issuing", **environment)
        return self.text("web.crt", "issuing.crt", "web.key")

    def der(self):
        return ssl.PEM_cert_to_DER_cert(self.text("web.crt"))


def store(node, text, *options):
    return node.run("config", "put", "secrets/web", "-", *options, data=text)


def test_a_companys_certificate_serves_its_names_only(node, tmp_path):
    company = Company(tmp_path)
    must(store(node, company.bundle(KEY="rsa:2048")))
    assert "remove that name from tls.names" in refusal(node, "config", "set", "tls.server_cert=web",
                                                        "tls.names=web.test")
    must(node.run("config", "set", "tls.server_cert=web", "tls.names=plc.plant.test"))
    for port in node.http, node.mqtt:
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            for name in "web.test", "a.plant.test":
                assert served(port, company.root, name, version) == company.der()
            assert all(served(port, node.ca, name, version) for name in (HOST, "localhost", "plc.plant.test"))
    assert not served(node.native, company.root, "web.test") and not warnings(node)
    assert "is in use" in refusal(node, "config", "drop", "secrets/web")

    must(store(node, company.bundle()))
    wait_until(lambda: served(node.http, company.root, "web.test") == company.der(), node.tail)

    must(store(node, company.bundle(DAYS="-1"), "--force"))
    assert wait_problem(node, "certificate", "secrets/web has expired")["severity"] == "critical"
    assert node.get("/ready", node.http)[0] == 200 and served(node.http, node.ca)
    store(node, "no certificate", "--force")
    wait_problem(node, "certificate", "cannot use secrets/web")
    assert served(node.http, node.ca)


def test_a_companys_certificate_is_checked_when_it_is_stored(node, tmp_path):
    company = Company(tmp_path)
    assert "does not exist" in refusal(node, "config", "set", "tls.server_cert=nope")
    good = company.bundle()
    must(store(node, good))
    must(node.run("config", "set", "tls.server_cert=web"))
    in_use = company.der()
    locked = output_of("openssl", "pkey", "-in", company.path("web.key"), "-aes128", "-passout", "pass:word")
    for text, said in [
            (company.text("web.key"), "no PEM certificate"), (company.text("web.crt"), "no private key"),
            (company.text("web.crt") + locked, "passphrase"), (company.text("web.crt", "ca.key"), "does not belong"),
            (company.text("issuing.crt", "web.crt", "web.key"), "before the CAs"),
            (company.text("web.crt", "ca.crt", "web.key"), "followed by its issuer"),
            (company.text("web.key", "web.crt") + company.text("issuing.crt")[:200], "cut off"),
            (company.bundle(names=f"IP:{HOST}"), "no DNS name"), (company.bundle(DAYS="-1"), "has expired"),
            (company.bundle("extendedKeyUsage=clientAuth"), "key usage"), (company.bundle(KEY="rsa:1024"), "too weak")]:
        result = store(node, text)
        assert result.returncode == 1 and said in result.stderr and "PRIVATE" not in result.stderr, result
    assert served(node.http, company.root, "web.test") == in_use


def test_a_companys_certificate_is_a_problem_weeks_before_it_expires(node, tmp_path):
    company = Company(tmp_path)
    company.bundle()
    company.path("ca.db").write_text("")
    company.path("ca.cnf").write_text(
        "[ca]\ndefault_ca = a\n[a]\nnew_certs_dir = .\ndatabase = ca.db\nrand_serial = yes\n"
        "default_md = sha256\npolicy = any\n[any]\ncommonName = supplied\n")
    subprocess.run("openssl ca -batch -notext -config ca.cnf -cert issuing.crt -keyfile issuing.key -in web.csr "
                   "-extfile web.ext -startdate 20200101000000Z -days 29 -out web.crt".split(),
                   cwd=company.dir, check=True, capture_output=True)
    must(store(node, company.text("web.key", "web.crt")))
    must(node.run("config", "set", "tls.server_cert=web"))
    assert wait_problem(node, "certificate", "secrets/web expires in 2")["severity"] == "warning"


def test_a_certificate_in_the_nodes_file_is_not_ignored_in_silence(node):
    def check(**tls):
        node.config.write_text(original + f"tls: {json.dumps(tls)}\n")
        result = run(BIN / "millraced", "--config", node.config, "--check")
        assert result.returncode == 0, result
        return result.stderr

    original = node.config.read_text()
    packaged = {"cert": f"{node.etc}/tls/node.crt", "key": f"{node.etc}/tls/node.key", "ca": f"{node.etc}/tls/ca.crt",
                "mode": "demand"}
    assert "tls.server_cert" in refusal(node, "config", "set", "tls.cert=/etc/company.crt")
    assert "ignores" not in check(**packaged)
    assert "ignores tls.cert, tls.names in" in check(**packaged | {"cert": "/etc/company.crt", "names": "a.test"})
    restart(node)
    assert "tls.server_cert" in wait_problem(node, "certificate", "ignores tls.cert")["remedy"]
    check(**packaged)
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: not warnings(node), lambda: warnings(node))
