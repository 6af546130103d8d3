"""millrace-gateway against asyncua, whose history and queues do not say what they lack."""
import signal

import pytest

from harness import wait_until
from harness.opcua import Collection, Server

RATE = 200


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=1, workers=1).start()


def wait_ticks(server, count):
    end = max(server.ledger()) + count
    wait_until(lambda: end in server.ledger(), "the server stands still", pause_max=0.5)


def miss_ticks(line, count):
    """Collect, and then stay away for some ticks. Returns one that was stored."""
    with line.gateway():
        first = line.wait_next_tick()
        wait_until(lambda: line.status().get("collected"), line.status, pause_max=1)
    wait_ticks(line.server, count)
    return first


def test_a_history_of_several_pages_fills_a_gap(site, tmp_path):
    with Server(tmp_path / "server", "asyncua", history=10**6, rate=RATE) as server:
        line = Collection(site, server, "pages")
        first = miss_ticks(line, 1500)
        with line.gateway() as gateway:
            print(f"{line.wait_exact(first)} samples are exact")
            wait_until(lambda: line.status().get("collected", 0) > server.ledger()[first + 1500], line.status,
                       pause_max=1)
            assert "may lack" not in gateway.said()


def test_a_ring_that_is_too_short_is_a_loss(site, tmp_path):
    with Server(tmp_path / "server", "asyncua", history=100, rate=RATE) as server:
        line = Collection(site, server, "ring")
        miss_ticks(line, 500)
        with line.gateway() as gateway:
            gateway.wait_said("does not reach back")
            wait_until(lambda: line.status()["gaps"] == 1, line.status, pause_max=1)


def test_a_queue_that_overflows_without_a_mark_is_a_loss(site, tmp_path):
    with Server(tmp_path / "server", "asyncua", rate=20) as server:
        line = Collection(site, server, "queue", every="1s")  # Its queue has 60 samples.
        with line.gateway() as gateway:
            first = line.wait_next_tick()
            gateway.process.send_signal(signal.SIGSTOP)
            try:
                wait_ticks(server, 150)
            finally:
                gateway.process.send_signal(signal.SIGCONT)
            gateway.wait_said("may lack samples")
            assert line.faults(first, line.wait_next_tick())["lost"]


def test_a_source_that_is_behind_gets_the_clock_of_the_server_and_a_warning(site, tmp_path):
    with Server(tmp_path / "server", "asyncua", behind=3600) as server:
        line = Collection(site, server, "behind")
        with line.gateway():
            line.wait_exact(line.wait_next_tick())
            wait_until(lambda: "(Plant/Line/Tick: -3600 s)" in site.run("status").stdout,
                       lambda: site.run("status").stdout, pause_max=1)


def test_a_source_that_is_behind_keeps_the_clock_of_the_server_through_a_restart(site, tmp_path):
    with Server(tmp_path / "server", "asyncua", history=10**6, behind=3600) as server:
        line = Collection(site, server, "still_behind")
        first = miss_ticks(line, 10)
        with line.gateway() as gateway:
            line.wait_exact(first)
            assert "may lack" not in gateway.said() and "cannot read" not in gateway.said()
