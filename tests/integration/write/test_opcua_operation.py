"""An OPC UA collector through reloads, a full buffer, a short retention and servers that do not respond."""
import contextlib
import json
import signal
import socket
import time

import pytest

from harness import TIMEOUT, must, wait_until
from harness.link import Link
from harness.modbus import Gateway
from harness.opcua import Collection, Server
from harness.problems import listed


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=1, workers=1).start()


def reload(gateway, **keys):
    config = json.loads(gateway.path.read_text())
    config["opcua"][0] |= keys
    count = gateway.said().count("reloaded")
    gateway.path.write_text(json.dumps(config))
    gateway.process.send_signal(signal.SIGHUP)
    wait_until(lambda: gateway.said().count("reloaded") > count, gateway.said)


def test_a_reload_keeps_the_session_or_applies_a_change(site, tmp_path):
    with Server(tmp_path / "server") as server:
        line = Collection(site, server, "reloaded")
        with line.gateway() as gateway:
            line.wait_state("ok")
            first = line.wait_next_tick()
            reload(gateway)
            line.wait_exact(first)
            assert gateway.said().count("state=ok") == 1 and "may lack" not in gateway.said()
            reload(gateway, paths=["Plant/Quality/#"])
            wait_until(lambda: line.rows("Quality/Doubtful"), gateway.said)


def wait_status(site, code, text="", *options):
    wait_until(lambda: (status := site.run("status", *options)).returncode == code and text in status.stdout,
               lambda: site.run("status", *options).stdout, pause_max=0.5)


def test_the_status_names_an_unreachable_server_and_then_its_gap(site, tmp_path):
    with Server(tmp_path / "server") as server:
        line = Collection(site, server, "restarted")
        with line.gateway() as gateway:
            line.wait_next_tick()
            server.kill()
            wait_status(site, 1, f"opcua restarted: no connection to {server.url}")
            server.start()
            wait_status(site, 1, "run a second gateway with standby: true")
            wait_until(lambda: line.status()["gaps"] == 1, line.status)
            assert "state=error" not in gateway.said()


@pytest.mark.simulated
def test_a_planned_restart_that_outlasts_the_history_is_a_loss(site, tmp_path):
    with Server(tmp_path / "server", history=1, ring=4) as server:
        line = Collection(site, server, "overrun")  # Tick is its only variable with a history.
        with line.gateway() as gateway:
            wait_until(lambda: line.status().get("collected"), line.status)
            gateway.process.terminate()
            assert gateway.process.wait(TIMEOUT) == 0 and line.status()["stopped"]
        end = max(server.ledger()) + 12
        wait_until(lambda: end in server.ledger(), "the server stands still")
        with line.gateway():
            wait_status(site, 1, "history of it does not reach back")
            wait_until(lambda: line.status()["gaps"] == 1, line.status)


@pytest.mark.parametrize("path, is_loss", [("Setpoint", False), ("Tick", True)])
def test_a_planned_restart_without_a_history_is_a_loss_if_a_value_has_changed(site, tmp_path, path, is_loss):
    def losses():
        return [each for each in listed(site.nodes[0])[1] if each["kind"] == "flow_loss" and name in each["subject"]]

    name = f"restart_{path.lower()}"
    with Server(tmp_path / "server") as server:
        line = Collection(site, server, name, paths=[f"Plant/Line/{path}"])
        with line.gateway() as gateway:
            wait_until(lambda: line.status().get("collected"), line.status)
            gateway.process.terminate()
            assert gateway.process.wait(TIMEOUT) == 0 and line.status()["stopped"]
        end = max(server.ledger()) + 8
        wait_until(lambda: end in server.ledger(), "the server stands still")
        with line.gateway() as gateway:
            gateway.wait_said("keeps no history")
            if is_loss:
                wait_until(losses, line.status)
            wait_until(lambda: line.status()["gaps"] == 1 and not line.status()["stopped"], line.status)
            assert bool(losses()) == is_loss


@pytest.mark.extra
def test_the_status_names_a_missing_role_and_a_dropped_database(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    must(site.run("db", "create", "plant"))
    must(site.run("role", "set", "gateway", "writer"))
    (tmp_path / "token").write_text(must(site.run("token", "add", "gateway")))
    must(site.run("role", "set", "me", "admin"))
    admin = ("--token", must(site.run("token", "add", "me")).strip())
    must(site.nodes[0].run("config", "set", "access.required=true"))
    with Server(tmp_path / "server") as server:
        gateway = Collection(site, server, "line", database="plant").gateway()
        config = json.loads(gateway.path.read_text())
        config["site"]["token_file"] = "token"
        gateway.path.write_text(json.dumps(config))
        with gateway:
            wait_status(site, 1, "the roles reader,writer", *admin)
            must(site.run("role", "set", "gateway", "reader,writer", *admin))
            wait_status(site, 0, "", *admin)
            must(site.run("db", "drop", "plant", "--yes", *admin))
            wait_status(site, 1, "opcua line: rows are not stored", *admin)
            must(site.run("db", "create", "plant", *admin))
            wait_status(site, 0, "", *admin)


@pytest.mark.extra
def test_a_first_value_beyond_the_retention_is_no_error(site, tmp_path):
    must(site.run("db", "create", "brief", "--retention", "10min"))
    with Server(tmp_path / "server") as server:
        line = Collection(site, server, "brief", database="brief", repeat="1s", paths=["Plant/Line/Setpoint"])
        with line.gateway() as gateway:
            rows = wait_until(lambda: line.query("brief", "--db", "brief"), gateway.said)
            assert all(row["time"] % 10**9 == 0 for row in rows)
            gateway.process.send_signal(signal.SIGUSR1)
            gateway.wait_said("rejected=0 dropped=0")
            assert " error " not in gateway.said()


@pytest.mark.extra
def test_samples_wait_on_the_server_while_the_buffer_is_full(site, tmp_path):
    with Server(tmp_path / "server", sensors=200) as server:
        line = Collection(site, server, "blocked", paths=["Plant/+/#"], repeat="0s",
                          exclude=[f"Plant/{folder}" for folder in ("Line", "Types", "Shapes", "Quality")])
        gateway = line.gateway()
        config = json.loads(gateway.path.read_text())
        config["site"]["buffer"] = "64KiB"
        gateway.path.write_text(json.dumps(config))
        with gateway:
            line.wait_round()  # The server queues nothing until the gateway has subscribed.
            first = line.wait_round()
            site.nodes[0].kill()
            gateway.wait_said("state=blocked")
            site.nodes[0].start()
            assert line.sensor_faults(first, line.wait_round()) == {"lost": 0, "invented": 0}
            line.wait_state("ok")
            assert "dropped" not in gateway.said()


@pytest.mark.extra
def test_the_standby_takes_over_from_a_holder_that_is_cut_off(site, tmp_path):
    with Server(tmp_path / "server") as server, Link(server.port) as link, contextlib.ExitStack() as stack:
        line = Collection(site, server, "three", standby=True)
        stack.enter_context(line.gateway("holder", url=f"opc.tcp://{link.address}"))
        line.wait_state("ok")
        first = line.wait_next_tick()
        standby = stack.enter_context(line.gateway("standby"))
        standby.wait_said("is ready as the standby")
        third = stack.enter_context(line.gateway("third"))
        link.cut()
        standby.wait_said("is collected by this gateway")
        third.wait_said("is ready as the standby")
        line.wait_exact(first)
        assert "is collected by" not in third.said() and "may lack" not in standby.said()


def restart_before_the_standby_notices(line):
    """Returns False if the restart was so slow that the lease of the paused standby may have expired."""
    with contextlib.ExitStack() as stack:
        with line.gateway("holder"):
            line.wait_state("ok")
            first = line.wait_next_tick()
            standby = stack.enter_context(line.gateway("standby"))
            standby.wait_said("is ready as the standby")
            paused = time.monotonic()
            standby.process.send_signal(signal.SIGSTOP)
        restarted = stack.enter_context(line.gateway("restarted"))
        time.sleep(0.5)  # It requests the free lease meanwhile, and logs nothing if it yields.
        standby.process.send_signal(signal.SIGCONT)
        if time.monotonic() - paused > 2.5:
            return False
        wait_until(lambda: "state=ok" in restarted.said(), restarted.said)
        assert "is collected by" not in restarted.said()
        standby.wait_said("is collected by this gateway")
        line.wait_exact(first)
        assert "may lack" not in standby.said()
        return True


@pytest.mark.extra
def test_a_holder_that_restarts_quickly_yields_to_the_standby(site, tmp_path_factory):
    for attempt in range(10):
        with Server(tmp_path_factory.mktemp("attempt") / "server") as server:
            if restart_before_the_standby_notices(Collection(site, server, f"quick{attempt}", standby=True)):
                return
    pytest.fail("no restart has ended within the lease of the standby")


@pytest.mark.extra
def test_a_server_that_never_responds_does_not_hold_up_a_stop(site, tmp_path):
    with Server(tmp_path / "server") as server, socket.create_server(("127.0.0.1", 0)) as silent:
        line = Collection(site, server, "silent", url=f"opc.tcp://127.0.0.1:{silent.getsockname()[1]}")
        tried = line.gateway(timeout="200ms").run("try", "silent")
        assert tried.returncode == 1 and "BadTimeout" in tried.stderr
        silent.settimeout(TIMEOUT)
        silent.accept()[0].close()
        with contextlib.ExitStack() as stack, line.gateway(timeout="5m"):
            stack.enter_context(silent.accept()[0])


@pytest.mark.simulated
def test_a_frozen_server_stays_a_problem_while_its_lease_rotates(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    with Server(tmp_path / "server") as server, Link(server.port) as link:
        line = Collection(site, server, "frozen", url=f"opc.tcp://{link.address}", timeout="8s")
        link.black_hole()
        with line.gateway("first") as first, line.gateway("second") as second:
            wait_until(lambda: all("state=unreachable" in each.said() for each in (first, second)), second.said)
            wait_status(site, 1, "opcua frozen")
            end = time.monotonic() + 30
            while time.monotonic() < end:
                assert "opcua frozen" in site.run("status").stdout
                time.sleep(1)
            link.restore()
            wait_status(site, 0)


def test_the_timeout_also_applies_to_a_slow_login(site, tmp_path):
    with Server(tmp_path / "server", login=3) as server:
        line = Collection(site, server, "slow_login")
        assert "Tick" in must(line.gateway(timeout=f"{min(TIMEOUT, 300)}s").run("try", "slow_login"))


def test_an_identity_is_never_replaced(tmp_path):
    gateway = Gateway(tmp_path / "gateway.yaml", {})
    made = must(gateway.run("identity"))
    assert must(gateway.run("identity")) == made.replace("wrote", "kept")
    assert (tmp_path / "opcua.key").stat().st_mode & 0o027 == 0
    (tmp_path / "opcua.key").unlink()
    assert "restore it" in gateway.run("identity").stderr and not (tmp_path / "opcua.key").exists()
