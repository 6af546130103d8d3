"""One node holds a crowd of MQTT devices, in a guest kernel that has its own limit of descriptors.

The guest's clock counts instructions, so its timeouts ignore the host's load, and its nanoseconds of CPU time are
instructions. CROWD_DEVICES sets the number of devices. The guest reports its progress in
build/clients/crowd-DEVICES.log.
"""
import os
import pathlib
import platform
import re
import shutil

from harness import BIN, ROOT, TIMEOUT, cannot_run, must, output_of, run
from .tools import DOWNLOADS, locked, require

DEVICES = int(os.environ.get("CROWD_DEVICES", 4000))
FEW, REVOKED = 2000, 500
MEMORY_MIB = 512 + DEVICES * 17 // 1024  # Twice what a node counts for them, which also covers the kernel.
NODE = f"""
node: {{id: 1, data_dir: /data}}
cluster: {{id: crowd, nodes: [{{id: 1, host: 127.0.0.1}}]}}
memory: {{limit: {MEMORY_MIB}MiB}}
mqtt: {{port: 1883}}
access: {{required: true}}
"""


def kernel():
    """Debian's kernel for virtual machines. Installing it would change how this machine boots."""
    folder = DOWNLOADS / "kernel"
    with locked("kernel"):
        if not (folder / "vmlinuz").exists():
            folder.mkdir(exist_ok=True)
            package = re.search(r"Depends: (\S+)", output_of("apt-cache", "depends", "linux-image-cloud-amd64"))[1]
            output_of("sh", "-ec", 'cd "$1" && apt-get download "$2" && dpkg-deb --fsys-tarfile "$2"_*.deb | '
                      'tar -xO --wildcards "./boot/vmlinuz-*" >partial && mv partial vmlinuz && rm ./*.deb',
                      "sh", folder, package)
    return folder / "vmlinuz"


def make_initramfs(root):
    for folder in "bin", "proc", "sys", "dev":
        (root / folder).mkdir(parents=True)
    for program in BIN / "millraced", BIN / "millrace", BIN / "crowd_driver", pathlib.Path(shutil.which("busybox")):
        output_of("strip", "-o", root / "bin" / program.name, program)
        for library in re.findall(r"(/\S+) \(", run("ldd", program).stdout):  # It fails for a static BusyBox.
            (root / library[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, root / library[1:])
    for name in set(output_of("busybox", "--list").split()) - {"busybox"}:
        (root / "bin" / name).symlink_to("busybox")
    shutil.copy(ROOT / "tests/clients/crowd_guest.sh", root / "init")
    (root / "node.yaml").write_text(NODE)
    output_of("sh", "-c", 'cd "$1" && find . | busybox cpio -o -H newc >../initramfs', "sh", root)
    return root.parent / "initramfs"


def test_a_crowd_stays_connected_through_a_change_of_tokens_and_is_read_back(tmp_path):
    if platform.machine() != "x86_64":
        cannot_run("the guest needs programs for amd64")
    require("guest", "qemu-system-x86_64", "busybox")
    log = DOWNLOADS / f"crowd-{DEVICES}.log"
    must(run("qemu-system-x86_64", "-icount", "shift=0,sleep=off", "-m", MEMORY_MIB, "-nodefaults", "-no-reboot",
             "-display", "none", "-serial", f"file:{log}",
             "-kernel", kernel(), "-initrd", make_initramfs(tmp_path / "root"),
             "-append", f"console=ttyS0 quiet panic=-1 cryptomgr.notests thash_entries={2 * DEVICES} PATH=/bin "
             f"devices={DEVICES}", timeout=5 * TIMEOUT + DEVICES // 100))
    said = log.read_text()
    found = {name: [float(each) for each in rest.split()] for name, rest in re.findall(r"(?m)^result (\S+) (.*)", said)}
    numbers = [*range(FEW), *range(FEW, DEVICES, 10)]
    assert found.get("stored") == [len(numbers), sum(numbers)], said
    assert found["revoked"][0] == REVOKED and found["open"][0] == DEVICES - REVOKED, said
    print("bytes for each connection:", (found["resident-many"][0] - found["resident-few"][0]) // (DEVICES - FEW))
    for what in "connect", "publish":
        print(f"instructions to {what}: {found[what + '-few'][1]:.0f} at {FEW},",
              f"{found[what + '-many'][1]:.0f} at {DEVICES}")
