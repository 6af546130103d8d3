"""The role `stored` and its module, on a real node. They need root, but no host."""
import json
import os
import subprocess
import sys

from fleet import BIN
from releases import ROOT
from test_modules import node, settings_of

RULES = "groups:\n- name: a\n  rules:\n  - {alert: Hot, expr: t > 80, annotations: {text: '{{ $value }}'}}\n"


def play(folder, variables, *options, **keywords):
    (folder / "play.yml").write_text(json.dumps([{
        "hosts": "localhost", "connection": "local", "gather_facts": False, "roles": ["stored"],
        "vars": {"millrace_socket": str(folder / "socket"), "ansible_python_interpreter": sys.executable,
                 **variables}, **keywords}]))
    done = subprocess.run(["ansible-playbook", "-vvv", "-i", "localhost,", folder / "play.yml", *options],
                          cwd=ROOT / "ansible", env={**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}"}, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, check=False)
    return done.stdout + done.stderr


def test_variables_are_stored_once_and_a_secret_is_never_logged(tmp_path):
    (tmp_path / "a.yml").write_text(RULES)
    wanted = {"millrace_stored_settings": {"databases": {"auto_create": False, "retention": None},
                                           "mqtt": {"rules": [{"topic": "a/#", "table": "t"}]}},
              "millrace_stored_documents": {"rules/a.yml": f"{{{{ lookup('file', '{tmp_path}/a.yml') }}}}",
                                            "dashboards/a": {"title": "🚀"}, "dashboards/old": None}}
    with node(settings_of(tmp_path / "data"), tmp_path) as cli:
        cli("config", "set", "databases.retention=7d", "mqtt.database=kept")
        cli("config", "put", "dashboards/old", "-", input="{}")
        before = cli("config", "list")
        assert "changed=1 " in play(tmp_path, wanted, "--check") and cli("config", "list") == before
        assert "changed=1 " in play(tmp_path, wanted)
        again = play(tmp_path, wanted)
        assert "changed=0 " in again and "failed=0 " in again

        assert cli("config", "get", "settings") == ("databases:\n  auto_create: false\nmqtt:\n  database: kept\n"
                                                    '  rules:\n    - {topic: "a/#", table: t}\n')
        assert cli("config", "get", "rules/a.yml") == RULES.strip()
        assert json.loads(cli("config", "get", "dashboards/a")) == {"title": "🚀"}
        assert "dashboards/old" not in cli("config", "list")

        refused = play(tmp_path, {"millrace_stored_secrets": {"hall": "hunter2"}})
        assert "failed=1 " in refused and "millrace init" in refused and "hunter2" not in refused


def test_a_run_corrects_a_setting_that_the_nodes_cannot_apply(tmp_path):
    def with_broker(**login):
        broker = {"name": "hall", "url": "mqtt://127.0.0.1", "topics": ["#"], **login}
        return {"millrace_stored_settings": {"rules": {"interval": None}, "mqtt": {"brokers": [broker]}}}

    with node(settings_of(tmp_path / "data"), tmp_path):
        assert "the secret typo is missing" in play(tmp_path, with_broker(user="a", password={"secret": "typo"}))
        assert "failed=0 " in play(tmp_path, with_broker())


def test_stored_mqtt_settings_get_their_firewall_port_and_their_client(tmp_path):
    cases = [({"mqtt": {"port": 8883, "brokers": [{"name": "hall"}]}}, True),
             ({"mqtt.port": 8883, "mqtt.brokers": [{"name": "hall"}]}, True),
             ({"mqtt": {"port": None, "brokers": None}}, False), ({"mqtt": None}, False), ({}, False)]
    rules = f"lookup('template', '{ROOT}/ansible/roles/firewall/templates/firewall.nft.j2')"
    tasks = [{"assert": {"that": [f"('dport 8883 ' in {rules}) == {is_used}", f"'dport 1883 ' in {rules}",
                                  f"('mqtt' in millrace_access_devices | string) == {is_used}"]},
              "vars": {"millrace_stored_settings": stored}} for stored, is_used in cases]
    files = [f"{ROOT}/ansible/roles/{name}/main.yml" for name in ("firewall/defaults", "access/vars")]
    output = play(tmp_path, {"millrace_nodes": [], "millrace_mates": [], "millrace_mqtt_port": 1883},
                  roles=[], tasks=tasks, vars_files=files)
    assert f"ok={len(cases)} " in output and "failed=0 " in output, output
