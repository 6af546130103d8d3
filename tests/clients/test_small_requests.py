"""Many small requests leave the memory of the C library and of the node level, and their benchmark works."""
import pathlib
import re
import subprocess
from typing import NamedTuple

import pytest

from harness import BIN, ROOT, TIMEOUT, output_of, spawn
from harness.influxql import last_column

PUMPS = 1000  # As in small_requests.c, which keeps two results of each.
KIB, MIB = 2**10, 2**20


class Memory(NamedTuple):
    allocated: int
    resident: int
    node_resident: int


def resident_bytes(pid):
    return KIB * int(re.search(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())[1])


def memory_by_round(make_cluster, folder, rounds):
    """Each round has 5,000 requests. Small seals keep the node's unsealed rows from counting as growth."""
    program, libraries = folder / "small_requests", BIN.parent / "lib"
    output_of("cc", "-O1", f"-I{ROOT}", pathlib.Path(__file__).with_name("small_requests.c"), "-o", program,
              f"-L{libraries}", f"-Wl,-rpath,{libraries}", "-lmillrace")
    site = make_cluster(nodes=1, settings="storage: {seal_bytes: 256KiB}\n").start()
    node, found = site.nodes[0], []
    node.write("/write?db=default&precision=s", "".join(f"pump,id={n} bar={n}.5 1700000000\n" for n in range(PUMPS)))
    with spawn(program, site.natives(), rounds, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        for line in client.stdout:
            found.append(Memory(int(line), resident_bytes(client.pid), resident_bytes(node.process.pid)))
            print(file=client.stdin, flush=True)
        assert (client.wait(TIMEOUT), len(found)) == (0, rounds)
    assert last_column(node, "default", "SELECT count(open) FROM valve") == [2 * PUMPS * rounds]
    print(*found[::max(1, rounds // 10)], sep="\n")
    return found


def test_kept_results_take_little_memory_and_requests_leave_none(make_cluster, tmp_path):
    first, second = memory_by_round(make_cluster, tmp_path, 2)
    assert 0 < second.allocated < 2 * PUMPS * 16 * KIB
    assert second.resident < 2 * PUMPS * 16 * KIB
    assert second.allocated - first.allocated < 256 * KIB


@pytest.mark.sweep
def test_memory_is_level_for_a_million_requests(make_cluster, tmp_path):
    found = memory_by_round(make_cluster, tmp_path, 200)
    early, late = (Memory(*map(min, zip(*rounds))) for rounds in (found[20:40], found[-20:]))
    assert late.allocated - early.allocated < 256 * KIB
    assert late.resident - early.resident < 2 * MIB
    assert late.node_resident - early.node_resident < 32 * MIB


@pytest.mark.sweep
def test_a_trial_of_the_benchmark_writes_its_section(tmp_path):
    output_of(ROOT / "tests/bench/report.py", "latency", "--trial", BIN, tmp_path)
    assert re.search(r"^\| A row over HTTP, to three nodes \| [\d,.]+ µs \|", (tmp_path / "benchmarks.md").read_text(),
                     re.MULTILINE)
