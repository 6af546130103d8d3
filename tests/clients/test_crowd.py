"""One node holds a crowd of MQTT devices, in a guest kernel that has its own limit of descriptors.

The guest's clock counts instructions, so its timeouts ignore the host's load, and its nanoseconds of CPU time are
instructions. CROWD_DEVICES sets the number of devices. The guest reports its progress in
build/clients/crowd-DEVICES.log.
"""
import os
import re

from harness import ROOT, TIMEOUT
from .guest import make_initramfs, require_guest, run_counted
from .tools import DOWNLOADS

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


def test_a_crowd_stays_connected_through_a_change_of_tokens_and_is_read_back(tmp_path):
    require_guest()
    log = DOWNLOADS / f"crowd-{DEVICES}.log"
    (root := tmp_path / "root").mkdir()
    (root / "node.yaml").write_text(NODE)
    initramfs = make_initramfs(root, ROOT / "tests/clients/crowd_guest.sh", "millraced", "millrace", "crowd_driver")
    said = run_counted(log, MEMORY_MIB, f"thash_entries={2 * DEVICES} devices={DEVICES}", initramfs,
                       5 * TIMEOUT + DEVICES // 100)
    found = {name: [float(each) for each in rest.split()] for name, rest in re.findall(r"(?m)^result (\S+) (.*)", said)}
    numbers = [*range(FEW), *range(FEW, DEVICES, 10)]
    assert found.get("stored") == [len(numbers), sum(numbers)], said
    assert found["revoked"][0] == REVOKED and found["open"][0] == DEVICES - REVOKED, said
    print("bytes for each connection:", (found["resident-many"][0] - found["resident-few"][0]) // (DEVICES - FEW))
    for what in "connect", "publish":
        print(f"instructions to {what}: {found[what + '-few'][1]:.0f} at {FEW},",
              f"{found[what + '-many'][1]:.0f} at {DEVICES}")
