"""A release of the chart as its users see it, and a writer that keeps a ledger of its acknowledged rows."""
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import socket
import ssl
import threading
import time

import plane
from harness import ROOT, TIMEOUT, millrace, must, run, wait_success, wait_until

CHART = ROOT / "node/package/helm"


class Release:
    """Its Service is at loopback while this is open. Its certificates, if it has any, are in `folder`/NAME-tls."""

    def __init__(self, name, kubelet, folder):
        self.name, self.kubelet, self.folder, self.tls = name, kubelet, folder, folder / f"{name}-tls"
        self.listeners = [plane.forward(name, port) for port in (7400, 7401, 1883)]

    def close(self):
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
        must(run("helm", "uninstall", self.name, "--ignore-not-found"))

    def make_secret(self, *options):
        secret = must(run(CHART / "make-secret.sh", *options, self.name, cwd=self.folder))
        plane.kubectl("apply", "--server-side", "-f", "-", data=secret)

    def helm(self, verb, *options):
        return run("helm", verb, self.name, CHART, "--wait", "--timeout", f"{TIMEOUT}s", *options, timeout=2 * TIMEOUT)

    def scale(self, replicas):
        return self.helm("upgrade", "--reuse-values", "--set", f"replicas={replicas}")

    def run(self, *arguments, **options):
        config = self.tls / "client.conf"
        return millrace(*arguments, environment={"MILLRACE_CONFIG": str(config)} if config.exists() else {}, **options)

    def context(self):
        context = ssl.create_default_context(cafile=self.tls / "ca.crt")
        context.load_cert_chain(self.tls / "admin.crt", self.tls / "admin.key")
        return context

    def request(self, path, body=None, address="127.0.0.1"):
        """The status and body of an HTTP request as the admin. The status is 0 if there is no response."""
        connection = http.client.HTTPConnection(self.name, 7401)
        try:
            connection.sock = socket.create_connection((address, 7401), 2)
            if (self.tls / "client.conf").exists():
                connection.sock = self.context().wrap_socket(connection.sock, server_hostname=self.name)
            connection.request("GET" if body is None else "POST", path, body)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error)
        finally:
            connection.close()

    def pods(self):
        """The nodes' pods that are not being deleted, by name."""
        found = plane.api(f"pods?labelSelector=app.kubernetes.io/instance={self.name},app.kubernetes.io/component=node")
        return {pod["metadata"]["name"]: pod for pod in found["items"] if "deletionTimestamp" not in pod["metadata"]}

    def address(self, ordinal):
        return self.pods().get(f"{self.name}-{ordinal}", {}).get("status", {}).get("podIP")

    def wait_ready(self, count):
        """Wait until exactly this many pods are ready, and the Service has them."""
        def is_ready():
            ready = {pod["status"]["podIP"] for pod in self.pods().values() for condition in pod["status"].get(
                "conditions", []) if (condition["type"], condition["status"]) == ("Ready", "True")}
            return len(ready) == count and ready == set(plane.endpoints(self.name, 7401))

        wait_until(is_ready, f"not {count} ready pods", pause_max=0.5)

    def settle(self, count):
        """Wait for this many ready pods with all replicas in place, and return the site map."""
        self.wait_ready(count)
        return json.loads(wait_success(lambda: self.run("cluster", "wait", "--json", "--timeout", "60s")))

    def lose_volumes(self, *ordinals):
        plane.kubectl("delete", "pvc", "--wait=false", *(f"data-{self.name}-{ordinal}" for ordinal in ordinals))
        plane.kubectl("delete", "pod", *(f"{self.name}-{ordinal}" for ordinal in ordinals))

    def column(self, statement):
        """The last column of a result."""
        lines = wait_success(lambda: self.run("query", statement, "--format", "csv")).splitlines()
        return [line.split(",")[-1] for line in lines[1:]]


@contextlib.contextmanager
def repeating(step, pause_s):
    """Call a function again and again in the background."""
    def loop():
        while not done.wait(pause_s):
            step()

    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        looping = pool.submit(loop)
        try:
            yield
        finally:
            done.set()
        looping.result()


class Ledger:
    """Writes numbered rows to all shards, through the Service."""

    def __init__(self, release):
        self.release, self.numbers = release, itertools.count(1)
        self.acknowledged, self.times = set(), []
        self.pause = threading.Lock()  # No write is in flight while a test holds it.

    def write(self):
        numbers = list(itertools.islice(self.numbers, 8))
        lines = "".join(f"ledger,series={number % 16} n={number}i {1700000000 + number}\n" for number in numbers)
        with self.pause:
            status, _ = self.release.request("/write?precision=s", lines)
        if status == 204:
            self.acknowledged.update(numbers)
            self.times.append(time.monotonic())

    def wait_written(self):
        count = len(self.times)
        wait_until(lambda: len(self.times) > count, "no write is acknowledged")

    @contextlib.contextmanager
    def writing(self):
        """Write from before the block until after it. Then check all rows that were ever acknowledged."""
        self.times = []
        with repeating(self.write, 0.1):
            self.wait_written()
            yield
            self.wait_written()
        stored = [int(text) for text in self.release.column("SELECT n FROM ledger")]
        assert not self.acknowledged - set(stored) and len(stored) == len(set(stored))
        pause = max(after - before for before, after in itertools.pairwise(self.times))
        print(f"\nall {len(self.acknowledged)} acknowledged rows are stored; the longest pause was {pause:.1f} s")
