"""The site's list of problems, as `millrace status` shows it."""
import json
import socket

from .programs import must
from .waiting import COMMAND_PAUSE, wait_until


def listed(node):
    """The exit code of `millrace status` at a node's admin socket, and its problems; None if it has no list."""
    done = node.run("status", "--json")
    return done.returncode, json.loads(done.stdout)["problems"] if done.stdout else None


def wait_problem(node, kind, text=""):
    """Wait for a problem of this kind, with the text in its subject, part or cause, and return it."""
    def find():
        return next((each for each in listed(node)[1] or [] if each["kind"] == kind and
                     text in ": ".join(filter(None, (each["subject"], each["part"], each["cause"])))), None)

    return wait_until(find, lambda: f"no {kind} with {text!r} in {listed(node)}", pause_max=COMMAND_PAUSE)


def confirm_restore(node):
    """Confirm that a restored site replaces the original."""
    must(node.run("acknowledge", wait_problem(node, "recovery", "restored site: it contacts no")["id"]))


def wait_healthy(node):
    wait_until(lambda: listed(node) == (0, []), lambda: listed(node), pause_max=COMMAND_PAUSE)


def add_udp_port(node):
    with node.config.open("a") as file:
        file.write(f"udp: {{port: {node.native + 4}, allow: [127.0.0.0/8], database: plant}}\n")


def lose_a_row(node):
    """Send the node's UDP port a row of the wrong type. Its sender cannot be told."""
    node.write("/write?db=plant", "tank level=1 1")
    with socket.socket(type=socket.SOCK_DGRAM) as device:
        device.sendto(b'tank level="full" 2\n', ("127.0.0.1", node.native + 4))
