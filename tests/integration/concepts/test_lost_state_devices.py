"""Gateways, devices, SQL sessions and nodes that keep running while their site loses its state."""
import contextlib
import json
import signal
import socket
import subprocess
import time

import pytest

from harness import ROOT, TIMEOUT, TIME_SCALE, must, run, spawn, wait_success, wait_until
from harness.history import KINDS, Past
from harness.managed import wait_serving
from harness.modbus import Devices, Gateway
from harness.opcua import Collection, Server
from harness.postgresql import Postgresql
from harness.problems import wait_problem
from harness.python_package import built_package
from harness.rollups import do, values, wait_complete
from harness.stored_uplink import Managed, clusters, site_with_center
from harness.waiting import COMMAND_PAUSE

pytestmark = pytest.mark.default_election_timeout

both_kinds = pytest.mark.parametrize("kind", KINDS)


@pytest.fixture
def site(make_cluster):
    return make_cluster(nodes=1, shards=1, workers=1).start()


@pytest.fixture(name="new_cluster")
def make_clusters(tmp_path_factory):
    with clusters(tmp_path_factory) as new_cluster:
        yield new_cluster


def eventually(condition, why):
    return wait_until(condition, why, pause_max=COMMAND_PAUSE)


def rows(site, table):
    """There are none while the site cannot respond."""
    result = site.run("query", "--table", table, "--format", "json")
    return json.loads(result.stdout) if result.returncode == 0 else []


@contextlib.contextmanager
def suspended(*gateways):
    for gateway in gateways:
        gateway.process.send_signal(signal.SIGSTOP)
    yield
    for gateway in gateways:
        gateway.process.send_signal(signal.SIGCONT)


# ---- Gateways ------------------------------------------------------------------------------------


@pytest.fixture
def meters(tmp_path):
    """Two buses, and two units. Each unit's reading is 111 times its number."""
    with Devices(tmp_path / "devices", {unit: {"holding": {0: 111 * unit}} for unit in (1, 2)}, buses=2) as devices:
        yield devices


def poller(site, meters, name, bus=0, unit=1):
    device = {"name": name, "unit": unit, "profile": "meter", "every": "100ms"}
    return Gateway(site.dir / f"{name}.yaml", {
        "site": {"nodes": site.natives()}, "modbus": [{"bus": meters.urls()[bus], "devices": [device]}],
        "profiles": {"meter": {"fields": {"a": {"holding": 0}}}}})


def readings(site, name):
    return [row["a"] for row in rows(site, "meter") if row["device"] == name]


def wait_readings(site, gateway, more=3):
    count = len(readings(site, gateway.path.stem)) + more
    eventually(lambda: len(readings(site, gateway.path.stem)) >= count, gateway.said)


@pytest.mark.parametrize("kind", [pytest.param("made anew", marks=pytest.mark.extra), "rolled back"])
def test_two_gateways_keep_their_meters_apart(site, meters, kind):
    past = Past(site, kind)
    with poller(site, meters, "north") as north, contextlib.ExitStack() as stack:
        wait_readings(site, north)
        with suspended(north):  # The other meter gets the first series ID this time.
            past.restore()
            wait_readings(site, stack.enter_context(poller(site, meters, "south", bus=1, unit=2)))
        eventually(lambda: len(readings(site, "north")) >= 3 or 111 in readings(site, "south"), north.said)
        assert (set(readings(site, "south")), set(readings(site, "north"))) == ({222}, {111})
        assert "rejected" not in north.said()


@pytest.mark.extra
@both_kinds
def test_a_gateway_follows_a_field_that_has_another_type_now(site, meters, kind):
    past = Past(site, kind)
    with poller(site, meters, "north") as north:
        wait_readings(site, north)
        with suspended(north):
            past.restore()
            site.nodes[0].write("/write", 'meter,device=other a="text" 1')
        eventually(lambda: len(rows(site, "meter")) > 3 or "rejected" in north.said(), north.said)
        assert "rejected" not in north.said()
        assert all(111 in row.values() for row in rows(site, "meter") if row["device"] == "north")


@pytest.mark.extra
@both_kinds
def test_a_lease_from_before_does_not_count(site, meters, kind):
    past = Past(site, kind)
    with poller(site, meters, "first") as first:
        wait_readings(site, first)
        with poller(site, meters, "second") as second:
            with suspended(first):
                past.restore()
                wait_readings(site, second)
            first.wait_said("is on standby")
            wait_readings(site, second)
            assert first.said().count("polling started") == first.said().count("polling stopped")


@pytest.mark.extra
@both_kinds
def test_the_losses_of_a_gateway_are_listed_again_and_counted_once(site, kind):
    node = site.nodes[0]
    past = Past(site, kind)
    with Server(site.dir / "server") as server:
        line = Collection(site, server, "line")
        with line.gateway():
            line.wait_next_tick()
            server.kill()
            line.wait_state("unreachable")
            server.start()
            count = wait_problem(node, "flow_loss")["count"]
            past.restore()
            assert wait_problem(node, "flow_loss")["count"] == count


@pytest.mark.extra
@both_kinds
def test_an_opcua_collector_loses_no_sample_of_the_outage_and_repeats_its_constants(site, kind):
    past = Past(site, kind)
    with Server(site.dir / "server", history=1) as server:
        line = Collection(site, server, "line", repeat="2s")
        with line.gateway() as gateway:
            line.wait_next_tick()
            past.put_back()
            first = max(server.ledger()) + 1
            wait_until(lambda: first + 4 in server.ledger(), "the server stands still")
            site.start()
            eventually(lambda: line.rows("Line/Setpoint") or "rejected" in gateway.said(), gateway.said)
            assert "rejected" not in gateway.said()
            line.wait_exact(first)


# ---- Gateways that have joined a managed site ----------------------------------------------------


def restore_managed(past):
    past.put_back()
    past.cluster.nodes[0].start()
    wait_serving(past.cluster.nodes[0])


@pytest.mark.extra
def test_a_gateway_runs_the_stored_uplink_that_has_the_version_of_an_earlier_one(new_cluster):
    site = site_with_center(new_cluster)
    with site.own:
        site.connect()
        site.center.wait_rows("pump v=1 1")
        past = Past(site.cluster, "rolled back")
        changes = site.own.said().count("stored uplinks have changed")
        site.edit(lambda text: text.replace("200ms", "300ms"))
        wait_until(lambda: site.own.said().count("stored uplinks have changed") > changes, site.own.said)
        with suspended(site.own):
            restore_managed(past)
            site.edit(lambda text: text.replace("200ms", "400ms"))
        wait_until(lambda: site.own.said().count("stored uplinks have changed") > changes + 1, site.own.said)


@pytest.mark.extra
def test_a_gateway_learns_a_member_at_a_lower_version_of_the_site_map(new_cluster):
    site = Managed(new_cluster(), center=True)
    cluster, learned = site.cluster, site.config.with_name("gateway-site.learned")
    past = Past(cluster, "rolled back")
    with site.own:
        forgotten = [cluster.join(), cluster.join()]
        cluster.admin("cluster", "wait")
        for seconds in range(600, 610):  # Each change raises the version.
            cluster.cluster_command("set", "--dead-after", f"{seconds}s")
        forgotten.append(cluster.join())
        eventually(lambda: f":{forgotten[-1].native}" in learned.read_text(), learned.read_text)
        for node in forgotten:
            node.kill()
            cluster.nodes.remove(node)
        restore_managed(past)
        member = cluster.join()
        eventually(lambda: f":{member.native}" in learned.read_text(), learned.read_text)


@pytest.mark.extra
@both_kinds
def test_a_gateway_says_that_it_does_not_trust_a_site_with_another_ca(new_cluster, kind):
    site = Managed(new_cluster(), center=True)
    past = Past(site.cluster, kind)
    with site.own:
        site.admin("ca", "rotate")
        site.own.wait_said("and its new CA")
        past.put_back()
        if kind == "made anew":
            site.cluster.prepare()
        site.node.start()
        wait_serving(site.node)
        site.own.wait_said("TLS: its certificate")


# ---- Other clients -------------------------------------------------------------------------------


@pytest.mark.extra
@both_kinds
def test_a_microcontroller_delivers_what_it_has_kept(site, kind):
    source, node = ROOT / "client/embedded", site.nodes[0]
    must(run("cc", "-o", site.dir / "device", source / "examples/with_sender.c", *source.glob("*.c")))

    def wake(pressures):
        return run(site.dir / "device", site.dir / "flash", "127.0.0.1", node.native, "default", data=pressures)

    past = Past(site, kind)
    wait_success(lambda: wake("100\n"))
    past.put_back()
    assert wake("200\n").returncode == 1
    site.start()
    node.write("/write", "pump,hall=north bar=9 1")
    wait_success(lambda: wake(""))
    assert {(row["hall"], row["bar"]) for row in rows(site, "pump")} == {("north", 9), ("south wing", 2)}


PYTHON_WRITER = """
import sys, millrace
with millrace.connect(sys.argv[1], database=sys.argv[2]) as client:
    for line in sys.stdin:
        client.write("boiler", {"temp": float(line)}, {"id": "hot"}, int(line))
        client.flush()
        print("stored", flush=True)
"""


@contextlib.contextmanager
def python_writer(address, database):
    """A function that stores a number, which is also its timestamp, through one client."""
    with spawn("/usr/bin/python3", "-B", "-c", PYTHON_WRITER, address, database, text=True, environment=built_package(),
               stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        def write(number):
            print(number, file=writer.stdin, flush=True)
            assert writer.stdout.readline() == "stored\n"

        yield write


@pytest.mark.extra
@both_kinds
def test_the_library_follows_the_default_retention_policy(site, kind):
    node, past = site.nodes[0], Past(site, kind)
    setup = "CREATE DATABASE plant; CREATE RETENTION POLICY early ON plant DURATION INF REPLICATION 1 DEFAULT"
    do(node, "", setup)
    with python_writer(site.natives(), "plant") as write:
        def arrives_in(policy):
            write(1)
            return values(do(node, "plant", f"SELECT temp FROM {policy}.boiler"))

        assert arrives_in("early")
        past.restore()
        do(node, "", setup + "; CREATE RETENTION POLICY late ON plant DURATION INF REPLICATION 1 DEFAULT")
        eventually(lambda: arrives_in("late"), "the rows still go to the earlier default")


@pytest.mark.extra
@both_kinds
@pytest.mark.parametrize("transport", ["native", "http"])
def test_python_follows_a_field_that_has_another_type_now(site, kind, transport):
    node, past = site.nodes[0], Past(site, kind)
    address = f"http://127.0.0.1:{node.http}" if transport == "http" else site.natives()
    with python_writer(address, "default") as write:
        write(1)
        past.restore()
        node.write("/write", "boiler,id=cold temp=5i 1")
        write(2)
        write(3)
    assert {(row["id"], row["temp"]) for row in rows(site, "boiler")} == {("cold", 5), ("hot", 2), ("hot", 3)}


@pytest.mark.extra
@both_kinds
def test_the_load_generator_continues_and_reports_the_rows_that_the_site_has_forgotten(site, kind):
    past = Past(site, kind)
    load = site.load("--duration", "1h", "--rate", 2000, "--series", 50, "--verify")
    site.wait_rows(load)
    site.wait_rows(load)
    past.restore()
    site.wait_rows(load)
    assert load.poll() is None
    said = load.stop().output(code=1)
    assert "doubled 0, invented 0" in said and "lost 0," not in said, said


@pytest.fixture(scope="module")
def postgresql():
    with Postgresql() as server:
        yield server


def attach(postgresql, site, *others):
    site.nodes[0].write("/write?db=plant", "boiler,id=hot temp=90i 1")
    sql = postgresql.new_database()
    nodes = ",".join(each.natives() for each in (site, *others))
    sql("CALL millrace.attach(%s, 'plant')", f"millrace://{nodes}?timeout={20 * TIME_SCALE}")
    assert sql("SELECT id, temp FROM boiler") == [("hot", 90)]
    return sql


@pytest.mark.extra
@both_kinds
def test_an_sql_session_reads_the_present_rows_and_never_misreads_a_type(postgresql, site, kind):
    past = Past(site, kind)
    sql = attach(postgresql, site)
    past.restore()
    site.nodes[0].write("/write?db=plant", "boiler,id=cold,hall=b bar=2,temp=5.5 1")
    assert sql("SELECT id FROM boiler") == [("cold",)]
    for query in "SELECT temp FROM boiler", "SELECT max(temp) FROM boiler":
        assert "is not of type bigint" in sql.error(query)
    sql("CALL millrace.refresh()")
    assert sql("SELECT hall, bar FROM boiler") == [("b", 2)]


@pytest.mark.extra
def test_an_sql_session_follows_a_site_with_another_name(postgresql, site):
    sql, node = attach(postgresql, site), site.nodes[0]
    Past(site, "made anew").put_back()
    site.name = "restored"
    node.configure(site.nodes)
    site.start()
    node.write("/write?db=plant", "boiler,id=cold temp=5i 1")
    assert sql("SELECT id, temp FROM boiler") == [("cold", 5)]


@pytest.mark.extra
def test_an_sql_session_fails_only_once_if_its_site_is_restored_on_a_spare_machine(postgresql, site, make_cluster):
    spare = make_cluster(nodes=1, shards=1, workers=1, name="restored")
    sql = attach(postgresql, site, spare)
    site.nodes[0].kill()
    spare.start().nodes[0].write("/write?db=plant", "boiler,id=cold temp=5i 1")
    assert "millrace_public" in sql.error("SELECT id FROM boiler")  # The library takes it for a wrong address.
    assert sql("SELECT id, temp FROM boiler") == [("cold", 5)]


# ---- Nodes ---------------------------------------------------------------------------------------


@pytest.mark.extra
def test_a_rollup_continues_after_the_disks_of_all_nodes_went_back(make_cluster):
    site = make_cluster(shards=2, workers=1).start()
    node, minute = site.nodes[0], int(time.time()) // 60 - 5

    def assert_rolled_up(value):
        node.write("/write?db=plant&precision=s", f"boiler temp={value} {60 * minute}")
        wait_complete(site, time.time_ns(), "peaks")
        assert list(values(do(node, "plant", "SELECT max FROM peaks")).values()) == [value]

    do(node, "", """CREATE DATABASE plant; CREATE CONTINUOUS QUERY peaks ON plant RESAMPLE EVERY 300ms FOR 1h BEGIN
        SELECT max(temp) INTO peaks FROM boiler GROUP BY time(1m) END""")
    assert_rolled_up(1)
    past = Past(site, "rolled back")
    for value in 2, 3:  # Each new leader raises the number with which it fences off its predecessor.
        for each in site.nodes:
            each.kill()
        site.start()
        assert_rolled_up(value)
    past.restore()
    assert_rolled_up(4)


def boilers(kind, temp, second):
    return "".join(f"boiler,id={kind}{number} temp={temp} {second * 10**9}\n" for number in range(20))


def state_of(node):
    with contextlib.suppress(OSError, ValueError):
        return node.status()["history"]
    return {}


@pytest.mark.extra
@pytest.mark.parametrize("kind", ["rolled back", "recovered"])  # No site is made anew without one of its nodes.
def test_a_node_that_slept_through_it_uses_none_of_its_series_ids(make_cluster, kind):
    """The sleeper has cached the IDs of the hot boilers, which the other nodes then give to the cold ones."""
    site = make_cluster(shards=2, workers=1).start()
    *others, sleeper = site.nodes
    past = Past(site, "rolled back")
    for second in 1, 2:
        sleeper.write("/write", boilers("hot", 90, second))
    for node in others:  # The sleeper sees a later state of them, however little they have written.
        assert node.stop() == 0
        node.start()
        site.wait_ready()
    sleeper.write("/write", boilers("hot", 90, 3))
    sleeper.freeze()
    site.nodes = others
    past.put_back()
    site.nodes = [*others, sleeper]
    for node in others:
        node.start()
    if kind == "recovered":
        wait_success(lambda: others[0].run("node", "recover", "--force"))
    for node in others:
        node.wait_ready()
    others[0].write("/write", boilers("cold", 5, 1))

    body = boilers("hot", 90, 4).encode()
    with socket.create_connection(("127.0.0.1", sleeper.http), TIMEOUT) as early:  # It is read first after the sleep.
        early.sendall(b"POST /write HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))
        sleeper.thaw()
        if kind != "recovered":
            eventually(lambda: state_of(sleeper).get("stuck"), lambda: state_of(sleeper))
            eventually(lambda: sleeper.run("status").returncode == 1, "the status reports no problem")
            wait_success(lambda: sleeper.run("node", "recover", "--force"))
        eventually(lambda: all(state_of(node).get("era") == 1 and node.readiness() for node in site.nodes),
                   lambda: [state_of(node) for node in site.nodes])
    sleeper.write("/write", boilers("hot", 90, 5))
    found = eventually(lambda: rows(site, "boiler"), sleeper.tail)
    assert all(row["id"].startswith("hot") == (row["temp"] == 90) for row in found)
    assert len(found) >= (40 if kind == "recovered" else 80)
