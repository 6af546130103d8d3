"""Runs both steps of the module of the same name, with a new connection between them."""
import time
from typing import Any

from ansible.errors import AnsibleConnectionFailure  # type: ignore
from ansible.plugins.action import ActionBase  # type: ignore


class ActionModule(ActionBase):  # type: ignore
    def step(self, name: str, task_vars: Any) -> dict[str, Any]:
        result = dict(self._execute_module(module_args={**self._task.args, "step": name}, task_vars=task_vars))
        self._remove_tmp_path(self._connection._shell.tmpdir)
        return result

    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        if self._task.check_mode:
            return {"changed": True}
        if (result := self.step("try", task_vars)).get("failed"):
            return result
        seconds = int(self._task.args["seconds"])
        deadline = time.monotonic() + seconds / 6
        while True:
            self._connection.reset()  # The rules let an established connection pass.
            try:
                return self.step("keep", task_vars)
            except AnsibleConnectionFailure as error:
                self._connection._shell.tmpdir = None  # Removing it would wait for the host once more.
                if time.monotonic() > deadline:
                    return {"unreachable": True, "msg": (
                        f"Ansible cannot log in through the new firewall rules, so the host returns to its former "
                        f"rules within {seconds} seconds. Check millrace_firewall_admins and "
                        f"millrace_firewall_ssh_port. {error}")}
            time.sleep(1)
