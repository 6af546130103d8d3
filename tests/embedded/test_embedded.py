"""The library for microcontrollers: its size, a million power cuts, and its delivery to a real site."""
import contextlib
import os
import random
import select
import signal
import socket
import subprocess

import pytest

from harness import ROOT, SEED, TIMEOUT, must, release_ports, reserve_ports, run, spawn, wait_until
from harness.frames import ROW
from harness.influxql import results
from harness.nodejs import require_nodejs

pytestmark = pytest.mark.default_election_timeout

SOURCE, HERE = ROOT / "client/embedded", ROOT / "tests/embedded"
OUTBOX, SENDER = SOURCE / "millrace_outbox.c", SOURCE / "millrace_sender.c"
FREESTANDING = ["-std=c99", "-ffreestanding", "-nostdlib", "-Wall", "-Wextra", "-Wconversion", "-Werror", f"-I{ROOT}"]
ARM = ["arm-none-eabi-gcc", "-mcpu=cortex-m0plus", "-mthumb", "-Os", *FREESTANDING]
WASM = ["clang", "--target=wasm32", "-Oz", *FREESTANDING, "-Wl,--no-entry,--strip-all,--compress-relocations"]

# The host of wasm.c. Its standard input is the connection.
WASM_HOST = """
const fs = require("fs");
const transfer = call => (context, at, size) => {
    const bytes = new Uint8Array(firmware.memory.buffer, at, size);
    for (let done = 0, count; done < size; done += count)
        if (!(count = call(0, bytes, done, size - done)))
            return false;
    return true;
};
const env = {host_send: transfer(fs.writeSync), host_receive: transfer(fs.readSync)};
const firmware = new WebAssembly.Instance(new WebAssembly.Module(fs.readFileSync(process.argv[1])), {env}).exports;
process.exit(firmware.run());
"""


@pytest.fixture
def chance():
    print(f"SEED={SEED}")
    return random.Random(SEED)


def example(name, folder):
    must(run("cc", "-o", folder / name, SOURCE / f"examples/{name}.c", OUTBOX, SENDER))
    return folder / name


def pressures(numbers):
    return "".join(f"{100 * number}\n" for number in numbers)


def stored(node, database="plant"):
    """The pressure and time_estimated of each row, in the order of time."""
    result, = results(node, database, "SELECT bar, time_estimated FROM pump")
    return [tuple(row[1:]) for row in result["series"][0]["values"]]


def relay(device, node, rows_max, after_row=lambda rows: None):
    """Pass frames on until the device has sent that many rows, or either side is done. Returns the rows and the last
    header, which is the result of the firmware if it has finished."""
    rows, header = 0, b""
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", node.native)) as site:
        site.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while rows < rows_max and (ready := select.select([device, site], [], [], TIMEOUT)[0]):
            if site in ready:
                if not (data := site.recv(4096)):
                    break
                device.sendall(data)
            if device in ready:
                if not (header := device.recv(24, socket.MSG_WAITALL)).startswith(b"MRF1"):
                    break
                site.sendall(header + device.recv(int.from_bytes(header[8:12], "little"), socket.MSG_WAITALL))
                if header[12] == ROW:
                    after_row(rows := rows + 1)
    return rows, header


# ---- Without a site ------------------------------------------------------------------------------


def test_cortex_m0_needs_under_4_5_kb_of_code_and_512_bytes_of_state(tmp_path):
    (tmp_path / "state.c").write_text('#include "client/embedded/millrace_sender.h"\n'
                                      "struct millrace_outbox box;\nstruct millrace_sender sender;\n")
    must(run(*ARM, "-Wl,-e,0", "-o", tmp_path / "all", OUTBOX, SENDER, tmp_path / "state.c"))
    code, data, state = map(int, must(run("arm-none-eabi-size", tmp_path / "all")).splitlines()[1].split()[:3])
    must(run(*ARM, "-Wl,-e,0", "-o", tmp_path / "outbox", OUTBOX))
    outbox = int(must(run("arm-none-eabi-size", tmp_path / "outbox")).splitlines()[1].split()[0])
    print(f"{code} bytes of code ({outbox} outbox, {code - outbox} sender), {state} of state")
    assert code < 4608 and data == 0 and state < 512


def test_wasm32_needs_no_imports(tmp_path):
    """The linker fails at any symbol that would have to be imported. The design's target of 4 KB is not met, and the
    bound only prevents growth."""
    def link(*sources):
        must(run(*WASM, "-fvisibility=default", "-Wl,--export-dynamic", "-o", tmp_path / "module", *sources))
        return (tmp_path / "module").read_bytes()

    outbox, both = link(OUTBOX), link(OUTBOX, SENDER)
    print(f"{len(both)} bytes ({len(outbox)} outbox, {len(both) - len(outbox)} sender)")
    assert b"millrace_sender_drain" in both and len(both) < 7680


def power_cuts(folder, outbox, unit=16):
    must(run("cc", "-O2", f"-I{ROOT}", f"-I{SOURCE}", f"-DMILLRACE_OUTBOX_UNIT_MAX={max(unit, 16)}", "-o",
             folder / "power_cuts", HERE / "power_cuts.c", outbox, ROOT / "tests/support/seed.c"))
    return folder / "power_cuts"


@pytest.mark.parametrize("cuts, unit, pages, drop_oldest",
                         [(340000, 4, 4, 0), (330000, 8, 3, 0), (330000, 16, 5, 0), (50000, 8, 4, 1),
                          (20000, 1, 12, 0), (20000, 32, 5, 0), (2000, 512, 5, 0)])
def test_power_cuts_lose_and_change_no_row(tmp_path, cuts, unit, pages, drop_oldest):
    print(must(run(power_cuts(tmp_path, OUTBOX, unit), cuts, unit, pages, drop_oldest, timeout=5 * TIMEOUT)))


def test_power_cuts_notice_a_missing_checksum(tmp_path):
    source, check = OUTBOX.read_text(), "return crc == record->crc;"
    assert check in source
    (tmp_path / "outbox.c").write_text(source.replace(check, "return true;"))
    assert "the outbox violates" in run(power_cuts(tmp_path, tmp_path / "outbox.c"), 100000, 4, 4, 0).stderr


# ---- With a site ---------------------------------------------------------------------------------


def test_microbit_stores_each_row_once_through_resets_and_killed_nodes(cluster, tmp_path, chance):
    must(cluster.run("db", "create", "plant"))
    must(run(*ARM, "-T", HERE / "microbit.ld", "-o", tmp_path / "firmware", HERE / "microbit.c", OUTBOX, SENDER))
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(TIMEOUT)
        qemu = stack.enter_context(spawn(
            "qemu-system-arm", "-M", "microbit", "-kernel", tmp_path / "firmware", "-display", "none", "-monitor",
            "stdio", "-serial", f"tcp:127.0.0.1:{listener.getsockname()[1]},nodelay=on",
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0))
        stack.callback(qemu.kill)
        uart = stack.enter_context(listener.accept()[0])
        sent, killed = [], []

        def receive_until(end):
            received = b""
            while not received.endswith(end):
                assert select.select([uart], [], [], TIMEOUT)[0] and (byte := uart.recv(1))
                received += byte

        def run_until_reset(number, node, rows_max, victim=None):
            receive_until(b"ready to start")
            uart.sendall(b"-........" + bytes([number]))
            assert select.select([uart], [], [], TIMEOUT)[0]  # Its rows are in the flash.
            kill_at = chance.randrange(9, 160)

            def after_row(rows):
                if victim and rows == kill_at:
                    victim.kill()
                    killed.append(victim)

            rows, header = relay(uart, node, rows_max, after_row)
            sent.append(rows)
            qemu.stdin.write(b"system_reset\n")
            return header == bytes(24)

        for start in range(1, 22):
            node, kills = chance.choice(cluster.nodes), len(killed)
            victim = None if start % 4 else node if start % 8 else chance.choice(cluster.nodes)
            run_until_reset(start, node, chance.randrange(170, 200), victim)
            if len(killed) > kills:
                victim.start()
                victim.wait_ready()
        wait_until(lambda: run_until_reset(0, cluster.nodes[0], 10**6), "the outbox is not empty")
    print(f"4200 rows put, {sum(sent)} sent, {len(sent) - 1} resets, {len(killed)} nodes killed during a delivery")
    assert killed and sum(sent) > 4200 and sorted(bar for bar, _ in stored(cluster.nodes[0])) == list(range(4200))


def test_wasm32_delivers_its_rows_under_node(make_cluster, tmp_path):
    require_nodejs()
    node = make_cluster(nodes=1).start().nodes[0]
    must(node.run("db", "create", "plant"))
    must(run(*WASM, "-Wl,--export=run,--allow-undefined", "-o", tmp_path / "firmware", HERE / "wasm.c", OUTBOX, SENDER))
    with socket.create_connection(("127.0.0.1", node.native)) as site:
        subprocess.run(["node", "-e", WASM_HOST, tmp_path / "firmware"], stdin=site, timeout=TIMEOUT, check=True)
    assert stored(node) == [(bar, True if bar < 100 else None) for bar in range(200)]


def test_mqtt_client_that_is_killed_stores_each_row_once(make_cluster, tmp_path, chance, request):
    port = reserve_ports(10)
    request.addfinalizer(lambda: release_ports(port))
    node = make_cluster(nodes=1, settings=f"mqtt: {{port: {port}, database: plant}}\n").start().nodes[0]
    must(node.run("db", "create", "plant"))
    device = [example("with_mqtt", tmp_path), tmp_path / "flash", "127.0.0.1"]
    assert "NETWORK" in run(*device, port + 1, data=pressures(range(300))).stderr
    kills = 0
    while True:
        with spawn(*device, port, stdin=subprocess.DEVNULL, start_new_session=True) as process:
            try:
                assert process.wait(chance.uniform(0, 0.3 + kills / 200)) == 0
                break
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                kills += 1
    print(f"300 rows, {kills} kills")
    assert kills > 0 and stored(node) == [(bar, None) for bar in range(300)]


def test_revoked_token_loses_no_row(make_cluster, tmp_path):
    node = make_cluster(nodes=1, settings="access: {required: true}\n").start().nodes[0]
    device = [example("with_sender", tmp_path), tmp_path / "flash", "127.0.0.1", node.native, "plant"]
    must(node.run("db", "create", "plant"))
    must(node.run("role", "set", "pump", "writer", "--db", "plant"))
    old = {"MILLRACE_TOKEN": must(node.run("token", "add", "pump")).strip()}
    must(run(*device, data=pressures(range(10)), environment=old))
    new = {"MILLRACE_TOKEN": must(node.run("token", "add", "pump")).strip()}
    must(node.run("token", "drop", "pump"))
    wait_until(lambda: run(*device, data="", environment=old).returncode != 0, "the token is still valid")
    refused = run(*device, data=pressures(range(10, 30)), environment=old)
    assert "error 19: " in refused.stderr and refused.stdout.startswith("0 stored, 0 rejected"), refused
    assert must(run(*device, data="", environment=new)).startswith("20 stored, 0 rejected")
    lines = must(node.run("query", "SELECT bar FROM pump", "--db", "plant", "--format", "csv")).splitlines()
    assert [float(line.split(",")[-1]) for line in lines[1:]] == list(range(30))


def test_row_that_leaves_the_flash_is_stored_or_kept(make_cluster, tmp_path):
    node = make_cluster(nodes=1, settings="mqtt: {rejected_bytes: 64KiB}\n").start().nodes[0]
    sender = example("with_sender", tmp_path)

    def device(database, numbers):
        return run(sender, tmp_path / "flash", "127.0.0.1", node.native, database, data=pressures(numbers))

    def values(database, query):
        return [row[1:] for row in results(node, database, query)[0]["series"][0]["values"]]

    must(node.run("write", "--db", "plant", data="pump,hall=north bar=3i"))
    assert must(device("plant", range(20))).startswith("20 stored, 0 rejected")
    assert values("plant", "SELECT bar_float FROM pump") == [[bar] for bar in range(20)]

    # These rows are older than the retention, and the budget keeps only some of them.
    must(node.run("db", "create", "brief", "--retention", "1h"))
    must(run("cc", "-o", tmp_path / "old", f"-I{ROOT}", HERE / "old_rows.c", OUTBOX))
    must(run(tmp_path / "old", tmp_path / "flash2", data=pressures(range(400))))
    (tmp_path / "flash2").rename(tmp_path / "flash")
    result = device("brief", [])
    kept = int(result.stdout.split()[2])
    assert result.returncode == 1 and 0 < kept < 400 and "the site cannot keep the row" in result.stderr, result
    letters = values("brief", "SELECT topic, payload FROM _rejected._messages")
    assert [topic for topic, _ in letters] == ["outbox"] * kept
    assert "outbox" in node.run("mqtt", "status").stdout
    wait_until(lambda: "stay in the flash of a device" in node.run("status").stdout, "the status does not warn")
    must(node.run("db", "create", "spare"))
    assert must(device("spare", [])).startswith(f"{400 - kept} stored, 0 rejected")
    must(node.run("db", "alter", "brief", "--retention", 0))
    must(node.run("mqtt", "replay", "--db", "brief", "--config", node.config))
    rows = [values(database, "SELECT bar FROM pump") for database in ("brief", "spare")]
    assert sorted(rows[0] + rows[1]) == [[bar] for bar in range(400)]


def test_starts_without_the_time_are_ordered_marked_and_stored_once(make_cluster, tmp_path):
    node = make_cluster(nodes=1).start().nodes[0]
    must(node.run("db", "create", "plant"))
    device = [example("with_sender", tmp_path), tmp_path / "flash", "127.0.0.1"]
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        port = listener.getsockname()[1]
        for start in range(3):
            assert "NETWORK" in run(*device, port, "plant", data=pressures(range(start * 10, start * 10 + 10))).stderr
        listener.listen()
        listener.settimeout(TIMEOUT)
        with spawn(*device, port, "plant", stdin=subprocess.PIPE, text=True) as process:
            process.stdin.write(pressures(range(30, 40)))
            process.stdin.close()
            with listener.accept()[0] as connection:
                assert relay(connection, node, 16)[0] == 16
        assert process.returncode == 1
    assert must(run(*device, node.native, "plant", data="")).endswith("0 rejected, 0 refused, 0 torn pages\n")
    assert stored(node) == [(bar, True if bar < 30 else None) for bar in range(40)]
