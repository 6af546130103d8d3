"""The site's session at a broker: changes of its topics, its loss, and its backlog. With mosquitto and NATS."""
import calendar
import collections
import contextlib
import itertools
import json
import re
import shutil
import threading
import time

import pytest

from harness import cannot_run, mosquitto, mqtt, wait_success, wait_until
from harness.mosquitto import Mosquitto, Nats, brokers_of, section, wait_subscriber
from harness.problems import listed, wait_healthy, wait_problem

pytestmark = pytest.mark.default_election_timeout

HARMLESS_S = 15  # MQTT_GAP_HARMLESS_S


@pytest.fixture(params=["mosquitto", "nats"])
def broker(request, tmp_path):
    if not (mosquitto.NATS_PROGRAM if request.param == "nats" else mosquitto.PROGRAM):
        cannot_run(f"{request.param} is not installed")
    with (Nats if request.param == "nats" else Mosquitto)(tmp_path / "broker") as started:
        yield started


# After a reconnect, the site waits for NATS to resend, which takes half a minute.
both_if_long = pytest.mark.parametrize("broker", ["mosquitto", pytest.param("nats", marks=pytest.mark.long)],
                                       indirect=True)
only_mosquitto = pytest.mark.parametrize("broker", ["mosquitto"], indirect=True)


def hall(broker, *topics, **more):
    return {"name": "hall", "url": f"mqtt://127.0.0.1:{broker.port}", "topics": topics, **more}


def subscribe(cluster, entry):
    node = next(node for node in cluster.nodes if node.is_up())
    wait_success(lambda: node.run("config", "set", f"mqtt.brokers={json.dumps([entry])}"))
    return wait_subscriber(cluster, "hall")


def restart(cluster, entry):
    for node in cluster.nodes:
        node.configure(cluster.nodes, settings=section(entry))
    return wait_subscriber(cluster.start(), "hall")


def publish(broker, topic, numbers):
    """The readings have no timestamps, so each copy would be a row."""
    with mqtt.Client(broker.port, 4) as device:
        device.publish_all((topic, json.dumps({"n": n})) for n in numbers)


def expect_once(node, broker, numbers, topic="plant/oven/temp", may_double=False):
    """Two more readings follow the others and their copies."""
    def stored():
        lines = node.run("export", "--db", "default", "--table", "plant").stdout
        return collections.Counter(int(n) for n in re.findall(r" n=(-?\d+)", lines))

    last = min([0, *stored()])
    for mark in (last - 1, last - 2):
        publish(broker, topic, [mark])
        wait_until(lambda: mark in stored(), node.tail)
    expected = collections.Counter([*numbers, *range(last - 2, 0)])
    found = collections.Counter(set(stored())) if may_double else stored()
    found = collections.Counter({n: 1 if n < 0 else count for n, count in found.items()})  # A change may double those.
    assert (expected - found, found - expected) == ({}, {}), node.tail()


@contextlib.contextmanager
def streaming(broker, topic):
    def send():
        with mqtt.Client(broker.port, 4, client_id="stream") as device:
            for n in itertools.takewhile(lambda _: not done.wait(0.01), itertools.count()):
                device.publish(topic, json.dumps({"n": n}))
                sent.append(n)

    sent, done = [], threading.Event()
    sender = threading.Thread(target=send)
    sender.start()
    try:
        yield sent
    finally:
        done.set()
        sender.join()


def wait_unsubscribed(node, broker, topic):
    """Wait until a message on this topic no longer reaches the site. It has no value to store."""
    def is_gone():
        before = brokers_of(node)["hall"]["messages"]
        with mqtt.Client(broker.port, 4) as device:
            device.publish_all([(topic, "null")] * 100)
        time.sleep(0.5)
        return brokers_of(node)["hall"]["messages"] < before + 100  # NATS has some traffic of its own.

    wait_until(is_gone, node.tail)


def period_of(problem):
    return [calendar.timegm(time.strptime(text, "%Y-%m-%dT%H:%M:%SZ"))
            for text in re.findall(r"\d{4}-\S+Z", problem["cause"])]


def test_each_message_is_stored_while_the_topics_change(make_cluster, broker):
    cluster = make_cluster(nodes=1, shards=1).start()
    node = subscribe(cluster, hall(broker, "#"))
    with streaming(broker, "plant/oven/temp") as sent:
        for topics in (["plant/#"], ["plant/oven/temp", "yard"], ["plant/+/temp", "plant/oven/+/max"],
                       ["#", "plant/#", "plant/oven/temp"], ["+/oven/temp"]):
            subscribe(cluster, hall(broker, *topics))
            before = len(sent)
            wait_until(lambda: len(sent) > before + 10, "the device has stopped")
    expect_once(node, broker, sent, may_double=True)
    wait_unsubscribed(node, broker, "yard")
    assert node.log.read_text().count("broker hall: connected") == 1
    assert [problem for problem in listed(node)[1] if problem["part"] != "copies"] == []


@both_if_long
def test_a_backlog_of_the_old_topics_is_stored_once_even_if_its_readings_are_equal(make_cluster, broker):
    cluster = make_cluster(nodes=1, shards=1)
    assert restart(cluster, hall(broker, "plant/oven/+", "yard")).stop() == 0
    publish(broker, "plant/oven/temp", [7] * 3000)
    node = restart(cluster, hall(broker, "plant/#"))
    expect_once(node, broker, [7] * 3000)
    wait_unsubscribed(node, broker, "yard")


@both_if_long
def test_a_backlog_is_stored_even_if_its_topics_are_no_longer_configured(make_cluster, broker):
    cluster = make_cluster(nodes=1, shards=1)
    assert restart(cluster, hall(broker, "plant/old/#")).stop() == 0
    publish(broker, "plant/old/temp", range(20))
    expect_once(restart(cluster, hall(broker, "plant/oven/#")), broker, range(20))


@only_mosquitto
def test_overlapping_topics_are_a_warning_that_names_their_cover(make_cluster, broker):
    node = subscribe(make_cluster(nodes=1, shards=1).start(), hall(broker, "plant/+/temp", "plant/oven/+"))
    wait_problem(node, "flow_warning", 'replace both with "plant/+/+"')


@only_mosquitto
def test_an_unknown_filter_is_a_warning_whose_remedy_removes_it(make_cluster, broker):
    with mqtt.Client(broker.port, 4, client_id="millrace-test-hall", clean=False) as earlier:
        earlier.subscribe("#", qos=1)
    cluster = make_cluster(nodes=1, shards=1).start()
    node = subscribe(cluster, hall(broker, "plant/#"))
    publish(broker, "yard", [1])
    wait_problem(node, "flow_warning", "add it to topics and remove it again")
    subscribe(cluster, hall(broker, "plant/#", "#"))
    wait_problem(node, "flow_warning", "overlap")
    subscribe(cluster, hall(broker, "plant/#"))
    wait_unsubscribed(node, broker, "yard")
    expect_once(node, broker, [])
    wait_healthy(node)


@only_mosquitto
def test_a_wider_filter_in_the_record_is_replaced_after_its_backlog(make_cluster, broker):
    """Release 0.13.0 subscribed to the cover of overlapping topics, and so has left such records."""
    cluster = make_cluster(nodes=1, shards=1)
    assert restart(cluster, hall(broker, "plant/+/+")).stop() == 0
    publish(broker, "plant/press/temp", range(20))
    node = restart(cluster, hall(broker, "plant/+/temp", "plant/oven/+"))
    wait_unsubscribed(node, broker, "plant/press/force")
    expect_once(node, broker, range(20), "plant/press/temp")


@only_mosquitto
def test_the_history_of_the_settings_names_the_filters_of_a_session_without_a_record(make_cluster, broker):
    cluster = make_cluster(nodes=1, shards=1).start()
    subscribe(cluster, hall(broker, "plant/oven/temp"))
    node = subscribe(cluster, hall(broker, "#", url=f"mqtt://localhost:{broker.port}"))
    assert "resumed the session" in node.log.read_text()
    expect_once(node, broker, [])


@only_mosquitto
def test_a_backlog_of_two_known_filters_is_stored_whole_with_a_warning(make_cluster, broker):
    never_expires = b"\x11\xff\xff\xff\xff"  # mosquitto sends copies only with MQTT 5.
    with mqtt.Client(broker.port, 5, client_id="millrace-test-hall", clean=False, props=never_expires) as earlier:
        earlier.subscribe("plant/#", "plant/oven/#", qos=1)
    publish(broker, "plant/oven/temp", range(20))
    node = restart(make_cluster(nodes=1, shards=1), hall(broker, "plant/#", "plant/oven/#"))
    expect_once(node, broker, [*range(20)] * 2)
    wait_problem(node, "flow_warning", "broker hall: copies: messages without timestamps")


@only_mosquitto
def test_the_next_leader_knows_the_filters_and_a_failover_is_quiet(make_cluster, broker):
    cluster = make_cluster(shards=1)
    first = restart(cluster, hall(broker, "plant/oven/temp"))
    for node in cluster.nodes:  # Nothing but the record has the old filter.
        if node is not first:
            assert node.stop() == 0
            node.configure(cluster.nodes, settings=section(hall(broker, "#")))
            node.start()
            cluster.wait_ready()
    others = [node for node in cluster.nodes if node is not first]
    for node in others:  # A reading that arrives while the filter changes may be stored twice.
        node.freeze()
    first.kill()
    publish(broker, "plant/oven/temp", range(50))
    for node in others:
        node.thaw()
    second = wait_subscriber(cluster, "hall")
    expect_once(second, broker, range(50))
    assert not [each for each in listed(second)[1] if each["subject"] == "broker hall"]


def test_a_session_that_is_lost_in_a_power_cut_is_a_loss(make_cluster, broker):
    began = int(time.time())
    cluster = make_cluster(shards=1)
    expect_once(restart(cluster, hall(broker, "#")), broker, [])
    for node in cluster.nodes:
        node.kill()
    cut = time.time()
    broker.stop()
    shutil.rmtree(broker.dir / "jetstream", ignore_errors=True)
    broker.start()
    publish(broker, "plant/oven/temp", range(50))
    published = int(time.time())
    for node in cluster.nodes[1:]:
        node.start()
    loss = wait_problem(cluster.node(2), "flow_loss", "broker hall: session: the broker has lost the session")
    start, end = period_of(loss)
    assert began - 1 <= start <= cut and published - 1 <= end <= time.time()
    assert loss["count"] == 1 and "persistence true" in loss["remedy"]


@only_mosquitto
def test_the_period_of_a_loss_covers_an_earlier_one_before_a_restart(make_cluster, broker):
    def lose_session(count):
        assert node.stop() == 0
        broker.stop()
        broker.start()
        wait_subscriber(cluster.start(), "hall")
        wait_until(lambda: wait_problem(node, "flow_loss", "lost the session")["count"] == count, node.tail)
        return period_of(wait_problem(node, "flow_loss", "lost the session"))

    cluster = make_cluster(nodes=1, shards=1)
    node = restart(cluster, hall(broker, "#"))
    first = lose_session(1)
    time.sleep(1.1)  # Periods have whole seconds.
    expect_once(node, broker, [])  # The site has heard the broker since.
    start, end, last_start = lose_session(2)
    assert start == first[0] < last_start <= end
    assert "still have it; then run millrace acknowledge" in node.run("status").stdout


@pytest.mark.long
@only_mosquitto
def test_a_broker_that_is_removed_and_added_again_has_a_backlog(make_cluster, broker):
    cluster = make_cluster(nodes=1, shards=1).start()
    node = subscribe(cluster, hall(broker, "#"))
    node.run("config", "set", "mqtt.brokers=[]")
    wait_until(lambda: "broker hall: disconnecting" in node.log.read_text(), node.tail)
    time.sleep(HARMLESS_S + 2)
    publish(broker, "plant/oven/temp", range(10))
    expect_once(subscribe(cluster, hall(broker, "#")), broker, range(10))
    wait_problem(node, "flow_warning", "broker hall: backlog: messages without timestamps")


def test_a_restart_and_another_identifier_or_address_are_quiet(make_cluster, broker, tmp_path):
    cluster = make_cluster(nodes=1, shards=1).start()
    assert subscribe(cluster, hall(broker, "#")).stop() == 0
    if isinstance(broker, Nats):  # Only this one keeps its sessions on disk.
        broker.stop()
        broker.start()
    publish(broker, "plant/oven/temp", range(10))
    node = wait_subscriber(cluster.start(), "hall")
    expect_once(node, broker, range(10))
    subscribe(cluster, hall(broker, "#", client_id="another"))
    with Mosquitto(tmp_path / "other") as other:
        subscribe(cluster, hall(other, "#", client_id="another"))
        expect_once(node, other, range(10))
        assert not re.search("lost the session|without timestamps", node.log.read_text())
        wait_healthy(node)


@pytest.mark.long
def test_only_a_long_backlog_without_timestamps_is_a_warning(make_cluster, broker):
    cluster = make_cluster(nodes=1, shards=1, settings=section(
        hall(broker, "plant/#"), hall(broker, "dated", name="dated"))).start()
    node = wait_subscriber(cluster, "hall")
    wait_subscriber(cluster, "dated")
    time.sleep(HARMLESS_S + 2)  # The record is older than that, unless the shutdown renews it.
    assert node.stop() == 0
    publish(broker, "plant/oven/temp", range(10))
    expect_once(wait_subscriber(cluster.start(), "hall"), broker, range(10))
    wait_healthy(node)

    stopped = int(time.time())
    assert node.stop() == 0
    publish(broker, "plant/oven/temp", range(10, 20))
    with mqtt.Client(broker.port, 4) as device:
        device.publish("dated", json.dumps({"n": 1, "ts": stopped}))
    time.sleep(HARMLESS_S + 2)
    expect_once(wait_subscriber(cluster.start(), "hall"), broker, range(20))
    warning = wait_problem(node, "flow_warning", "broker hall: backlog: messages without timestamps")
    start, end = period_of(warning)
    assert stopped - 10 <= start < stopped + HARMLESS_S < end <= time.time()
    assert len(listed(node)[1]) == 1
    if not isinstance(broker, Nats):  # That one responds to a ping before it delivers its queue.
        lines = node.run("export", "--db", "default").stdout.splitlines()
        marked = {int(re.search(r"n=(-?\d+)", line)[1]) for line in lines if "time_estimated=true" in line}
        assert marked - {-3, -4} == set(range(10, 20)), "only the two readings that follow at once may be marked too"


@pytest.mark.long
@only_mosquitto
def test_qos_0_after_a_long_gap_is_a_loss_unless_the_message_is_ignored(make_cluster, broker):
    def publish_with_qos_0(topic):
        before = brokers_of(node)["hall"]["messages"]
        with mqtt.Client(broker.port, 4) as device:
            device.start([(topic, "1")], qos=0)
            wait_until(lambda: brokers_of(node)["hall"]["messages"] > before, node.tail)

    cluster = make_cluster(nodes=1, shards=1)
    assert restart(cluster, hall(broker, "#")).stop() == 0
    node = wait_subscriber(cluster.start(), "hall")
    publish_with_qos_0("yard/after_a_restart")
    stopped = int(time.time())
    assert node.stop() == 0
    time.sleep(HARMLESS_S + 2)
    wait_subscriber(cluster.start(), "hall")
    publish_with_qos_0("edgex/configs/ignored")
    publish_with_qos_0("yard/gate")
    loss = wait_problem(node, "flow_loss", '"yard/gate" is published with QoS 0')
    start, end = period_of(loss)
    assert stopped - 10 <= start < stopped + HARMLESS_S < end <= time.time()
    assert loss["count"] == 1 and "QoS 1" in loss["remedy"]
