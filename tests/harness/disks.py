"""Disks that are slow, hang or fail (tests/support/disk_trouble.c), and small ones that really fill up."""
import errno
import os
import struct
import subprocess

from .programs import ENVIRONMENT, ROOT, run
from .waiting import wait_until

HANGS = 10 ** 9  # As sync_ms or read_ms, this hangs until the value is changed.
MIB = 1 << 20
SMALL_LOG = "log: {file_bytes: 32MiB, bytes_max: 128MiB}\n"  # Settings that fit a SmallDisk.


class Disks:
    def __init__(self, cluster):
        self.dir = cluster.dir
        source = ROOT / "tests/support/disk_trouble.c"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.dir / "disk.so", source], check=True)
        for node in cluster.nodes:
            self.set(node)

    def file(self, node):
        return self.dir / f"node{node.number}.disk"

    def set(self, node, sync_ms=0, full=False, seals_fail=False, read_ms=0, syncs_fail=False):
        self.file(node).touch()
        with open(self.file(node), "r+b") as file:
            file.write(struct.pack("=5q", sync_ms, full, seals_fail, read_ms, syncs_fail))

    def environment(self, node):
        return {"LD_PRELOAD": str(self.dir / "disk.so"), "DISK_TROUBLE_FILE": str(self.file(node)),
                "ASAN_OPTIONS": ENVIRONMENT["ASAN_OPTIONS"] + ":verify_asan_link_order=0"}

    def start(self, *nodes):
        for node in nodes:
            node.start(environment=self.environment(node))


class SmallDisk:
    """A small, separate file system, mounted at a directory."""

    def __init__(self, directory, size):
        directory.mkdir(parents=True, exist_ok=True)
        self.directory = directory
        self.ballast = directory / "ballast"
        self.mounted = run("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", directory).returncode == 0

    def fill(self, leave):
        """Fill the disk until this many bytes are free. The node may use some of them meanwhile."""
        def allocate():
            stat = os.statvfs(self.directory)
            try:
                with open(self.ballast, "wb") as file:
                    os.posix_fallocate(file.fileno(), 0, stat.f_bavail * stat.f_frsize - leave)
                return True
            except OSError as error:
                self.ballast.unlink()
                assert error.errno == errno.ENOSPC, error
                return False

        wait_until(allocate, "the free space keeps changing")

    def free(self):
        self.ballast.unlink()
