"""A real mosquitto on loopback, and what tests of subscriptions share."""
import getpass
import json
import pathlib
import shutil
import socket
import subprocess

from .ports import release_ports, reserve_ports
from .programs import must, run, spawn
from .waiting import TIMEOUT, wait_until

PROGRAM = shutil.which("mosquitto") or shutil.which("/usr/sbin/mosquitto")


class Mosquitto:
    """Anybody may use `port`. `secure` is the configuration of a second listener, on `secure_port`."""

    def __init__(self, directory, secure=""):
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self.port = reserve_ports(2)
        self.secure_port = self.port + 1
        self.process = None
        (self.dir / "mosquitto.conf").write_text(
            f"user {getpass.getuser()}\nper_listener_settings true\nmax_queued_messages 1000000\n"
            f"set_tcp_nodelay true\n" + (f"listener {self.secure_port} 127.0.0.1\n{secure}\n" if secure else "")
            + f"listener {self.port} 127.0.0.1\nallow_anonymous true\n")

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()
        release_ports(self.port)

    def start(self):
        def listens():
            assert self.process.poll() is None, self.log()
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0

        with open(self.dir / "mosquitto.log", "ab") as log:
            self.process = spawn(PROGRAM, "-c", self.dir / "mosquitto.conf", stdout=log, stderr=subprocess.STDOUT)
        wait_until(listens, self.log)

    def stop(self):
        self.process.terminate()
        self.process.wait(timeout=TIMEOUT)

    def log(self):
        return (self.dir / "mosquitto.log").read_text(errors="replace")


def password_file(path, user, password):
    must(run("mosquitto_passwd", "-b", "-c", path, user, password))
    return path


def brokers_of(node):
    """The node's view of each broker, by name."""
    return {broker["name"]: broker for broker in node.status()["mqtt"]["brokers"]}


def wait_subscriber(cluster, name, pause_max=0.1):
    """The running node that is subscribed to all topics of this broker."""
    def found():
        return next((n for n in cluster.nodes if n.is_up() and brokers_of(n)[name]["state"] == "subscribed"), None)

    return wait_until(found, lambda: [brokers_of(n) for n in cluster.nodes if n.is_up()], pause_max=pause_max)


def section(*brokers, **more):
    """The section `mqtt` for a node's file."""
    return f"mqtt: {json.dumps({'brokers': brokers, **more}, default=str)}\n"
