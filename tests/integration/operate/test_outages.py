"""What a machine that is off excuses, what an acknowledgment covers, and which gaps are losses."""
import contextlib
import socket

import pytest

from harness import must, wait_until
from harness.modbus import Gateway
from harness.opcua import Collection, Server
from harness.problems import listed, wait_problem
from harness.switched import Switched, exporter, meter

pytestmark = pytest.mark.simulated


@pytest.fixture
def site(make_cluster):
    return make_cluster(nodes=1, shards=1, workers=1).start()


def of_kind(site, kind):
    return [each for each in listed(site.nodes[0])[1] if each["kind"] == kind]


def wait_reported(line, gaps):
    """Wait for a gap, and for three more seconds of samples, in which the gateway sends a report."""
    wait_until(lambda: line.status().get("gaps") == gaps, line.status, pause_max=0.5)
    last = line.wait_next_tick() + 12
    wait_until(lambda: line.wait_next_tick() >= last, line.status)


def unplugged(stack):
    """An address at which connecting times out, since the listener's queue is full."""
    listener = stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
    stack.enter_context(socket.create_connection(listener.getsockname()))
    return "%s:%d" % listener.getsockname()


def test_only_silence_at_its_address_means_that_a_machine_is_off(site, tmp_path):
    with contextlib.ExitStack() as stack:
        off, garbage, mute, busy, empty = (stack.enter_context(Switched(respond)) for respond in (
            meter(), lambda _: b"garbage " * 9, lambda _: b"", meter(exception=6), exporter(body=b"no metrics\n")))
        off.off()
        places = {"off": off.address, "unplugged": unplugged(stack), "garbage": garbage.address, "mute": mute.address}
        keys = {"may_be_off": True, "timeout": "1s"}
        config = {"site": {"nodes": site.natives()}, "profiles": {"meter": {"fields": {"a": {"holding": 0}}}},
                  "opcua": [{"name": name, "url": f"opc.tcp://{at}", "security": "none", "paths": ["#"], **keys}
                            for name, at in places.items()],
                  "scrape": [{"job": name, "targets": [at], "every": "2s", **keys}
                             for name, at in (places | {"empty": empty.address}).items()],
                  "modbus": [{"bus": f"tcp://{at}", "devices": [{"name": name, "profile": "meter"}], **keys}
                             for name, at in (places | {"busy": busy.address}).items()]}
        config["modbus"][3]["devices"].append({"name": "always", "profile": "meter", "unit": 2, "may_be_off": False})
        config["modbus"].append({"bus": "rtu:/dev/none", "devices": [{"name": "wired", "profile": "meter"}], **keys})
        stack.enter_context(Gateway(tmp_path / "gateway.yaml", config))

        def stopped():
            return {each["part"] if each["subject"].startswith("bus tcp") else each["subject"]
                    for each in of_kind(site, "flow_stopped")}

        wanted = {"opcua garbage", "opcua mute", "scrape garbage", "scrape mute", "scrape empty", "garbage", "busy",
                  "always", "bus rtu:/dev/none"}
        wait_until(lambda: stopped() == wanted, lambda: of_kind(site, "flow_stopped"), pause_max=1)


def test_an_acknowledgment_covers_an_outage_and_its_gap_but_not_the_next_fault(site, tmp_path):
    node = site.nodes[0]
    with Server(tmp_path / "server") as server:
        line = Collection(site, server, "press")
        with line.gateway():
            line.wait_next_tick()
            server.kill()
            outage = wait_problem(node, "flow_stopped", "no connection")
            must(node.run("acknowledge", outage["id"]))
            wait_until(lambda: f'millrace_problem_acknowledged{{id="{outage["id"]}"' in node.get("/metrics")[1],
                       lambda: listed(node))
            server.start()
            wait_reported(line, gaps=1)
            assert not of_kind(site, "flow_loss")

            server.kill()
            server.make_certificate()
            server.start()
            fault = wait_problem(node, "flow_stopped", "the server's certificate")
            assert (fault["id"], fault["acknowledged"], listed(node)[0]) == (outage["id"], False, 1)


def test_the_gap_of_a_crash_is_a_loss_unlike_that_of_a_restart(site, tmp_path):
    with Server(tmp_path / "server", history=1) as server:  # Only its constants have no history.
        line = Collection(site, server, "press", may_be_off=True)
        with line.gateway():
            wait_until(lambda: line.status().get("collected"), line.status)
        with line.gateway() as restarted:
            wait_reported(line, gaps=1)
            assert not of_kind(site, "flow_loss")
            restarted.process.kill()
        with line.gateway():
            assert wait_problem(site.nodes[0], "flow_loss", "may lack samples")["count"] == 1


def test_a_standby_takes_over_without_a_gap_as_soon_as_it_is_ready(site, tmp_path):
    with Server(tmp_path / "server") as server:
        line = Collection(site, server, "press", standby=True)
        with line.gateway("holder") as holder:
            first = line.wait_next_tick()
            with line.gateway("standby") as standby:
                standby.wait_said("is ready as the standby")
                holder.process.kill()
                standby.wait_said("is collected by this gateway")
                line.wait_exact(first)
                wait_reported(line, gaps=0)
                assert "may lack" not in standby.said() and not of_kind(site, "flow_loss")
