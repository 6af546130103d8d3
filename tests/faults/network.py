"""Hosts in network namespaces, and the switch between them.

    host 1, 10.0.0.1: eth0 ---- port1 --+
    host 2, 10.0.0.2: eth0 ---- port2 --+-- the bridge `switch`, whose firewall drops packets

The switch is in the namespace of the calling process, which isolated() must have started. That process has its own
network, mounts and process IDs. So nothing here can reach the machine's network, and the kernel removes all hosts,
mounts and processes when it ends.
"""
import contextlib
import ctypes
import importlib
import json
import os
import pathlib
import sys
from typing import Any, Callable, Iterator

from harness import TIMEOUT, must, run

UNSHARE = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
           *([] if os.geteuid() == 0 else ["--map-root-user"])]
TOOLS = {"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin"}
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)
MEMORY = pathlib.Path("/run")  # An empty file system in memory, for an isolated process.


def obstacle() -> str:
    """Why this machine cannot have such hosts, or an empty string."""
    probe = run(*UNSHARE, "sh", "-c", "ip link add type bridge && ip link add type veth && nft add table bridge t",
                environment=TOOLS)
    return probe.returncode and f"the hosts need namespaces, ip and nft: {probe.stderr.strip()}" or ""


def isolated(function: Callable[..., Any], *arguments: Any) -> Any:
    """Call a function of a module in new namespaces. Its arguments and its result are passed as JSON."""
    environment = TOOLS | {"PYTHONPATH": os.pathsep.join(sys.path)}
    done = run(*UNSHARE, sys.executable, "-B", "-m", __name__, function.__module__, function.__name__,
               data=json.dumps(arguments), environment=environment, timeout=10 * TIMEOUT)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def command(line: str) -> None:
    must(run(*line.split()))


def enter(descriptor: int) -> None:
    if LIBC.setns(descriptor, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")


class Host:
    def __init__(self, number: int) -> None:
        self.name, self.port, self.address = f"host{number}", f"port{number}", f"10.0.0.{number}"
        # With segmentation offload, the switch would see and drop up to 64 KiB as one packet.
        must(run("ip", "-batch", "-", data=f"""
            netns add {self.name}
            link add {self.port} type veth peer name eth0 netns {self.name}
            link set {self.port} master switch up"""))
        must(run("ip", "-netns", self.name, "-batch", "-", data=f"""
            link set lo up
            address add {self.address}/24 dev eth0
            link set eth0 gso_max_segs 1 up"""))

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """Meanwhile, the sockets and the processes that the calling thread creates are on this host."""
        with open("/proc/thread-self/ns/net") as before, open(f"/run/netns/{self.name}") as inside:
            enter(inside.fileno())
            try:
                yield
            finally:
                enter(before.fileno())


class Network:
    def __init__(self) -> None:
        assert os.getpid() == 1, "only isolated() may create a network"
        self.hosts: list[Host] = []
        command(f"mount -t tmpfs tmpfs {MEMORY}")
        command("ip link add switch up type bridge")

    def add_host(self) -> Host:
        self.hosts.append(Host(len(self.hosts) + 1))
        return self.hosts[-1]


@contextlib.contextmanager
def dropping(*matches: str) -> Iterator[None]:
    """The switch drops the packets that meet one of these conditions of nftables.

    A host's own firewall would not do, since it reports a drop to the sender's TCP.
    """
    rules = "".join(f"{match} drop; " for match in matches)
    must(run("nft", f"table bridge fault {{ chain forward {{ type filter hook forward priority 0; {rules}}}; }}"))
    yield
    command("nft delete table bridge fault")


if __name__ == "__main__":
    with contextlib.redirect_stdout(sys.stderr):
        result = getattr(importlib.import_module(sys.argv[1]), sys.argv[2])(*json.load(sys.stdin))
    json.dump(result, sys.stdout)
