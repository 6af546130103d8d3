"""`millrace init`, `millrace join` and the meta leader are killed at a write to a file or a socket, and the command is
repeated. Each machine must then be one member, and have every acknowledged row.

By default, each test kills at a few points, which SEED chooses. KILL_POINTS=all kills at every point, and
KILL_POINTS=K/N at every Nth point from the Kth, so that the parts 1/N to N/N cover all points.
"""
import itertools
import os
import random
import re
import shutil
import struct
import subprocess

import pytest

from harness import ENVIRONMENT, ROOT, must, wait_success
from harness.machines import Machines, token_in

ROW = "pump,id=7 pressure=4.25 1700000000000000000\n"
SAMPLE_COUNT = 3


class Trigger:
    """The file of tests/support/kill_at.c."""

    def __init__(self, library, path):
        self.path = path
        path.write_bytes(bytes(8))
        self.environment = {"LD_PRELOAD": str(library), "KILL_AT_FILE": str(path),
                            "ASAN_OPTIONS": ENVIRONMENT["ASAN_OPTIONS"] + ":verify_asan_link_order=0"}

    def arm(self, point, victim=0):
        with open(self.path, "r+b") as file:
            file.write(struct.pack("=ii", point, victim))

    def has_fired(self):
        """Also disarms it."""
        left, victim = struct.unpack("=ii", self.path.read_bytes())
        self.arm(0, victim)
        return left <= 0


@pytest.fixture(name="library", scope="module")
def build_library(tmp_path_factory):
    library = tmp_path_factory.mktemp("kill") / "kill_at.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, ROOT / "tests/support/kill_at.c"], check=True)
    return library


def kill_points(usual_count):
    """The points in ascending order. Their number varies with timing, so only a sample relies on `usual_count`."""
    wanted = os.environ.get("KILL_POINTS")
    if wanted:
        part = re.fullmatch(r"(\d+)/(\d+)", "1/1" if wanted == "all" else wanted)
        assert part and 1 <= int(part[1]) <= int(part[2]), f"KILL_POINTS is {wanted}; use all, or K/N with 1 <= K <= N"
        return itertools.count(int(part[1]), int(part[2]))
    seed = int(os.environ.get("SEED", 1))
    print(f"SEED={seed}")
    chance, width = random.Random(seed), usual_count // SAMPLE_COUNT
    return [at * width + chance.randint(1, width) for at in range(SAMPLE_COUNT)]


def sweep(trial, library, folder, usual_count):
    """Run a trial at each point, until one ends before its point."""
    for point in kill_points(usual_count):
        print(f"point {point}")
        with Machines(folder / str(point)) as machines:
            trigger = Trigger(library, machines.dir / "trigger")
            has_fired = trial(machines, trigger, point)
        shutil.rmtree(machines.dir)
        if not has_fired:
            assert point > 20, "the library counts too few points"
            break


def run_until_killed(machine, trigger, point, *command):
    """Both runs of a command with --no-start, and the restart between them. Returns whether one was killed."""
    trigger.arm(point)
    for is_first in (True, False):
        result = machine.set_up(*command, environment=trigger.environment, start_new_session=True)
        if result.returncode == -9:
            return True
        must(result)
        if is_first:
            machine.boot()
    return trigger.has_fired()


def write_alone(machine):
    machine.start()
    machine.wait_ready()
    machine.write("/write", ROW)
    machine.kill()


def test_init_is_killed_on_a_node_with_rows(library, tmp_path):
    def trial(machines, trigger, point):
        a = machines.add()
        write_alone(a)
        command = ("init", "--name", "p", "--nodes", 2, "--yes", "--force")
        has_fired = run_until_killed(a, trigger, point, *command)
        assert "mrj_" in a.complete(*command)
        assert len(a.members()) == 1 and ROW in must(a.sudo("export"))
        assert must(a.sudo("cluster", "invite", "--list")).count(" open ") == 1
        assert must(a.sudo("ca", "show")) in (a.etc / "tls/ca.crt").read_text()
        return has_fired

    sweep(trial, library, tmp_path, 110)


def test_join_is_killed_on_a_node_with_rows(library, tmp_path):
    def trial(machines, trigger, point):
        a, b = machines.add(), machines.add()
        command = ("join", token_in(a.complete("init", "--name", "p", "--nodes", 2)), "--set-aside")
        must(a.sudo("write", "-", data=ROW))
        write_alone(b)
        old_files = {path.name for path in b.dir.iterdir()} - {"lock"}
        has_fired = run_until_killed(b, trigger, point, *command)
        assert "Node 2 has joined" in b.complete(*command)
        assert len(a.members()) == 2 and ROW in must(b.sudo("export"))
        assert {path.name for path in (b.dir / "former-1").iterdir()} == old_files
        assert not list(b.dir.glob("joining-*"))
        return has_fired

    sweep(trial, library, tmp_path, 120)


@pytest.mark.extra
def test_the_meta_leader_is_killed_during_join(library, tmp_path):
    def trial(machines, trigger, point):
        a, b = machines.add(), machines.add()
        must(a.set_up("init", "--name", "p"))
        a.boot(trigger.environment)
        token = token_in(must(a.set_up("init", "--nodes", 2)))
        must(a.sudo("write", "-", data=ROW))
        trigger.arm(point, a.process.pid)
        if b.set_up("join", token, "--timeout", "1s").returncode == 0:
            b.boot()
            while a.is_up() and b.set_up("join", token, "--timeout", "1s").returncode != 0:
                pass
        has_fired = trigger.has_fired()
        a.kill()  # It may have been about to die.
        a.boot()
        wait_success(lambda: a.sudo("node", "wait", "--socket", a.dir / "admin.sock"))
        assert "Node 2 has joined" in b.complete("join", token)
        assert len(a.members()) == 2 and ROW in must(b.sudo("export"))
        return has_fired

    sweep(trial, library, tmp_path, 150)
