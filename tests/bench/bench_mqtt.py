"""The MQTT port of three nodes: bench_mqtt BIN [--only rates|idle|kills] [--rounds N]

rates   Acknowledged QoS 1 messages a second, by turns with mosquitto (no disk, no subscriber) and with native messages.
idle    The memory that each of 15,000 idle connections takes.
kills   Nodes are killed under load, and every acknowledged message is read back. The program fails if one is lost.
"""
import argparse
import contextlib
import pathlib
import random
import shutil
import socket
import statistics
import subprocess
import tempfile
import time
from typing import Any, Iterator

from harness import Cluster, Load, release_ports, reserve_ports, wait_until
from peers.usage import memory_mib

# Connections, messages in flight on each, and messages in one write.
SHAPES = ((1, 1, 1), (64, 1, 1), (64, 20, 10), (64, 1000, 250))
ROWS = ("--workload", "sensors", "--series", "10000")
IDLE_CONNECTIONS = 15000


@contextlib.contextmanager
def site(programs: str, settings: str = "") -> Iterator[Any]:
    with tempfile.TemporaryDirectory(prefix="millrace-mqtt.") as directory, \
            Cluster(directory, workers=1, programs=programs) as cluster:
        for node in cluster.nodes:
            node.configure(cluster.nodes, settings=f"mqtt: {{port: {node.native + 4}}}\n{settings}")
        yield cluster.start()


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def mosquitto() -> Iterator[int]:
    port = reserve_ports(1)
    with tempfile.NamedTemporaryFile("w") as config:
        config.write(f"listener {port} 127.0.0.1\nallow_anonymous true\nset_tcp_nodelay true\nlog_dest none\n")
        config.flush()
        with subprocess.Popen([shutil.which("mosquitto") or "/usr/sbin/mosquitto", "-c", config.name]) as broker:
            try:
                wait_until(lambda: is_listening(port), "mosquitto does not start")
                yield port
            finally:
                broker.terminate()
                release_ports(port)


def compare_rates(programs: str, rounds: int) -> None:
    with site(programs) as cluster, mosquitto() as port:
        targets = {"millrace": ("--nodes", cluster.natives(), "--protocol", "mqtt"),
                   "mosquitto": ("--target", f"127.0.0.1:{port}", "--protocol", "mqtt"),
                   "native messages": ("--nodes", cluster.natives(), "--protocol", "messages")}
        for connections, in_flight, batch in SHAPES:
            rates: dict[str, list[float]] = {name: [] for name in targets}
            for _ in range(rounds):
                for name, target in targets.items():
                    summary = Load(*target, *ROWS, "--connections", connections, "--in-flight", in_flight, "--batch",
                                   batch, "--warmup", "0.5", "--duration", "1.5", "--json", "-",
                                   programs=cluster.bin).summary()
                    rates[name].append(summary["acknowledged_rows_per_s"] / 1e3)
            print(f"{connections} x {in_flight}, thousands a second:", "; ".join(
                f"{name} {statistics.median(values):.1f} ({min(values):.1f} to {max(values):.1f})"
                for name, values in rates.items()), flush=True)


def measure_idle(programs: str) -> None:
    def memory() -> float:
        return sum(memory_mib(node.process.pid) for node in cluster.nodes)

    with site(programs, f"limits: {{connections: {IDLE_CONNECTIONS}}}\n") as cluster:
        cluster.load("--protocol", "mqtt", *ROWS, "--rate", "1000", "--duration", "2").output()
        before = memory()
        load = cluster.load("--protocol", "mqtt", *ROWS, "--connections", IDLE_CONNECTIONS, "--rate", "5000",
                            "--duration", "60", "--json", "-")
        wait_until(lambda: sum(node.status()["connections"] for node in cluster.nodes) >= IDLE_CONNECTIONS,
                   "the devices do not connect")
        time.sleep(4)  # Each of them has published by then, and is idle for three seconds at a time.
        after = memory()
        connected = load.stop().summary()["messages"]["connected"]
    print(f"{connected} connections: {(after - before) * 1024 / connected:.1f} KiB each, including their rows")


def kill_nodes(programs: str, kills: int) -> None:
    with site(programs) as cluster:
        load = cluster.load("--protocol", "mqtt", *ROWS, "--connections", "64", "--in-flight", "20", "--rate", "20000",
                            "--duration", "3600", "--verify")
        for _ in range(kills):
            cluster.wait_rows(load)
            node = random.choice(cluster.nodes)
            node.kill()
            time.sleep(random.uniform(0.2, 1))
            node.start()
            wait_until(lambda: cluster.run("cluster", "check").returncode == 0, "the node does not catch up")
        print(f"{kills} kills")
        load.stop().verified()


def main() -> None:
    parser = argparse.ArgumentParser(description=str(__doc__).splitlines()[0])
    parser.add_argument("bin", type=pathlib.Path, help="directory with the programs")
    parser.add_argument("--only", choices=("rates", "idle", "kills"))
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    if arguments.only in (None, "rates"):
        compare_rates(arguments.bin, arguments.rounds)
    if arguments.only in (None, "idle"):
        measure_idle(arguments.bin)
    if arguments.only in (None, "kills"):
        kill_nodes(arguments.bin, 20)


if __name__ == "__main__":
    main()
