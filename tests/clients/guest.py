"""Emulated machines that boot Debian's kernel for amd64, with its default settings."""
import pathlib
import platform
import re
import shutil
from typing import Any

from harness import BIN, cannot_run, must, output_of, run
from .tools import DOWNLOADS, locked, require


def kernel() -> pathlib.Path:
    """Debian's kernel for virtual machines. Installing it would change how this machine boots."""
    folder = DOWNLOADS / "kernel"
    with locked("kernel"):
        if not (folder / "vmlinuz").exists():
            folder.mkdir(exist_ok=True)
            package = re.findall(r"Depends: (\S+)", output_of("apt-cache", "depends", "linux-image-cloud-amd64"))[0]
            output_of("sh", "-ec", 'cd "$1" && apt-get download "$2" && dpkg-deb --fsys-tarfile "$2"_*.deb | '
                      'tar -xO --wildcards "./boot/vmlinuz-*" >partial && mv partial vmlinuz && rm ./*.deb',
                      "sh", folder, package)
    return folder / "vmlinuz"


def require_guest() -> None:
    if platform.machine() != "x86_64":
        cannot_run("the guest needs programs for amd64")
    require("guest", "qemu-system-x86_64", "busybox")


def make_initramfs(root: pathlib.Path, init: pathlib.Path, *programs: str) -> pathlib.Path:
    """Pack `root` with BusyBox, the first process `init`, and these programs of the build."""
    for folder in "bin", "proc", "sys", "dev":
        (root / folder).mkdir(parents=True)
    for program in *(BIN / name for name in programs), pathlib.Path(str(shutil.which("busybox"))):
        output_of("strip", "-o", root / "bin" / program.name, program)
        for library in re.findall(r"(/\S+) \(", run("ldd", program).stdout):  # It fails for a static BusyBox.
            (root / library[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, root / library[1:])
    for name in set(output_of("busybox", "--list").split()) - {"busybox"}:
        (root / "bin" / name).symlink_to("busybox")
    shutil.copy(init, root / "init")
    output_of("sh", "-c", 'cd "$1" && find . | busybox cpio -o -H newc >../initramfs', "sh", root)
    return root.parent / "initramfs"


def emulator(log: pathlib.Path, memory_mib: int, parameters: str) -> list[Any]:
    """The command that boots a guest, with these kernel parameters. Without RDRAND, it would spin for entropy."""
    return ["qemu-system-x86_64", "-cpu", "qemu64,+rdrand", "-m", memory_mib, "-nodefaults", "-no-reboot",
            "-display", "none", "-serial", f"file:{log}", "-kernel", kernel(),
            "-append", f"console=ttyS0 quiet panic=-1 cryptomgr.notests {parameters}"]


def run_counted(log: pathlib.Path, memory_mib: int, parameters: str, initramfs: pathlib.Path, timeout: float) -> str:
    """What a guest with one core prints. Its clock counts instructions, so its timeouts ignore the host's load."""
    must(run(*emulator(log, memory_mib, f"PATH=/bin {parameters}"), "-icount", "shift=0,sleep=off",
             "-initrd", initramfs, timeout=timeout))
    return log.read_text()
