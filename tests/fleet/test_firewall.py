"""What the role `firewall` says if its safety timer has expired. It needs no host, and changes no rules."""
import yaml

from releases import ROOT
from test_stored import play


def test_rules_that_are_confirmed_too_late_fail_the_run_with_a_remedy(tmp_path):
    tasks = yaml.safe_load((ROOT / "ansible/roles/firewall/tasks/load.yml").read_text())
    output = play(tmp_path, {}, roles=[], tasks=[task for task in tasks if task["name"] == "New rules stay"])
    assert "failed=1 " in output and "returns to its former rules" in " ".join(output.split()), output
