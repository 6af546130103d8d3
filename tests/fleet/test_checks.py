"""What the playbooks reject before they change anything. No host is needed: a fake module reports the state of each
machine, and one run of Ansible checks all cases, each as a site of its own."""
import json
import os
import subprocess

import pytest

from fleet import BIN
from releases import ROOT, TODAY

FAKE_INFO = """
from ansible.plugins.action import ActionBase

class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        return dict(task_vars["look"])
"""
MACHINE = {"installed": "", "system": "debian 12", "arch": "amd64", "memory_mib": 1000, "free_mib": 10000,
           "has_data": False, "lead_s": 0, "addresses": ["192.0.2.1"], "admits_clients": False, "flash": "",
           "edited": [], "is_provisioned": False, "has_given_tokens": False}
DEVICE = {"name": "device", "roles": ["writer"]}
RUNNING = {"server": 1, "state": "serving", "nodes": [{"server": 1, "host": "192.0.2.1"}]}
UPLINK = {"name": "hq", "database": "plant"}
PLC = {"name": "line-1", "url": "opc.tcp://192.0.2.21", "user": "u", "password": "three-eels"}
MEMBER = {"is_managed": True, "site_key": "5e1f", "has_data": True}
RESTORES = {"millrace_preflight_restores": True}


def look(node=None, stored=None, **machine):
    return {"look": {"machine": {**MACHINE, "has_data": bool(stored), **machine},
                     "node": node or {}, "stored": stored or {}, "site": {}}}


def signed_by(issuer):
    return look(stored={"node_ids": [1], "tls_mode": "demand", "issuer": issuer})


# Name: the variables of the site, and a part of the error, or None if all checks pass.
CASES = {
    "plain": ({}, None),
    "managed": ({"millrace_managed": True}, None),
    "backups_of_a_managed_site": ({"millrace_backup_every": "12h"}, "is not managed, so"),
    "managed_without_tls": ({"millrace_managed": True, "millrace_tls_mode": "none"}, "always requires TLS"),
    "managed_with_lost_disk": (look(is_managed=True), "Run the playbook replace_node"),
    "managed_and_edited": (look(**MEMBER, edited=["/etc/millrace/millraced.yaml"]), "was edited by hand"),
    "managed_with_own_gateway": (look(**MEMBER, edited=["/etc/millrace/gateway.yaml"]), None),
    "provisioned_without_a_record": (look(**MEMBER, is_provisioned=True), "clients.json is missing"),
    "clients_without_a_record": (look(**MEMBER, has_given_tokens=True), "clients.json is missing"),
    "record_is_lost": ({**look(**MEMBER, is_provisioned=True), "millrace_pki_lost": True}, None),
    "ubuntu": (look(system="ubuntu 24.04"), None),
    "old_ubuntu": (look(system="ubuntu 22.04"), "needs Debian 12, Ubuntu 24.04 or later"),
    "other_system": (look(system="fedora 40"), "needs Debian 12, Ubuntu 24.04 or later"),
    "riscv64": (look(system="debian 13", arch="riscv64"), None),
    "other_architecture": (look(arch="armhf"), "amd64, arm64 or riscv64"),
    "misspelt_variable": ({"millrace_firewall_client": ["192.0.2.0/24"]},
                          "Unknown variable millrace_firewall_client (similar: millrace_firewall_admins, "
                          "millrace_firewall_clients,"),
    "own_variables": ({"millrace_rack": 4, "millrace_vault_key": "",
                       "millrace_own_variables": ["millrace_rack", "millrace_vault_.*"]}, None),
    "longer_than_own_variable": ({"millrace_racks": 4, "millrace_own_variables": ["millrace_rack"]},
                                 "Unknown variable millrace_racks."),
    "clients_without_network": ({"millrace_clients": [DEVICE]}, "would block the clients device"),
    "clients_with_network": ({"millrace_clients": [DEVICE], "millrace_firewall_clients": ["127.0.0.1"]}, None),
    "clients_with_own_rule": ({"millrace_clients": [DEVICE], "millrace_firewall_rules": ["tcp dport 7401 accept"]},
                              None),
    "clients_that_need_no_network": ({"millrace_clients": [{**DEVICE, "name": "udp"}, {**DEVICE, "roles": []}]}, None),
    "last_network_removed": (look(admits_clients=True), "would block the clients that it admits now"),
    "misspelt_setting": ({**look(installed=TODAY), "millrace_settings": {"udp": {"alow": "192.0.2.0/24"}}}, "alow"),
    "budget_too_small": ({**look(installed=TODAY), "millrace_log_writes_per_day": "5MB"}, "must be at least 1GB"),
    "mqtt_rule_without_topic": ({**look(installed=TODAY), "millrace_mqtt_rules": [{"table": "t"}]}, "topic"),
    "mqtt_broker": ({**look(installed=TODAY), "millrace_mqtt_brokers": [
        {"name": "hall", "url": "mqtt://192.0.2.9", "topics": ["#"], "user": "u", "password": "p"}]}, None),
    "rules": ({**look(installed=TODAY), "millrace_rule_files": ["a.yml"],
               "millrace_rules": {"interval": "30s", "external_labels": {"site": "north", "hall": 7}},
               "millrace_alertmanager": {"urls": ["http://192.0.2.8:9093"], "token": "t"}}, None),
    "webhooks": ({**look(installed=TODAY), "millrace_webhook_files": ["phone.yml"],
                  "millrace_rules": {"external_labels": {"site": "north"}}}, None),
    "webhooks_interval": ({**look(installed=TODAY), "millrace_webhook_files": ["phone.yml"],
                           "millrace_rules": {"interval": "soon"}}, "rules.interval"),
    "rules_interval": ({**look(installed=TODAY), "millrace_rule_files": ["a.yml"],
                        "millrace_rules": {"interval": "soon"}}, "rules.interval"),
    "uplink": ({"millrace_uplinks": [{**UPLINK, "to": "https://192.0.2.8/write?db=a@b&rp=p"}]}, None),
    "uplink_user_in_url": ({"millrace_uplinks": [{**UPLINK, "to": "https://u:secret@192.0.2.8/write"}]},
                           "has credentials in its URL"),
    "uplink_password_in_url": ({"millrace_uplinks": [{**UPLINK, "to": "https://192.0.2.8/write?u=u&p=secret"}]},
                               "has credentials in its URL"),
    "opcua": ({"millrace_gateway": {"opcua": [PLC]}}, None),
    "opcua_name": ({"millrace_gateway": {"opcua": [PLC, {**PLC, "name": "../line"}]}},
                   "Entry 2 of millrace_gateway.opcua is invalid"),
    "opcua_password_in_url": ({"millrace_gateway": {"opcua": [{**PLC, "url": "opc.tcp://u:three-eels@192.0.2.21"}]}},
                              "a URL without credentials"),
    "outdated_version": ({"millrace_version": "0.13.0"}, "needs a millrace_version of 0.14.0 or later"),
    "outdated_package": (look(installed="0.9.0"), "outdated_package has 0.9.0. Take a backup, stop all nodes"),
    "outdated_by_hand": (look(program="0.1.0"), "outdated_by_hand has 0.1.0"),
    "outdated_process": (look({**RUNNING, "version": "0.13.0"}, installed=TODAY), "outdated_process has 0.13.0"),
    "other_nodes": (look(stored={"node_ids": [1, 2, 3]}), "the node ids 1, 2, 3, but the inventory lists 1"),
    "other_nodes_in_a_restore": ({**look(stored={"node_ids": [1, 2, 3]}), **RESTORES}, None),
    "zone_with_a_blank": ({"millrace_zone": "rack 1"}, "A millrace_zone has up to 31 letters"),
    "misspelt_state": ({"millrace_state": "removed"}, "must be one of: present, absent"),
    "misspelt_address": ({**look(RUNNING, installed=TODAY), "millrace_address": "192.0.2.7"},
                         "does not have the address 192.0.2.7"),
    "new_address": ({**look(RUNNING, installed=TODAY, addresses=["192.0.2.7"]), "millrace_address": "192.0.2.7"}, None),
    "stopped_node_without_tls": (look(stored={"node_ids": [1], "tls_mode": "off"}), "runs without TLS"),
    "stopped_node_of_an_unknown_ca": (signed_by("lost"), "its authority is not in"),
    "restore_before_clients_trust_the_new_ca": ({**signed_by("former"), **RESTORES}, "may not trust the new CA yet"),
    "replacement_before_clients_trust_the_new_ca": (signed_by("former"), None),
}


# Name: the variables of the site, the section `log` of its configuration, and whether a budget is recommended.
SD, AUTO = look(flash="SD"), {"millrace_log_writes_per_day": "auto", "millrace_log_writes_burst": 0}
BUDGETS = {
    "disk": ({}, {}, False),
    "card": (SD, {}, True),
    "automatic_on_a_disk": (AUTO, {}, False),
    "automatic_on_a_card": ({**SD, **AUTO}, {"writes_per_day": "5GB", "writes_burst": 0}, False),
    "declined": ({**SD, **AUTO, "millrace_log_writes_per_day": 0}, {}, False),
    "declined_when_managed": ({**SD, "millrace_managed": True, "millrace_log_writes_per_day": 0},
                              {"writes_per_day": 0}, False),
    "size": ({**look(installed=TODAY), "millrace_log_writes_per_day": "2GB",
              "millrace_settings": {"log": {"bytes_max": "1GiB"}}},
             {"writes_per_day": "2GB", "bytes_max": "1GiB"}, False),
    "in_the_settings": ({**SD, "millrace_settings": {"log": {"writes_per_day": "9GB"}}},
                        {"writes_per_day": "9GB"}, False),
}


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    """(task, site, result) for each task that ran."""
    cases = {**CASES, **BUDGETS}
    folder = tmp_path_factory.mktemp("checks")
    (folder / "millrace_info.py").write_text(FAKE_INFO)
    (folder / "pki/former").mkdir(parents=True)
    (folder / "pki/former/ca.crt").write_text("-----BEGIN CERTIFICATE-----\nfor\nmer\n-----END CERTIFICATE-----\n")
    common = {**look(), "ansible_connection": "local", "millrace_address": "192.0.2.1", "millrace_node_id": 1,
              "millrace_version": TODAY, "millrace_domain": "example.org", "millrace_pki_dir": str(folder / "pki")}
    (folder / "inventory.json").write_text(json.dumps(
        {f"site_{name}": {"hosts": {name: {**common, **variables}}} for name, (variables, *_) in cases.items()}))
    (folder / "play.json").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": [
        {"import_tasks": str(ROOT / "ansible/playbooks/tasks/checks.yml")},
        {"import_role": {"name": "pki", "tasks_from": "check"}},
        {"name": "Log", "debug": {"msg": "{{ millrace_config_all.log | default({}) }}"}}]}]))
    done = subprocess.run(
        ["ansible-playbook", "-i", folder / "inventory.json", folder / "play.json"], cwd=ROOT / "ansible",
        env={**os.environ, "ANSIBLE_ACTION_PLUGINS": f"{folder}:plugins/action",
             "ANSIBLE_STDOUT_CALLBACK": "ansible.posix.json",
             "ANSIBLE_HOME": str(folder), "LC_ALL": "C.UTF-8", "PATH": f"{BIN}:{os.environ['PATH']}"},
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600, check=False)
    assert done.stdout.startswith("{"), done.stderr
    report = json.loads(done.stdout)
    assert set(report["stats"]) == set(cases) and not any(stats["changed"] for stats in report["stats"].values())
    return [(task["task"]["name"], host, result) for task in report["plays"][0]["tasks"]
            for host, result in task["hosts"].items() if not result.get("skipped")]


@pytest.fixture(scope="module")
def errors(results):
    """The error of each site that has failed."""
    return {host: " ".join(f"{part.get('msg', '')} {part.get('stderr', '')}"
                           for part in (result, *result.get("results", [])))  # A loop has a result for each item.
            for _, host, result in results if result.get("failed")}


@pytest.mark.parametrize("name", CASES)
def test_check(errors, name):
    expected = CASES[name][1]
    assert expected in errors.get(name, "") if expected else errors.get(name) is None


def test_no_result_shows_a_password(results):
    assert PLC["password"] not in json.dumps(results)


@pytest.mark.parametrize("name", BUDGETS)
def test_write_budget(results, name):
    _, section, is_recommended = BUDGETS[name]
    messages = {task: result.get("msg") for task, host, result in results if host == name}
    assert messages["Log"] == section
    assert ("config : Recommend a write budget for flash" in messages) == is_recommended
