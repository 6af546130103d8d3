"""The role `stored` and its module, on a real node. They need root, but no host."""
import json
import os
import subprocess
import sys

from fleet import BIN
from releases import ROOT
from test_modules import node, settings_of

RULES = "groups:\n- name: a\n  rules:\n  - {alert: Hot, expr: t > 80, annotations: {text: '{{ $value }}'}}\n"


def play(folder, variables, *options):
    (folder / "play.yml").write_text(json.dumps([{
        "hosts": "localhost", "connection": "local", "gather_facts": False, "roles": ["stored"],
        "vars": {"millrace_socket": str(folder / "socket"), "ansible_python_interpreter": sys.executable,
                 **variables}}]))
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
