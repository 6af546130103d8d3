"""Managed sites through years of changes, from the packages and under load. Each test continues from the previous one.

    s11   the center, which begins with one host      s14   a site that Ansible deployed with the previous release
    s12   a site of three hosts                       s15   a site that was set up by hand with that release
    s13   a site of one host
"""
import contextlib
import json
import re

import pytest

from fleet import DEVICE, Fleet, changes, warnings
from harness.releases import PREVIOUS, programs
from lab import NETWORK
from ledger import Ledger
from releases import BROKEN, ROOT, TODAY
from test_setup import install

pytestmark = pytest.mark.long
CENTER, LARGE, SMALL, DEPLOYED, BY_HAND = "s11", "s12", "s13", "s14", "s15"
SITES = (LARGE, SMALL)
UPLINK = {"name": "hq", "database": "plant", "center": f"site_{CENTER}", "into": "fleet", "every": "1s"}
BACK_UP = "sudo millrace backup --scheduled --now --node /run/millrace/admin.sock /var/lib/millrace"


def only(*sites):
    return "--limit=" + ",".join(f"site_{site}" for site in sites)


def admin(fleet, host, command):
    return fleet.lab.ssh(host, f"sudo millrace {command} --node /run/millrace/admin.sock")


def members(fleet, host):
    return {node["id"]: node["host"] for node in json.loads(admin(fleet, host, "cluster nodes --json"))["nodes"]}


def clients(fleet, host):
    return {client["name"]: client for client in json.loads(admin(fleet, host, "role list --json"))["clients"]}


def boot_again(lab, host, meanwhile):
    lab.crash(host)
    meanwhile(host)
    lab.start(host)
    lab.wait(host)


def expect_all_kept(ledger):
    for site in SITES:
        ledger.expect_kept(site)
        ledger.expect_kept(site, CENTER)


@contextlib.contextmanager
def new_fleet(lab, sizes):
    """The hosts that `sizes` counts are booted, and the test decides which of them the inventory lists."""
    hosts = [host for site, count in sizes.items() for host in lab.up([int(site[1:])], count)]
    yield Ledger(Fleet(lab, hosts))
    for host in hosts:
        lab.crash(host)


class TestFleet:
    @pytest.fixture(scope="class")
    def ledger(self, lab):
        with new_fleet(lab, {CENTER: 3, LARGE: 3, SMALL: 1}) as ledger:
            yield ledger

    def test_one_run_deploys_the_fleet_although_a_site_is_unreachable(self, ledger):
        fleet, lab = ledger.fleet, ledger.fleet.lab
        del fleet.hosts["s11n2"], fleet.hosts["s11n3"]
        for site, variables in fleet.sites.items():
            variables.update(millrace_managed=True, millrace_monitoring=True, millrace_backup_every="1h",
                             millrace_uplinks=[UPLINK] if site in SITES else [])
        fleet.sites[CENTER]["millrace_browser_names"] = [f"{NETWORK}.11.0/24"]
        fleet.hosts["s12n3"]["millrace_zone"] = "hall-b"
        fleet.watchers = ["s13n1"]
        fleet.sites["s19"] = {"millrace_version": TODAY, "millrace_managed": True}
        fleet.hosts["s19n1"] = {"ansible_host": f"{NETWORK}.11.99", "millrace_node_id": 1}
        output = fleet.play("site", "-vvv", "--diff", fails=True)
        del fleet.sites["s19"], fleet.hosts["s19n1"]
        assert re.findall(r"(\w+) : ok=\d+ changed=\d+ (?!unreachable=0 failed=0)", output) == ["s19n1"]
        fleet.play("observe")  # Prometheus had a job for the site that has just left the inventory.
        assert fleet.leaks(output) == [] and (fleet.pki / "site_s11/browser-ca.crt").exists()
        assert len({path.read_text() for path in fleet.pki.glob("*/site.key")}) == 3
        assert fleet.site_map(LARGE)["nodes"][2]["zone"] == "hall-b"
        with ledger.load(*SITES):
            lab.wait("s12n2", "sudo millrace export --db monitoring | grep -q millrace_ready || ! sleep 1")
            lab.wait("s13n1", "sudo sh -c 'test -d /var/backups/millrace/*/latest/log' || ! sleep 1")
            query = "count(millrace_ready == 1) == 5"
            lab.wait("s13n1", f"promtool query instant http://localhost:9090 '{query}' | grep -q '=>' || ! sleep 1")
        expect_all_kept(ledger)

    def test_a_second_run_changes_nothing(self, ledger):
        before = ledger.fleet.starts()
        output = ledger.fleet.play("site")
        assert changes(output) == 0 and not warnings(output) and ledger.fleet.starts() == before

    def test_an_address_changes_and_the_old_one_is_gone(self, ledger):
        fleet, address = ledger.fleet, f"{NETWORK}.12.77"
        with ledger.load(*SITES):
            boot_again(fleet.lab, "s12n1", lambda host: fleet.lab.move(host, address))
            fleet.hosts["s12n1"]["ansible_host"] = address
            fleet.play("site", only(LARGE))
        assert members(fleet, "s12n2")[1] == address and ("IP Address", address) in fleet.certificate("s12n1")[
            "subjectAltName"]
        expect_all_kept(ledger)

    def test_the_center_grows_and_loses_its_first_node(self, ledger):
        """No playbook runs at the sites."""
        fleet = ledger.fleet
        with ledger.load(*SITES):
            for host in ("s11n2", "s11n3"):
                fleet.list_host(host)
            fleet.play("site", only(CENTER))
            fleet.lab.crash("s11n1")
            fleet.hosts["s11n1"]["millrace_state"] = "absent"
            fleet.play("site", only(CENTER), millrace_remove_fewer_copies=True)
        assert list(members(fleet, "s11n2")) == [2, 3] and "gateway-1" not in clients(fleet, "s11n2")
        del fleet.hosts["s11n1"]
        expect_all_kept(ledger)

    def test_the_ca_rotates_five_times(self, ledger):
        """The playbook leaves out the small site, whose uplink has to learn the center's CAs."""
        fleet, seen = ledger.fleet, {ledger.fleet.ca(CENTER).read_text()}
        starts = fleet.starts()
        with ledger.load(*SITES):
            for turn in range(5):
                if turn == 3:
                    assert "millrace_rotate_force" in fleet.play("rotate_ca", only(CENTER), fails=True)
                fleet.play("rotate_ca", only(CENTER, LARGE), millrace_rotate_force=turn >= 3)
                seen.add(fleet.ca(CENTER).read_text())
            assert fleet.starts() == starts and len(seen) == 6
            assert fleet.ca(LARGE).read_text() in fleet.file("s12n3", "/etc/millrace/tls/ca.crt").read_text()
            fleet.play("rolling_restart", only(CENTER))  # It ends the connections that older CAs have verified.
        expect_all_kept(ledger)

    def test_a_run_undoes_no_revocation_and_no_restriction(self, ledger):
        fleet = ledger.fleet
        fleet.sites[SMALL]["millrace_clients"] = [DEVICE, *({**DEVICE, "name": name} for name in ("stolen", "narrow"))]
        fleet.play("site", only(SMALL), "--tags=clients")
        admin(fleet, "s13n1", "role drop stolen")
        admin(fleet, "s13n1", "role set narrow reader --db plant")
        before = clients(fleet, "s13n1")
        output = fleet.play("site", only(SMALL), fails=True)
        assert "does not accept the token in stolen.token" in output and "The client narrow may do less" in output
        assert {name: (client["roles"], client["databases"]) for name, client in clients(fleet, "s13n1").items()} == {
            name: (client["roles"], client["databases"]) for name, client in before.items()}
        fleet.sites[SMALL]["millrace_clients"][1]["roles"] = []

    def test_a_site_is_restored_from_its_scheduled_backup(self, ledger):
        fleet = ledger.fleet
        key, ca = (fleet.pki / "site_s12/site.key").read_text(), fleet.ca(LARGE).read_text()
        # The rotations have made backups due. One that a timer took after the drop would be the newest.
        for host in fleet.hosts_of(LARGE):
            fleet.lab.ssh(host, "sudo systemctl stop millrace-scheduled-backup.timer && "
                                "sudo systemctl start millrace-scheduled-backup.service")
        backed_up = set(ledger.acknowledged[LARGE])
        with ledger.load(LARGE):
            fleet.lab.ssh("s12n2", BACK_UP)
        ledger.expect_kept(LARGE, CENTER)
        sent = set(ledger.acknowledged[LARGE])
        admin(fleet, "s12n1", "db drop plant --yes")
        restore = {"millrace_restore_from": "scheduled", "millrace_restore_via_controller": True}
        assert "has data. To set it aside" in fleet.play("restore", only(LARGE), fails=True, **restore)
        with ledger.load(SMALL):
            output = fleet.play("restore", only(LARGE), "-vvv", millrace_restore_erase=True, **restore)
        assert (fleet.pki / "site_s12/site.key").read_text() == key and fleet.ca(LARGE).read_text() == ca
        assert list(members(fleet, "s12n3")) == [1, 2, 3] and fleet.leaks(output) == []
        assert all(fleet.file(host, "/var/lib/millrace/former-1/log").is_dir() for host in fleet.hosts_of(LARGE))
        ledger.acknowledged[LARGE] = backed_up
        with ledger.load(*SITES):
            assert changes(fleet.play("site", only(LARGE))) == 0
        expect_all_kept(ledger)
        assert sent <= ledger.stored(CENTER, "fleet", "--where", f"site={LARGE}")

    def test_a_wiped_first_host_founds_no_second_site_and_is_replaced(self, ledger):
        fleet = ledger.fleet
        with ledger.load(*SITES):
            boot_again(fleet.lab, "s12n1", fleet.lab.wipe)
            output = fleet.play("site", only(LARGE), fails=True)
            assert "Run the playbook replace_node" in output and changes(output) == 0
            fleet.play("replace_node", millrace_replace="s12n1")
        admin(fleet, "s12n1", "cluster check")
        expect_all_kept(ledger)

    def test_a_wiped_site_is_not_founded_again_but_restored(self, ledger):
        fleet = ledger.fleet
        fleet.play("backup", only(SMALL))
        archive, = fleet.inventory.glob(f".backups/site_{SMALL}/*")
        boot_again(fleet.lab, "s13n1", fleet.lab.wipe)
        output = fleet.play("site", only(SMALL), fails=True)
        assert "so it was founded before" in output and changes(output) == 0
        fleet.play("restore", only(SMALL), millrace_restore_from=str(archive), millrace_restore_split=8)
        assert fleet.confirm_restore("s13n1")
        assert "shards: 8" in fleet.file("s13n1", "/etc/millrace/member.yaml").read_text()
        with ledger.load(SMALL):
            assert "stolen" not in clients(fleet, "s13n1")
        expect_all_kept(ledger)


class TestUpgradedSites:
    @pytest.fixture(scope="class")
    def ledger(self, lab):
        programs(PREVIOUS)  # Its packages exist only if they are built.
        with new_fleet(lab, {DEPLOYED: 3, BY_HAND: 2}) as ledger:
            yield ledger

    def test_both_kinds_of_site_run_the_previous_release(self, ledger):
        fleet, lab = ledger.fleet, ledger.fleet.lab
        for variables in fleet.sites.values():
            variables["millrace_version"] = PREVIOUS
        for host in fleet.hosts_of(BY_HAND):
            install(lab, host, *(ROOT / "build/fleet/packages").glob(f"millrace*_{PREVIOUS}_*.deb"))
        invitation = lab.ssh("s15n1", "sudo millrace init --name plant-7 --nodes 2").split()[-1]
        lab.ssh("s15n2", f"sudo millrace join {invitation}")
        fleet.play("backup", only(BY_HAND))
        (fleet.pki / "site_s15/device.token").write_text(admin(fleet, "s15n1", "token add device --role reader,writer"))
        fleet.play("site", only(DEPLOYED))
        assert fleet.versions(DEPLOYED) + fleet.versions(BY_HAND) == [PREVIOUS] * 5

    def test_both_are_upgraded_with_a_way_back(self, ledger):
        fleet = ledger.fleet
        with ledger.load(DEPLOYED, BY_HAND):
            output = fleet.play("upgrade", only(BY_HAND), fails=True, millrace_version=BROKEN)
            assert f"went back to {PREVIOUS}" in output
            fleet.play("upgrade", only(BY_HAND), millrace_version=TODAY)
            fleet.play("rollback", only(BY_HAND))
            assert fleet.versions(BY_HAND) == [PREVIOUS] * 2
            for variables in fleet.sites.values():
                variables["millrace_version"] = TODAY
            fleet.play("upgrade", millrace_finalize=True)
        for site in fleet.sites:
            assert all(node["version"] == TODAY and node["level"] == node["speaks"] for node in fleet.nodes(site))
            ledger.expect_kept(site)
        assert TODAY in fleet.lab.ssh("s15n2", "systemctl is-active millrace-gateway && millrace-gateway --version")
        assert not fleet.file("s15n1", "/usr/sbin/chronyd").exists()

    def test_the_other_playbooks_work_on_the_site_that_was_set_up_by_hand(self, ledger):
        fleet, report = ledger.fleet, ledger.fleet.inventory / ".report"
        fleet.play("verify", only(BY_HAND), fails=True, millrace_report=str(report))
        faults = [fault for result in json.loads(report.read_text()).values() for fault in result["faults"]]
        assert faults and all(fault.startswith("file system: overlay") for fault in faults)
        assert "lost 0, doubled 0" in fleet.play("loadtest", only(BY_HAND),
                                                 millrace_loadgen_options="--duration 1 --verify")
        with fleet.file("s15n2", "/etc/millrace/millraced.yaml").open("a") as config:
            config.write("workers: 1\n")
        assert "was edited by hand" in fleet.play("site", only(BY_HAND), fails=True)
        fleet.sites[BY_HAND]["millrace_settings"] = {"workers": 1}
        with ledger.load(BY_HAND):
            fleet.play("site", only(BY_HAND), millrace_overwrite_edits=True)
        assert changes(fleet.play("site", only(BY_HAND))) == 0
        ledger.expect_kept(BY_HAND)

    def test_the_deployed_site_is_converted_although_the_run_is_interrupted(self, ledger):
        fleet = ledger.fleet
        fleet.sites[DEPLOYED]["millrace_uplinks"] = [{**UPLINK, "center": f"site_{BY_HAND}"}]
        fleet.play("site", "--tags=clients,gateway")
        ledger.expect_kept(DEPLOYED, BY_HAND)
        token = fleet.token(DEPLOYED)
        fleet.sites[DEPLOYED].update(millrace_managed=True, millrace_monitoring=True)
        output = fleet.play("site", only(DEPLOYED), fails=True)
        assert "Run the playbook convert" in output and changes(output) == 0
        obstacle = fleet.file("s14n1", "/etc/systemd/system/millraced.service.d/obstacle.conf")
        obstacle.write_text("[Service]\nExecStartPre=/bin/false\n")
        fleet.lab.ssh("s14n1", "sudo systemctl daemon-reload")
        with ledger.load(DEPLOYED):
            fleet.play("convert", only(DEPLOYED), fails=True)
            assert fleet.file("s14n1", "/var/lib/millrace/.restoring").read_text() == "founding"
            assert "was interrupted" in fleet.play("site", only(DEPLOYED), fails=True)
            obstacle.unlink()
            fleet.lab.ssh("s14n1", "sudo systemctl daemon-reload")
            fleet.play("convert", only(DEPLOYED))
        assert fleet.confirm_restore("s14n1")  # The second run has not seen the original site.
        assert fleet.token(DEPLOYED) == token
        assert [node["tls"]["managed"] for node in fleet.nodes(DEPLOYED)] == [True] * 3
        assert all(fleet.file(host, "/var/lib/millrace/former-1/log").is_dir() for host in fleet.hosts_of(DEPLOYED))
        ledger.expect_kept(DEPLOYED)
        ledger.expect_kept(DEPLOYED, BY_HAND)
        assert changes(fleet.play("site", only(DEPLOYED))) == 0
