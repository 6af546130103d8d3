"""The packages for riscv64 in an emulated tree of Debian 13, and one of their nodes in a site with two of this machine.

`./check.sh cross` builds them and runs this, as root.
"""
import math
import pathlib
import random
import shlex
import shutil
import subprocess

import pytest

from harness import SEED, must, output_of, replica_files, spawn, total, wait_until
from harness import prometheus_wire as wire
from package.test_debian import NAMES, QUERY, START, WRITE, package

BINFMT = "/proc/sys/fs/binfmt_misc"
FIRST_MS = 1_700_000_000_000
ROWS = 300  # Of each series in each round.
SERIES = 12
# CPUs differ in how they convert these to integers, and in the NaN that their arithmetic yields.
ODD_FLOATS = [wire.STALE, 0x7ff8000000000000, 0xfff8000000000123,
              *map(wire.bits, (math.inf, -math.inf, -0.0, 5e-324, 1.7e308, -1.7e308, 2.0**63, -2.0**63, 1e19))]
QUERIES = ["SELECT * FROM mixed GROUP BY *", "SELECT * FROM odd GROUP BY *",
           "SELECT count(*), min(*), max(*), first(*), last(*) FROM odd GROUP BY *",
           "SELECT sum(*), mean(*), stddev(*), median(*) FROM mixed GROUP BY *",
           "SELECT mean(decimal) FROM mixed WHERE text =~ /ü1/ AND time < 1700001000s GROUP BY time(1m) fill(none)"]


def emulating(*command):
    """Run a command for which the kernel starts programs for riscv64 with QEMU.

    If the machine does not do that anyway, the command gets a user namespace with the same users, in which it does.
    That needs Linux 6.7.
    """
    if pathlib.Path(BINFMT, "qemu-riscv64").exists():
        return output_of(*command)
    register = f'mount -t binfmt_misc none {BINFMT}; cat /usr/lib/binfmt.d/qemu-riscv64.conf >{BINFMT}/register; "$@"'
    with spawn("unshare", "--user", "sh", "-ec", 'echo; read -r _; exec "$@"', "sh", "unshare", "--pid", "--mount-proc",
               "--kill-child", "sh", "-ec", register, "sh", *command, text=True, stdin=subprocess.PIPE,
               stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        for name in ("uid_map", "gid_map"):
            pathlib.Path(f"/proc/{process.pid}/{name}").write_text("0 0 65536")
        output, _ = process.communicate("\n")
    assert process.returncode == 0, output
    return output


@pytest.fixture(scope="module")
def tree(tmp_path_factory):
    folder = tmp_path_factory.mktemp("riscv64")
    (folder / "packages").mkdir()
    for name in NAMES:
        shutil.copy(package(name, "riscv64"), folder / "packages")
    server = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
    emulating("mmdebstrap", "--variant=apt", "--architectures=riscv64", "--skip=check/qemu",
              "--dpkgopt=force-unsafe-io", f"--customize-hook=copy-in {folder}/packages /",
              """--customize-hook=chroot "$1" sh -c 'apt-get -y --no-install-recommends install /packages/* curl'""",
              "trixie", folder / "tree", f"deb {server} trixie main")
    yield folder / "tree"
    shutil.rmtree(folder)


def test_installed_packages_take_and_answer_rows(tree):
    script = START + WRITE + QUERY + """
        millrace-gateway --check >&2
        python3 -c 'import millrace; db = millrace.connect(); print(db.transport, *db.query("SELECT * FROM pump"))'
    """
    said = emulating("env", "-i", "PATH=/usr/sbin:/usr/bin", "unshare", "--net", "--pid", "--mount-proc",
                     "--kill-child", "sh", "-ec", 'ip link set lo up; mount -t proc proc "$0/proc"; '
                     'mount --rbind /dev "$0/dev"; chroot "$0" sh -ec "$1"', tree, script)
    assert said.count("4.25") == 2 and "native (1700000000000000000, '7', 4.25)" in said, said


def write_round(node, chance, number):
    """Remote write takes any bits as a float, and line protocol has the other types."""
    times = range(FIRST_MS + number * ROWS * 1000, FIRST_MS + (number + 1) * ROWS * 1000, 1000)
    series = [(wire.labels("odd", id=str(at)),
               [(ms, odd if chance.random() < 0.1 else wire.bits(chance.randrange(1000) / 10)) for ms in times])
              for at, odd in enumerate(ODD_FLOATS)]
    series.append((wire.labels("odd", id="any"), [(ms, chance.getrandbits(64)) for ms in times]))
    body = wire.pack(wire.write_message(series))
    wait_until(lambda: wire.send(node.http, "/api/v1/write?db=default", body).status == 204, node.tail)
    node.write("/write?precision=ms", "".join(
        f"mixed,id={'äz'[at % 2]}{at} decimal={chance.randrange(10**5) / 100},sine={math.sin(ms / 9000 + at)},"
        f"signed={chance.randrange(-2**63, 2**63) >> 5 * at}i,unsigned={chance.getrandbits(64 - 5 * at)}u,"
        f'flag={chance.random() < 0.5},text="ü{chance.randrange(50)}" {ms + chance.randrange(1 + at % 3)}\n'
        for ms in times for at in range(SERIES)))


def test_replicas_of_a_mixed_site_have_the_same_files_and_results(tree, tmp_path, make_cluster):
    site = make_cluster(shards=2, settings="storage: {seal_bytes: 64KiB, head_bytes_max: 8MiB}\n")
    native, _, emulated = site.nodes
    emulated.bin = tmp_path / "emulated"
    emulated.bin.mkdir()
    command = shlex.join(["qemu-riscv64-static", "-L", str(tree), str(tree / "usr/bin/millraced")])
    (emulated.bin / "millraced").write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    (emulated.bin / "millraced").chmod(0o755)
    site.start()

    chance = random.Random(SEED)
    for number, (leader, victim) in enumerate([(native, emulated), (emulated, native)]):
        site.lead(leader)
        write_round(leader, chance, 3 * number)
        victim.kill()
        write_round(leader, chance, 3 * number + 1)
        victim.start()
        site.wait_ready()
        write_round(victim, chance, 3 * number + 2)
    must(site.run("delete", "--table", "mixed", "--where", "id=z1"))
    wait_until(lambda: all(total(site, "segments")), "nothing was sealed")
    site.wait_equal()
    site.wait_compacted()
    replica_files(site)

    def results(node):
        site.lead(node)
        return [must(site.run("query", query, "--format", "csv", node=node)) for query in QUERIES]

    for query, ours, theirs in zip(QUERIES, results(native), results(emulated)):
        assert ours == theirs and ours.count("\n") >= SERIES, query
