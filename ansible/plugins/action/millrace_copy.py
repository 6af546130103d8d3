"""Ansible's copy, without a remote command for a file that millrace_info has seen as it should be.

Copy needs five commands to find that nothing has to change, and each costs a round trip.

Invariant: no play changes a file after its look at the machine, and then asks for the state that the look has seen.
"""
import hashlib
from typing import Any

from ansible.plugins.action import copy  # type: ignore


class ActionModule(copy.ActionModule):  # type: ignore
    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        given = self._task.args
        seen = task_vars["millrace_common_look"]["files"].get(given["dest"])
        digest = hashlib.sha256(given["content"].encode()).hexdigest()
        if seen == f"{given['owner']} {given['group']} {given['mode']} {digest}":
            return {"changed": False}
        return dict(super().run(tmp, task_vars))
