"""millrace-gateway against both OPC UA servers, through outages of real length. `./check.sh opcua` runs this.

The servers keep a ledger of their samples. "Exact" means that the site has each of them once, with its value and its
time, and no other row in that period. With -rP, the tests print their figures.
"""
import contextlib
import hashlib
import json
import re
import signal
import ssl
import time
import urllib.parse

import pytest

from harness import must, wait_until
from harness.link import Link
from harness.opcua import CONSTANTS, KINDS, Collection, Server

pytestmark = pytest.mark.default_election_timeout

YEAR = 365 * 86400


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=1, workers=1).start()


@pytest.fixture(params=KINDS)
def collect(request, tmp_path):
    """Starts a server with these options, and returns its Collection."""
    with contextlib.ExitStack() as stack:
        def start(site, options=None, **keys):
            server = stack.enter_context(Server(tmp_path / "server", request.param, **options or {}))
            return Collection(site, server, re.sub(r"\W", "_", request.node.name)[-60:], **keys)

        yield start


def promql(site, query):
    status, body = site.nodes[0].request(site.nodes[0].http, "/api/v1/query?query=" + urllib.parse.quote(query))
    assert status == 200, body
    return [float(each["value"][1]) for each in json.loads(body)["data"]["result"]]


@pytest.mark.parametrize("is_encrypted", [True, False])
def test_types_shapes_and_qualities_are_exact(site, collect, is_encrypted):
    line = collect(site, {"open": not is_encrypted}, paths=["Plant/{folder}/#"], exclude=["Plant/Line/#"])
    plain = {"security": "none", "server_sha256": None, "user": None, "password_file": None}
    with line.gateway(**{} if is_encrypted else plain):
        assert line.wait_constants() == CONSTANTS
        assert all(row["folder"] == row["path"].split("/")[1] for row in line.rows())
        assert line.wait_state("ok")["refused"] == 0
        assert sorted(promql(site, f'{line.name}{{folder="Quality"}}')) == [4.5, 7]


def test_ten_thousand_variables_a_second_are_stored(site, collect):
    line = collect(site, {"sensors": 10000}, paths=["Plant/#"], repeat="0s",
                   exclude=[f"Plant/{folder}/#" for folder in ("Line", "Types", "Shapes", "Quality")])
    with line.gateway():
        line.wait_round()  # The gateway has subscribed.
        first = line.wait_round()
        time.sleep(5)
        last = line.wait_round()
    assert line.sensor_faults(first, last) == {"lost": 0, "invented": 0}
    print(f"{(last - first + 1) * 10000} samples are exact")


@pytest.mark.parametrize("blow", [Link.cut, Link.black_hole])
def test_a_cut_of_ten_seconds_loses_nothing(site, collect, blow):
    line = collect(site)
    with Link(line.server.port) as link, line.gateway(url=f"opc.tcp://{link.address}"):
        first = line.wait_next_tick()
        blow(link)
        time.sleep(10)
        assert line.faults(first, max(line.server.ledger()))["lost"], "the gateway has bypassed the link"
        link.restore()
        print(f"{line.wait_exact(first)} samples are exact")


def test_a_server_with_its_own_limits_loses_nothing_in_a_cut(site, collect):
    line = collect(site, {"stock": True, "sensors": 1500}, paths=["Plant/#"],
                   exclude=[f"Plant/{folder}/#" for folder in ("Line", "Types", "Shapes", "Quality")])
    with Link(line.server.port) as link, line.gateway(url=f"opc.tcp://{link.address}"):
        line.wait_round()
        first = line.wait_round()
        link.cut()
        time.sleep(10)
        link.restore()
        last = line.wait_round()
        wait_until(lambda: not any(line.sensor_faults(first, last).values()), lambda: line.sensor_faults(first, last),
                   pause_max=2)


def test_a_backlog_that_exceeds_a_message_loses_nothing(site, tmp_path):
    with Server(tmp_path / "server", texts=30) as server, Link(server.port) as link:
        line = Collection(site, server, "backlog", url=f"opc.tcp://{link.address}",
                          paths=["Plant/Line/#", "Plant/Notes/#"])
        with line.gateway() as gateway:
            first = line.wait_next_tick()
            link.cut()
            end = max(server.ledger()) + 32  # That makes 11 MB.
            wait_until(lambda: end in server.ledger(), "the server stands still")
            link.restore()
            line.wait_exact(first)
            assert "may lack" not in gateway.said()


def test_the_status_fails_when_the_server_has_lost_its_plc(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1, workers=1).start()

    def problems():
        return [(each["kind"], each["count"], each["cause"])
                for each in json.loads(site.run("status", "--json").stdout)["problems"]
                if each["subject"] == "opcua unplugged"]

    with Server(tmp_path / "server") as server:
        line = Collection(site, server, "unplugged")
        with line.gateway():
            line.wait_next_tick()
            assert not problems()
            server.unplug()
            (kind, count, cause), = wait_until(problems, line.status, pause_max=2)
            assert (kind, count) == ("flow_stopped", 3) and "BadNoCommunication" in cause
            assert site.run("status").returncode == 1


@pytest.mark.parametrize("blow", [signal.SIGKILL, signal.SIGSTOP])
@pytest.mark.parametrize("remedy", ["standby", "history"])
def test_a_failover_loses_nothing(site, collect, remedy, blow):
    line = collect(site, {"history": remedy == "history"}, standby=remedy == "standby", paths=["Plant/Line/Tick"])
    with line.gateway("holder") as holder:
        first = line.wait_next_tick()
        with line.gateway("heir") as heir:
            ready = 0
            if remedy == "standby":
                heir.wait_said("is ready as the standby")
                ready = time.time_ns()
            # A standby only knows that it has all samples from the time when it subscribed.
            wait_until(lambda: (line.status().get("collected") or 0) > ready, line.status, pause_max=1)
            holder.process.send_signal(blow)
            heir.wait_said("is collected by this gateway")
            line.wait_exact(first)
            holder.process.send_signal(signal.SIGCONT)
            time.sleep(3)  # Whatever it still had in its hands must do no harm.
            print(f"{line.wait_exact(first)} samples are exact")
            assert "may lack" not in heir.said()


def test_a_failover_without_a_remedy_counts_its_gap(site, collect):
    line = collect(site)
    with line.gateway("holder") as holder:
        first = line.wait_next_tick()
        with line.gateway("heir") as heir:
            wait_until(lambda: line.status().get("collected"), line.status, pause_max=1)
            holder.process.kill()
            heir.wait_said("may lack samples")
            faults = line.faults(first, line.wait_next_tick())
            assert faults["lost"] and not faults["invented"]
            wait_until(lambda: line.status()["gaps"] == 1, line.status, pause_max=1)
            print(f"{len(faults['lost'])} samples are lost")


def test_the_series_continue_after_a_restart_with_other_ids(site, collect):
    line = collect(site, paths=["Plant/Line/#", "Plant/Shapes/Drive/#"])
    with line.gateway():
        line.wait_next_tick()
        before = {row["path"] for row in line.rows()}
        line.server.kill()
        line.wait_state("unreachable")
        line.since = time.time_ns()
        line.server.start(shift=3)
        began, ready = line.server.ledger()[0], time.monotonic()
        first = line.wait_next_tick()
        print(f"the series continue after {time.monotonic() - ready:.1f} s")
        line.wait_exact(first)
        assert {row["path"] for row in line.rows()} == before
        assert [row["value"] for row in line.rows("Shapes/Drive/Motor/Rpm") if row["time"] > began - 5e9][-1] == 1450


@pytest.mark.parametrize("every", ["100ms", "0s"])  # Without sampling, open62541 does not report the removal.
def test_a_removed_variable_ends_only_its_own_series(site, collect, every):
    line = collect(site, repeat="1s", every=every)
    spare = f'{line.name}{{path="Plant/Line/Spare"}}'
    with line.gateway():
        wait_until(lambda: promql(site, spare) == [1], line.status, pause_max=1)
        line.server.remove_spare()
        after = max(line.server.ledger()) + 3  # The node is gone by this tick.
        removed = time.monotonic()
        deadline = wait_until(lambda: line.server.ledger().get(after), "the server stands still")
        wait_until(lambda: not promql(site, spare), lambda: line.rows("Line/Spare")[-3:], pause_max=1)
        print(f"its series ends after {time.monotonic() - removed:.1f} s")
        assert max(row["time"] for row in line.rows("Line/Spare") if row["quality"] == 0) < deadline
        wait_until(lambda: line.status()["variables"] == 2, line.status, pause_max=1)
        line.wait_next_tick()
        assert not promql(site, spare)


@pytest.mark.parametrize("fault", ["fingerprint", "password", "trust"])
def test_a_refusal_says_what_to_do(site, collect, fault):
    line = collect(site)
    keys, state, advice = {
        "fingerprint": ({"server_sha256": "ab" * 32}, "untrusted", line.server.sha256),
        "password": ({"password_file": "wrong"}, "denied", "password_file"),
        "trust": ({}, "denied", line.sha256)}[fault]
    (line.folder / "wrong").write_text("three-eels\n")
    if fault == "trust":
        line.server.kill()
        line.server.trust(line.server.folder / "server.der")
        line.server.start()
    with line.gateway(**keys) as gateway:
        tried = gateway.run("try", line.name)
        assert (tried.returncode, tried.stdout) == (1, "") and advice in tried.stderr
        assert advice in line.wait_state(state)["error"]
        assert not line.rows() and "three-eels" not in tried.stderr + gateway.said()
        print(tried.stderr)
        if fault == "trust":
            line.server.kill()
            line.server.trust(line.identity)
            line.server.start()
            must(gateway.run("try", line.name))
            line.wait_next_tick()


def test_a_server_may_send_a_chain_of_certificates(site, tmp_path):
    server = Server(tmp_path / "server", "node-opcua")
    server.make_certificate(has_issuer=True)
    with server, Link(server.port) as link:
        line = Collection(site, server, "chain", url=f"opc.tcp://{link.address}")
        issuer = hashlib.sha256(ssl.PEM_cert_to_DER_cert((server.folder / "ca.pem").read_text())).hexdigest()
        tried = line.gateway(server_sha256=issuer).run("try", line.name)
        assert tried.returncode == 1 and server.sha256 in tried.stderr
        with line.gateway():
            first = line.wait_next_tick()
            link.cut()
            link.restore()
            print(f"{line.wait_exact(first)} samples are exact")


@pytest.mark.parametrize("offset", [YEAR, -YEAR])
def test_a_wrong_clock_is_corrected_and_a_constant_repeats(site, collect, offset):
    line = collect(site, {"clock": offset}, repeat="2s")
    with line.gateway():
        line.wait_exact(line.wait_next_tick())
        assert line.wait_state("ok")["clock_offset"] == offset
        wait_until(lambda: promql(site, f'{line.name}{{path="Plant/Line/Setpoint"}}') == [250], line.rows)
        original, *repeats = line.rows("Line/Setpoint")
        assert line.server.ledger()[0] - line.offset() - original["time"] >= 3600 * 10**9 - 10**6
        assert repeats and all(row["time"] % (2 * 10**9) == 0 for row in repeats)


def test_a_site_without_a_quorum_loses_nothing(make_cluster, collect):
    site = make_cluster(shards=1, workers=1).start()
    line = collect(site)
    with line.gateway():
        first = line.wait_next_tick()
        for node in site.nodes[:2]:
            node.kill()
        time.sleep(30)
        for node in site.nodes[:2]:
            node.start()
        print(f"{line.wait_exact(first)} samples are exact")
