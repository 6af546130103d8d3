"""Disks that are slow, hang or fail, and small ones that really fill up."""
import errno
import os
import struct

from sitesim import control

from .preloading import Preloaded
from .programs import run
from .waiting import wait_until

HANGS = 10 ** 9  # As sync_ms or read_ms, this hangs until the value is changed.
MIB = 1 << 20
SMALL_LOG = "log: {file_bytes: 32MiB, bytes_max: 128MiB}\n"  # Settings that fit a SmallDisk.


class Disks(Preloaded):
    """The disks of simulated hosts, or in real time those of tests/support/disk_trouble.c."""
    SOURCE, VARIABLE = "disk_trouble", "DISK_TROUBLE_FILE"

    def set(self, node, sync_ms=0, full=False, seals_fail=False, read_ms=0, syncs_fail=False):
        if not control.is_simulated():
            self.write(node, struct.pack("=5q", sync_ms, full, seals_fail, read_ms, syncs_fail))
            return
        node.host.sync_ns = sync_ms * control.MS
        node.host.disk_is_full = full
        node.host.seals_fail = seals_fail
        node.host.read_ns = read_ms * control.MS
        node.host.syncs_fail = syncs_fail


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
