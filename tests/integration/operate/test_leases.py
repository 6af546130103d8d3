"""Leases on a site of three nodes: two gateways, a frozen one, a dead meta leader, and no quorum."""
import contextlib
import json
import signal
import socket
import struct

import pytest
from harness import TIMEOUT, wait_until
from harness.frames import ERROR, LEASE, LEASE_OK, exchange, frame, hello
from harness.modbus import Devices, Gateway

pytestmark = pytest.mark.simulated

INVALID = 5


def request(node, *names):
    """The type and payload of the response to a renewal."""
    payload = struct.pack("<QQH", 7, 1, len(names)) + b"".join(bytes([2, len(name)]) + name for name in names)
    with socket.create_connection(("127.0.0.1", node.native), TIMEOUT) as connection:
        exchange(connection, hello())
        return exchange(connection, frame(LEASE, 1, payload))


def test_one_gateway_polls_and_only_with_a_quorum(make_cluster, tmp_path):
    cluster = make_cluster(nodes=3, shards=1, workers=1).start()

    def rows():
        result = cluster.run("query", "--table", "meter", "--format", "json")
        return json.loads(result.stdout) if result.returncode == 0 else []

    def meta_leader():
        return next((node for node in cluster.nodes if node.is_up() and node.metric("millrace_leases") > 0), None)

    def start(name):  # The name of the device shows who has polled.
        bus = {"bus": devices.urls()[0], "devices": [{"name": name, "profile": "meter", "every": "100ms"}]}
        return stack.enter_context(Gateway(tmp_path / f"{name}.yaml", {
            "site": {"nodes": cluster.natives()}, "modbus": [bus],
            "profiles": {"meter": {"fields": {"a": {"holding": 0}}}}}))

    with Devices(tmp_path / "devices", {1: {"holding": {0: 7}}}) as devices, contextlib.ExitStack() as stack:
        gateways = {name: start(name) for name in ("a", "b")}
        for node in cluster.nodes:  # Two of them forward it.
            wait_until(lambda: request(node)[0] == LEASE_OK, "no leader responds")
            for names in [b""], [b"x"] * 257:
                kind, payload = request(node, *names)
                assert (kind, payload[0]) == (ERROR, INVALID)
        holder = wait_until(lambda: rows()[2:], "no gateway polls")[-1]["device"]
        other, = set(gateways) - {holder}

        # As if the holder's machine hung, while the meta leader also runs there.
        leader = wait_until(meta_leader, "no node has a lease")
        assert sum(node.metric("millrace_lease_acquired_total") for node in cluster.nodes) > 0
        gateways[holder].process.send_signal(signal.SIGSTOP)
        leader.kill()
        wait_until(lambda: "polling started" in gateways[other].said(), gateways[other].said)
        gateways[holder].process.send_signal(signal.SIGCONT)
        gateways[holder].wait_said("polling stopped")
        times = wait_until(lambda: (found := rows()) and {row["device"] for row in found} == {"a", "b"}
                           and [row["time"] for row in found], "the other gateway stores nothing")
        assert len(set(times)) == len(times)

    # The first request may reach the last node while it still believes that it leads.
    survivors = [node for node in cluster.nodes if node.is_up()]
    last = next((node for node in survivors if node.status()["meta_leader"] == node.number), survivors[0])
    next(node for node in survivors if node is not last).kill()
    assert request(last, b"bus")[0] == ERROR
