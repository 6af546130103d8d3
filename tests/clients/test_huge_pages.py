"""Debian's kernel gives huge pages to all memory. No program may get one that it has not requested.

This is the gate's part of the sweep `stock`, which has the rest in tests/stock.
"""
import re

from harness import ROOT, TIMEOUT
from .guest import make_initramfs, require_guest, run_counted

MEMORY_MIB = 768  # With less than 512 MiB, the kernel switches huge pages off.


def test_no_program_gets_huge_pages_unasked(tmp_path):
    require_guest()
    initramfs = make_initramfs(tmp_path / "root", ROOT / "tests/clients/huge_pages_guest.sh",
                               "millraced", "millrace", "millrace-gateway", "millrace-loadgen")
    said = run_counted(tmp_path / "console.log", MEMORY_MIB, "", initramfs, 5 * TIMEOUT)
    print(said)
    kib = {name: (int(own), int(huge)) for name, own, huge in re.findall(r"(?m)^result (\S+) (\d+) (\d+)$", said)}
    assert {name: huge for name, (_, huge) in kib.items()} == dict.fromkeys(
        ("empty-node", "node", "gateway", "generator", "cli"), 0)
    assert kib["empty-node"][0] < 15 << 10
