"""The order in which hosts join managed sites. No host is needed: fake modules record the steps."""
import json

from harness import ROOT, must, run

RECORDER = """
from ansible.plugins.action import ActionBase

class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        if "step" in self._task.args:
            with open(task_vars["millrace_site_dir"] + "/steps", "a") as steps:
                print(self._task.args["step"], task_vars["millrace_node_id"], file=steps)
        return {}
"""
# With one fork, the hosts respond in this order. Node 1 is a member already.
SITES = {"small": [3, 1, 2], "large": [5, 2, 4, 3, 1]}


def test_hosts_join_in_the_order_of_their_ids_whichever_responds_first(tmp_path):
    for module in "millrace_member", "millrace_info", "millrace_membership":
        (tmp_path / f"{module}.py").write_text(RECORDER)
    inventory = {}
    for site, numbers in SITES.items():
        (tmp_path / site).mkdir()
        (tmp_path / site / "invitation").touch()
        inventory[site] = {
            "hosts": {f"{site}{number}": {"millrace_node_id": number} for number in numbers},
            "vars": {"joiners": [["add", str(number)] for number in sorted(numbers)[1:]], "millrace_site": site,
                     "millrace_site_dir": str(tmp_path / site), "millrace_plan": {"first": f"{site}1"}}}
    (tmp_path / "inventory.json").write_text(json.dumps(inventory))
    (tmp_path / "play.json").write_text(json.dumps([{
        "hosts": "all", "gather_facts": False,
        "vars": {"ansible_connection": "local", "millrace_arbiter": False, "millrace_own_address": "192.0.2.1",
                 "millrace_nodes": [], "millrace_managed": True},
        "tasks": [{"import_tasks": str(ROOT / "ansible/roles/members/tasks/join.yml")}]}]))

    must(run("ansible-playbook", "--forks=1", "-i", "inventory.json", "play.json", cwd=tmp_path, environment={
        "ANSIBLE_ACTION_PLUGINS": str(tmp_path), "ANSIBLE_HOME": str(tmp_path), "LC_ALL": "C.UTF-8"}, timeout=600))

    for site, numbers in SITES.items():
        assert (tmp_path / site / "steps").read_text().splitlines() == [
            f"{step} {number}" for number in sorted(numbers)[1:] for step in ("invite", "join")]
