"""Gives nodes their own clocks, with tests/support/clock_shift.c."""
import struct
import subprocess

from .programs import ENVIRONMENT, ROOT

DAY = 86400
YEAR = 365 * DAY


class Clocks:
    def __init__(self, cluster):
        self.dir = cluster.dir
        source = ROOT / "tests/support/clock_shift.c"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.dir / "clock.so", source], check=True)
        for node in cluster.nodes:
            self.set(node, 0)

    def file(self, node):
        return self.dir / f"node{node.number}.clock"

    def set(self, node, ahead_s, slept_s=0, synchronized=False, coarse=False):
        self.file(node).touch()
        with open(self.file(node), "r+b") as file:
            file.write(struct.pack("=qqqq", int(ahead_s), slept_s, synchronized, coarse))

    def environment(self, node):
        return {"LD_PRELOAD": str(self.dir / "clock.so"), "CLOCK_SHIFT_FILE": str(self.file(node)),
                "ASAN_OPTIONS": ENVIRONMENT["ASAN_OPTIONS"] + ":verify_asan_link_order=0"}

    def start(self, *nodes):
        for node in nodes:
            node.start(environment=self.environment(node))
