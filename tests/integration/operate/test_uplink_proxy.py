"""Uplinks through an HTTP proxy (docs/operate/uplinks.md). Only the proxy knows the center's name."""
import base64
import contextlib
import pathlib
import re
import socket
import subprocess

import pytest

from harness import ROOT, must, wait_until
from harness.link import Link
from harness.modbus import Gateway
from harness.own_network import is_inside
from harness.programs import spawn
from harness.stored_uplink import clusters, refusal, site_with_center
from harness.webhooks import Hook

PASSWORD = "p@ss/w%rd"


@pytest.fixture(name="new_cluster")
def make_clusters(tmp_path_factory):
    with clusters(tmp_path_factory) as new_cluster:
        yield new_cluster


def join(site, token, proxy, password=""):
    return site.run("join", token, "--db", "plant", "--name", "hq", "--proxy", proxy, data=password + "\n")


def check_sends(site):
    site.wait_equal()
    site.wait_sent()
    assert "equal" in must(site.run("uplink", "verify", "hq", "--config", site.config))


def test_join_the_gateway_and_verify_use_the_proxy_and_keep_its_password_secret(new_cluster):
    site = site_with_center(new_cluster)
    address = f"hq.invalid:{site.center.node.native}"
    with Hook() as proxy, site.own:
        token = site.invitation("--host", address)
        assert "requires a user and a password" in join(site, token, proxy.url).stderr
        assert "expected http://" in refusal(join(site, token, "proxy:3128"))
        proxy.tunnels.clear()
        must(join(site, token, proxy.url.replace("//", "//ann@"), PASSWORD))
        assert "without this proxy" in refusal(join(site, token, proxy.url))
        check_sends(site)
        assert {login for _, login in proxy.tunnels} == {"Basic " + base64.b64encode(b"ann:p@ss/w%rd").decode()}
        assert {int(to.split(":")[1]) for to, _ in proxy.tunnels} == {site.center.node.native}
        assert len(proxy.tunnels) >= 3

        document = site.admin("config", "get", "uplinks/hq")
        assert "proxy: {secret: uplink-hq.proxy}\n" in document
        for file in filter(pathlib.Path.is_file, site.cluster.dir.rglob("*")):
            assert not re.search(rb"p@ss/w|p%40ss", file.read_bytes()), file
        plain = document.replace("{secret: uplink-hq.proxy}", "http://ann:hunter2@out:1")
        said = refusal(site.run("config", "put", "uplinks/hq", "-", data=plain))
        assert "belongs in {secret: " in said and "hunter2" not in said

        site.admin("config", "put", "secrets/uplink-hq.proxy", "-", data=proxy.url)
        site.wait_failing("the proxy requires a user")
        token = site.invitation("--host", address, "--replace")
        assert "gateway's machine, or add --proxy" in refusal(site.join(token))
        site.admin("uplink", "remove", "hq")
        assert "uplink" not in site.admin("config", "list")


def test_a_new_invitation_keeps_the_proxy_and_another_proxy_ends_the_old_password(new_cluster):
    site = site_with_center(new_cluster)
    options = "--host", f"hq.invalid:{site.center.node.native}", "--replace"
    with Hook() as proxy, site.own:
        must(join(site, site.invitation(*options[:2]), proxy.url.replace("//", "//ann:hunter2@")))
        proxy.wants_login = False
        must(join(site, site.invitation(*options), proxy.url))
        assert ".proxy" not in site.admin("config", "list")
        must(site.join(site.invitation(*options)))
        assert proxy.url in site.admin("config", "get", "uplinks/hq")


def test_an_uplink_of_the_file_reads_its_proxy_from_another(new_cluster, tmp_path):
    site = site_with_center(new_cluster)
    site.center.admin("db", "create", "fleet")
    (tmp_path / "token").write_text(site.center.cluster.new_token("plant-7"))
    uplink = {"name": "hq", "database": "plant", "to": f"hq.invalid:{site.center.node.native}", "into": "fleet",
              "tag": "site=plant-7", "tls_ca": str(site.center.cluster.ca), "token_file": str(tmp_path / "token")}
    with Hook() as proxy:
        url = proxy.url.replace("//", "//ann:hunter2@")
        said = refusal(Gateway(site.config, {"uplinks": [uplink | {"proxy": url}]}).run("--check"))
        assert "belongs in proxy_file" in said and "hunter2" not in said
        (tmp_path / "proxy").write_text(url + "\n")
        with Gateway(site.config, {"uplinks": [uplink | {"proxy_file": str(tmp_path / "proxy")}]}):
            check_sends(site)


def test_a_line_protocol_uplink_has_the_same_key(new_cluster):
    site = site_with_center(new_cluster)
    with Hook() as proxy, Gateway(site.config, {"uplinks": [
            {"name": "hq", "database": "plant", "to": "https://hq.invalid/write?db=fleet", "proxy": proxy.url}]}):
        site.wait_failing("407")
        assert proxy.tunnels[0] == ("hq.invalid:443", None)


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def running(port, *command):
    process = spawn(*command, stdout=subprocess.DEVNULL)
    try:
        wait_until(lambda: listens(port), f"{command[0]} listens")
        yield
    finally:
        process.kill()
        process.wait()


def squid(*lines):
    """Debian's configuration, to whose folder conf.d these lines are added. Call it in a mount namespace."""
    for folder in "/etc/squid/conf.d", "/var/log/squid", "/dev/shm", "/run":
        subprocess.run(["mount", "-t", "tmpfs", "none", folder], check=True)
    pathlib.Path("/etc/squid/conf.d/hosts").write_text("127.0.0.1 hq.invalid\n")
    pathlib.Path("/etc/squid/conf.d/users").write_text(
        "ann:" + subprocess.check_output(["openssl", "passwd", "-apr1", PASSWORD], text=True))
    pathlib.Path("/etc/squid/conf.d/test.conf").write_text(
        "\n".join(["hosts_file /etc/squid/conf.d/hosts", "pinger_enable off", *lines, ""]))
    return running(3128, "/usr/sbin/squid", "-N")


@pytest.mark.stock
def test_squid_passes_port_443_as_it_is_and_the_native_port_after_the_line_that_the_error_names(request, new_cluster):
    if not is_inside(request):
        return
    site = site_with_center(new_cluster)
    native = site.center.node.native
    with site.own:
        with squid(), Link(native, port=443):
            said = join(site, site.invitation("--host", f"hq.invalid:{native}"), "http://127.0.0.1:3128").stderr
            line = re.search(r"\(Squid: (.*)\), or reach the center at port 443", said)[1]
            assert line.replace(str(native), "7400") in (ROOT / "docs/operate/uplinks.md").read_text()
            must(join(site, site.invitation("--host", "hq.invalid:443"), "http://127.0.0.1:3128"))
            check_sends(site)
        with squid(line, "auth_param basic program /usr/lib/squid/basic_ncsa_auth /etc/squid/conf.d/users",
                   "acl users proxy_auth REQUIRED", "http_access deny !users"):
            token = site.invitation("--host", f"hq.invalid:{native}", "--replace")
            assert "rejects the login" in join(site, token, "http://ann@127.0.0.1:3128", "wrong").stderr
            must(join(site, token, "http://ann@127.0.0.1:3128", PASSWORD))
            site.write("pump v=2 2")
            check_sends(site)


@pytest.mark.stock
def test_tinyproxy_with_a_password(request, new_cluster, tmp_path):
    if not is_inside(request):
        return
    site = site_with_center(new_cluster)
    (tmp_path / "tinyproxy.conf").write_text("Port 8888\nBasicAuth ann hunter2\n")
    with site.own, running(8888, "tinyproxy", "-d", "-c", tmp_path / "tinyproxy.conf"):
        token = site.invitation()
        assert "rejects the login" in join(site, token, "http://ann:wrong@127.0.0.1:8888").stderr
        must(join(site, token, "http://ann:hunter2@127.0.0.1:8888"))
        check_sends(site)
