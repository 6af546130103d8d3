"""The arguments with which SSH notices a host that has fallen silent. The module of the same name documents them.

SSH takes the first value of an option, and reads its files last. A fixed option would therefore override the user's,
so SSH is asked what it would use for this host.
"""
import re
import shlex
import subprocess
from typing import Any

from ansible.plugins.action import ActionBase  # type: ignore

INTERVAL_S = 10  # By default, SSH gives up when the fourth probe is due.


def with_keepalive(program: str, arguments: str, more_arguments: str, destination: list[str]) -> str:
    # On Debian, BatchMode implies an interval of five minutes.
    settings = subprocess.run([program, "-G", "-o", "BatchMode=no", *shlex.split(f"{arguments} {more_arguments}"),
                               *destination], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    is_unset = re.search(r"^serveraliveinterval 0$", settings.stdout, re.M)
    return f"{arguments} -o ServerAliveInterval={INTERVAL_S}" if is_unset else arguments


class ActionModule(ActionBase):  # type: ignore
    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        def option(name: str) -> str:
            return str(self._connection.get_option(name) or "")

        if self._connection.transport != "ssh":
            return {"changed": False}
        user = ["-l", option("remote_user")] if option("remote_user") else []
        return {"changed": False, "ssh_args": with_keepalive(
            option("ssh_executable"), option("ssh_args"), f"{option('ssh_common_args')} {option('ssh_extra_args')}",
            [*user, "--", option("host")])}
