"""What the faults of clocks and disks have in common.

In a simulation, each node's host has switches for them. In real time, a node needs a preloaded library, which reads its
switches from a file.
"""
import abc
import pathlib
import subprocess
from typing import Any

from sitesim import control

from .programs import ENVIRONMENT, ROOT


class Preloaded(abc.ABC):
    SOURCE: str  # The library's file in tests/support, without the suffix.
    VARIABLE: str  # The environment variable that tells the library where its switches are.

    def __init__(self, cluster: Any) -> None:
        self.dir: pathlib.Path = cluster.dir
        self.library = self.dir / f"{self.SOURCE}.so"
        if not control.is_simulated():
            source = ROOT / f"tests/support/{self.SOURCE}.c"
            subprocess.run(["cc", "-shared", "-fPIC", "-o", self.library, source], check=True)
        for node in cluster.nodes:
            self.set(node)

    @abc.abstractmethod
    def set(self, node: Any) -> None:
        """Set all switches of a node, even while it runs. Those that are not given get their defaults."""

    def file(self, node: Any) -> pathlib.Path:
        return self.dir / f"node{node.number}.{self.SOURCE}"

    def write(self, node: Any, switches: bytes) -> None:
        """A running node has mapped the file, so it must not be truncated."""
        self.file(node).touch()
        with open(self.file(node), "r+b") as file:
            file.write(switches)

    def environment(self, node: Any) -> dict[str, str]:
        if control.is_simulated():
            return {}
        return {"LD_PRELOAD": str(self.library), self.VARIABLE: str(self.file(node)),
                "ASAN_OPTIONS": ENVIRONMENT["ASAN_OPTIONS"] + ":verify_asan_link_order=0"}

    def start(self, *nodes: Any) -> None:
        for node in nodes:
            node.start(environment=self.environment(node))


def environment_of(node: Any, *faults: Preloaded) -> dict[str, str]:
    """The environment of a node that is to have several kinds of faults."""
    if control.is_simulated():
        return {}
    variables = {name: value for fault in faults for name, value in fault.environment(node).items()}
    return variables | {"LD_PRELOAD": " ".join(str(fault.library) for fault in faults)}
