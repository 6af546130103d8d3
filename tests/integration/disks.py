"""Nodes with disks in trouble: tests/support/disk_trouble.c."""
import pathlib
import struct
import subprocess

from cluster import ENVIRONMENT

HANGS = 10 ** 9  # For sync_ms: until it is set again.


class Disks:
    def __init__(self, cluster):
        self.dir = cluster.dir
        source = pathlib.Path(__file__).parents[1] / "support/disk_trouble.c"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.dir / "disk.so", source], check=True)
        for node in cluster.nodes:
            self.file(node).touch()
            self.set(node)

    def file(self, node):
        return self.dir / f"node{node.number}.disk"

    def set(self, node, sync_ms=0, full=False, seals_fail=False):
        with open(self.file(node), "r+b") as file:
            file.write(struct.pack("=qqq", sync_ms, full, seals_fail))

    def environment(self, node):
        return {"LD_PRELOAD": str(self.dir / "disk.so"), "DISK_TROUBLE_FILE": str(self.file(node)),
                "ASAN_OPTIONS": ENVIRONMENT["ASAN_OPTIONS"] + ":verify_asan_link_order=0"}

    def start(self, *nodes):
        for node in nodes:
            node.start(environment=self.environment(node))
