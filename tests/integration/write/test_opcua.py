"""What millrace-gateway stores from open62541's server, and whom it refuses. tests/opcua has the slow tests."""
import pytest

from harness.opcua import CONSTANTS, Collection, Server


@pytest.fixture(scope="module")
def line(make_shared_cluster, tmp_path_factory):
    site = make_shared_cluster(nodes=1, shards=1, workers=1).start()
    with Server(tmp_path_factory.mktemp("opcua") / "server") as server:
        yield Collection(site, server, "line", paths=["Plant/#"], exclude=["Plant/Line/#"])


def test_types_shapes_and_qualities_are_exact(line):
    with line.gateway():
        assert line.wait_constants() == CONSTANTS


def test_try_refuses_an_unknown_certificate_and_shows_its_fingerprint(line):
    tried = line.gateway(server_sha256="ab" * 32).run("try", line.name)
    assert (tried.returncode, tried.stdout) == (1, "") and line.server.sha256 in tried.stderr


def test_try_reports_a_wrong_password_without_showing_it(line):
    (line.folder / "wrong").write_text("three-eels\n")
    tried = line.gateway(password_file="wrong").run("try", line.name)
    assert (tried.returncode, tried.stdout) == (1, "")
    assert "password_file" in tried.stderr and "three-eels" not in tried.stderr
