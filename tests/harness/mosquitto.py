"""A real mosquitto or NATS on loopback, and what tests of subscriptions share."""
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
NATS_PROGRAM = shutil.which("nats-server") or shutil.which("/usr/sbin/nats-server")


class Broker:
    """Anybody may use `port`, and the port after it is reserved."""

    def __init__(self, directory, program, config):
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self.command = program, "-c", self.dir / config
        self.port = reserve_ports(2)
        self.process = None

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

        with open(self.dir / "broker.log", "ab") as log:
            self.process = spawn(*self.command, stdout=log, stderr=subprocess.STDOUT)
        wait_until(listens, self.log)

    def stop(self):
        self.process.terminate()
        self.process.wait(timeout=TIMEOUT)

    def log(self):
        return (self.dir / "broker.log").read_text(errors="replace")


class Mosquitto(Broker):
    """`secure` is the configuration of a second listener, on `secure_port`. A restart loses all sessions. With
    `is_stock`, only its user and its port differ from the defaults."""

    def __init__(self, directory, secure="", is_stock=False):
        super().__init__(directory, PROGRAM, "mosquitto.conf")
        self.secure_port = self.port + 1
        tuning = "" if is_stock else "per_listener_settings true\nmax_queued_messages 1000000\nset_tcp_nodelay true\n"
        (self.dir / "mosquitto.conf").write_text(
            f"user {getpass.getuser()}\n{tuning}"
            + (f"listener {self.secure_port} 127.0.0.1\n{secure}\n" if secure else "")
            + f"listener {self.port} 127.0.0.1\nallow_anonymous true\n")


class Nats(Broker):
    """It has only MQTT 3.1.1, and keeps its sessions in the folder `jetstream`."""

    def __init__(self, directory):
        super().__init__(directory, NATS_PROGRAM, "nats.conf")
        (self.dir / "nats.conf").write_text(
            f'server_name: test\nlisten: "127.0.0.1:{self.port + 1}"\njetstream {{store_dir: "{self.dir}"}}\n'
            f'mqtt {{listen: "127.0.0.1:{self.port}"}}\n')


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
