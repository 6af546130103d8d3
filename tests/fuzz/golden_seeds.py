#!/usr/bin/python3
"""Seeds of the fuzzers that are golden files, in the form that each fuzzer reads: of today's formats,
whatever has become of the seeds in corpus/ since they were made.

    golden_seeds.py GOLDEN OUT      writes OUT/FUZZER/golden_NAME
    golden_seeds.py --self-test
"""
import pathlib
import struct
import sys

FRAME_HEADER = struct.Struct("<IIIHHQ")
# What fuzz_message.c calls the payload of a frame, by the frame's type.
MESSAGES = {1: 0, 2: 1, 3: 2, 7: 3, 8: 4, 11: 5, 12: 6, 33: 6, 14: 7, 18: 8, 19: 9, 20: 10}
LOG_ALIGN = 4096


def payloads(frames):
    """Type and payload of each frame."""
    while frames:
        size, kind = FRAME_HEADER.unpack_from(frames)[2:4]
        yield kind, frames[FRAME_HEADER.size:FRAME_HEADER.size + size]
        frames = frames[FRAME_HEADER.size + size:]


def seeds(golden):
    """(fuzzer, name, bytes) of each seed."""
    for store in ("store_v1", "store_v2", "store_v3", "store_v6", "store_v7", "store_v8", "store_v9", "store_v10",
                  "store_v11"):
        for path in sorted((golden / store).iterdir()):
            fuzzer = {".mrm": "manifest", ".mrs": "segment", ".mrc": "catalog"}[path.suffix]
            yield fuzzer, f"{store}_{path.stem}", path.read_bytes()
    yield "manifest", "exact", (golden / "manifest_exact_v12.bin").read_bytes()
    yield "manifest", "slots", (golden / "manifest_slots_v12.bin").read_bytes()
    frames = (golden / "frames_v1.bin").read_bytes()
    yield "frame", "frames", frames
    yield "frame_reader", "frames", b"\7" + frames
    for at, (kind, payload) in enumerate(payloads(frames)):
        if kind in MESSAGES:
            yield "message", f"{at:02}", bytes([MESSAGES[kind]]) + payload
    for version in (2, 3):
        block = (golden / f"block_v{version}.bin").read_bytes()
        yield "block", f"whole_v{version}", b"\0" + block
        yield "block", f"forged_v{version}", b"\1" + block
    yield "columns", "columns", (golden / "columns_v2.bin").read_bytes()
    for name in ("columns_v4", "columns_v5"):
        rest = (golden / f"{name}.bin").read_bytes()
        while rest:
            end = 4 + int.from_bytes(rest[:4], "little")
            yield "column_float", f"{name}_{len(rest)}", b"\xff\3" + rest[4:end]
            rest = rest[end:]
    for name in ("meta_v2", "meta_v3", "meta_v3_clients", "meta_v4", "meta_v5", "meta_v6", "meta_v7", "meta_v8",
                 "meta_v9", "meta_v10", "meta_v10_editor"):
        yield "meta", name, (golden / f"{name}.bin").read_bytes()
    yield "backup", "schedule", (golden / "backups_v1.json").read_bytes()
    for name in ("rewrite_progress_v1", "rewrite_cursor_v1", "rewrite_history_v1"):
        yield "rewrite", name, (golden / f"{name}.bin").read_bytes()
    for name in ("rollup_change_v1", "rollup_state_v1", "rollup_state_v2"):
        yield "rollup", name, (golden / f"{name}.bin").read_bytes()
    yield "invitation", "record", b"\0" + (golden / "invitation_v1.bin").read_bytes()
    yield "invitation", "premises", b"\0" + (golden / "invitation_v2.bin").read_bytes()
    yield "invitation", "create", b"\1\1" + (golden / "invitation_v1.bin").read_bytes()
    yield "invitation", "token", b"\2" + (golden / "invitation_token_v1.txt").read_bytes()
    yield "site_map", "map", b"\0" + (golden / "site_map_v1.bin").read_bytes()
    yield "site_map", "keys", b"\0" + (golden / "site_map_v2.bin").read_bytes()
    yield "identity", "site_ca", (golden / "site_ca_v1.bin").read_bytes()
    yield "identity", "site_ca_v2", (golden / "site_ca_v2.bin").read_bytes()
    yield "site_directory", "directory", (golden / "directory_v1.txt").read_bytes()
    yield "map_file", "map", (golden / "site_map_v1.bin").read_bytes()
    for name in ("report_v1", "report_next_id_v1", "cutoffs_v1"):
        yield "reports", name, (golden / f"{name}.bin").read_bytes()
    yield "fleet", "watermarks", (golden / "watermarks_v1.bin").read_bytes()
    yield "uplink_spans", "journal", b"\1\0\0" + (golden / "uplink_state_v2.bin").read_bytes().replace(
        bytes(16) + b"\4pump\x29" + struct.pack("<q", -9), bytes(8))
    yield "problems", "ledger", (golden / "problems_v1.json").read_bytes()
    yield "mqtt_client_ids", "document", (golden / "client_ids_v1.bin").read_bytes()
    yield "mqtt_subscriptions", "record", (golden / "broker_v1.json").read_bytes()
    for name in ("fleet_v1", "contacts_v1"):
        yield "fleet", name, (golden / f"{name}.bin").read_bytes()
    for name in ("token_dated_v1", "token_notes_v1"):
        yield "access", name, b"\0" + (golden / f"{name}.bin").read_bytes()
    yield "marks", "entry", (golden / "entry_mark_v1.bin").read_bytes()
    yield "marks", "hold", (golden / "entry_hold_v1.bin").read_bytes()
    for name in ("uplink_state_v1", "uplink_state_v1_full"):
        yield "uplink_spans", name, b"\1\1\0" + (golden / f"{name}.bin").read_bytes()
    yield "registry", "record", (golden / "uplink_record_v1.bin").read_bytes()
    yield "registry", "destination", (golden / "uplink_destination_v1.bin").read_bytes()
    yield "forget_command", "entry", (golden / "entry_forget_series_v1.bin").read_bytes()
    yield "retire_command", "entry", (golden / "entry_retire_v1.bin").read_bytes()
    for name in ("rejoin_v1", "rejoin_v2"):
        yield "rejoin", name, (golden / f"{name}.bin").read_bytes()
    for name in ("testimony_v1", "testimony_v2", "testimony_v2_brief"):
        yield "rejoin", name, (golden / f"{name}.bin").read_bytes()
    order = (golden / "recovery_order_v1.bin").read_bytes()
    yield "site_recovery", "order", b"\0\0" + order
    yield "site_recovery", "survey", b"\1\x14\1" + struct.pack("<HBQQ", 0, 0, 2, 30) + order
    for name in ("log_v1", "log_v1_install", "log_v1_drop"):
        yield "log", name, b"\0" + (golden / f"{name}.bin").read_bytes()[LOG_ALIGN:]


def self_test():
    frame = FRAME_HEADER.pack(0, 0, 3, 14, 0, 9) + b"abc"
    assert list(payloads(frame * 2)) == [(14, b"abc"), (14, b"abc")]


def main():
    if sys.argv[1:] == ["--self-test"]:
        return self_test()
    golden, out = map(pathlib.Path, sys.argv[1:])
    for fuzzer, name, data in seeds(golden):
        (out / fuzzer).mkdir(parents=True, exist_ok=True)
        (out / fuzzer / f"golden_{name}").write_bytes(data)
    return 0


if __name__ == "__main__":
    sys.exit(main())
