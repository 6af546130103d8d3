"""Rejected and lossy messages: they are kept as rows, grouped by `mqtt status`, and stored by `mqtt replay`."""
import collections
import itertools
import json
import random
import re
import shlex
import signal
import struct
import time
import urllib.parse

import pytest

from harness import SEED, must, sparkplug, wait_success, wait_until
from harness.clocks import DAY, YEAR, Clocks
from harness.mqtt import BAD_PAYLOAD, Client
from harness.problems import listed as problems_of, wait_healthy, wait_problem
from operate.test_access import SecuredSite
from write.test_coap import FORMAT, running

PACKET_BYTES = 128 * 1024
RULES = [{"topic": f"{name}/#", "database": name} for name in ("bytes", "few", "gone", "flood", "any", "week")] + [
    {"topic": "debug/#", "ignore": True}, {"topic": "line/#", "format": "line", "database": "fixed"}]


def port(node):
    return node.native + 4


def configure(node, rules=RULES, **mqtt):
    node.configure(node.cluster.nodes)
    section = {"port": port(node), "database": "plant", "packet_bytes": PACKET_BYTES, "rules": rules, **mqtt}
    node.config.write_text(node.config.read_text() + f"mqtt: {json.dumps(section)}\n")


def start(cluster, **mqtt):
    for node in cluster.nodes:
        configure(node, **mqtt)
    return cluster.start()


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return start(make_shared_cluster(nodes=1, shards=2), rejected_bytes="1MiB")


def reload(site, *rules):
    """Put rules before the usual ones."""
    node = site.nodes[0]
    before = node.log.read_text().count("reloaded mqtt.rules")
    configure(node, [*rules, *RULES], rejected_bytes="1MiB")
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: node.log.read_text().count("reloaded mqtt.rules") > before, node.tail)


def query(site, database, text):
    arguments = urllib.parse.urlencode({"db": database, "q": text, "epoch": "ns"})
    code, body = site.nodes[0].post(f"/query?{arguments}", b"")
    result, = json.loads(body)["results"]
    assert code == 200 and "error" not in result, body
    return [{name: value for name, value in zip(series["columns"], row) if value is not None}
            for series in result.get("series", []) for row in series["values"]]


def kept(site, database):
    rows = query(site, database, "SELECT * FROM _rejected._messages")
    for row in rows:
        row["bytes"] = bytes.fromhex(row["payload_hex"]) if "payload_hex" in row else row.get("payload", "").encode()
    return rows


def status(site):
    return json.loads(site.run("mqtt", "status", "--json").stdout)


def groups(summary, database):
    return [(group["topic"], group["messages"]) for group in summary["groups"] if group["database"] == database]


def replay(site, *arguments):
    done = site.run("mqtt", "replay", "--json", *arguments)
    found = json.loads(done.stdout)
    assert done.returncode == (found["failing"]["messages"] > 0), done
    return found["stored"], found["ignored"], found["failing"]["messages"]


def unmark(site, database):
    """As if each replay had been interrupted between storing the rows and marking their messages."""
    site.nodes[0].write(f"/write?db={database}/_rejected", "".join(
        f"_messages,origin={row['origin']} replayed=false,rejected=true {row['time']}\n"
        for row in kept(site, database)))


def test_messages_are_kept_as_they_arrived_and_out_of_the_way(site):
    large = b'{"a":"' + "ä".encode() * 50000
    sent = [b"{broken", b"{broken", b'{"a":"\xff\x00', large, b'{"ok":1,"":2}']
    with Client(port(site.nodes[0]), client_id="press") as client:
        assert client.publish_all([("bytes/a", payload) for payload in sent]) == [BAD_PAYLOAD] * 4 + [0]
        assert client.publish_all([("debug/a", "{broken"), ("bytes/b", "1"), ("bytes/b", "")]) == [0, 0, 0]
        assert client.publish("bytes/huge", b"7" * 2 * PACKET_BYTES) != 0
    *whole, huge = kept(site, "bytes")
    assert [row["bytes"] for row in whole] == sent
    assert {(row["topic"], row["client"], row["truncated"]) for row in whole} == {("bytes/a", "press", False)}
    assert [(row["rejected"], row["left_out"]) for row in whole] == [(True, 0)] * 4 + [(False, 1)]
    assert "JSON" in whole[0]["reason"] and "name is empty" in whole[-1]["reason"]
    assert huge["truncated"] and set(huge["bytes"]) == set(b"7")

    assert [row["name"] for row in query(site, "bytes", "SHOW MEASUREMENTS")] == ["bytes"]
    assert len(query(site, "bytes", "SELECT * FROM /.*/")) == 2
    assert "bytes/_rejected" not in [row["name"] for row in query(site, "bytes", "SHOW DATABASES")]
    assert {row["name"]: row["duration"] for row in query(site, "bytes", "SHOW RETENTION POLICIES")} == {
        "autogen": "0s", "_rejected": "0s"}
    assert groups(status(site)["outstanding"], "bytes")[0] == ("bytes/a", 2)
    assert 'left out "": its name is empty' in site.run("mqtt", "status").stdout
    assert replay(site, "--db", "bytes") == (0, 0, 6)


def test_a_replay_stores_each_message_once_at_its_arrival(site):
    with Client(port(site.nodes[0])) as client:
        client.publish_all([("line/a", '{"v":1}'), ("line/a", '{"v":2}'), ("line/b", '{"v":3}'), ("line/b", "{"),
                            ("line/noise", "?"), ("line/moved", "4")])
    times = [row["time"] for row in kept(site, "fixed")]
    reload(site, {"topic": "line/noise", "ignore": True}, {"topic": "line/moved", "database": "other"},
           {"topic": "line/{line}", "database": "fixed"})
    assert replay(site, "--db", "fixed", "--dry-run") == (3, 1, 2)
    assert query(site, "fixed", "SELECT * FROM line") == []
    assert replay(site, "--topic", "line/a", "--from", f"{times[1]}ns") == (1, 0, 0)
    assert replay(site, "--db", "fixed") == (2, 1, 2)
    assert replay(site, "--db", "fixed") == (0, 0, 2)
    expected = [{"time": when, "line": line, "v": v} for when, line, v in zip(times, "aab", (1, 2, 3))]
    assert query(site, "fixed", "SELECT * FROM line") == expected
    assert sorted(groups(status(site)["outstanding"], "fixed")) == [("line/b", 1), ("line/moved", 1)]
    assert replay(site, "--db", "fixed", "--any-database") == (1, 0, 1)
    assert query(site, "other", "SELECT value FROM line") == [{"time": times[5], "value": 4}]

    unmark(site, "fixed")
    assert replay(site, "--topic", "line/a") == (2, 0, 0)
    assert query(site, "fixed", "SELECT * FROM line") == expected


def test_replayed_values_get_the_fields_that_live_ones_get(site):
    second = int(time.time()) - 9
    readings = [{"v": 1.5, "state": "on"}, {"v": "broken", "state": "unknown", "new": "unavailable"}, {"new": 2.5}]
    first, *later = [json.dumps({"time": second + i, **reading}) for i, reading in enumerate(readings)]
    with Client(port(site.nodes[0])) as client:
        assert client.publish("live", first) == client.publish("late", first) == 0
        reload(site, {"topic": "late", "format": "line"})
        for text in later:
            assert client.publish("live", text) == 0
            client.publish("late", text)
    reload(site)
    assert replay(site, "--topic", "late") == (2, 0, 0)
    for table in "live", "late":
        rows = query(site, "plant", f"SELECT *::field FROM {table}")
        assert [row.pop("time") // 10**9 - second for row in rows] == [0, 1, 2]
        assert rows == [readings[0], {"v_string": "broken", "state": "unknown", "new_string": "unavailable"},
                        readings[2]], table


def test_replayed_readings_of_one_second_do_not_replace_each_other(site):
    second = int(time.time())
    reload(site, {"topic": "tie", "format": "line"})
    with Client(port(site.nodes[0])) as client:
        client.publish_all([("tie", json.dumps({"time": second, "v": v})) for v in (1, 2)])
        reload(site)
        assert client.publish("tie", json.dumps({"time": second, "v": 3})) == 0
    assert replay(site, "--topic", "tie") == (2, 0, 0)
    unmark(site, "plant")
    assert replay(site, "--topic", "tie") == (2, 0, 0)
    assert sorted(row["v"] for row in query(site, "plant", "SELECT v FROM tie")) == [1, 2, 3]


def test_a_replay_spares_corrected_values_and_counts_those_of_bad_quality(site):
    reload(site, {"topic": "part", "database": "part", "fields": ["a", "odd"]},
           {"topic": "quality", "database": "part", "format": "line"})
    values = [{"id": name, "v": 1, "q": name == "good", "t": int(time.time() * 1000)} for name in ("good", "bad")]
    with Client(port(site.nodes[0])) as client:
        assert client.publish_all([("part", json.dumps({"a": a, "b": 7, "odd": {"": 0}})) for a in (1, 2)]) == [0, 0]
        assert client.publish("quality", json.dumps({"timestamp": values[0]["t"], "values": values})) == BAD_PAYLOAD
    first = query(site, "part", "SELECT a FROM part")[0]["time"]
    site.nodes[0].write("/write?db=part", f"part,topic=part a=100 {first}")
    reload(site, {"topic": "part", "database": "part", "fields": ["a", "b"]}, {"topic": "quality", "database": "part"})
    found = json.loads(must(site.run("mqtt", "replay", "--db", "part", "--json")))
    assert (found["stored"], found["corrected"], found["bad_quality"]) == (3, 1, 1)
    assert [(row["a"], row["b"]) for row in query(site, "part", "SELECT * FROM part")] == [(100, 7), (2, 7)]

    for name, problem in [("prat", 'no database "prat"'), ("part/_rejected", "without /_rejected")]:
        failed = site.run("mqtt", "replay", "--db", name)
        assert failed.returncode == 1 and problem in failed.stderr
        assert problem in site.run("mqtt", "status", "--db", name).stdout


def test_a_replay_replaces_the_rows_at_the_arrival_time_and_no_others(site):
    def reading(second):
        return "meter", json.dumps({"ts": time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(second)), "liters": 10})

    rule = {"topic": "meter", "database": "zoned", "table": "it's old"}
    seconds = [int(time.time()) - 900 * n for n in range(6, 0, -1)]
    reload(site, rule)
    with Client(port(site.nodes[0])) as client:
        assert not any(client.publish_all([*map(reading, seconds[:3]), ("meter", '{"liters":10}'),
                                           *map(reading, seconds[3:])]))
    before = query(site, "zoned", """SELECT * FROM "it's old" """)
    assert "set zone in a rule" in must(site.run("mqtt", "status", "--db", "zoned"))
    assert replay(site, "--db", "zoned") == (0, 0, 6), "no rule has changed"
    site.nodes[0].write("/write?db=zoned",
                        f"it's\\ old,topic=meter note=1 {before[-1]['time']}\n"
                        f"it's\\ old,topic=meter,copy=1 ts=\"{before[0]['ts']}\" {before[0]['time']}")
    reload(site, {**rule, "table": "new", "zone": "UTC"})
    found = json.loads(must(site.run("mqtt", "replay", "--db", "zoned", "--json")))
    assert (found["stored"], found["replaced"], found["spared"]) == (6, 5, 1)
    assert [(row["time"], row["liters"]) for row in query(site, "zoned", "SELECT * FROM new")] == [
        (second * 10**9, 10) for second in seconds]
    assert [row["time"] for row in query(site, "zoned", """SELECT * FROM "it's old" """)] == [
        before[at]["time"] for at in (0, 3, 6)]


def test_a_replay_moves_colliding_sensors_to_their_series_and_spares_other_readings_of_that_second(site):
    def record(mac, temp):
        return {"ts": second, "mac": mac, "temp": temp}

    second = int(time.time()) - 5
    reload(site, {"topic": "ble", "database": "ble"})
    with Client(port(site.nodes[0])) as client:
        for message in record("A", 2.5), [record("A", -18), record("B", 2.5)], record("B", -18):
            assert client.publish("ble", json.dumps(message)) == 0
    assert 'set tags: ["mac"] in a rule' in must(site.run("mqtt", "status", "--db", "ble"))
    reload(site, {"topic": "ble", "database": "ble", "tags": ["mac"]})
    assert replay(site, "--db", "ble") == (1, 0, 0)
    assert lines_of(site, "ble") == [
        "ble,mac=A temp=-18", "ble,mac=B temp=2.5", 'ble,topic=ble mac="A",temp=2.5', 'ble,topic=ble mac="B",temp=-18']


def test_a_replay_replaces_the_rows_that_each_release_has_made_of_a_message(site):
    def message(hall):
        return json.dumps([{"ts": second, "mac": mac, "temp": 1, "note": ""} for mac in (hall + "1", hall + "2")])

    second, rule = int(time.time()) - 5, {"topic": "halls/{hall}/+", "database": "halls"}
    reload(site, rule)
    with Client(port(site.nodes[0])) as client:
        assert client.publish("halls/n/m1", message("N")) == 0
    # Release 0.14.0 stored neither the tag topic nor empty texts, and kept the rule without a comment.
    reason = kept(site, "halls")[0]["reason"].rsplit(" # ", 1)[0]
    site.nodes[0].write("/write?db=halls", f'halls,hall=s mac="S1",temp=1 {second * 10**9}\n'
                        f'halls,hall=s mac="S2",temp=1 {second * 10**9 + 1001}')
    texts = {"topic": "halls/s/m1", "payload": message("S"), "reason": reason}
    fields = ",".join('%s="%s"' % (name, text.replace('"', '\\"')) for name, text in texts.items())
    site.nodes[0].write("/write?db=halls/_rejected", f"_messages,origin=old {fields},replayed=false")
    site.nodes[0].write("/write?db=halls", f"halls,hall=s time_estimated=true {second * 10**9}")  # As from a queue.
    assert replay(site, "--db", "halls") == (0, 0, 2) and len(lines_of(site, "halls")) == 4
    assert not any("topic=halls/s" in line for line in lines_of(site, "halls"))
    reload(site, {**rule, "tags": ["mac"]})
    assert replay(site, "--db", "halls") == (2, 0, 0)
    assert lines_of(site, "halls") == [f"halls,hall={hall},mac={hall.upper()}{n},topic=halls/{hall}/m1 temp=1"
                                       for hall in "ns" for n in (1, 2)]


def test_a_replay_replaces_fields_of_every_type_and_a_dismissal_deletes_nothing(site):
    values = [True, -7, 1e-9, 1e22, 2**63 + 1, -2**60, 'a\'"\\\nb']
    reload(site, {"topic": "kinds/+", "database": "kinds"})
    with Client(port(site.nodes[0])) as client:
        for topic in "kinds/a", "kinds/b":
            assert not any(client.publish_all([(topic, json.dumps({f"f{n}": value, "": 1, "x": n}))
                                               for n, value in enumerate(values)]))
    reload(site, {"topic": "kinds/a", "database": "kinds", "fields": ["x"]}, {"topic": "kinds/b", "ignore": True})
    assert replay(site, "--db", "kinds") == (len(values), len(values), 0)
    rows = query(site, "kinds", "SELECT * FROM kinds")
    assert [(row["topic"], row["x"], len(row)) for row in rows] == [
        (topic, n, size) for topic, size in (("kinds/a", 3), ("kinds/b", 4)) for n in range(len(values))]


def lines_of(site, database):
    lines = must(site.run("export", "--db", database)).splitlines()
    return sorted(line.rsplit(" ", 1)[0] for line in lines if line[0] != "#")


def test_a_replay_replaces_rows_whose_names_and_texts_a_condition_would_misread(site):
    local = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() - 3600))
    messages = {"a": {"Time": local, "Power": 412}, "b": {"TIME": local, "_name": 1, "s": "a\r\nb", "e": ""},
                "c": {"Time": local, "long": "x" * 70000}, "tag": {"Time": local, "v": 1}}
    rules = [{"topic": "odd/tag", "database": "odd", "client_tag": "TIME"}, {"topic": "odd/+", "database": "odd"}]
    reload(site, *rules)
    with Client(port(site.nodes[0]), client_id="c") as client:
        assert not any(client.publish_all([(f"odd/{name}", json.dumps(one)) for name, one in messages.items()]))
    reload(site, *({**rule, "zone": "UTC"} for rule in rules))
    found = json.loads(must(site.run("mqtt", "replay", "--db", "odd", "--json")))
    assert (found["stored"], found["replaced"], found["spared"]) == (4, 3, 1)
    rows = query(site, "odd", "SELECT * FROM odd")
    assert sorted((row["topic"], row["time"] % 10**9 == 0) for row in rows) == [
        ("odd/a", True), ("odd/b", True), ("odd/c", True), ("odd/tag", False), ("odd/tag", True)]


def test_a_replay_stores_each_reading_of_a_stopped_clock_once(site):
    rule = {"topic": "well", "database": "stopped"}
    reload(site, rule)
    stopped = int(time.time()) // 60 * 60 - 67
    with Client(port(site.nodes[0])) as client:
        assert client.publish("well", json.dumps({"ts": stopped - 1, "meters": 0})) == 0
        # The first four repeats could be resends. Each change of the value gets a row.
        for meters in [1] * 6 + [2, 2, 1, 1, 2, 1, 3]:
            assert client.publish("well", json.dumps({"ts": stopped, "meters": meters})) == 0
    before = query(site, "stopped", "SELECT * FROM well")
    assert [row["meters"] for row in before] == [0, 1, 2, 1, 2, 1, 3]
    reload(site, {**rule, "table": "other"})
    refused = site.run("mqtt", "replay", "--db", "stopped")
    assert refused.returncode == 1 and "needs a rule with time: arrival" in refused.stdout
    reload(site, {**rule, "time": "arrival"})
    for _ in range(2):
        must(site.run("mqtt", "replay", "--db", "stopped"))
        after = query(site, "stopped", "SELECT * FROM well")
        assert after[:7] == before and [row["meters"] for row in after[7:]] == [1, 2, 1]


def test_a_replay_deletes_nothing_of_a_message_whose_new_rows_are_refused(site):
    must(site.run("db", "create", "safe", "--retention", "1d"))
    reload(site, {"topic": "safe", "database": "safe"})
    with Client(port(site.nodes[0])) as client:
        for days in 0, 9:
            at = int(time.time()) - days * 86400 - 5
            assert client.publish("safe", json.dumps({"at": at, "v": days, "": 0})) == 0
    old, = (line for line in lines_of(site, "safe") if line.endswith("v=9"))
    reload(site, {"topic": "safe", "database": "safe", "table": "new", "time": "at", "fields": ["v"]})
    assert replay(site, "--db", "safe") == (1, 0, 1)
    assert lines_of(site, "safe") == ["new,topic=safe v=0", old]
    must(site.run("db", "alter", "safe", "--retention", "30d"))
    wait_success(lambda: site.run("mqtt", "replay", "--db", "safe"))
    assert lines_of(site, "safe") == ["new,topic=safe v=0", "new,topic=safe v=9"]


def test_a_replay_overwrites_a_row_in_place_and_spares_the_rows_between(site):
    reload(site, {"topic": "place", "database": "place"})
    with Client(port(site.nodes[0])) as client:
        kept_one, other = '{"v":1,"Time":"x","n":{"v":2},"":0}', '{"v":1,"Time":"x","n":{"v":2}}'
        assert not any(client.publish_all([("place", text) for text in (kept_one, other, kept_one, kept_one)]))
    reload(site, {"topic": "place", "database": "place", "fields": ["n"]})
    found = json.loads(must(site.run("mqtt", "replay", "--db", "place", "--json")))
    assert (found["replaced"], found["spared"], found["corrected"]) == (3, 0, 0)
    assert lines_of(site, "place") == ['place,topic=place Time="x",n_v=2,v=1'] + ["place,topic=place v=2"] * 3


def test_a_replay_spares_a_value_that_another_message_may_have_given_too(site):
    reload(site, {"topic": "equal", "database": "equal"})
    with Client(port(site.nodes[0])) as client:
        first = {"ts": int(time.time()), "t": 1}
        for message in first, {**first, "a": {"b": 1}, "a_b": 2}:
            assert client.publish("equal", json.dumps(message)) == 0
    reload(site, {"topic": "equal", "database": "equal", "table": "new", "fields": ["a"]})
    found = json.loads(must(site.run("mqtt", "replay", "--db", "equal", "--json")))
    assert (found["replaced"], found["spared"]) == (0, 1)
    assert lines_of(site, "equal") == ["equal,topic=equal a_b=2,t=1", "new,topic=equal b=1"]


def test_the_kept_messages_of_a_policy_are_dropped_with_it(site):
    def listed():
        return re.findall(r"^nest\S*", must(site.run("db", "list")), re.MULTILINE)

    query(site, "nest", "CREATE DATABASE nest")
    for name in "ab":
        query(site, "nest", f"CREATE RETENTION POLICY {name} ON nest DURATION 7d REPLICATION 1")
    must(site.run("db", "create", "nest/separate"))
    reload(site, *({"topic": name, "database": f"nest/{name}"} for name in ("a", "b", "separate")))
    with Client(port(site.nodes[0])) as client:
        assert client.publish_all([(name, "{") for name in ("a", "b", "separate")]) == [BAD_PAYLOAD] * 3
    default = urllib.parse.quote("CREATE RETENTION POLICY _rejected ON nest DURATION 7d REPLICATION 1 DEFAULT")
    assert "cannot be the default" in site.nodes[0].post(f"/query?q={default}", b"")[1]
    separate = ["nest/separate", "nest/separate/_rejected"]
    query(site, "nest", "DROP RETENTION POLICY a ON nest")
    assert listed() == ["nest", "nest/b", "nest/b/_rejected", *separate]
    query(site, "nest", "DROP DATABASE nest")
    assert listed() == separate


def test_kept_messages_expire_by_a_chosen_period_and_the_rows_stay(make_cluster):
    site = make_cluster(nodes=1, shards=1)
    node, clocks = site.nodes[0], Clocks(site)
    configure(node)
    clocks.set(node, 0, synchronized=True)
    clocks.start(node)
    site.wait_ready()
    with Client(port(node)) as client:
        assert client.publish_all([("pump", "{"), ("pump", "1")]) == [BAD_PAYLOAD, 0]
    assert len(kept(site, "plant")) == 1
    must(site.run("db", "alter", "plant/_rejected", "--retention", "6d"))
    clocks.set(node, 8 * DAY, synchronized=True)
    wait_until(lambda: kept(site, "plant") == [], node.tail)
    assert [row["value"] for row in query(site, "plant", "SELECT value FROM pump")] == [1]
    with Client(port(node)) as client:
        assert client.publish("pump", "{new") == BAD_PAYLOAD
    assert [row["payload"] for row in kept(site, "plant")] == ["{new"]


def test_a_clock_that_has_jumped_ahead_keeps_the_messages_whose_times_it_rejects(make_cluster):
    site = make_cluster(nodes=1, shards=1)
    node, clocks, now = site.nodes[0], Clocks(site), int(time.time())
    configure(node)
    clocks.start(node)
    site.wait_ready()
    clocks.set(node, 5 * YEAR)
    wait_problem(node, "clock", "min late")
    with Client(port(node)) as client:
        assert not any(client.publish_all([("a", f"a v=1 {now}"), ("b", json.dumps({"v": 2, "ts": now})),
                                           ("unset", '{"v":3,"ts":946684800}')]))
    assert [row["topic"] for row in kept(site, "plant")] == ["a", "b"]
    clocks.set(node, 0, synchronized=True)
    reload(site, {"topic": "#", "trust_time": True})
    assert replay(site) == (2, 0, 0)
    rows = query(site, "plant", "SELECT v FROM a, b WHERE time < now() + 3000d")
    assert [(row["time"], row["v"]) for row in rows] == [(now * 10**9, 1), (now * 10**9, 2)]


def test_sparkplug_data_is_never_replayed_under_the_names_of_another_birth(site):
    now = int(time.time() * 1000)

    def birth(name):
        return "spBv1.0/g/NBIRTH/n", sparkplug.payload(now, sparkplug.metric(1.5, name, 7, kind=sparkplug.FLOAT))

    with Client(port(site.nodes[0])) as client:
        client.publish_all([("spBv1.0/g/NDATA/n", sparkplug.payload(now - 9, sparkplug.metric(99.5, alias=7))),
                            birth("Speed")])
        assert replay(site, "--topic", "spBv1.0/g/#") == (0, 0, 1)
    assert [row["Speed"] for row in query(site, "plant", "SELECT Speed FROM sparkplug")] == [1.5]


def test_one_topic_cannot_use_up_the_bound_of_its_client(site):
    before = status(site)["counts"]
    with Client(port(site.nodes[0]), client_id="bridge") as client:
        client.publish_all([("flood/loud", "{" + "x" * 10000)] * 120 + [("flood/quiet", "{" + "x" * 10000)])
    topics = collections.Counter(row["topic"] for row in kept(site, "flood"))
    assert 45 < topics["flood/loud"] < 53 and topics["flood/quiet"] == 1
    after = status(site)
    assert [after["counts"][name] - before[name] for name in ("kept", "discarded")] == [
        topics["flood/loud"] + 1, 120 - topics["flood/loud"]]
    assert "mqtt.rejected_bytes" in after["last_discard"]["cause"] and "JSON" in after["last_discard"]["reason"]
    assert site.nodes[0].metric("millrace_mqtt_discarded_messages_total") == after["counts"]["discarded"]


def retention(site, database):
    return next(row["duration"] for row in query(site, database, "SHOW RETENTION POLICIES")
                if row["name"] == "_rejected")


def test_messages_follow_the_retention_of_their_rows_unless_they_have_their_own(site):
    def removed(policy, duration):
        rows = query(site, "aging", f"EXPLAIN ALTER RETENTION POLICY {policy} ON aging DURATION {duration}")
        return {row["policy"]: row["rows"] for row in rows if row["rows"]}

    reload(site, {"topic": "aging/#", "database": "aging"})
    must(site.run("db", "create", "aging", "--retention", "30d"))
    with Client(port(site.nodes[0])) as client:
        client.publish("aging/a", "{")
    assert retention(site, "aging") == "720h0m0s"
    old = time.time_ns() - 10 * 86400 * 10**9
    site.nodes[0].write("/write?db=aging/_rejected", f"_messages,origin=old replayed=true {old}")
    query(site, "aging", "CREATE RETENTION POLICY hot ON aging DURATION 1d REPLICATION 1 DEFAULT")
    assert retention(site, "aging") == "720h0m0s" and removed("hot", "2h") == {}
    assert "kept messages" not in site.run("db", "alter", "aging", "--retention", "2h").stderr
    must(site.run("db", "alter", "aging", "--retention", "40d"))
    assert retention(site, "aging") == "960h0m0s"
    assert removed("hot", "2d") == {"aging/_rejected": 1} and removed("autogen", "2d") == {}
    told = site.run("db", "alter", "aging/hot", "--retention", "2d").stderr
    assert '"aging/_rejected" expire at the same age\nmillrace db: 1 row will be deleted' in told
    assert retention(site, "aging") == "48h0m0s"
    query(site, "aging", "CREATE RETENTION POLICY long ON aging DURATION INF REPLICATION 1 DEFAULT")
    assert retention(site, "aging") == "0s"
    assert "169h" in site.run("db", "alter", "aging/_rejected", "--retention", "7d").stderr
    must(site.run("db", "alter", "aging/_rejected", "--retention", "169h"))
    must(site.run("db", "alter", "aging/long", "--retention", "1d"))
    assert retention(site, "aging") == "169h0m0s"


def test_messages_are_listed_until_they_are_replayed_or_dismissed(make_cluster):
    site = make_cluster(nodes=3, shards=2)
    site.environment["MILLRACE_DATABASES_REJECTED_RETENTION"] = "7d"  # As earlier releases had it.
    first, second, _ = start(site, rules=[{"topic": "line", "format": "line"}]).nodes
    with Client(port(first)) as client:
        client.publish_all([("line", "1"), ("line", "2"), ("broken", "{")])
    assert retention(site, "plant") == "168h0m0s"
    del site.environment["MILLRACE_DATABASES_REJECTED_RETENTION"]
    for node in site.nodes:
        assert node.stop() == 0
    start(site, rules=[])
    wait_until(lambda: retention(site, "plant") == "0s", first.tail)
    wait_problem(second, "flow_warning", "kept messages: 3 messages are neither")
    assert replay(site) == (2, 0, 1)

    leader = site.wait_leaders(lambda *_: True)
    assert leader.stop() == 0
    other = next(node for node in site.nodes if node.is_up())
    remedy = wait_problem(other, "flow_warning", "kept messages: 1 message is neither")["remedy"]
    assert "millrace mqtt replay" in remedy
    leader.start()
    site.wait_ready()
    must(other.run(*shlex.split(remedy.rsplit("millrace ", 1)[1])))
    wait_healthy(other)


def test_the_space_is_bounded_for_all_ports_and_freed_by_a_delete(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1)
    site.environment["MILLRACE_FAULT"] = "kept.small_disk:broken:1"  # The space is 2 MiB.
    node, chance = start(site).nodes[0], random.Random(1)

    def is_kept(send):
        before = len(query(site, "plant", "SELECT rejected FROM _rejected._messages"))
        send()
        return len(query(site, "plant", "SELECT rejected FROM _rejected._messages")) > before

    with running(site, tmp_path, database="plant") as (_, device), Client(port(node)) as client:
        client.publish_all([("first", "{")] + [("junk", b"\0" + chance.randbytes(50000)) for _ in range(42)])
        must(node.run("delete", "--db", "plant/_rejected", "--table", "_messages", "--if", "topic = 'first'"))  # Seals.
        client.publish("junk", "{")  # The site measures them again once their number changes.
        wait_until(lambda: not is_kept(lambda: client.publish("junk", "{" * 50000)), node.tail, pause_max=1)
        wait_problem(node, "flow_loss", "of the smallest disk")
        wait_problem(node, "limit", "kept messages: they take")
        wait_until(lambda: not is_kept(lambda: device.post("junk", "{" + "x" * 1000)), node.tail, pause_max=0.01)
        must(node.run("delete", "--db", "plant/_rejected", "--table", "_messages", "--all"))
        wait_until(lambda: is_kept(lambda: client.publish("junk", "{" * 50000)), node.tail)
        wait_until(lambda: is_kept(lambda: device.post("junk", "{" + "x" * 1000)), node.tail)
    wait_until(lambda: "limit" not in [problem["kind"] for problem in problems_of(node)[1]], node.tail)


def test_an_empty_text_is_a_value_only_of_a_text_field(site, tmp_path):
    def lines(database):
        exported = must(site.run("export", "--db", database, "--table", "press")).splitlines()
        return [line.split(" ")[1] for line in exported if not line.startswith("#")]

    sent = ['{"fault":"","bar":""}', "", '{"fault":"E42","bar":1}', '{"fault":"","bar":""}', '{"bar":""}',
            '{"fault":"","bar":2}', '{"fault":"","bar":3}', "E7", "", '{"bar":"n/a"}', '{"bar":""}',
            '{"values":[{"id":"fault","v":"","q":true,"t":%d}]}' % (time.time() * 1000 + 60000)]
    expected = ['bar=1,fault="E42"', 'fault=""', 'bar=2,fault=""', 'bar=3,fault=""', 'value_string="E7"',
                'value_string=""', 'bar_string="n/a"', 'bar_string=""', 'fault=""']
    reload(site, {"topic": "press", "database": "texts"})
    with Client(port(site.nodes[0])) as client:
        assert not any(client.publish_all([("press", payload) for payload in sent]))
    assert lines("texts") == expected
    assert query(site, "texts", "SELECT last(fault) FROM press")[0]["last"] == ""
    with running(site, tmp_path, database="coap_texts") as (_, device):
        assert {device.post("press", payload).code for payload in sent} == {"2.04"}
    assert lines("coap_texts") == expected
    must(site.run("import", "--db", "copied_texts", data=must(site.run("export", "--db", "texts"))))
    assert lines("copied_texts") == expected


def test_coap_requests_are_kept_and_replayed(site, tmp_path):
    rules = [{"topic": "meter/#", "format": "line"}]
    with running(site, tmp_path, database="coap", rules=rules) as (_, device):
        request = device.request("meter/a", '{"v":1}')
        assert [device.exchange(request).code for _ in range(2)] == ["4.00"] * 2
        assert device.post("lossy", '{"ok":1,"":2}').code == "2.04"
        assert device.post("json", "hello", options=[(FORMAT, b"\x32")]).code == "4.00"
        assert device.post("large", "1" * 1025).code == "4.13"
    assert [(row["topic"], row["source"], row["truncated"]) for row in kept(site, "coap")] == [
        (topic, "127.0.0.1", topic == "large") for topic in ("meter/a", "lossy", "json", "large")]
    assert "Skipped CoAP messages: 4" in must(site.run("mqtt", "replay", "--db", "coap"))
    (tmp_path / "fixed.yaml").write_text("coap: {rules: [{topic: 'meter/{id}', table: meters}]}\n")
    assert replay(site, "--coap", tmp_path / "fixed.yaml") == (1, 0, 3)
    assert query(site, "coap", "SELECT * FROM meters") == [{"time": kept(site, "coap")[0]["time"], "id": "a", "v": 1}]


def test_a_full_shard_keeps_what_it_rejects_until_there_is_space(make_cluster):
    site = start(make_cluster(nodes=1, shards=1, settings="storage: {series_max: 20}\nquotas: {series_percent: 100}\n"))
    node = site.nodes[0]
    with Client(port(node)) as client:
        reasons = client.publish_all([(f"few/{n}", str(n)) for n in range(600)], window=100)
    assert reasons.count(0) == 20 and len(kept(site, "few")) == 580
    assert replay(site) == (0, 0, 580)
    assert node.stop() == 0
    site.settings = ""
    start(site)
    assert replay(site) == (580, 0, 0)
    assert sorted(row["value"] for row in query(site, "few", "SELECT value FROM few")) == list(range(600))
    assert status(site)["outstanding"] == {"messages": 0, "groups": []}


def test_a_site_without_space_for_names_keeps_what_it_rejects(make_cluster):
    site = start(make_cluster(nodes=1, shards=1, settings="memory: {limit: 64MiB}\nquotas: {names_percent: 100}\n"))
    numbers = itertools.count()
    for count, size in [(200, 1000), (10, 1000), (10, 1), (1, 1)]:  # Continue until not even the shortest name fits.
        while (response := site.nodes[0].post("/write?db=plant", b"t " + b",".join(
                b"f%0*d=1" % (size, next(numbers)) for _ in range(count))))[0] in (204, 503):
            pass
        assert "names would exceed" in response[1], response
    with Client(port(site.nodes[0])) as client:
        assert client.publish("pump", "1") != 0
    assert ["names would exceed" in row["reason"] for row in kept(site, "plant")] == [True]


def test_a_dropped_database_fails_the_status_and_keeps_nothing(make_cluster):
    site = start(make_cluster(nodes=1, shards=1))
    with Client(port(site.nodes[0]), client_id="pump") as client:
        assert client.publish("gone", "{") == BAD_PAYLOAD
        must(site.run("db", "drop", "gone", "--yes"))
        assert "gone" not in must(site.run("db", "list"))
        assert client.publish("gone", "{") == BAD_PAYLOAD
        with pytest.raises(ConnectionResetError):
            client.publish("gone", "1")
    failed = site.run("mqtt", "status")
    assert failed.returncode == 1 and re.search("from pump: .*was dropped.*\n.*Create the database", failed.stdout)
    assert [site.nodes[0].metric(f"millrace_mqtt_{name}") for name in ("blocked", "discarded_messages_total")] == [1, 1]


@pytest.mark.long
def test_a_recreated_database_keeps_messages_again(make_cluster):
    site = start(make_cluster(nodes=1, shards=1))
    with Client(port(site.nodes[0])) as client:
        assert client.publish("gone", "{1") == BAD_PAYLOAD
        query(site, "gone", "DROP DATABASE gone")
        with pytest.raises(ConnectionResetError):
            client.publish("gone", "1")
    wait_success(lambda: site.run("db", "create", "gone"))
    with Client(port(site.nodes[0])) as client:
        assert client.publish_all([("gone", "{2"), ("gone", "1")]) == [BAD_PAYLOAD, 0]
    assert [row["payload"] for row in kept(site, "gone")] == ["{2"]
    must(site.run("mqtt", "status"))


def test_the_permissions_for_a_database_cover_its_kept_messages(make_cluster, tmp_path):
    site = SecuredSite(make_cluster(nodes=1, shards=1))
    site.add("shop", "reader,writer", "--db", "shop")
    site.add("plant", "reader,writer", "--db", "plant")
    for name in ("shop", "plant"):  # Both publish to the database plant.
        with site.mqtt(name) as client:
            assert client.publish("pump", "{" + name) == BAD_PAYLOAD

    def run(name, *arguments, data=None):
        return site.command(*arguments, "--node", site.cluster.natives(), "--token", site.tokens[name], data=data)

    read = ("query", "--db", "plant", "SELECT payload FROM _rejected._messages")
    assert re.findall(r"\{\w+", must(run("plant", *read))) == ["{plant"] and run("shop", *read).returncode == 1
    for name, database, count, problem in [("plant", "plant", 1, ""), ("shop", "plant", 0, "cannot read"),
                                           ("shop", "shop", 0, "")]:
        found = json.loads(must(run(name, "mqtt", "status", "--json", "--db", database)))["outstanding"]
        assert (found["messages"], found.get("problem", "")[:11]) == (count, problem), found
    assert "name one with --db" in must(run("plant", "mqtt", "status"))
    assert "only an admin" in run("plant", "mqtt", "replay").stderr
    (tmp_path / "rules.yaml").write_text("mqtt: {rules: [{topic: pump, format: text}]}\n")
    again = ("mqtt", "replay", "--db", "plant", "--config", tmp_path / "rules.yaml")
    assert run("reader", *again).returncode == 1
    assert "Messages stored: 1" in must(run("plant", *again))

    # A gateway creates the policy of a database like any writer.
    must(run("shop", "write", "--db", "shop/_rejected", data='_messages,origin=gateway topic="a"\n'))
    assert "shop/_rejected" in site.admin("db", "list")
    assert run("shop", "write", "--db", "other/_rejected", data='_messages,origin=gateway topic="a"\n').returncode == 1


class Messages:
    """Random messages of every format. Each value is a number that occurs nowhere else."""

    def __init__(self, seed):
        self.chance, self.last, self.now = random.Random(seed), 1000000.5, int(time.time())

    def value(self):
        self.last += 1
        return self.last

    def name(self):
        return self.chance.choice(["a", "b", "c", "time", "ts", "topic", "", "x" * 1100, "tab\t", "温度"])

    def members(self):
        return ",".join(f"{json.dumps(self.name())}:{self.value()}" for _ in range(self.chance.randint(1, 4)))

    def when(self):
        return self.chance.choice([self.now, self.now, self.now - 30 * 86400, self.now * 1000 + 1, 900000000])

    def some(self, make):
        return [make() for _ in range(self.chance.randint(1, 4))]

    def text(self):
        return self.chance.choice([
            lambda: str(self.value()),
            lambda: "{" + self.members() + "}",
            lambda: f'{{"timestamp":{self.when()},"n":{{{self.members()}}},"l":[{self.value()},{self.value()}]}}',
            lambda: json.dumps(self.some(lambda: {"time": self.when(), "v": self.value()})),
            lambda: json.dumps({"timestamp": self.now * 1000, "values": self.some(
                lambda: {"id": self.name(), "v": self.value(), "q": True, "t": self.now * 1000})}),
            lambda: json.dumps(self.some(lambda: {"n": "s" + self.name(), "v": self.value(), "t": self.when()})),
            lambda: "\n".join(self.some(lambda: f"lines,k={self.chance.randint(1, 30)} f={self.value()}")),
            lambda: f'{{"v":{self.value()},"pad":"{"p" * PACKET_BYTES}"}}' if self.chance.random() < 0.1 else "ON",
        ])().encode()

    def mutate(self, data):
        at, junk = self.chance.randrange(len(data)), bytes([self.chance.choice(b'{}[]",: \\\n\0\xffx=')])
        return self.chance.choice([data[:at], data[:at] + junk + data[at + 1:], data[:at] + junk + data[at:]])

    def sparkplug(self):
        """Protobuf skips unknown fields, so a changed byte may hide a value from any reader. A cut cannot."""
        kind, values = self.chance.choice(["NBIRTH", "NDATA", "NDATA"]), self.some(self.value)
        metrics = [sparkplug.metric(value, f"m{alias}", alias, kind=sparkplug.FLOAT) if kind == "NBIRTH" else
                   sparkplug.metric(value, alias=self.chance.randint(1, 5)) for alias, value in enumerate(values, 1)]
        data = sparkplug.payload(self.now * 1000, *metrics)
        data = data[:self.chance.randrange(len(data))] if self.chance.random() < 0.2 else data
        return (f"spBv1.0/any/{kind}/n{self.chance.randint(1, 3)}", data,
                [str(value) for value in values if struct.pack("<f", value) in data])

    def message(self):
        """A topic, a payload, and the values that are whole in it."""
        if self.chance.random() < 0.15:
            return self.sparkplug()
        data = self.text()
        data = self.mutate(data) if self.chance.random() < 0.4 else data
        return (f"{self.chance.choice(['any', 'any', 'week', 'few'])}/{self.chance.randint(1, 12)}", data,
                [found.decode() for found in re.findall(rb"(?<![\w.])1\d{6}\.5(?![\w.])", data)])


def test_each_acknowledged_value_is_stored_kept_or_counted(make_cluster):
    """The oracle knows no format: it searches all that the site exports for each number."""
    print(f"SEED={SEED}")
    site = start(make_cluster(nodes=3, shards=2), rejected_bytes="1MiB")
    must(site.run("db", "create", "week", "--retention", "7d"))
    must(site.run("db", "create", "few", "--series-max", "6"))
    source, databases = Messages(SEED), ("plant", "any", "week", "few")

    def send(count, padding=b""):
        messages = [source.message() for _ in range(count)]
        messages = [(topic, data if topic.startswith("spB") else data + padding, values)
                    for topic, data, values in messages]
        for node in site.nodes:
            with Client(port(node), 3 + node.number % 3, client_id=f"device{node.number}") as client:
                client.publish_all([message[:2] for message in messages[node.number - 1::3]], window=50)
        return messages

    def exported():
        return set(re.findall(r"1\d{6}\.5", "".join(must(site.run("export", "--db", name)) for name in databases)))

    def count_lost(messages):
        stored = exported()
        rows = [row for name in databases for row in kept(site, name)]
        whole = {(row["topic"], row["bytes"]) for row in rows if not row["truncated"]}
        cut = {(row["topic"], row["bytes"][:64]) for row in rows if row["truncated"]}
        counts = status(site)["counts"]
        assert len(rows) == counts["kept"]
        return counts["discarded"], [(topic, data[:300]) for topic, data, values in messages if not (
            stored.issuperset(values) or (topic, data) in whole or (topic, data[:64]) in cut)]

    messages = send(900)
    discarded, lost = count_lost(messages)
    assert discarded == 0 and not lost, "\n".join(map(str, lost[:10]))
    must(site.run("db", "alter", "few", "--series-max", "0"))
    replay(site)
    outstanding = {(row["topic"], row["bytes"][:64]) for name in databases for row in kept(site, name)
                   if not row["replayed"]}
    stored = exported()
    assert [(topic, data[:300]) for topic, data, values in messages
            if not stored.issuperset(values) and (topic, data[:64]) not in outstanding] == []

    discarded, lost = count_lost(messages + send(600, padding=b" " * 20000))  # That uses up the bound.
    assert 0 < len(lost) <= discarded
