"""One run makes the managed site s10. Each test continues from the previous one, and test_years.py has a fleet."""
import json
import re
import stat

import pytest

from fleet import Fleet, changes, warnings
from lab import NETWORK


@pytest.fixture(scope="module")
def fleet(lab):
    hosts = lab.up([10], 3)
    yield Fleet(lab, hosts[:2])
    for host in hosts:
        lab.crash(host)


def test_one_run_founds_a_site_and_shows_no_secret(fleet):
    fleet.sites["s10"].update(millrace_managed=True, millrace_backup_every="12h",
                              millrace_databases=[{"name": "kept", "retention": "30d"}])
    output = fleet.play("millrace.edge.site", "-vvv", "--diff", "--skip-tags=sql,observe")
    key = fleet.pki / "site_s10/site.key"
    assert key.read_text() == fleet.file("s10n2", "/var/lib/millrace/keys/site.key").read_text()
    assert {stat.S_IMODE(path.stat().st_mode) for path in key.parent.iterdir()} == {0o600}
    fleet.command("s10", "write", "-", "--db", "plant", data="valve,id=1 open=0.75\n")
    assert re.search(r"^kept +30d ", fleet.lab.ssh("s10n2", "sudo millrace db list"), re.M)
    assert [node["tls"]["managed"] for node in fleet.nodes("s10")] == [True, True]
    assert "every: 12h" in fleet.lab.ssh("s10n2", "sudo millrace config get settings")
    assert not warnings(output) and json.loads((key.parent / "clients.json").read_text()).keys() == {"device"}
    assert fleet.leaks(output) == []


def test_the_packaged_unit_lets_large_queries_run_at_a_low_priority(fleet):
    """Its filter of system calls could forbid that, or the reads of a worker. Field 19 of `stat` is the niceness."""
    stats = fleet.lab.ssh("s10n1", "cat /proc/$(systemctl show -P MainPID millraced)/task/*/stat")
    nices = {fields[1]: fields[18] for fields in map(str.split, stats.splitlines())}
    assert (nices["(queries)"], nices["(express)"]) == ("10", "0")
    fleet.command("s10", "write", "-", "--db", "sealed", data="valve,id=1 open=0.25 1\nvalve,id=2 open=1 1\n")
    fleet.lab.ssh("s10n1", "sudo millrace delete --db sealed --table valve --where id=2 --yes")
    for _ in range(3):  # The first query opens the segment on a thread, and the worker then reads it.
        assert "0.25" in fleet.command("s10", "query", "--db", "sealed", "--table", "valve")
    fleet.lab.ssh("s10n1", "sudo millrace db drop sealed --yes")


@pytest.mark.long
def test_a_second_run_changes_nothing(fleet):
    before = fleet.starts()
    assert changes(fleet.play("site")) == changes(fleet.play("site", "--check")) == 0 and fleet.starts() == before


@pytest.mark.long
def test_an_arbiter_joins_and_the_gateways_get_the_limits_of_the_inventory(fleet):
    fleet.list_host("s10n3", millrace_arbiter=True, millrace_zone="office")
    fleet.sites["s10"].update(millrace_gateway={"coap": {"allow": ["127.0.0.0/8"], "database": "plant"}},
                              millrace_clients=[{"name": "gateway", "roles": ["writer"], "databases": ["plant"]}])
    fleet.play("site")
    assert [(node["arbiter"], node["zone"]) for node in fleet.site_map("s10")["nodes"]] == [
        (False, ""), (False, ""), (True, "office")]
    clients = json.loads(fleet.lab.ssh("s10n1", "sudo millrace role list --json"))["clients"]
    assert [client["databases"] for client in clients if client["name"].startswith("gateway-")] == [["plant"]] * 3


@pytest.mark.long
def test_all_addresses_change_at_once(fleet):
    addresses = {host: f"{NETWORK}.10.{100 + number}" for number, host in enumerate(fleet.hosts)}
    for host in addresses:
        fleet.lab.crash(host)
    for host, address in addresses.items():
        fleet.lab.move(host, address)
        fleet.hosts[host]["ansible_host"] = address
        fleet.lab.start(host)
    for host in addresses:
        fleet.lab.wait(host)
    fleet.play("site")
    assert [node["host"] for node in fleet.site_map("s10")["nodes"]] == list(addresses.values())
    assert "0.75" in fleet.command("s10", "query", "--db", "plant", "--table", "valve")
