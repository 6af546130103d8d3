"""A site as the center of uplinks: names, refusals, bound tags, the fence, and a bad link."""
import json
import pathlib
import random
import socket
import struct
import time

import pytest

from harness import TIMEOUT, TIME_SCALE, millrace, must, wait_until
from harness.frames import AUTH, ERROR, WRITE, crc32c, exchange, frame, hello
from harness.link import Link
from harness.marks import PASSING
from harness.target import Target

QUERY, DELETE, REGISTRY = 12, 20, 128  # Frame types.
INVALID, SEQUENCE, DENIED = 5, 16, 19  # Error codes.


class Center:
    """Three nodes that require authentication, and the bound clients ship-7 and ship-8."""

    def __init__(self, cluster):
        self.cluster = cluster.start()
        self.node = cluster.nodes[0]
        self.admin("db", "create", "fleet")
        for name in "ship-7", "ship-8":
            self.add(name, "writer", "--db", "fleet", "--db", "short", "--tag", f"site={name}")

    def admin(self, *arguments, data=None):
        return must(millrace(*arguments, "--node", self.node.dir / "admin.sock", data=data))

    def add(self, name, *permissions):
        self.admin("role", "set", name, *permissions)
        (self.cluster.dir / name).write_text(self.admin("token", "add", name))

    def target(self, name, link=None, **options):
        """All of its requests go to one node, which need not lead the shards."""
        to = link.address if link else f"127.0.0.1:{self.node.native}"
        return Target(to, **{"into": "fleet", "token_file": self.cluster.dir / name} | options)

    def rows(self, table, database="fleet"):
        return sorted(self.admin("export", "--db", database, "--table", table).splitlines())

    def replay(self, name, kind, payload, node=None, why=b""):
        """The error code of a frame on a connection of this client, after any election; 0: it succeeded."""
        login = frame(AUTH, 0, (self.cluster.dir / name).read_bytes().strip())

        def attempt():
            with socket.create_connection(("127.0.0.1", (node or self.node).native), TIMEOUT) as connection:
                # 108 is UPLINK, so that the node forwards.
                for request in hello(), login, frame(108), frame(kind, 0, payload):
                    response, body = exchange(connection, request)
                    if response == ERROR and body[0] in PASSING:
                        return None
            return response, body

        response, body = wait_until(attempt, "no leader responds")
        assert why in body
        return body[0] if response == ERROR else 0


@pytest.fixture(scope="module")
def center(make_shared_cluster):
    return Center(make_shared_cluster(settings="access: {required: true}\n"))


def sent(link, kind):
    """The payloads of the frames of one type that have crossed a link, without retries."""
    data, found = bytes(link.captured), []
    while data:
        size, its_kind = struct.unpack_from("<IH", data, 8)
        found += [data[24:24 + size]] if its_kind == kind else []
        data = data[24 + size:]
    return list(dict.fromkeys(found))


def restamped(entry, tag=0):
    """An entry without a producer, so that no sequence is in its way."""
    rest = entry[8:16] + bytes(12) + entry[28:32] + struct.pack("<QQ", 0, tag) + bytes(16)
    return entry[:4] + struct.pack("<I", crc32c(rest)) + rest + entry[64:]


def test_names_at_the_center_and_deletes_keep_to_the_site(center):
    with center.target("ship-7") as seven, center.target("ship-8") as eight:
        eight.claim()
        eight.store(["pump,site=aft temp=1.5,on=t 1"], ["only8 v=1 1"])
        seven.claim()
        reply = seven.store(['pump,site=aft,site_=x temp=2i,note="a" 1', "pump,site=bow temp=3i,rpm=4u 2",
                             "pump temp=5i 3"])
        assert (reply.lines, reply.stored) == (["renamed pump temp temp_integer"], 5)
        theirs = "pump,site=ship-8,site_=aft on=true,temp=1.5 1"
        assert center.rows("pump") == [
            "pump,site=ship-7 temp_integer=5i 3", 'pump,site=ship-7,site_=aft,site__=x note="a",temp_integer=2i 1',
            "pump,site=ship-7,site_=bow rpm=4u,temp_integer=3i 2", theirs]
        assert seven.must("tables").lines == ["pump"]
        assert seven.must("digest pump").lines == ["note string 1", "rpm unsigned 1", "temp_integer integer 3"]
        seven.must("delete pump site aft")
        seven.must("erase pump site bow temp")
        assert center.rows("pump") == [
            "pump,site=ship-7 temp_integer=5i 3", "pump,site=ship-7,site_=bow rpm=4u 2", theirs]

        # The site's own field keeps its name, and the value that would overwrite it is reported.
        reply = seven.store(["pump temp=6i,temp_integer=7i 4", "pump temp=8i 5"])
        assert reply.lines == ["renamed pump temp temp_integer", "rejected pump 4 4 1"]
        assert {"pump,site=ship-7 temp_integer=7i 4", "pump,site=ship-7 temp_integer=8i 5"} < set(center.rows("pump"))


def test_rows_that_can_never_be_stored_are_skipped_without_their_neighbors(center):
    now = time.time_ns()
    center.admin("db", "create", "short", "--retention", "1h")
    with center.target("ship-7", into="short") as target:
        target.claim()
        many = ",".join(f"t{i}=x" for i in range(64))
        long = f"a={'x' * 16360}"
        reply = target.store([f"big,id=1 v=1 {now}", f"big,{many} v=2,w=2 {now}", f"big,{long} v=3 {now + 1}",
                              f"big,{long} v=-998 {now + 2}", f"big,id=2 v=4 {now}"])
        assert reply.lines == [f"too_large big {now} {now + 1} 3"]
        assert len(center.rows("big", "short")) == 2
        reply = target.store([f'log a=1,b="{"x" * 9_000_000}",c=3 {now}'])
        assert reply.lines == [f"too_large log {now} {now} 1"]
        assert center.rows("log", "short") == [f"log,site=ship-7 a=1,c=3 {now}"]

        def is_refused():  # The staleness marker, -998, is no value.
            return target.store(["old,id=1 v=1,w=1 5", "old,id=1 v=2,w=-998 6", f"old,id=1 v=3 {now}"],
                                [f"new,id=1 v=4 {now}"]).lines

        assert is_refused() == ["too_old old 5 6 3"]
        assert is_refused() == ["too_old old 5 6 3"]  # This time without sending them.
        assert center.rows("old", "short") == [f"old,id=1,site=ship-7 v=3 {now}"]
    with center.target("ship-8", into="short") as target:  # It has yet to learn the retention.
        target.claim()
        assert target.store(["stale v=1 5", "stale v=2 6"]).lines == ["too_old stale 5 6 2"]
        assert target.store([f"stale v=3 {now}"]).stored == 1
        assert center.rows("stale", "short") == [f"stale,site=ship-8 v=3 {now}"]


def test_a_center_at_a_limit_makes_the_uplink_wait_and_say_why(center):
    center.admin("db", "create", "small", "--series-max", "4")
    center.add("ship-9", "writer", "--tag", "site=ship-9")
    page = [f"pump,id={i} v=1 1" for i in range(40)]
    with center.target("ship-9", into="small") as target:
        target.claim()
        reply = target.send(page)
        assert (reply.code, reply.settled, reply.lines) == ("limit", 0, []) and "--series-max" in reply.detail
        center.admin("db", "alter", "small", "--series-max", "0")
        wait_until(lambda: target.claim() or target.send(page).code == "ok", "the limit is not lifted")
        assert len(center.rows("pump", "small")) == 40

        # Without its tag, it would mix its series with those of other sites.
        center.admin("role", "set", "ship-9", "writer", "--no-tag", "--all-databases")
        wait_until(lambda: "no longer binds" in target.run("claim").detail, "it goes on without the tag")
    with center.target("ship-7", into="small") as target:
        target.claim()
        assert target.send(page).code == "denied"
    with center.target("ship-7", tag="site=ship-8") as target:
        wait_until(lambda: "binds this client to the tag site=ship-7" in target.run("claim").detail,
                   lambda: target.run("claim"))


def test_a_foreign_tag_is_refused_by_key_and_by_id(center):
    with Link(center.node.native, keep_history=True) as link, center.target("ship-8", link) as eight:
        eight.claim()
        eight.store(["foreign v=1 1"])
        by_key = restamped(sent(link, WRITE)[-1])
        eight.store(["foreign v=2 2"])
        by_id = restamped(sent(link, WRITE)[-1])
        assert b"ship-8" in by_key and b"ship-8" not in by_id
        eight.must("digest foreign")
        eight.must("tables")
        eight.must("delete foreign id none")
        eight.must("erase foreign id none v")
        others = [(kind, payload) for kind in (QUERY, DELETE) for payload in sent(link, kind)]
        eight.store(["foreign v=3 1", "foreign v=3 2"])
    for node in center.cluster.nodes:  # One leads the shard, and the others forward.
        assert center.replay("ship-7", WRITE, by_key, node, why=b"only series with the tag site=ship-7") == DENIED
        assert center.replay("ship-7", WRITE, by_id, node, why=b"lacks the tag") == DENIED
    assert center.replay("ship-7", WRITE, restamped(by_id, tag=1)) == INVALID
    assert {center.replay("ship-7", *request) for request in others} == {DENIED}
    assert center.rows("foreign") == ["foreign,site=ship-8 v=3 1", "foreign,site=ship-8 v=3 2"]
    assert [center.replay("ship-8", WRITE, entry) for entry in (by_key, by_id)] == [0, 0]
    assert center.rows("foreign") == ["foreign,site=ship-8 v=1 1", "foreign,site=ship-8 v=2 2"]


def test_a_bound_client_deletes_rows_only_by_keys_with_its_tag(center):
    def string(*parts):
        return b"".join(bytes([len(part)]) + part for part in parts)

    def delete(*sites):
        """The error codes of all shards, for the row at time 1 of these sites."""
        rows = b"".join(struct.pack("<IIqQ", number, 1, 1, 0) for number in range(len(sites)))
        tables = struct.pack("<II", 1, 5) + b"keyed"
        tombstone = string(string(b"fleet")) + struct.pack("<qqI", 1, 1, 0) + string(tables, b"", b"", rows)
        keys = string(*(string(b"fleet", b"keyed", b"site", site) for site in sites))
        return {center.replay("ship-7", DELETE, struct.pack("<I", shard) + b"\0"
                              + string(tombstone + struct.pack("<I", shard)) + keys) for shard in range(4)}

    center.admin("write", "-", "--db", "fleet", data="keyed,site=ship-7 v=1 1\nkeyed,site=ship-8 v=1 1")
    assert delete(b"ship-7", b"ship-8") == delete(b"ship-8", b"ship-7") == {DENIED}
    assert delete(b"ship-7") == {0}
    assert center.rows("keyed") == ["keyed,site=ship-8 v=1 1"]


def test_a_bound_client_forwards_removed_rows_only_with_its_tag(center):
    def string(*parts):
        return b"".join(bytes([len(part)]) + part for part in parts)

    def remove(*sites):
        """The error code for a span with one row at time 1 of these sites. Its fence is stale."""
        tables = struct.pack("<II", 1, 1) + b"t"
        tombstone = string(string(b"fleet")) + struct.pack("<qqI", 1, 1, 0) + string(tables, b"")
        series = b"".join(b"\1" + string(string(b"fleet", b"t", b"site", site), b"\1\1" + bytes(8)) for site in sites)
        return center.replay("ship-7", DELETE, struct.pack("<IQIQ", 0xa0000000, 1, 1, 1)
                             + struct.pack("<BQqIQqq", 0, 9, 9, 0, 1, 1, 1) + string(tombstone) + series)

    assert remove(b"ship-7", b"ship-8") == remove(b"ship-8", b"ship-7") == DENIED
    assert remove(b"ship-7") not in (0, DENIED)


def test_a_bound_client_claims_only_its_own_tag_and_resolves_no_conflict(center):
    def claim(into, tag):
        texts = b"".join(bytes([len(text)]) + text for text in (into, tag, b"hq", b"plant", *[b""] * 5))
        return center.replay("ship-7", REGISTRY, b"\3" + texts + bytes([1, 0, 1, 1, *[0] * 10]))

    assert claim(b"fleet", b"site=ship-8") == claim(b"fleet", b"") == claim(b"other", b"site=ship-7") == DENIED
    assert claim(b"fleet", b"site=ship-7") == 0
    others = [b"\1\5fleet\2hq" + bytes(10), b"\4\5fleet", *(bytes([op]) + bytes(8) for op in (5, 6, 7))]
    assert {center.replay("ship-7", REGISTRY, payload) for payload in others} == {DENIED}


def test_a_subscription_belongs_to_its_client(center):
    def tail(name, *arguments):
        return millrace("tail", "--node", center.cluster.natives(), "--db", "feed", *arguments,
                        "--token", (center.cluster.dir / name).read_text().strip())

    center.admin("db", "create", "feed")
    for name, role in ("ann", "reader"), ("bob", "reader"), ("root", "admin"):
        center.add(name, role)
    wait_until(lambda: all(tail(name, "--list").returncode == 0 for name in ("ann", "bob", "root")), "no access")
    must(tail("ann", "--name", "billing", "--once"))
    center.admin("write", "-", "--db", "feed", data="meter v=1 1")
    for refused in tail("bob", "--name", "billing", "--once"), tail("bob", "--drop", "billing"):
        assert refused.returncode != 0 and "belongs to client ann" in refused.stderr, refused
    assert must(tail("ann", "--name", "billing", "--once")) == "meter v=1 1\n"
    must(tail("root", "--drop", "billing"))


def test_a_stale_sender_can_neither_overwrite_nor_delete(center):
    with (Link(center.node.native) as link, center.target("ship-7", link) as stale,
          center.target("ship-7") as new):
        for late in "drain", "delete fence id 1":
            stale.claim()
            stale.store(["fence,id=1 v=1 1"])
            link.black_hole()
            if late == "drain":
                stale.must("write 1\nfence,id=1 v=2 1")
            stale.begin(late)
            new.claim()
            new.store(["fence,id=1 v=3 1"])
            link.restore()
            assert stale.reply().code == "sequence"
            assert center.rows("fence") == ["fence,id=1,site=ship-7 v=3 1"]

    # Nor can a copy of a delete that arrives after its own sender's next rows.
    with Link(center.node.native, keep_history=True) as link, center.target("ship-7", link) as target:
        target.claim()
        target.must("delete fence id 1")
        target.store(["fence,id=1 v=4 1"])
        assert sorted(center.replay("ship-7", DELETE, payload) for payload in sent(link, DELETE)) == [0, 0, 0, SEQUENCE]
    assert center.rows("fence") == ["fence,id=1,site=ship-7 v=4 1"]


def test_a_silent_or_cut_link_ends_the_claim_and_settles_nothing(center):
    with Link(center.node.native) as link, center.target("ship-7", link, patience_ms=400) as target:
        def is_stored():
            target.claim()
            return target.send(["link v=1 1"]).code == "ok"

        for fault, code in (link.black_hole, "timeout"), (link.cut, "unavailable"):
            wait_until(is_stored, "the link does not work")
            fault()
            reply = target.send(["link v=2 2"])
            assert (reply.code, reply.settled) == (code, reply.written - 1)
            link.cut()
            link.restore()
        wait_until(is_stored, "the link does not work")
        link.black_hole()
        assert target.run("wait 60000").code == "timeout"  # An idle connection detects it with a ping.


def test_new_rounds_do_not_hide_a_center_that_hangs(center):
    with center.target("ship-7", patience_ms=400) as target:
        def is_stored():
            target.claim()
            return target.send(["hung v=1 1"]).code == "ok"

        wait_until(is_stored, "the center does not store")
        center.node.freeze()
        try:
            for turn in range(40):  # Its kernel acknowledges each of them.
                reply = target.run(f"write 1\nhung v=1 {turn}")
                reply = target.run("wait 100") if reply.code == "ok" else reply
                if reply.code != "ok":
                    break
        finally:
            center.node.thaw()
        assert reply.code == "timeout"


def test_a_request_that_takes_several_timeouts_to_arrive_is_progress(center):
    text = random.Random(1).randbytes(40_000).hex()
    with center.target("ship-7", patience_ms=500 * TIME_SCALE, bytes_per_second=40_000 // TIME_SCALE) as target:
        def is_stored():
            target.claim()
            return target.send([f'slow v="{text}" 1']).code == "ok"

        wait_until(is_stored, "the request times out")


def test_a_backlog_keeps_to_the_cap_and_survives_the_loss_of_a_node(center):
    cap = 200_000
    other = center.cluster.nodes[2]
    with center.target("ship-7", bytes_per_second=cap) as target:
        target.claim()
        before, start = target.must("drain"), time.monotonic()
        target.begin("walk 40 1500")
        other.kill()
        reply = target.reply()
        assert (reply.code, reply.stored) == ("ok", 40 * 1500 * 5), reply.detail
        assert reply.bytes_sent - before.bytes_sent <= cap * (time.monotonic() - start + 0.36)
        assert target.must("digest walk").lines == [f"{field} float 60000" for field in "abcde"]
    other.start()
    center.cluster.wait_ready()


def tags(node):
    clients = json.loads(must(millrace("role", "list", "--json", "--node", node.dir / "admin.sock")))["clients"]
    return {client["name"]: client.get("tag") for client in clients}


def test_the_tag_is_listed_and_only_a_valid_one_is_set(center):
    assert "tag site=ship-7" in center.admin("role", "list") and tags(center.node)["ship-8"] == "site=ship-8"
    for wrong in ("writer", "--tag", "site"), ("reader,writer", "--tag", "a=b"), ("writer", "--tag", "time=1"):
        assert millrace("role", "set", "x", *wrong, "--node", center.node.dir / "admin.sock").returncode == 2


@pytest.mark.long
def test_the_tag_survives_a_restore(center, make_cluster, tmp_path):
    must(millrace("backup", "--node", center.node.dir / "admin.sock", center.node.dir, tmp_path / "copy"))
    node = make_cluster(nodes=1, settings=center.cluster.settings).nodes[0]
    node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
    must(millrace("restore", "--id", 1, "--cluster", "again", "--nodes", 1, tmp_path / "copy", node.dir))
    node.cluster.start()
    assert tags(node) == tags(center.node)
    with Target(f"127.0.0.1:{node.native}", into="fleet", token_file=center.cluster.dir / "ship-7") as target:
        target.claim()
        target.store(["restored v=1 1"])


@pytest.mark.simulated
@pytest.mark.parametrize("cap", [0, 50_000])
def test_a_slow_link_is_used_without_a_long_queue(center, cap):
    with (Link(center.node.native, 125_000, 0.3, keep_history=True) as link,
          center.target("ship-8", link, bytes_per_second=cap) as target):
        target.claim()
        reply = target.must(f"walk 200 {3000 if cap else 7000}")
    start, end = link.history[0][0] + 10, link.history[-1][0] - 12
    spans = [sum(size for at, size in link.history if first <= at < first + 10) / 10
             for first, _ in link.history if start < first < end]
    waits = sorted(int(line.split()[1]) for line in reply.lines[1:])
    print(f"{min(spans):.0f} to {max(spans):.0f} bytes/s; pages take up to {waits[-1]} ms")
    assert max(spans) <= 1.05 * (cap or 125_000)


@pytest.mark.long
def test_names_are_dropped_at_their_bound(make_cluster):
    # With a sanitizer on a busy machine, the digest of all these series can take longer than a query may by default.
    center = Center(make_cluster(settings=f"access: {{required: true}}\nlimits: {{query_time: {TIMEOUT}s}}\n"))
    center.add("ship-6", "writer", "--tag", "site=ship-6")
    with center.target("ship-6", into="many") as target:
        target.claim()
        assert target.must("walk 600000 1").stored == 3_000_000
        assert target.must("digest walk").lines == [f"{field} float 600000" for field in "abcde"]
        status = pathlib.Path(f"/proc/{target.process.pid}/status").read_text()
    print(status[status.index("VmHWM"):].splitlines()[0])
