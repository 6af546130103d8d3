"""The life of a fleet. Site s1 begins with today's release, s2 with the previous one and without TLS."""
import concurrent.futures
import json
import re
import shutil
import socket
import ssl
import time
import urllib.error
import urllib.request

import pytest

from fleet import COMMANDS_MAX, DEVICE, LOGS, PASSPHRASE, Fleet, changes, warnings
from harness.releases import PREVIOUS, programs
from lab import NETWORK
from releases import BROKEN, NEXT, ROOT, TODAY

long, sweep = pytest.mark.long, pytest.mark.sweep
S1, S2 = "--limit=site_s1", "--limit=site_s2"
PRESS = {"name": "press", "roles": ["writer"], "databases": ["plant"], "limits": {"rows_per_second": 500}}


@pytest.fixture(scope="module")
def fleet(lab, hosts):
    fleet = Fleet(lab, hosts)
    fleet.sites["s1"]["millrace_clients"] = [DEVICE, PRESS, *({**PRESS, "name": name} for name in ("udp", "tcp"))]
    fleet.sites["s1"]["millrace_settings"] = {
        "udp": {"port": 8089, "database": "plant", "allow": [f"{NETWORK}.1.0/24", "fd00::/8"]},
        "tcp": {"port": 9009, "database": "plant", "allow": f"{NETWORK}.1.1, {NETWORK}.2.1"}}
    fleet.hosts["s1n3"]["millrace_backup_schedule"] = "yearly"
    if "s2" in fleet.sites:
        programs(PREVIOUS)  # Its package exists only if they are built.
        fleet.sites["s2"].update(millrace_version=PREVIOUS, millrace_tls_mode="none")
        fleet.hosts["s2n1"]["millrace_disk_device"] = "/dev/vdb"
        lab.add_disk("s2n1", 8 << 30)
    return fleet


def hosts_that(output, did):
    return len(set(re.findall(rf"s\dn\d {re.escape(did)}", output)))


def post(fleet, host, token, scheme="https", database="plant"):
    """The status of the answer to a row."""
    request = urllib.request.Request(f"{scheme}://{fleet.lab.addresses()[host]}:7401/write?db={database}",
                                     b"pump,id=7 pressure=4.25 1700000000000000000",
                                     {"Authorization": f"Token {token}"} if token else {})
    context = ssl.create_default_context(cafile=fleet.pki / "trusted.crt")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    try:
        return opener.open(request, timeout=20).status
    except urllib.error.HTTPError as error:
        return error.code


def rows_of(fleet, site):
    return fleet.command(site, "export", "--db", "load").splitlines()


def expect_watched(fleet):
    """Prometheus scrapes every node, from now on."""
    query = f"count(millrace_ready == 1 and timestamp(millrace_ready) > {time.time()}) == {len(fleet.hosts)}"
    fleet.lab.wait("s1n1", f"promtool query instant http://localhost:9090 '{query}' | grep -q '=>' || ! sleep 1")


# ---- From bare machines ----

@sweep
def test_check_mode_leaves_bare_machines_bare(fleet):
    assert changes(fleet.play("site", "--check", "--diff")) > 0
    assert not fleet.pki.exists()
    assert not any(fleet.file(host, "/var/cache/millrace").exists() for host in fleet.hosts)


def test_one_run_makes_sites_that_take_and_answer_rows(fleet):
    fleet.lab.ssh("s1n1", "sudo sed -i 's/scrape_interval: *15s/scrape_interval: 3s/' /etc/prometheus/prometheus.yml")
    fleet.play("site", "-vvv", "--diff")
    print(f"\n  idle: {[node['memory_bytes'] >> 20 for node in fleet.nodes('s1')]} MiB resident", end=" ")
    for site in fleet.sites:
        fleet.command(site, "write", "-", "--db", "plant", data="valve,id=1 open=0.75\n")
        assert "0.75" in fleet.command(site, "query", "--db", "plant", "--table", "valve")
    for host in fleet.hosts_of("s2"):  # For a later test. The clock is this machine's: -x leaves it alone.
        fleet.lab.ssh(host, "sudo systemd-run --quiet chronyd -n -x")
    assert fleet.lab.ssh("s1n2", "sudo millrace status").count(" up ") == 3
    assert all("join: true" in fleet.file(host, "/etc/millrace/millraced.yaml").read_text() and
               not fleet.file(host, "/etc/millrace/millraced.yaml.former").exists() for host in fleet.hosts_of("s1"))


def test_lines_over_udp_and_tcp_pass_firewall_and_unit(fleet):
    for name, kind, port in (("udp", socket.SOCK_DGRAM, 8089), ("tcp", socket.SOCK_STREAM, 9009)):
        with socket.socket(type=kind) as sender:
            sender.connect((fleet.lab.addresses()["s1n2"], port))
            sender.sendall(f"plain,over={name} v=1\n".encode())
        fleet.lab.wait("s1n2", f"sudo millrace query --db plant --table plain | grep {name}")


def test_a_second_run_changes_nothing(fleet):
    before = fleet.starts()
    output = fleet.play("millrace.edge.site", "-vvv")
    assert changes(output) == 0 and not warnings(output)
    assert fleet.starts() == before
    assert all(0 < fleet.commands(output, host) <= COMMANDS_MAX for host in ("s1n2", "s1n3"))  # s1n1 has Prometheus.


def test_a_host_returns_to_its_former_rules_if_the_new_ones_lock_ansible_out(fleet):
    def rules():
        return fleet.lab.ssh("s1n2", "sudo nft list ruleset && sudo cat /etc/nftables-millrace.conf")

    before = rules()
    # Any package may reload systemd meanwhile, which then reads the timer and its service back from their files.
    fleet.lab.ssh("s1n2", "sudo systemd-run sh -c 'until nft list ruleset | grep -F 192.0.2.77; do sleep 0.3; done; "
                          "systemctl daemon-reload; touch /var/tmp/locked-out'")
    output = fleet.play_firewall("--limit=s1n2", fails=True, millrace_firewall_admins=["192.0.2.77"],
                                 millrace_firewall_trial_s=5)
    assert "returns to its former rules" in output
    fleet.lab.wait("s1n2", "test -e /var/tmp/locked-out")
    assert rules() == before


def test_the_site_is_secured_and_watched(fleet):
    press = fleet.token("s1", "press")
    assert post(fleet, "s1n2", press) == 204
    assert post(fleet, "s1n2", press, database="other") == 403
    assert post(fleet, "s1n2", "") == 401
    assert post(fleet, "s1n2", press, scheme="http") == 503
    assert ("URI", "spiffe://example.org/site/s1/node/2") in fleet.certificate("s1n2")["subjectAltName"]
    assert 730 < (ssl.cert_time_to_seconds(fleet.certificate("s1n2")["notAfter"]) - time.time()) / 86400 < 824
    with pytest.raises(TimeoutError):  # The firewall keeps clients from the port for peers.
        ssl.create_connection((fleet.lab.addresses()["s1n2"], 7402), 0.5)
    expect_watched(fleet)


def test_dashboard_and_alerts_ask_for_what_nodes_tell(fleet):
    files = ROOT / "ansible/roles/observe/files"
    panels = json.loads((files / "dashboard.json").read_text())["panels"]
    queries = [target["expr"] for panel in panels for target in panel.get("targets", [])]
    told = fleet.lab.ssh("s1n1", "promtool query labels http://localhost:9090 __name__").split()
    asked = re.findall(r"millrace_\w+", " ".join(queries) + (files / "alerts.yml").read_text())
    # These have samples only with a gateway, an uplink or a problem.
    asked = [name for name in asked if not name.startswith(("millrace_uplink_", "millrace_gateway"))]
    asked = set(asked) - {"millrace_rollup_overdue_seconds", "millrace_rollup_lost_windows"}  # Or a continuous query.
    asked -= {"millrace_problem"}  # The refused writes of an earlier test are a warning, which a scrape may have seen.
    assert queries and set(asked) - set(told) == {"millrace_problem_acknowledged"}
    query = " or ".join(f"({query})" for query in queries).replace("$__rate_interval", "1m").replace("$site", "s1")
    assert "=>" in fleet.lab.ssh("s1n1", f"promtool query instant http://localhost:9090 '{query}'")


@long
def test_the_data_has_a_disk_of_its_own(fleet):
    assert fleet.lab.ssh("s2n1", "findmnt -no FSTYPE /var/lib/millrace") == "ext4\n"
    assert "/var/lib/millrace" in fleet.lab.ssh("s2n1", "systemctl show -p RequiresMountsFor millraced")


def test_the_package_does_not_restart_the_daemon(fleet):
    before = fleet.starts("s1n2")
    fleet.lab.ssh("s1n2", f"sudo dpkg --install /var/cache/millrace/millrace_{TODAY}.deb")
    assert fleet.starts("s1n2") == before


@long
def test_a_load_test_leaves_nothing_behind_and_drops_no_other_database(fleet):
    fleet.lab.ssh("s1n1", "sudo millrace db create millrace-loadtest")
    assert "The database millrace-loadtest exists" in fleet.play("loadtest", S1, fails=True)
    fleet.lab.ssh("s1n1", "sudo millrace db list | grep millrace-loadtest && sudo millrace db drop millrace-loadtest")
    assert "lost 0, doubled 0" in fleet.play("loadtest", S1, millrace_loadgen_options="--duration 1 --verify")
    assert "loadtest" not in fleet.lab.ssh("s1n1", "sudo millrace db list && sudo millrace role list")


# ---- Upgrades ----

@sweep
def test_an_upgrade_that_fails_goes_back(fleet):
    with fleet.load("s1"):
        output = fleet.play("upgrade", S1, fails=True, millrace_version=BROKEN)
    assert "this release does not start" in output
    assert hosts_that(output, f"went back to {TODAY}") == 1 and hosts_that(output, "stayed as it was") == 2
    assert fleet.versions("s1") == [TODAY] * 3


@long
def test_a_bad_site_goes_back_whole_while_a_good_one_leaves_the_previous_release(fleet):
    last = f"s1n{fleet.nodes('s1')[0]['meta_leader']}"
    sick = fleet.file(last, "/etc/systemd/system/millraced.service.d/sick.conf")
    sick.write_text(f"[Service]\nExecStartPre=sh -c 'dpkg-query --show millrace | grep -vF {NEXT}'\n")
    fleet.sites["s1"]["millrace_version"] = NEXT
    fleet.sites["s2"]["millrace_version"] = TODAY
    with fleet.load("s1", "s2"):
        output = fleet.play("upgrade", fails=True)
    sick.unlink()
    assert f"Site s2 runs {TODAY}." in output and hosts_that(output, f"went back to {TODAY}") == 3
    assert fleet.versions("s1") == fleet.versions("s2") == [TODAY] * 3


@long
def test_a_site_goes_back_to_the_previous_release(fleet):
    with fleet.load("s2"):
        fleet.play("rollback", S2, millrace_version=PREVIOUS)
    assert fleet.versions("s2") == [PREVIOUS] * 3


@sweep
def test_the_fleet_is_upgraded_while_devices_write(fleet):
    fleet.sites["s1"]["millrace_version"] = NEXT
    leader = f"s1n{fleet.nodes('s1')[0]['meta_leader']}"
    with fleet.load(*fleet.sites):
        fleet.play("upgrade", millrace_finalize=True)
    starts = fleet.starts("s1")
    assert max(starts, key=starts.get) == leader
    for site, wanted in fleet.sites.items():
        assert fleet.versions(site) == [wanted["millrace_version"]] * 3
        assert all(node["level"] == node["speaks"] for node in fleet.nodes(site))


# ---- Changes ----

@long
def test_a_site_is_not_cut_off_from_its_clients_and_check_mode_finds_nothing_at_the_other(fleet):
    del fleet.sites["s2"]["millrace_tls_mode"]
    output = fleet.play("site", "--check", fails=True)
    assert "Site s2 runs without TLS" in output and changes(output) == 0
    assert not re.search(r"s1n\d : ok=\d+ changed=0 unreachable=0 failed=[^0]", output)


@long
def test_a_running_site_changes_over_to_tls(fleet):
    for mode, plain in (("accept", 204), ("demand", 503)):
        fleet.sites["s2"]["millrace_tls_mode"] = mode
        with fleet.load("s2"):
            fleet.play("site", S2, "--tags=node,clients")
        assert [node["tls"]["mode"] for node in fleet.nodes("s2")] == [mode] * 3
        assert post(fleet, "s2n1", "", scheme="http") == plain


@long
def test_a_setting_that_stops_a_node_is_taken_back(fleet):
    output = fleet.play("site", S2, "--tags=node", fails=True, millrace_settings={"listen": {"admin_port": 22}})
    assert hosts_that(output, "went back to what it ran with") == 1
    assert fleet.versions("s2") == [TODAY] * 3
    assert not any("admin_port" in fleet.file(host, "/etc/millrace/millraced.yaml").read_text() for host in fleet.hosts)


@long
def test_a_rolling_restart_fails_no_request_over_http(fleet):
    before = fleet.starts("s1")
    with fleet.load("s1", protocol="http"):
        assert not warnings(fleet.play("millrace.edge.rolling_restart", S1))
    assert all(start > before[host] for host, start in fleet.starts("s1").items())


@long
def test_no_node_is_restarted_while_one_could_not_start_again(fleet):
    before, config = fleet.starts("s1"), fleet.file("s1n3", "/etc/millrace/millraced.yaml")
    text = config.read_text()
    config.write_text(text + "nonsense: 1\n")
    assert "nonsense" in fleet.play("rolling_restart", S1, fails=True)
    config.write_text(text)
    assert fleet.starts("s1") == before


@long
def test_a_device_that_knows_one_node_waits_for_its_start(fleet):
    before, answers = fleet.starts("s1n2"), set()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        restart = pool.submit(fleet.lab.ssh, "s1n2", "sudo systemctl restart millraced && sudo millrace node wait")
        while not restart.done():
            answers.add(post(fleet, "s1n2", fleet.token("s1")))
    assert "serving" in restart.result() and fleet.starts("s1n2") != before
    assert answers == {204}


@long
def test_certificates_and_authority_change_without_a_restart(fleet):
    def seen(what, site="s"):
        return {fleet.certificate(host)[what] for host in fleet.hosts_of(site)}

    starts, serials, issuers = fleet.starts(), seen("serialNumber", "s1"), seen("issuer")
    with fleet.load("s1"):
        fleet.play("rotate_certs", S1)
        assert not seen("serialNumber", "s1") & serials and seen("issuer") == issuers
        for step, trusted in (("trust", 2), ("sign", 2), ("retire", 1)):
            fleet.play("rotate_ca", millrace_pki_step=step)
            assert fleet.file(list(fleet.hosts)[-1], "/etc/millrace/tls/ca.crt").read_text().count("BEGIN") == trusted
        expect_watched(fleet)
    assert not seen("issuer") & issuers and fleet.starts() == starts


@long
def test_a_lost_authority_is_replaced_only_after_clients_trust_the_new_one(fleet):
    before, known_to_devices = fleet.certificate("s1n2"), (fleet.pki / "trusted.crt").read_text()
    for name in ("ca.crt", "ca.key", "trusted.crt"):
        (fleet.pki / name).unlink()
    assert "its authority is not in" in fleet.play("rotate_certs", "--limit=s1n2", fails=True)
    assert not (fleet.pki / "ca.key").exists()
    (fleet.pki / "former").mkdir()
    shutil.copy(fleet.file("s1n2", "/etc/millrace/tls/ca.crt"), fleet.pki / "former")
    assert "Not all nodes trust the new CA" in fleet.play("rotate_ca", fails=True, millrace_pki_step="sign")
    assert "Give all clients" in fleet.play("site", "--tags=node")
    assert "its clients would reject" in fleet.play("rotate_certs", "--limit=s1n2", fails=True)
    fleet.play("rotate_ca", millrace_pki_step="trust")
    assert fleet.certificate("s1n2", known_to_devices) == before
    output = fleet.play("rotate_ca", fails=True, millrace_pki_step="sign", millrace_pki_passphrase="wrong")
    assert "cannot sign" in output and not (fleet.pki / "former/signed").exists()
    for step in ("sign", "retire"):
        fleet.play("rotate_ca", millrace_pki_step=step)
    assert fleet.certificate("s1n2")["issuer"] != before["issuer"]
    assert post(fleet, "s1n2", fleet.token("s1")) == 204


@long
def test_a_site_whose_certificates_have_expired_recovers_without_a_restart(fleet):
    for host in fleet.hosts_of("s1"):
        fleet.expire_certificate(host)
        fleet.lab.ssh(host, "sudo systemctl restart millraced")
    with pytest.raises(ssl.SSLCertVerificationError, match="expired"):
        fleet.certificate("s1n2")
    starts = fleet.starts("s1")
    assert "The certificate has expired" in fleet.play("verify", S1, fails=True)
    fleet.play("rotate_certs", S1)
    fleet.lab.wait("s1n2", "sudo millrace node wait --caught-up >/dev/null")
    assert post(fleet, "s1n2", fleet.token("s1")) == 204 and fleet.starts("s1") == starts


# ---- Accidents ----

@sweep
def test_a_client_is_added_during_a_power_cut_and_the_host_comes_back(fleet):
    fleet.sites["s1"]["millrace_clients"].append({**DEVICE, "name": "late"})
    with fleet.load("s1"):
        time.sleep(1)
        fleet.lab.crash("s1n3")
        fleet.play("site", S1, "--tags=clients", fails=True)
        fleet.lab.start("s1n3")
        fleet.lab.wait("s1n3", "sudo millrace node wait --caught-up >/dev/null")
    assert post(fleet, "s1n2", fleet.token("s1", "late")) == 204


@long
def test_a_stopped_node_is_started_and_nothing_else_changes(fleet):
    fleet.lab.ssh("s1n1", "sudo systemctl stop millraced")
    assert changes(fleet.play("site", S1, "--tags=node,clients")) == 1


@long
def test_a_dead_machine_is_replaced(fleet):
    serial = fleet.certificate("s1n2")["serialNumber"]
    with fleet.load("s1"):
        time.sleep(1)
        fleet.lab.crash("s1n2")
        fleet.lab.wipe("s1n2")
        fleet.lab.start("s1n2")
        fleet.lab.wait("s1n2")
        assert "Run the playbook replace_node" in fleet.play("site", S1, fails=True)
        fleet.play("replace_node", millrace_replace="s1n2")
    assert len({tuple(shard["chain"] for shard in node["shards"]) for node in fleet.nodes("s1")}) == 1
    assert all(serial in fleet.file(host, "/etc/millrace/tls/deny").read_text() for host in fleet.hosts_of("s1"))
    assert post(fleet, "s1n2", fleet.token("s1", "press")) == 204


@long
def test_the_timer_keeps_the_newest_backups(fleet):
    folder = fleet.file("s1n3", "/var/backups/millrace")
    for year in (2001, 2002):
        (folder / f"{year}-01-01T000000Z").mkdir(parents=True)
    (folder / "new").mkdir()
    fleet.lab.ssh("s1n3", "systemctl is-active millrace-backup.timer && sudo systemctl start millrace-backup")
    older, newer, _ = sorted(folder.iterdir())
    assert older.name.startswith("2002") and "good" in fleet.command("s1", "fsck", str(newer))


@long
def test_a_site_is_erased_only_for_a_backup_that_starts(fleet):
    site = list(fleet.sites)[-1]
    limit, first = f"--limit=site_{site}", f"{site}n1"
    fleet.command(site, "write", "-", "--db", "load", data="".join(f"filler v={n} {n}\n" for n in range(1000)))
    rows, token, starts = rows_of(fleet, site), fleet.token(site), fleet.starts(site)
    assert "Free some space" in fleet.play("backup", limit, fails=True, millrace_backup_reserve_mib=1 << 40)
    fleet.play("backup", limit)
    archive, = map(str, fleet.inventory.glob(f".backups/site_{site}/*"))
    fleet.lab.ssh(first, "sudo millrace db drop load")
    fleet.sites[site]["millrace_site"] = f"{site}-b"
    assert "has data. To erase it" in fleet.play("restore", limit, fails=True, millrace_restore_from=archive)
    restore = {"millrace_restore_from": archive, "millrace_restore_erase": True}
    fleet.hosts[first]["millrace_settings"] = {"cluster": {"shards": 8}}
    assert "cluster.shards is 8 here, but 4" in fleet.play("restore", limit, fails=True, **restore)
    del fleet.hosts[first]["millrace_settings"]
    assert fleet.starts(site) == starts and post(fleet, f"{site}n2", token) == 204
    assert not any(fleet.file(host, "/var/backups/millrace/.millrace-restore").exists() for host in fleet.hosts)
    fleet.play("restore", limit, **restore)
    same = sorted(rows_of(fleet, site)) == sorted(rows)
    assert same and len(rows) >= 1000
    assert post(fleet, f"{site}n2", token) == 204


# ---- In the end ----

@long
def test_without_a_time_server_two_nodes_follow_the_third(fleet):
    for host in ("s2n2", "s2n3"):
        fleet.lab.wait(host, f"chronyc -n tracking | grep -qF '({fleet.lab.addresses()['s2n1']})' || ! sleep 1")


@sweep
def test_the_installed_collection_finds_what_was_changed_by_hand_and_nothing_else(fleet, tmp_path):
    # A running program cannot be written to, and a timer runs this one each minute. sed replaces the file instead.
    fleet.lab.ssh("s1n2", "sudo sed -i '$a workers: 1' /etc/millrace/millraced.yaml /usr/bin/millrace"
                          " && sudo systemctl stop millrace-firewall")
    fleet.hosts["s1n2"]["millrace_typo"] = 1
    fleet.play("millrace.edge.verify", fails=True, millrace_report=str(tmp_path / "report"))
    faults = {host: result["faults"] for host, result in json.loads((tmp_path / "report").read_text()).items()}
    for host in faults.keys() - {"s2n1"}:  # The doctor is right: only that host has a disk.
        assert faults[host].pop().startswith("file system: overlay")
    assert faults == {**{host: [] for host in fleet.hosts},
                      "s1n2": ["Unknown variable millrace_typo.", "The configuration is not what the inventory says.",
                               "/usr/bin/millrace is not that of the package.", "The firewall is not loaded."]}


def test_no_secret_stands_in_a_log(fleet):
    logs = {path.name: path.read_text() for path in LOGS.iterdir()}
    logs.update({host: fleet.lab.ssh(host, "sudo journalctl --all") for host in fleet.hosts})
    secrets = re.compile(f"{PASSPHRASE}|PRIVATE KEY|mrt_[0-9a-fA-F]{{16}}")
    assert secrets.match(fleet.token("s1"))
    assert [name for name, text in logs.items() if secrets.search(text)] == []
    assert [path.name for path in fleet.pki.rglob("*.key")] == ["ca.key"]
