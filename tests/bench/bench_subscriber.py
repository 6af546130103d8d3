"""The subscriber of three nodes is killed under load: bench_subscriber BIN [--rate N] [--kills N]

Messages go through mosquitto with QoS 1. For each kill it prints how long the site took to finish messages again, and
to work off the broker's queue. In the end it reads all rows back, and fails if a message is lost.
"""
import argparse
import concurrent.futures
import statistics
import tempfile
import threading
import time
from typing import Any

from harness import Cluster, mqtt, wait_until
from harness.mosquitto import Mosquitto, section, wait_subscriber

BATCHES_PER_S = 100
POLL_S = 0.02


class Publisher:
    """Message n has the value n and a timestamp of its own. `sent` counts those that the broker has acknowledged."""

    def __init__(self) -> None:
        self.sent = 0
        self.done = threading.Event()

    def run(self, port: int, rate: int) -> float:
        """Returns the rate that it reached."""
        start, size = time.monotonic(), max(1, rate // BATCHES_PER_S)
        with mqtt.Client(port) as client:
            while not self.done.wait(max(0.0, start + self.sent / rate - time.monotonic())):
                assert not any(client.publish_all((f"load/{n % 1000}", f'{{"n":{n},"ts":{1700000000000 + n}}}')
                                                  for n in range(self.sent, self.sent + size)))
                self.sent += size
        return self.sent / (time.monotonic() - start)


def stored(nodes: list[Any]) -> int:
    return sum(node.status()["mqtt"]["counts"]["stored"] for node in nodes)


def kill_once(cluster: Any, publisher: Publisher) -> tuple[float, float]:
    """Seconds until messages are stored again, and until no more than 0.1 s of them are queued."""
    time.sleep(1)
    victim = wait_subscriber(cluster, "hall")
    others = [node for node in cluster.nodes if node is not victim]
    before, sent, start = stored(others), publisher.sent, time.monotonic()
    victim.kill()
    wait_until(lambda: stored(others) > before, "no node takes over", pause_max=POLL_S)
    back = time.monotonic() - start
    wait_until(lambda: stored(others) - before >= (publisher.sent - sent) * (1 - 0.1 / (time.monotonic() - start)),
               "the queue does not shrink", pause_max=POLL_S)
    caught_up = time.monotonic() - start
    victim.start()
    cluster.wait_ready()
    return back, caught_up


def count_lost(cluster: Any, sent: int) -> int:
    """The last message may take a while. Any earlier one that is missing by then is lost."""
    def values() -> set[int]:
        lines = cluster.run("export", "--table", "load").stdout.splitlines()
        found = {int(float(line.split()[1].removeprefix("n="))) for line in lines if not line.startswith("#")}
        return found if sent - 1 in found else set()

    wait_until(values, "the last message is not stored")
    time.sleep(1)  # Other shards may commit earlier messages a moment later.
    return len(set(range(sent)) - values())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs")
    parser.add_argument("--rate", type=int, default=5000, help="messages a second")
    parser.add_argument("--kills", type=int, default=10)
    options = parser.parse_args()
    publisher, gaps = Publisher(), []
    with tempfile.TemporaryDirectory(prefix="millrace-subscriber.") as directory, \
            Mosquitto(f"{directory}/broker") as broker, \
            Cluster(directory, programs=options.programs, settings=section(
                {"name": "hall", "url": f"mqtt://127.0.0.1:{broker.port}", "topics": ["load/#"]})) as cluster, \
            concurrent.futures.ThreadPoolExecutor(1) as thread:
        wait_subscriber(cluster.start(), "hall")
        rate = thread.submit(publisher.run, broker.port, options.rate)
        try:
            for number in range(1, options.kills + 1):
                back, caught_up = kill_once(cluster, publisher)
                gaps.append(back)
                print(f"kill {number}: back after {back:.2f} s, caught up after {caught_up:.2f} s", flush=True)
        finally:
            publisher.done.set()
        reached = rate.result()
        lost = count_lost(cluster, publisher.sent)
    print(f"{publisher.sent:,} messages at {reached:,.0f}/s, {options.kills} kills: back after "
          f"{statistics.median(gaps):.2f} s (median), {max(gaps):.2f} s at most; lost {lost}")
    return 1 if lost else 0


if __name__ == "__main__":
    raise SystemExit(main())
