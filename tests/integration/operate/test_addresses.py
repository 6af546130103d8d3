"""Machines of a managed site that get new addresses, and no longer have their old ones.

All use the same ports. Most listen on one loopback address each; those of the last test have real interfaces.
"""
import itertools
import json
import shutil
import socket
import subprocess

import pytest

from harness import BIN, millrace, must, run, spawn, wait_until
from harness.machines import Machine, Machines
from harness.managed import node_status, strict_context, wait_serving
from harness.programs import cannot_run, wait_success
from harness.waiting import COMMAND_PAUSE, TIMEOUT


class Moving(Machine):
    def place(self, address=None):
        """From its next start on, the node responds only at this address, or at one that no machine has had."""
        self.address = address or f"127.0.7.{next(self.cluster.numbers)}"
        self.config.write_text(json.dumps({"node": {"data_dir": str(self.dir)}, "workers": 2, "listen": dict(
            host=self.address, admin_host=self.address, native_port=self.native, http_port=self.http,
            peer_port=self.peer, admin_port=self.admin)}))
        return self

    def move(self, address=None):
        if self.is_up():
            self.kill()
        self.place(address).boot()


class Site(Machines):
    def __init__(self, directory):
        super().__init__(directory)
        self.numbers, self.rows = itertools.count(1), []

    def add(self):
        self.nodes.append(Moving(self, len(self.nodes) + 1, self.base).place())
        return self.nodes[-1]

    def found(self, count, programs=BIN):
        for index in range(count):
            machine = self.add()
            machine.bin = programs
            command = ["join", self.nodes[0].invite()] if index else ["init", "--name", "p", "--shards", 1]
            machine.complete(*command, "--host", machine.address)
        return list(self.nodes)

    def wait_settled(self):
        """Each running node has the present addresses in its map, stores a row, and has all earlier ones."""
        running = [node for node in self.nodes if node.is_up()]
        for node in running:
            wait_until(lambda: all(hosts(node).get(other.number) == other.address for other in running), node.tail,
                       pause_max=COMMAND_PAUSE)
            wait_serving(node)
            self.rows.append(f"pump v=1 {len(self.rows) + 1}")
            wait_success(lambda: node.run("write", "-", data=self.rows[-1]))
            assert wait_success(lambda: node.run("export")).splitlines() == self.rows


@pytest.fixture(name="site")
def no_machines(tmp_path):
    with Site(tmp_path) as site:
        yield site


def hosts(node):
    """As the node itself has them, with its own from the site map."""
    status = node_status(node)
    found = {member["server"]: member["host"] for member in status.get("nodes", [])}
    return found | ({status["server"]: status["address"]["mapped"]} if "address" in status else {})


def wait_problem(node, text):
    """The output of `millrace status`, once it has this text."""
    return wait_until(lambda: text in (said := node.run("status").stdout) and said, node.tail,
                      pause_max=COMMAND_PAUSE)


def check_certificate(node):
    with socket.create_connection((node.address, node.http), TIMEOUT) as raw:
        strict_context((node.etc / "tls/ca.crt").read_text()).wrap_socket(raw, server_hostname=node.address).close()


def test_nodes_follow_their_machines(site):
    a, b, c = site.found(3)
    c.move()
    site.wait_settled()
    check_certificate(c)

    # One node is off while another moves, and returns with a new address too.
    a.kill()
    b.move()
    site.wait_settled()
    a.move()
    site.wait_settled()

    # Two nodes swap their addresses, while the third is off.
    first, second = a.address, b.address
    for node in a, b, c:
        node.kill()
    a.move(second)
    b.move(first)
    site.wait_settled()
    c.boot()
    site.wait_settled()


def test_one_command_on_each_machine_suffices_if_all_addresses_change(site):
    a, b, c = site.found(3)
    for node in a, b, c:
        node.kill()
    for node in a, b, c:
        node.move()
    wait_until(lambda: all(node_status(node)["history"]["stuck"] for node in site.nodes), a.tail)
    for node in a, b, c:
        assert "node recover" not in wait_problem(node, "millrace join --peer")
    failed = a.set_up("join", "--host", node_status(a)["address"]["configured"], "--timeout", "1s")
    assert failed.returncode == 1 and f"--peer {a.address}" in failed.stderr, failed

    # The first machine is told an address at which nothing runs yet.
    b.kill()
    said = a.complete("join", "--host", a.address, "--peer", b.address, "--timeout", "5s")
    assert "does not reach a majority of its site yet" in said
    b.boot()
    assert "Node 2 has joined" in b.complete("join", "--host", b.address)
    assert "Node 3 has joined" in c.complete("join", "--host", c.address, "--peer", b.address)
    site.wait_settled()
    wait_until(lambda: not any((node.dir / "peer-hints").exists() for node in site.nodes), "the hints stay")
    for node in a, b, c:
        node.kill()
    for node in a, b, c:
        node.boot()
    site.wait_settled()


def test_a_single_node_follows_its_address_unless_it_is_external_or_a_name(site):
    a, = site.found(1)
    a.move()
    site.wait_settled()
    check_certificate(a)
    for host, state in ("127.0.8.1", "external"), ("localhost", "name"):
        a.complete("join", "--host", host)
        a.move()
        wait_serving(a)
        assert (hosts(a), node_status(a)["address"]["state"]) == ({1: host}, state)
        doctor = millrace("doctor", "--node", a.dir / "admin.sock", a.dir).stdout
        assert (f"{host} is not an address of the machine" in doctor) == (state == "external"), doctor
    for arguments in ["--peer", "127.0.7.1:7402"], ["--peer", "127.0.7.1", a.invite()]:
        refused = a.set_up("join", *arguments)
        assert refused.returncode == 2 and "--peer" in refused.stderr, refused


def test_a_mistyped_address_is_a_problem_although_peers_connect_at_the_former_one(site):
    a, b = site.found(2)
    assert b.stop() == 0
    must(b.set_up("join", "--host", "127.0.8.1"))
    b.boot()
    wait_success(lambda: b.run("write", "-", data="pump v=1 1"))
    wait_problem(a, "127.0.8.1 is not an address of its machine")
    assert hosts(a)[2] == b.address


@pytest.mark.extra
def test_a_copy_of_a_disk_does_not_take_the_place_of_its_node(site):
    a, b, c = site.found(3)
    assert c.stop() == 0
    copy = site.add()
    shutil.copytree(c.dir, copy.dir, ignore=shutil.ignore_patterns("admin.sock"))
    shutil.copy(c.etc / "member.yaml", copy.etc)
    c.boot()
    site.wait_settled()
    copy.start()
    assert copy.wait_exit() == 2 and "is already running at" in copy.tail(), copy.tail()

    # Nor does it while the node is off, since it is stale.
    c.kill()
    copy.boot()
    wait_until(lambda: all("ignored the address of node 3" in node.tail(1000) for node in (a, b)), a.tail)
    c.boot()
    assert copy.wait_exit() == 2
    site.nodes.remove(copy)
    site.wait_settled()
    assert "node 3 has moved" not in a.tail(1000)


@pytest.fixture(name="network")
def private_network():
    """The words that run a command in a network namespace of the test's own."""
    if run("unshare", "--user", "--map-root-user", "--net", "ip", "link", "add", "type", "veth").returncode != 0:
        cannot_run("this machine allows no network namespace")
    with spawn("unshare", "--user", "--map-root-user", "--net", "sh", "-c", "ip link set lo up && echo && exec cat",
               stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline()
        yield ["nsenter", "--target", str(holder.pid), "--user", "--net", "--preserve-credentials"]


@pytest.mark.extra
def test_a_running_node_follows_its_interface(tmp_path, network):
    def ip(command):
        must(run(*network, "ip", *command.split()))

    programs = tmp_path / "bin"
    programs.mkdir()
    (programs / "millraced").write_text(f'#!/bin/sh\nexec {" ".join(network)} {BIN}/millraced "$@"\n')
    (programs / "millraced").chmod(0o755)
    ip("link add eth0 type veth peer name eth1")
    for number in 0, 1:
        ip(f"address add 10.0.{number}.1/24 dev eth{number}")
        ip(f"link set eth{number} up")
    with Machines(tmp_path) as machines:
        a, b = machines.add(), machines.add()
        for node in a, b:
            node.bin = programs
            node.set_up = lambda *words, config=node.config: run(
                *network, BIN / "millrace", *words, "--config", config, "--no-start", data="")
        a.complete("init", "--name", "p", "--shards", 1, "--host", "10.0.0.1")
        b.complete("join", a.invite(), "--host", "10.0.1.1")
        ip("address del 10.0.1.1/24 dev eth1")
        ip("address add 10.0.1.2/24 dev eth1")
        wait_until(lambda: hosts(a) == hosts(b) == {1: "10.0.0.1", 2: "10.0.1.2"}, b.tail, pause_max=COMMAND_PAUSE)
        wait_success(lambda: b.run("write", "-", data="pump v=1 1"))

        # The machine boots before its interface has an address.
        a.kill()
        b.kill()
        ip("address del 10.0.1.2/24 dev eth1")
        b.boot()
        assert "node recover" not in wait_problem(b, "10.0.1.2 is no longer an address of its machine")
        ip("address add 10.0.1.3/24 dev eth1")
        a.boot()
        wait_until(lambda: hosts(a) == hosts(b) == {1: "10.0.0.1", 2: "10.0.1.3"}, b.tail, pause_max=COMMAND_PAUSE)
        assert wait_success(lambda: b.run("export")) == "pump v=1 1\n"
