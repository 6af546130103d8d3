"""A guest with Debian's kernel, systemd and an ext4 disk, on which the packages of MILLRACE_PACKAGES are installed.

Its tree is made once, from this machine's release and package sources, which needs root.
"""
import os
import pathlib
import shutil
import subprocess

import pytest

from clients.guest import emulator, require_guest
from clients.tools import require
from harness import ROOT, output_of, spawn
from .shell import Guest

PACKAGES = pathlib.Path(os.environ.get("MILLRACE_PACKAGES", ROOT / "build/packages"))
NAMES = ("millrace", "millrace-gateway", "millrace-loadgen")
CACHE = pathlib.Path("/var/tmp/millrace-stock")  # A user could not delete it from build/.
TOOLS = "systemd-sysv, udev, dbus, iproute2, curl, mosquitto-clients"
UNIT = """
[Unit]
After=multi-user.target
[Service]
Environment=HOME=/root
WorkingDirectory=/root
ExecStart=/guest_shell.sh
"""
# The kernel needs no module for NVMe. Its clock is the host's, because QEMU 7 cannot count the instructions of several
# cores, so its checks of the timer and the TSC would fail on a busy host. Any other clock is very slow to read there.
KERNEL = "root=/dev/nvme0n1 rootwait rw no_timer_check tsc=reliable systemd.wants=shell.service"


def tree_with(needs):
    """A tree that satisfies these dependencies, since the guest has no network."""
    tree, record = CACHE / "tree", CACHE / "needs.txt"
    if not record.exists() or record.read_text() != needs:
        shutil.rmtree(CACHE, ignore_errors=True)
        CACHE.mkdir()
        release = output_of("sh", "-c", ". /etc/os-release; echo $VERSION_CODENAME").strip()
        server = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
        output_of("mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io",
                  f"--customize-hook=chroot \"$1\" apt-get -y --no-install-recommends satisfy '{needs}'",
                  release, tree, f"deb {server} {release} main")
        record.write_text(needs)
    return tree


@pytest.fixture(scope="session")
def debian(tmp_path_factory):
    require_guest()
    require("trees", "mmdebstrap", "mke2fs")
    folder = tmp_path_factory.mktemp("debian")
    packages = [max(PACKAGES.glob(f"{name}_*_amd64.deb"), key=os.path.getmtime) for name in NAMES]
    needs = ", ".join([TOOLS, *(output_of("dpkg-deb", "--field", package, "Depends").strip() for package in packages)])
    root, disk, log = folder / "root", folder / "disk", folder / "console.log"
    output_of("cp", "-a", tree_with(needs), root)
    for file in ROOT / "tests/stock/guest_shell.sh", *packages:
        shutil.copy(file, root)
    (root / "etc/systemd/system/shell.service").write_text(UNIT)
    (root / "etc/hosts").write_text("127.0.0.1 localhost guest\n")
    (root / "etc/hostname").write_text("guest\n")
    output_of("mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", root, disk, "32G")
    shutil.rmtree(root)
    with spawn(*emulator(log, 4096, KERNEL), "-smp", 4, "-serial", "stdio", "-device", "nvme,drive=disk,serial=1",
               "-drive", f"file={disk},format=raw,if=none,id=disk,cache=unsafe",
               stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            guest = Guest(process, log)
            assert guest.run("nproc; cat /sys/kernel/mm/transparent_hugepage/enabled") == "4\n[always] madvise never\n"
            guest.run("DEBIAN_FRONTEND=noninteractive dpkg --install /*.deb")
            yield guest
        finally:
            process.kill()
            disk.unlink()
