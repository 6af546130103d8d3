#!/usr/bin/python
"""Loads firewall rules on trial, since a rule that locks Ansible out would make somebody travel to the machine.

    try    saves the loaded rules in FORMER, starts a timer that restores them, and loads the new ones from TRIAL
    keep   arrives over a new connection, stops the timer, and renames TRIAL to RULES

Invariant: RULES, which the machine loads when it starts, has only rules that Ansible has logged in through. So a
reboot is a way back too. The timer runs no shell, whose quoting would not survive a reload of systemd.
"""
import os
import pathlib
import subprocess

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_firewall
short_description: Loads firewall rules, and keeps them only if Ansible can log in again
description: >-
  The trial is a single task, so no other host can delay it. If the login fails, the host counts as unreachable, and
  returns to its former rules by itself.
author: The Millrace maintainers
options:
  rules:
    description: A file for nftables that replaces the table C(inet millrace).
    type: str
    required: true
  seconds:
    description: After this time, the former rules return. Ansible tries to log in for a sixth of it.
    type: int
    required: true
"""

EXAMPLES = """
- name: Load the rules
  millrace.edge.millrace_firewall:
    rules: "{{ lookup('ansible.builtin.template', 'firewall.nft.j2') }}"
    seconds: 180
"""

RULES = pathlib.Path("/etc/nftables-millrace.conf")
TRIAL = pathlib.Path("/etc/nftables-millrace.conf.trial")
FORMER = pathlib.Path("/run/nftables-millrace.former")
NFT = "/usr/sbin/nft"
TIMER = "millrace-firewall-back.timer"
NO_RULES = "table inet millrace\ndelete table inet millrace\n"


class Refusal(Exception):
    """Its text tells the operator what is wrong."""


def run(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Refusal(f"'{' '.join(command)}' has failed: {done.stderr.strip()}")
    return done.stdout


def succeeds(*command: str) -> bool:
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def write(path: pathlib.Path, rules: str) -> None:
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
        file.write(rules)
        file.flush()
        os.fsync(file.fileno())
    run(NFT, "--check", "--file", str(path))


def begin_trial(rules: str, seconds: int) -> None:
    write(TRIAL, rules)
    if succeeds("systemctl", "is-active", TIMER):  # The loaded rules are on trial themselves, so FORMER stays.
        run("systemctl", "restart", TIMER)
    else:
        is_loaded = "table inet millrace" in run(NFT, "list", "tables").splitlines()
        write(FORMER, NO_RULES + (run(NFT, "--stateless", "list", "table", "inet", "millrace") if is_loaded else ""))
        run("systemd-run", f"--unit={TIMER.removesuffix('.timer')}", "--collect", f"--on-active={seconds}",
            "--timer-property=AccuracySec=1s", f"--property=ExecStartPre=-/bin/rm -f {TRIAL}",
            NFT, "--file", str(FORMER))
    run(NFT, "--file", str(TRIAL))


def keep(rules: str) -> None:
    """The login proves nothing if the timer has elapsed, the machine has rebooted, or another run has begun a trial."""
    if not (TRIAL.exists() and TRIAL.read_text(encoding="utf-8") == rules and succeeds("systemctl", "stop", TIMER)):
        raise Refusal("The trial of the new firewall rules ended before Ansible had logged in again, so the host "
                      "returns to its former rules. Check millrace_firewall_admins and millrace_firewall_ssh_port, "
                      "and run the playbook again.")
    TRIAL.rename(RULES)
    run("systemctl", "enable", "millrace-firewall")
    run("systemctl", "reload-or-restart", "millrace-firewall")


def main() -> None:
    module = AnsibleModule({"rules": {"type": "str", "required": True}, "seconds": {"type": "int", "required": True},
                            "step": {"type": "str", "required": True, "choices": ["try", "keep"]}})
    given = module.params
    try:
        if given["step"] == "try":
            begin_trial(given["rules"], given["seconds"])
        else:
            keep(given["rules"])
    except (Refusal, OSError) as error:
        module.fail_json(msg=str(error))
    module.exit_json(changed=True)


if __name__ == "__main__":
    main()
