"""The life of a node's process: what an administrator and the system's service manager ask of it."""
import fcntl
import json
import os
import signal
import socket
import stat
import subprocess
import time

import pytest

from harness import BIN, ENVIRONMENT, TIMEOUT, millrace, wait_success, wait_until

pytestmark = pytest.mark.default_election_timeout

GROUPS = 5  # That of the site itself, and one for each of the four shards.


class Manager:
    """systemd's end of a node's notify socket."""

    def __init__(self, path):
        self.path = path
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(path))
        self.socket.settimeout(TIMEOUT)
        self.kept = []

    def expect(self, text):
        """Wait for a message with that line. Descriptors that come meanwhile are kept."""
        lines = []
        while text not in lines:
            message, descriptors, _, _ = socket.recv_fds(self.socket, 4096, 8)
            lines = message.decode().split("\n")
            if "FDSTOREREMOVE=1" in lines:
                self.drop()
            for descriptor in descriptors:
                os.set_inheritable(descriptor, False)
            self.kept += descriptors

    def drop(self):
        while self.kept:
            os.close(self.kept.pop())


def port_of(descriptor):
    with socket.socket(fileno=os.dup(descriptor)) as listener:
        return listener.getsockname()[1]


def start_with(node, manager):
    """Start the node as systemd does, with what it keeps from 3 on."""
    def pass_on():  # Between fork and exec: first out of the way, since the numbers may overlap.
        copies = [fcntl.fcntl(fd, fcntl.F_DUPFD, 100) for fd in manager.kept]
        for at, copy in enumerate(copies):
            os.dup2(copy, 3 + at)
            os.close(copy)

    with open(node.log, "ab") as log:
        node.process = subprocess.Popen(  # pylint: disable=subprocess-popen-preexec-fn
            ["sh", "-c", 'LISTEN_PID=$$ exec "$@"', "sh", BIN / "millraced", "--config", node.config],
            stdout=log, stderr=log, close_fds=False, preexec_fn=pass_on,
            env=dict(ENVIRONMENT, NOTIFY_SOCKET=manager.path, LISTEN_FDS=str(len(manager.kept)),
                     WATCHDOG_USEC="1000000",
                     LISTEN_FDNAMES=":".join(["port"] * len(manager.kept))))


@pytest.fixture
def manager():
    # Not below tmp_path, which may be longer than an address.
    path = f"/tmp/millrace-manager-{os.getpid()}"
    opened = Manager(path)
    yield opened
    opened.drop()
    os.unlink(path)


def test_an_administrator_reaches_the_node_over_a_socket_of_its_own(make_cluster):
    cluster = make_cluster(nodes=1)
    cluster.start()
    node = cluster.nodes[0]
    found = os.stat(node.dir / "admin.sock")
    assert stat.S_ISSOCK(found.st_mode) and stat.S_IMODE(found.st_mode) == 0o660
    answer = node.run("status", "--json")
    assert answer.returncode == 0, answer.stderr
    assert json.loads(answer.stdout)["nodes"][0]["server"] == 1
    node.kill()
    refused = node.run("status")
    assert refused.returncode == 3 and str(node.dir / "admin.sock") in refused.stderr
    node.start()  # The dead process has left its socket.
    cluster.wait_ready()
    assert node.run("status").returncode == 0
    assert node.stop() == 0
    checked = millrace("fsck", node.dir)
    assert checked.returncode == 0, checked.stdout + checked.stderr


def test_settings_are_read_again_without_an_end(make_cluster, manager):
    cluster = make_cluster(nodes=1)
    node = cluster.nodes[0]
    node.log.touch()
    journal = os.stat(node.log)  # As if the file were the journal's stream.
    node.start(environment={"NOTIFY_SOCKET": manager.path, "WATCHDOG_USEC": "10000000",
                            "JOURNAL_STREAM": f"{journal.st_dev}:{journal.st_ino}"})
    manager.expect("READY=1")
    manager.expect("WATCHDOG=1")
    node.config.write_text(node.config.read_text() + "log_level: debug\nlimits: {idle: 30s}\n")
    node.process.send_signal(signal.SIGHUP)
    manager.expect("READY=1")
    assert "reloaded log_level" in node.tail()
    assert all(line[0] == "<" and line[2] == ">" for line in node.tail().splitlines())
    assert "limits.idle has changed; restart the node" in node.tail()
    node.config.write_text("nonsense")
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: "reload failed; configuration unchanged" in node.tail(), "no refusal")
    assert node.get("/ready")[0] == 200
    assert node.stop() == 0
    manager.expect("STOPPING=1")


def leads(node):
    return [s["shard"] for s in node.status()["shards"] if s["leader"] == node.number]


def test_one_node_may_go_down_when_all_have_everything(cluster):
    wait_until(lambda: cluster.run("cluster", "check").returncode == 0, "no node may go")
    cluster.nodes[2].kill()

    def two_are_whole():  # None is while they elect.
        answer = cluster.run("cluster", "check", "--json")
        assert answer.returncode == 1
        return "2 of 3 nodes" in json.loads(answer.stdout)["reasons"][0]

    wait_until(two_are_whole, "the reason is not named")


def test_a_site_that_stops_whole_does_not_hand_its_shards_to_and_fro(cluster):
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGTERM)
    assert [node.wait_exit() for node in cluster.nodes] == [0, 0, 0]
    moves = sum(node.log.read_text().split("shutting down on signal")[1].count(" became leader\n")
                for node in cluster.nodes)
    # A group may go once to a node that has not said yet that it leaves too, and once from there.
    assert moves <= 2 * GROUPS, moves


def test_a_drained_node_leads_nothing_until_it_may_again(cluster):
    node = cluster.wait_leader()
    socket_path = str(node.dir / "admin.sock")
    drained = node.run("node", "drain", "--json")
    assert drained.returncode == 0, drained.stderr
    answer = json.loads(drained.stdout)
    assert answer["state"] == "drained" and answer["leads"] == 0 and answer["caught_up"]
    assert cluster.wait_preferred_leaders().run("node", "drain").returncode == 0  # The next one passes it by.
    assert leads(node) == [] and node.status()["meta_leader"] != node.number
    assert node.run("node", "wait", "--state", "serving", "--timeout", "100ms").returncode == 1
    wait_success(lambda: cluster.run("status", node=node))  # It still answers.
    assert node.run("node", "undrain", "--socket", socket_path).returncode == 0
    cluster.lead(node)


def test_who_connects_during_a_restart_waits_for_its_end(make_cluster, manager):
    cluster = make_cluster(nodes=1, workers=2)
    node = cluster.nodes[0]
    ports = [node.native, node.http, node.peer]
    node.start(environment={"NOTIFY_SOCKET": manager.path})
    manager.expect("READY=1")
    assert node.stop() == 0
    assert sorted(map(port_of, manager.kept)) == sorted([*ports, node.native, node.http])  # One worker has groups.
    with socket.create_connection(("127.0.0.1", node.http), timeout=TIMEOUT) as early:
        early.sendall(b"GET /ping HTTP/1.1\r\nHost: here\r\n\r\n")
        start_with(node, manager)
        assert early.recv(100).startswith(b"HTTP/1.1 20")
    manager.expect("READY=1")
    assert node.stop() == 0
    # One worker less: who came to its sockets would wait for ever.
    node.config.write_text(node.config.read_text().replace("workers: 2", "workers: 1"))
    start_with(node, manager)
    manager.expect("READY=1")
    manager.expect("WATCHDOG=1")
    for _ in range(20):
        assert node.get("/ping", node.http)[0] in (200, 204)
    assert sorted(map(port_of, manager.kept)) == ports


def test_a_node_that_stops_keeps_its_links_for_a_write_under_way(make_cluster):
    cluster = make_cluster(workers=4)
    cluster.start()
    node = cluster.nodes[0]
    body = "".join(f"pump,id={number} v=1\n" for number in range(100)).encode()
    with socket.create_connection(("127.0.0.1", node.http), TIMEOUT) as device:
        device.sendall(b"POST /write HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n" % len(body))
        assert device.recv(1000).startswith(b"HTTP/1.1 100")
        node.process.terminate()
        time.sleep(0.3)
        assert "connection lost" not in cluster.nodes[1].tail(), "answers to the node would be lost"
        device.sendall(body)
        assert device.recv(1000).startswith(b"HTTP/1.1 204")
    assert node.wait_exit() == 0


@pytest.mark.parametrize("sent", [0, 10], ids=["connected", "in the headers"])
def test_a_node_that_stops_waits_for_the_request_of_a_slow_device(make_cluster, sent):
    cluster = make_cluster(nodes=1, workers=1)
    cluster.start()
    node = cluster.nodes[0]
    request = b"POST /write HTTP/1.1\r\nContent-Length: 8\r\n\r\npump v=1"
    with socket.create_connection(("127.0.0.1", node.http), TIMEOUT) as device:
        device.sendall(request[:sent])
        node.get("/ping", node.http)  # The worker accepts connections in order, so it has the device's by now.
        node.process.terminate()
        time.sleep(0.3)
        device.sendall(request[sent:])
        assert device.recv(1000).startswith(b"HTTP/1.1 204")
    assert node.wait_exit() == 0


def test_a_silent_connection_does_not_keep_a_node_from_stopping(make_cluster):
    cluster = make_cluster(nodes=1, workers=1)
    cluster.start()
    node = cluster.nodes[0]
    with socket.create_connection(("127.0.0.1", node.http), TIMEOUT) as silent:
        node.get("/ping", node.http)
        assert node.stop() == 0
        assert silent.recv(1000) == b""


@pytest.mark.parametrize("protocol", ["native", "http"])
def test_a_site_that_restarts_node_by_node_fails_no_request(cluster, protocol):
    load = cluster.load("--duration", "3600", "--rate", "2000", "--batch", "50", "--series", "500",
                        "--protocol", protocol, "--verify", "--json", "-")
    cluster.wait_rows(load)
    answers = []
    for node in cluster.nodes:
        assert node.stop() == 0
        answers.append(cluster.run("db", "list"))
        node.start()
        cluster.wait_ready()
        answers.append(cluster.run("db", "list"))
        assert node.run("node", "wait", "--caught-up").returncode == 0
    cluster.wait_rows(load)
    assert load.stop().summary()["errors"] == {}
    assert [answer.stderr for answer in answers if answer.returncode != 0] == []
