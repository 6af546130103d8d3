"""The worst faults of the fault sweep (tests/faults), on hosts in network namespaces, with default settings.

The sweep measures times. These tests only wait for the state that lets a site go on.
"""
import base64
import concurrent.futures
import contextlib
import itertools
import json
import random
import signal
import time

import pytest

from faults import clients
from faults.catalog import FAULTS
from faults.network import command, isolated, obstacle
from faults.sites import Site
from faults.trials import choose, naming
from harness import BIN, cannot_run, must, run, wait_until


@pytest.fixture(autouse=True, scope="module")
def namespaces():
    if reason := obstacle():
        cannot_run(reason)


@contextlib.contextmanager
def loaded_site(kind, logs):
    """A site under load. In the end, all nodes must be ready, and have every row that was acknowledged."""
    site = Site(kind, BIN, logs)
    loads = [clients.Load(node) for node in site.data_nodes]
    wait_until(lambda: all(any(not post.error for post in load.writer.requests) for load in loads), "no rows arrive")
    yield site
    clients.stop(loads)
    site.wait_ready()
    assert [load.missing(load.node) for load in loads] == [0] * len(loads)


def wait_named(witness, name, sick):
    wait_until(lambda: naming(witness.status().get("problems", []), FAULTS[name], sick),
               lambda: witness.status().get("problems"), pause_max=1)


def cut_link(kind, logs):
    def is_served(node):
        """A new field needs the meta leader, and 20 series need the leaders of all shards."""
        field = f"new{next(numbers)}"
        with contextlib.closing(clients.Connection(node, 3)) as connection:
            return not connection.write("\n".join(f"{field},id={series} {field}=1" for series in range(20)))

    numbers = itertools.count()
    with loaded_site(kind, logs) as site:
        ends = list(choose(site, "leader", "cut"))
        others = [node for node in site.nodes if node not in ends]
        with FAULTS["cut"].make(*ends):
            wait_until(lambda: any(map(is_served, ends)), lambda: f"both ends fail: {others[0].groups()}")
            for node in others:
                wait_until(lambda: is_served(node), node.tail)
            wait_named(others[0], "cut", ends)


@pytest.mark.parametrize("kind", ["listed", pytest.param("five", marks=pytest.mark.extra)])
def test_a_cut_link_costs_at_most_one_of_its_ends(tmp_path, kind):
    isolated(cut_link, kind, str(tmp_path))


def stalls(logs):
    def leads_after_a_stall():
        """On a busy machine, the node may also win a later election by chance. It then stalls again."""
        sick.process.send_signal(signal.SIGSTOP)
        wait_until(lambda: not {0, sick.number} & leaders(), "the others elect no leader", pause_max=0.5)
        sick.process.send_signal(signal.SIGCONT)
        site.wait_ready()
        time.sleep(5)  # Releases up to 0.13.0 returned the shards after 3 s.
        return sick.number in leaders()

    def leaders():
        return {leader for leader, _ in witness.groups()}

    with loaded_site("listed", logs) as site:
        sick, witness = choose(site, "leader", "stalls")
        wait_until(lambda: not leads_after_a_stall(), "the node leads again after each stall")


@pytest.mark.long
def test_leadership_does_not_return_to_a_node_that_has_stalled(tmp_path):
    isolated(stalls, str(tmp_path))


def lost_packets(logs):
    with loaded_site("joined", logs) as site:
        sick, witness = choose(site, "leader", "loss")
        with FAULTS["loss"].make(sick, witness):
            wait_until(lambda: not {0, sick.number} & {leader for leader, _ in witness.groups()},
                       "the node keeps leading", pause_max=1)
            wait_named(witness, "loss", [sick])


@pytest.mark.extra
def test_a_leader_whose_packets_are_lost_is_replaced_and_named(tmp_path):
    isolated(lost_packets, str(tmp_path))


def overloaded_links(logs):
    def post(number):
        rng = random.Random(number)
        with contextlib.closing(clients.Connection(leader, clients.PATIENCE_S)) as connection:
            while len(acknowledged) < 100:
                if connection.write(f'load,id={number} text="{base64.b64encode(rng.randbytes(3000)).decode()}"'):
                    time.sleep(1)
                else:
                    acknowledged.append(number)

    acknowledged = []
    with loaded_site("joined", logs) as site:
        pass
    leader, *followers = site.ranking()
    for node in followers:
        command(f"tc qdisc add dev {node.host.port} root tbf rate 256kbit burst 4kb latency 1s")
    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        list(pool.map(post, range(40)))
    for node in followers:
        queue, = json.loads(must(run("tc", "-json", "-stats", "qdisc", "show", "dev", node.host.port)))
        assert queue["drops"] <= 5 < queue["overlimits"], queue


@pytest.mark.extra
def test_overload_does_not_overflow_the_queue_of_a_thin_link(tmp_path):
    """With the kernel's own TCP, which the simulation lacks. Its losses would hold up heartbeats for seconds."""
    isolated(overloaded_links, str(tmp_path))
