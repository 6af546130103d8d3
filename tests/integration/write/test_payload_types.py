"""Which field a value goes to, in line protocol, at the MQTT port and in the gateway."""
import time

import pytest

from harness import must
from harness.mqtt import Client
from write.test_coap import rows, running

STEPS = [
    ('{"temp":"unavailable","state":"error","value":"ON"}', 'state="error",temp_string="unavailable",value="ON"'),
    ('{"temp":21,"speed":7}', "speed=7i,temp=21"),
    ('{"speed":0.0}', "speed_float=0"),
    ('{"temp":9007199254740993}', "temp=9007199254740992,temp_integer=9007199254740993i"),
    ('{"temp":"21.5","speed":"8","state":"9"}', 'speed=8i,state="9",temp=21.5'),
]


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(nodes=1, shards=1, workers=1)
    node = cluster.nodes[0]
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}}}\n")
    return cluster.start()


def check(site, table, send):
    """The table has older fields, whose types the node forgets at a delete and a gateway has never seen."""
    site.nodes[0].write("/write", f'{table},old=1 state="ok",value="OFF",speed=1i 1\n{table},old=2 speed=2i 1\n')
    must(site.run("query", f"DELETE FROM {table} WHERE old = '2'"))
    for message, _ in STEPS:
        send(table, message)
    send(table, f"{table},topic={table} speed=3")
    found = [row.split(" ")[1] for row in rows(site, table) if "topic=" in row]
    assert sorted(",".join(sorted(fields.split(","))) for fields in found) == sorted(
        [fields for _, fields in STEPS] + ["speed_float=3"])


def test_at_the_mqtt_port(site):
    node = site.nodes[0]
    with Client(node.native + 4) as client:
        check(site, "port", client.publish)
    assert node.metric("millrace_mqtt_split_fields_total") == 3
    assert node.log.read_text().count('"speed_float" (NAME_TYPE)') == 1


def test_in_the_gateway(site, tmp_path):
    with running(site, tmp_path) as (gateway, device):
        check(site, "coap", device.post)
        assert gateway.said().count("NAME_TYPE") == 3


def test_a_quoted_reading_replaces_no_other_after_a_restart(site):
    """The node then knows the earlier reading only from its table, where it is a number."""
    node, second = site.nodes[0], int(time.time()) - 60
    for values in (("1", '"2"', '"3"'), ('"3"', '"4"')):
        with Client(node.native + 4) as client:
            for value in values:
                client.publish("tied", f'{{"ts":{second},"temp":{value}}}')
        node.stop()
        site.start()
    assert [row.split(" ")[1] for row in rows(site, "tied")] == [f"temp={n}" for n in (1, 2, 3, 4)]


def test_lines_store_each_number_that_its_field_holds_exactly(site):
    """The first line of a series is parsed, and later ones are read by a run, unless they have a string."""
    node = site.nodes[0]
    node.write("/write", "mem total=1i,free=1u,load=0.5 1")
    for at, more in ((2, ""), (3, ""), (4, 'note="x",')):
        node.write("/api/v3/write_lp?db=default&precision=nanosecond",
                   f"mem {more}total=8000000000u,free=7,load=2i {at}")
    for bad in (f"total={2**63}u", "free=-1i", f"load={2**53 + 1}i", "total=1.5", f"total={2**53 + 1}", 'load="1"'):
        assert node.post("/write", f"mem {bad} 9".encode())[0] == 400, bad
    must(site.run("write", data="mem total=8000000000u,free=7,load=2i 5"))
    found = [sorted(row.split(" ")[1].replace('note="x",', "").split(",")) for row in rows(site, "mem")]
    assert found[1:] == [["free=7u", "load=2", "total=8000000000i"]] * 4
