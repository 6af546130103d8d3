"""A variable that is too large for a message is left out and named, and the others are collected."""
import pytest

from harness import must, wait_until
from harness.opcua import KINDS, Collection, Server


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=1, workers=1).start()


@pytest.mark.parametrize("grows", [False, True], ids=["large", "grows"])
@pytest.mark.parametrize("kind", [*KINDS, "asyncua"])
def test_an_image_is_left_out(site, tmp_path, kind, grows):
    with Server(tmp_path / "server", kind, image=10 * 1024, history=10**6) as server:
        line = Collection(site, server, f"{kind.replace('-', '_')}_{grows}",
                          paths=["Plant/#" if kind == "asyncua" else "Plant/Types/#", "Plant/Line/#"])
        if not grows:
            server.switch_image()
        with line.gateway() as gateway:
            first = line.wait_next_tick()
            if grows:
                server.switch_image()
            gateway.wait_said("Plant/Line/Image: its value is too large")
            assert "Plant/Line/Image: its value is too large" in line.wait_state("partial")["error"]
            wait_until(lambda: "Plant/Line/Image" in site.run("status").stdout, lambda: site.run("status").stdout,
                       pause_max=1)
            line.wait_exact(first)
            assert line.status()["refused"] == 1
            assert "unreachable" not in gateway.said() and "no connection" not in gateway.said()


@pytest.mark.parametrize("kind", ["node-opcua", "asyncua"])
def test_browse_and_try_name_an_image(site, tmp_path, kind):
    """node-opcua refuses the Read, and asyncua loses the connection and the session."""
    with Server(tmp_path / "server", kind, image=10 * 1024) as server:
        line = Collection(site, server, f"{kind.replace('-', '_')}_named", paths=["Plant/Line/#"])
        server.switch_image()
        for command in ("browse", "try"):
            said = must(line.gateway().run(command, line.name))
            assert "Plant/Line/Image: its value is too large" in said and "Plant/Line/Tick" in said
