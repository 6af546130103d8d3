"""A run follows from its seed, nothing escapes from it, and hosts have their own clocks, disks and power."""
import os
import select
import shutil
import signal
import socket
import subprocess
import sys
import textwrap
import time

import pytest

from harness.programs import SEED
from sitesim import launch
from sitesim.control import SECOND, Host, Link

SECTOR = 512
OLD, NEW = b"a" * SECTOR, b"b" * SECTOR
RACE = """
    import os, ssl, threading, time
    order = []
    threads = [threading.Thread(target=lambda n=n: (time.sleep(1 - time.time() % 1), order.append(n)))
               for n in range(8)]
    for step in (threading.Thread.start, threading.Thread.join):
        list(map(step, threads))
    print(order, os.urandom(4), ssl.RAND_bytes(4), open("/dev/urandom", "rb").read(4), time.time_ns(), id(order))
"""


def python(script):
    return [sys.executable, "-S", "-c", textwrap.dedent(script)]


def simulate(script, seed=SEED):
    if reason := launch.obstacle():
        pytest.skip(reason)
    return launch.run(seed, python(script))


def test_a_seed_gives_one_run_and_another_seed_another():
    first, again, other = simulate(RACE), simulate(RACE), simulate(RACE, SEED + 1)
    assert first.code == 0, first.output
    assert (first.output, first.hash) == (again.output, again.hash)
    assert first.output != other.output and first.hash != other.hash


@pytest.mark.parametrize("call, number", [
    ("nanosleep", 35), ("clock_gettime", 228), ("futex", 202), ("poll", 7), ("connect", 42), ("fsync", 74)])
def test_a_call_that_bypasses_the_library_ends_the_run(call, number):
    result = simulate(f"import ctypes; ctypes.CDLL(None).syscall({number}, 0, 0, 0, 0, 0, 0); print('went on')")
    assert result.code == 125 and "went on" not in result.output
    assert f"has bypassed the simulation with the system call {call}." in result.output


@pytest.mark.parametrize("script, message", [
    ("import ctypes; ctypes.CDLL('libc.so.6').getrandom(bytes(16), 16, 0)", "with the system call getrandom."),
    ("import ctypes, socket; s = socket.socket(); ctypes.CDLL('libc.so.6').close(s.fileno()); socket.socket()",
     "was closed by a call that bypassed the simulation"),
    ("import os; os.posix_spawn('/bin/true', ['true'], os.environ)", "posix_spawn() is not simulated"),
    ("import select, socket; select.epoll().register(s := socket.socket(), select.EPOLLET)", "only level-triggered"),
    ("import ctypes; ctypes.CDLL(None).pthread_mutex_timedlock(0, 0)", "pthread_mutex_timedlock() is not simulated"),
    ("import os; os.open('/tmp/a', os.O_CREAT | os.O_SYNC)", "O_SYNC and O_DSYNC are not simulated"),
    ("import threading; threading.Event().wait()", "deadlock")])
def test_what_cannot_be_simulated_ends_the_run(script, message):
    result = simulate(script)
    assert result.code == 125 and message in result.output


def test_the_exit_code_is_that_of_the_command():
    assert [simulate(script).code for script in ("raise SystemExit(3)", "import os; os.abort()")] == [3, 134]


@pytest.mark.simulated
def test_each_host_has_its_own_clocks():
    host = Host(1)
    host.clock_offset_ns, host.suspended_ns = -3600 * SECOND, 50 * SECOND
    now = time.time()
    with host:
        assert time.clock_gettime(time.CLOCK_BOOTTIME) - time.monotonic() == pytest.approx(50, abs=0.01)
        assert int(subprocess.check_output(["env", "-i", "date", "+%s"], env={})) == int(now) - 3600
    time.sleep(365 * 86400)
    assert time.time() - now == pytest.approx(365 * 86400, abs=1)


@pytest.mark.simulated
def test_a_signal_interrupts_a_sleep_but_waits_for_a_paused_process():
    child = subprocess.Popen(python("""
        import signal, sys, time
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
        time.sleep(1000)"""))
    time.sleep(1)
    child.send_signal(signal.SIGSTOP)
    child.terminate()
    time.sleep(10)
    assert child.poll() is None
    child.send_signal(signal.SIGCONT)
    assert child.wait(timeout=1) == 7


def after_power_cuts(tmp_path, work, prepare=lambda host: None):
    """Let a host work in a new folder, and cut its power, many times. Returns the files of each time."""
    host, outcomes = Host(1), []
    for number in range(40):
        folder = tmp_path / str(number)
        folder.mkdir()
        host.power_on()
        prepare(host)
        with host:
            if (child := os.fork()) == 0:
                os.chdir(folder)
                work()
                os._exit(0)
        os.waitpid(child, 0)
        host.cut_power(folder)
        outcomes.append({path.name: path.read_bytes() for path in folder.iterdir()})
    return outcomes


def store():
    file = os.open("data", os.O_WRONLY | os.O_CREAT)
    os.write(file, OLD * 8)
    os.fsync(file)
    os.fsync(os.open(".", os.O_DIRECTORY))
    return file


@pytest.mark.simulated
def test_a_power_cut_tears_unsynced_writes_at_sectors(tmp_path):
    outcomes = after_power_cuts(tmp_path, lambda: os.pwrite(store(), NEW * 8, 0))
    kinds = {frozenset(files["data"][at:at + SECTOR] for at in range(0, 8 * SECTOR, SECTOR)) for files in outcomes}
    assert kinds == {frozenset({OLD}), frozenset({NEW}), frozenset({OLD, NEW})}


@pytest.mark.simulated
def test_a_power_cut_loses_unsynced_names_and_sizes(tmp_path):
    outcomes = after_power_cuts(tmp_path, lambda: (os.write(store(), NEW * 8), os.rename("data", "moved")))
    assert {tuple(files) for files in outcomes} == {("data",), ("moved",)}
    contents = [data for files in outcomes for data in files.values()]
    assert {len(data) for data in contents} == {8 * SECTOR, 16 * SECTOR}
    assert all(data.startswith(OLD * 8) for data in contents)


@pytest.mark.simulated
@pytest.mark.parametrize("switch, value, survives", [
    ("ignores_syncs", 0, True), ("ignores_syncs", 1, False), ("steps_until_power_cut", 2, False)])
def test_only_a_sync_that_has_ended_makes_a_write_durable(tmp_path, switch, value, survives):
    outcomes = after_power_cuts(tmp_path, store, lambda host: setattr(host, switch, value))
    assert all(files == {"data": OLD * 8} for files in outcomes) == survives


@pytest.mark.simulated
def test_a_sync_that_hangs_ends_when_the_disk_recovers(tmp_path):
    host = Host(1)
    host.sync_ns = 3600 * SECOND
    with host:
        child = subprocess.Popen(["sync", os.fspath(tmp_path)])
    time.sleep(100)
    assert child.poll() is None
    host.sync_ns = 0
    assert child.wait(timeout=1) == 0


@pytest.mark.simulated
def test_a_thread_and_its_sockets_belong_to_the_host_on_which_they_were_made(tmp_path):
    one, other = Host(1), Host(2)
    one.sync_ns, one.disk_is_full = 5 * SECOND, True
    Link(one, other).cut()
    with other:
        listener = socket.create_server((other.address, 80))
    with one:
        client, began = socket.socket(), time.monotonic()
        os.fsync(os.open(tmp_path, os.O_DIRECTORY))
        assert time.monotonic() - began > 5 and os.statvfs(tmp_path).f_bavail == 0
    client.settimeout(3)
    with listener, client, pytest.raises(TimeoutError):
        client.connect((other.address, 80))


@pytest.mark.simulated
@pytest.mark.parametrize("change", [lambda: os.truncate("data", 0), lambda: shutil.copyfile(__file__, "data")],
                         ids=["truncate", "copy"])
def test_a_power_cut_can_undo_a_truncation_and_a_copy(tmp_path, change):
    outcomes = after_power_cuts(tmp_path, lambda: (store(), change()))
    assert {files["data"] == OLD * 8 for files in outcomes} == {False, True}


@pytest.mark.simulated
def test_epoll_starves_no_socket():
    sockets = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(3)]
    with select.epoll() as epoll:
        for each in sockets:
            epoll.register(each, select.EPOLLOUT)
        assert len({epoll.poll(maxevents=1)[0][0] for _ in sockets}) == len(sockets)


@pytest.mark.simulated
@pytest.mark.parametrize("switch, value", [
    ("delay_ns", -5), ("delay_ns", 0.05), ("loss_ppm", 2e6), ("bytes_per_s", 1e19)])
def test_a_switch_refuses_a_value_that_makes_no_sense(switch, value):
    with pytest.raises(ValueError, match=switch):
        setattr(Link(Host(1), Host(2)), switch, value)
