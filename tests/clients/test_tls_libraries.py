"""Mbed TLS and Java connect to a managed site by IP address, with the file tls/ca.crt."""
import pytest

from harness import ROOT, must, output_of, run
from harness.machines import Machines
from harness.tls import Pki
from .tools import HOST, require

pytestmark = pytest.mark.sweep


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    """Its tls/ca.crt has had another CA before init."""
    with Machines(tmp_path_factory.mktemp("site")) as machines:
        machine = machines.add()
        Pki(machine.etc / "tls")
        machine.complete("init", "--name", "plant-7")
        yield machine


@pytest.fixture(params=["", "127.0.0.0/24"], ids=["default", "browsers"])
def node(machine, request):
    must(machine.run("config", "set", f"mqtt.port={machine.native + 4}", f"tls.browser_names={request.param}"))
    return machine


def test_mbed_tls(node, tmp_path):
    require("devices", "gcc")
    program = tmp_path / "mbedtls_ping"
    output_of("gcc", ROOT / "tests/clients/mbedtls_ping.c", "-o", program, "-lmbedtls", "-lmbedx509", "-lmbedcrypto")
    for port in node.http, node.native + 4:
        must(run(program, node.etc / "tls/ca.crt", HOST, port, HOST))
        assert run(program, node.etc / "tls/ca.crt", HOST, port, "192.0.2.7").stdout == "verification flags: 0x4\n"


def test_java(node, tmp_path):
    require("devices", "keytool", "javac")
    store = tmp_path / "trust.p12"
    output_of("keytool", "-importcert", "-noprompt", "-file", node.etc / "tls/ca.crt", "-keystore", store,
              "-storepass", "changeit")
    java = ("java", f"-Djavax.net.ssl.trustStore={store}", "-Djavax.net.ssl.trustStorePassword=changeit",
            ROOT / "tests/clients/Ping.java")
    assert output_of(*java, f"https://{HOST}:{node.http}/ping") == "204\n"
    assert output_of(*java, f"http://{HOST}:{node.http}/ping") == "403\n"
