"""The faults. Each is a context that makes it on entry, and repairs it on exit.

The kernel makes those of the network, the processes and the file descriptors. It has no wall clock for one process,
and a faulty block device would outlive the namespaces, so the harness's preloaded libraries make those of clocks and
disks.
"""
import contextlib
import resource
import signal
import socket
import threading
from typing import Callable, ContextManager, Iterator, NamedTuple

from harness.clocks import DAY
from harness.disks import HANGS

from .network import command, dropping
from .sites import PEER_PORT, Node

Context = ContextManager[None]


@contextlib.contextmanager
def cycling(begin: Callable[[], object], end: Callable[[], object],
            lengths: Callable[[], tuple[float, float]]) -> Iterator[None]:
    """Call `begin` and `end` in turn. `lengths` returns the seconds to wait after each."""
    def cycle() -> None:
        while not is_over.is_set():
            sick_s, well_s = lengths()
            begin()
            is_over.wait(sick_s)
            end()
            is_over.wait(well_s)

    is_over = threading.Event()
    thread = threading.Thread(target=cycle, daemon=True)
    thread.start()
    yield
    assert thread.is_alive(), "the fault has ended early"
    is_over.set()
    thread.join()


def stalling(node: Node, lengths: Callable[[], tuple[float, float]]) -> Context:
    return cycling(lambda: node.process.send_signal(signal.SIGSTOP), lambda: node.process.send_signal(signal.SIGCONT),
                   lengths)


def either_way(node: Node, match: str) -> Context:
    return dropping(f"iifname {node.host.port} {match}", f"oifname {node.host.port} {match}")


def cut_link(node: Node, peer: Node) -> Context:
    ends = node.host.address, peer.host.address
    return dropping("ip saddr %s ip daddr %s" % ends, "ip daddr %s ip saddr %s" % ends)


def block_port(node: Node, match: str = "") -> Context:
    return dropping(f"{match} ip daddr {node.host.address} tcp dport {PEER_PORT}")


def loose_cable(node: Node, _: Node) -> Context:
    return cycling(lambda: command(f"ip link set {node.host.port} down"),
                   lambda: command(f"ip link set {node.host.port} up"), lambda: (2, 4))


@contextlib.contextmanager
def thin_link(node: Node, _: Node) -> Iterator[None]:
    ends = f"tc qdisc %s dev {node.host.port} root", f"tc -netns {node.host.name} qdisc %s dev eth0 root"
    for end in ends:
        command(end % "add" + " tbf rate 128kbit burst 4kb latency 400ms")
    yield
    for end in ends:
        command(end % "delete")


@contextlib.contextmanager
def duplicate_address(node: Node, _: Node) -> Iterator[None]:
    """Another machine has the node's address. Whichever of the two has sent the last ARP request gets its packets."""
    def talk() -> None:
        command(f"ip -netns {double.name} neighbor flush all")
        with double.entered(), socket.socket(type=socket.SOCK_DGRAM) as sender:
            for other in node.site.nodes:
                sender.sendto(b"", (other.host.address, 9))

    double = node.site.network.add_host()
    command(f"ip -netns {double.name} address flush dev eth0")
    command(f"ip -netns {double.name} address add {node.host.address}/24 dev eth0")
    with cycling(talk, lambda: None, lambda: (0, 5)):
        yield
    command(f"ip link delete {double.port}")
    for other in node.site.nodes:
        command(f"ip -netns {other.host.name} neighbor flush all")


@contextlib.contextmanager
def killed(node: Node, _: Node) -> Iterator[None]:
    node.process.kill()
    node.process.wait()
    yield


@contextlib.contextmanager
def no_descriptors(node: Node, _: Node) -> Iterator[None]:
    """The node keeps the descriptors that it has, but gets no other, as if a leak took each one that it closes."""
    limits = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    yield
    if node.is_up():
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limits)


@contextlib.contextmanager
def bad_disk(node: Node, **trouble: int) -> Iterator[None]:
    node.site.preloaded.set(node, **trouble)
    yield
    node.site.preloaded.set(node)


@contextlib.contextmanager
def wrong_clock(node: Node, _: Node) -> Iterator[None]:
    node.site.preloaded.set(node, DAY)
    yield
    node.site.preloaded.set(node, 0)


class Fault(NamedTuple):
    text: str
    make: Callable[[Node, Node], Context]  # It gets the sick node, and the peer at the other end of a sick link.
    kinds: tuple[str, ...]  # The kinds of problems that describe it.
    is_of_link: bool = False
    may_hit_one_link: bool = False  # Only the link to a leader carries large packets.
    preload: str = ""
    may_exit: bool = False  # The node may end, and `node_down` then describes the fault.
    needs_history: bool = False
    needs_connections: bool = False  # The fault has no effect on clients that keep theirs.


NETWORK = ("link",)
STALLS = ("stalls",)
DISK = ("disk",)

FAULTS = {
    "cut": Fault("One of its links is cut", cut_link, NETWORK, is_of_link=True),
    "loss": Fault("15% of its packets are lost",
                  lambda node, _: either_way(node, "numgen random mod 100 < 15"), NETWORK),
    "cable": Fault("Its cable is out for 2 s of every 6", loose_cable, NETWORK),
    "stalls": Fault("It stalls for 1.5 s of every 5.5", lambda node, _: stalling(node, lambda: (1.5, 4)), STALLS),
    "starved": Fault("It runs for 10 ms of every 200", lambda node, _: stalling(node, lambda: (0.19, 0.01)), STALLS),
    "thin": Fault("Its link has 128 kbit/s", thin_link, NETWORK),
    "slow-syncs": Fault("Its syncs take 200 ms", lambda node, _: bad_disk(node, sync_ms=200), DISK, preload="disks"),
    "killed": Fault("It is killed", killed, (), may_exit=True),
    "port-one": Fault("Its peer port is blocked for one peer",
                      lambda node, peer: block_port(node, f"ip saddr {peer.host.address}"), NETWORK, is_of_link=True),
    "port-all": Fault("Its peer port is blocked for all peers", lambda node, _: block_port(node), NETWORK),
    "large": Fault("Its packets of over 1,000 bytes are lost",
                   lambda node, _: either_way(node, "ip length > 1000"), NETWORK, may_hit_one_link=True),
    "hung-syncs": Fault("Its syncs hang", lambda node, _: bad_disk(node, sync_ms=HANGS), DISK, preload="disks",
                        may_exit=True),
    "failed-syncs": Fault("Its syncs fail", lambda node, _: bad_disk(node, syncs_fail=True), DISK, preload="disks",
                          may_exit=True),
    "clock": Fault("Its clock is a day ahead", wrong_clock, ("clock",), preload="clocks"),
    "descriptors": Fault("It has no free file descriptor", no_descriptors, ("limit",), needs_connections=True),
    "duplicate": Fault("Another machine has its address", duplicate_address, NETWORK),
    "hung-reads": Fault("Its reads of segments hang", lambda node, _: bad_disk(node, read_ms=HANGS), DISK,
                        preload="disks", needs_history=True),
}
