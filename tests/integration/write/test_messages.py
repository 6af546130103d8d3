"""Each row gets one response, for devices that send frames and through the library. test_access.py has permissions."""
import contextlib
import re
import socket
import threading

import pytest

from harness import BIN, ROOT, TIMEOUT, must, run, total, wait_until
from harness.frames import ROW, USE, frame
from harness.messages import STORED, Device, Library, aggregate, applied

pytestmark = pytest.mark.default_election_timeout

PAGE = ROOT / "docs/internals/protocol.md"
INVALID, BUSY, TYPE_CONFLICT, LIMIT, TOO_OLD = 5, 8, 12, 13, 18


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(settings=(
        "limits: {line_bytes: 4KiB, inflight_bytes: 1MiB, body_bytes: 1MiB}\n")).start()


def numbered(numbers):
    return {n: f"load_rows,id={n % 50} f0={n}i {n}" for n in numbers}


def test_the_bytes_of_the_manual_store_a_row(site):
    def of(sign):
        return bytes.fromhex(" ".join(re.findall(rf"^    {sign}((?: \w\w)+)", PAGE.read_text(), re.M)))

    with socket.create_connection(("127.0.0.1", site.nodes[1].native), timeout=TIMEOUT) as plain:
        plain.sendall(of(">"))
        with plain.makefile("rb") as file:
            file.read(int.from_bytes(file.read(24)[8:12], "little"))  # HELLO_OK.
            assert file.read(24 + 28) == of("<")
    rows = must(site.run("export", "--db", "plant", "--table", "pump"))
    assert "pump,id=7 bar=2.5 1700000000000000000" in rows


def test_a_bad_row_is_refused_alone(site):
    must(site.run("db", "create", "week", "--retention", "7d"))
    bad = {"t f0=": INVALID, "t f0=1.5": TYPE_CONFLICT, "t f0=1i 5": TOO_OLD, "t f0=1i\nt f0=2i": INVALID,
           "": INVALID, f't s="{"x" * 5000}"': LIMIT}
    with Device(site.nodes[0]) as device:
        assert device.use("week", "s") == STORED
        responses = device.write(*(line for each in bad for line in ("t f0=1i", each)))
        assert responses[::2] == [STORED] * len(bad)
        assert [response[:2] for response in responses[1::2]] == [(code, 0) for code in bad.values()]
    assert aggregate(site, "week", "count", "t") == len(bad), "rows without a time replace each other"


def test_no_row_goes_to_a_database_that_was_not_meant(site):
    with Device(site.nodes[2]) as device:
        assert b"send USE" in device.write("t f0=1i")[0].text
        for wrong in (b"", b"\0\2ns", b"\2a\0\2ns", b"\1a\4days", b"\1a\2ns!"):
            assert device.use("first") == STORED
            assert device.request(USE, wrong)[:2] == (INVALID, 0)
            assert device.write("t f0=1i")[0][:2] == (INVALID, 0)
        device.socket.sendall(frame(USE, 0, b"\5first\2ns") + frame(ROW, 2, b"t f0=1i")
                              + frame(USE, 1, b"\6second\2ns") + frame(ROW, 3, b"t f0=2i"))
        assert device.responses(range(4)) == [STORED] * 4
    assert [aggregate(site, name, "sum", "t") for name in ("first", "second")] == [1, 2]


def test_any_numbers_are_acknowledged_and_a_flood_is_held_back(site):
    """Numbers that do not follow each other cost most: these are several times limits.inflight_bytes."""
    rows = {**numbered(range(1, 1000)), 2**64 - 1: "load_rows f0=1i 1", **numbered([0, *range(1000, 5000, 2)])}
    count, before, refused = len(rows), applied(site), set()
    with Device(site.nodes[0]) as device:
        assert device.use("flood") == STORED
        while rows:
            device.send(rows)
            responses = dict(zip(rows, device.responses(rows)))
            rows = {number: line for number, line in rows.items() if responses[number] != STORED}
            refused |= {(responses[number].code, responses[number].retry_ms > 0) for number in rows}
    assert refused == {(BUSY, True)}
    assert aggregate(site, "flood", "count") == applied(site) - before == count


def test_the_library_refuses_only_the_rows_of_series_above_the_limit(site):
    must(site.run("db", "create", "few", "--series-max", "8"))
    site.wait_equal()
    codes = Library(site, "few", series=40, rows=200, pause_us=0).verify()
    assert set(codes) == {0, LIMIT}
    assert codes == codes[:40] * 5, "a row was refused with its neighbours"


def test_a_series_above_the_limit_takes_no_other_row_with_it(site):
    must(site.run("db", "create", "full", "--series-max", "100"))
    before, count = applied(site), 10
    with Device(site.nodes[1]) as device:
        assert device.use("full") == STORED
        assert set(device.write(*numbered(range(count)).values())) == {STORED}
        for first in range(0, 20000, 200):
            responses = device.write(*(f"load_rows,id={name} f0=1i" for n in range(first, first + 200)
                                     for name in (n % 10, f"new{n}")))
            assert set(responses[::2]) == {STORED}
            count += responses.count(STORED)
            if refused := {response[:2] for response in responses if response != STORED}:
                break
    assert refused == {(LIMIT, 0)}
    assert aggregate(site, "full", "count") == applied(site) - before == count


def test_a_leader_dies_and_each_row_is_stored_once(site):
    library, leader = Library(site, "library", pause_us=2000), site.wait_leader()
    rows = numbered(range(300))
    try:
        wait_until(lambda: max(total(site, "rows")) > library.before, "the library does not write")
        with Device(site.nodes[leader.number % 3]) as device:
            assert device.use("device") == STORED
            leader.freeze()
            device.send(rows)
            leader.kill()
            assert set(device.responses(rows)) == {STORED}
        leader.start()
        site.wait_ready()
        library.finish(others=len(rows))
    finally:
        library.process.kill()
    with Device(leader) as device:  # As if the responses had been lost.
        assert device.use("device") == STORED
        device.send(rows)
        assert set(device.responses(rows)) == {STORED}
    assert aggregate(site, "device", "sum") == sum(rows)


def test_a_node_that_stops_acknowledges_what_it_has_stored(site):
    node, stored = site.nodes[0], []

    def write(device):
        with contextlib.suppress(ConnectionError):
            for first in range(0, 10**9, 20):
                rows = numbered(range(first, first + 20))
                device.send(rows)
                stored.extend(n for n, response in zip(rows, device.responses(rows)) if response == STORED)

    with Device(node) as device:
        assert device.use("stop") == STORED
        thread = threading.Thread(target=write, args=[device], daemon=True)
        thread.start()
        wait_until(lambda: stored, "nothing is stored")
        assert node.stop() == 0
        thread.join()
    node.start()
    site.wait_ready()
    assert aggregate(site, "stop", "sum") == sum(stored)


def run_c(folder, body, *arguments):
    """The output of a main() that uses the shared library, which ctypes cannot load if it has a sanitizer."""
    source, library = folder / "main.c", BIN.resolve().parent / "lib/libmillrace.so.0"
    source.write_text(f"#include <millrace_messages.h>\n#include <stdio.h>\nint main(int argc, char **argv) {{{body}}}")
    sanitize = ["-fsanitize=address,undefined"] if b"__asan_init" in library.read_bytes() else []
    must(run("cc", *sanitize, "-I", ROOT / "client", source, library, f"-Wl,-rpath,{library.parent}",
             "-o", folder / "main"))
    return must(run(folder / "main", *arguments))


def test_closing_reports_a_rejected_row_whose_result_was_not_collected(site, tmp_path):
    must(site.run("write", "--db", "closing", data="t count=1i 1\n"))
    said = run_c(tmp_path, """
        struct millrace_options options = {.nodes = argv[1], .database = "closing"};
        struct millrace_messages *messages;

        if (millrace_messages_open(&options, NULL, &messages) != MILLRACE_OK)
            return 1;
        for (int number = 2; number <= 4; number++) {
            struct millrace_value value = millrace_uint(number == 3 ? "count" : "v", UINT64_MAX);
            struct millrace_message row = {"t", NULL, 0, &value, 1, number};

            if (millrace_messages_send(messages, &row, number) != MILLRACE_OK)
                return 1;
        }
        printf("%d ", millrace_messages_close(messages));
        puts(millrace_last_error(NULL));
    """, site.natives())
    assert said.startswith(f"{TYPE_CONFLICT} ") and "row 3: " in said
    assert must(site.run("export", "--db", "closing")).splitlines() == [
        "t count=1i 1", f"t v={2**64 - 1}u 2", f"t v={2**64 - 1}u 4"]
