"""ROWS frames, written from docs/internals/protocol.md alone. Each of their rows is a message of its own."""
import math
import struct

import pytest

from harness import must
from harness.frames import ERROR, ROW, ROWS, frame
from harness.messages import STORED, Device, aggregate

FLOAT, INTEGER, BOOLEAN, STRING = 1, 2, 4, 5
INVALID, TYPE_CONFLICT, TOO_LARGE = 5, 12, 14


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster().start()


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def string(text):
    return varint(len(text.encode())) + text.encode()


def payload(prefix, fields, rows):
    """`fields` has the type of each name. A row is its suffix, its time and its values."""
    data, before = struct.pack("<H", len(rows)) + string(prefix) + bytes([len(fields)]), 0
    data += b"".join(bytes([kind]) + string(name) for name, kind in fields.items())
    for suffix, time, *values in rows:
        step, before = time - before, time
        data += string(suffix) + varint(2 * step if step >= 0 else -2 * step - 1)
        data += b"".join(struct.pack("<d" if isinstance(value, float) else "<q", value) for value in values)
    return data


def write(device, prefix, fields, rows):
    device.socket.sendall(frame(ROWS, 10, payload(prefix, fields, rows)))
    return device.responses(range(10, 10 + len(rows)))


def test_values_are_stored_exactly_under_their_names(site):
    fields = {"bar": FLOAT, "run hours": INTEGER, "on": BOOLEAN}
    with Device(site.nodes[0]) as device:
        assert device.use("exact", "s") == STORED
        for time in (1700000000, 1700000010):  # The second time, the node knows the series.
            rows = [("7", time + 1, 0.1 + 0.2, -2**63, 1), ("a\\ b", time, -1e300, 2**63 - 1, 0)]
            assert write(device, "pump,id=", fields, rows) == [STORED] * 2
    exported = must(site.run("export", "--db", "exact", "--table", "pump"))
    for tens in "01":
        assert (f"pump,id=7 bar=0.30000000000000004,on=true,run\\ hours={-2**63}i 17000000{tens}1000000000"
                in exported)
        assert f"pump,id=a\\ b bar=-1e+300,on=false,run\\ hours={2**63 - 1}i 17000000{tens}0000000000" in exported


def test_a_bad_row_fails_alone_whether_the_others_wait_for_their_types_or_not(site):
    bad = [("2", 1, math.nan), ("3 x=1", 1, 1.0), ("4,id=5", 1, 1.0), ("5", 2**63 - 1, 1.0)]
    with Device(site.nodes[1]) as device:
        assert device.use("mixed") == STORED
        for time in (100, 200):
            responses = write(device, "t,id=", {"f0": FLOAT},
                              [row for at, each in enumerate(bad) for row in (("1", time + at, 1.0), each)])
            assert responses[::2] == [STORED] * len(bad)
            assert [response[:2] for response in responses[1::2]] == [(INVALID, 0)] * len(bad)
        conflict = write(device, "t,id=", {"f0": INTEGER}, [("1", 1, 2**53 + 1)])
        assert conflict[0].code == TYPE_CONFLICT and conflict == device.write(f"t,id=1 f0={2**53 + 1}i 1")
        assert write(device, "t,id=", {"f0": INTEGER}, [("1", 100, 1)]) == [STORED]
    assert aggregate(site, "mixed", "count", "t") == 2 * len(bad)


def test_frames_of_both_kinds_share_one_sequence_of_numbers(site):
    data, number = b"", 1
    for count in (100, 256, 1, 200, 256):
        data += frame(ROWS, number, payload("t,id=", {"f0": INTEGER},
                                            [(str(n % 7), n, n) for n in range(number, number + count)]))
        number += count
        data += frame(ROW, number, f"t,id=0 f0={number}i {number}".encode())
        number += 1
    with Device(site.nodes[2]) as device:
        assert device.use("both") == STORED
        device.socket.sendall(data)
        assert set(device.responses(range(1, number))) == {STORED}
    assert aggregate(site, "both", "sum", "t") == sum(range(number))


def test_each_row_of_a_malformed_frame_gets_an_error(site):
    rows = [("1", 1, 1), ("2", 2, 2), ("3", 3, 3)]
    with Device(site.nodes[0]) as device:
        assert [b"send USE" in each.text for each in write(device, "t,id=", {"f0": INTEGER}, rows)] == [True] * 3
        assert device.use("malformed") == STORED
        assert {each[:2] for each in write(device, "t,id=", {"f0": STRING}, rows)} == {(INVALID, 0)}
        device.socket.sendall(frame(ROWS, 1, payload("t,id=", {"f0": INTEGER}, rows)[:-1]))
        assert [b"ends inside row 3" in each.text for each in device.responses(range(1, 4))] == [True] * 3
        assert write(device, "t,id=", {"f0": INTEGER}, rows[:1]) == [STORED]
    assert aggregate(site, "malformed", "count", "t") == 1


@pytest.mark.parametrize("data, code", [(frame(ROWS, 5, b"\1\1"), INVALID), (frame(ROWS, 5, size=2**25), TOO_LARGE)])
def test_a_frame_whose_rows_cannot_be_counted_ends_its_connection(site, data, code):
    with Device(site.nodes[0]) as device:
        device.socket.sendall(data)
        kind, numbers, response = device.read()
        assert (kind, numbers, response.code) == (ERROR, [5], code)
        with pytest.raises(ConnectionResetError):
            device.read()
