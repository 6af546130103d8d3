"""Clusters of real millraced processes on loopback.

Each cluster has its own directories and ports. It signals only the processes that it started, and ends them in close().
"""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request

from sitesim import control

from .applied import CHANGING_STATEMENT, wait_applied
from .ports import release_ports, reserve_ports
from .programs import BIN, Load, must, request_stop, run, spawn, wait_success
from .waiting import COMMAND_PAUSE, PROGRAM_TIME_SCALE, TIME_SCALE, TIMEOUT, open_sites, past_elections, wait_until

# With the default of 300 ms, a machine that is busy with other tests causes elections.
LONG_ELECTION = f"{2 + TIME_SCALE}s"


def with_scaled_timeouts(addresses, nodes):
    """The CLI's address for these nodes. If none of them responds, the test expects it to give up, and soon."""
    if PROGRAM_TIME_SCALE == 1 or not any(node.responds() and node.cluster.bin == BIN for node in nodes):
        return addresses
    return (f"millrace://{urllib.parse.quote(addresses, safe=':,')}"
            f"?connect-timeout={5 * PROGRAM_TIME_SCALE}s&timeout={30 * PROGRAM_TIME_SCALE}s")


class Node:
    def __init__(self, cluster, number, base):
        self.cluster = cluster
        self.number = number  # The server ID, counted from 1.
        self.dir = cluster.dir / f"node{number}"
        self.config = cluster.dir / f"node{number}.yaml"
        self.log = cluster.dir / f"node{number}.log"
        self.native, self.http, self.peer, self.admin = range(base, base + 4)
        self.bin = cluster.bin  # The programs that it runs.
        self.context = None  # For HTTPS; None means plain HTTP.
        self.process = None
        self.killed = None  # The last process that kill() ended.
        self.host = control.new_loopback_host() if control.is_simulated() else None

    def configure(self, nodes, join=False, settings=None):
        """Write the node's configuration, with `nodes` as cluster.nodes. `settings` replaces the cluster's YAML."""
        cluster = self.cluster
        members = "".join(
            f"    - {{id: {n.number}, host: 127.0.0.1, native_port: {n.native}, "
            f"http_port: {n.http}, peer_port: {n.peer}}}\n" for n in nodes)
        self.config.write_text(
            f"node: {{id: {self.number}, data_dir: {self.dir}}}\n"
            f"cluster:\n  id: {cluster.name}\n  shards: {cluster.shards}\n" + ("  join: true\n" if join else "")
            + f"  nodes:\n{members}"
            f"listen: {{host: 127.0.0.1, native_port: {self.native}, http_port: {self.http}, "
            f"peer_port: {self.peer}, admin_port: {self.admin}}}\n"
            + (f"workers: {cluster.workers}\n" if cluster.workers else "")
            + (f"raft: {{election: {cluster.election}}}\n" if cluster.election else "")
            + (cluster.settings if settings is None else settings))

    def start(self, *arguments, environment=None):
        assert self.process is None or self.process.poll() is not None
        with open(self.log, "ab") as log, self.host or contextlib.nullcontext():
            self.process = spawn(self.bin / "millraced", "--config", self.config, *arguments,
                                 stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                 environment=self.scaled_timeouts() | self.cluster.environment | (environment or {}))

    def scaled_timeouts(self):
        """The environment overrides the configuration file, so it leaves a limit alone that a test has put there."""
        if PROGRAM_TIME_SCALE == 1 or self.bin != BIN or b"query_time" in self.config.read_bytes():
            return {}
        return {"MILLRACE_LIMITS_QUERY_TIME": f"{30 * PROGRAM_TIME_SCALE}s"}

    def kill(self):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        self.killed = self.process

    def freeze(self):
        """Send SIGSTOP and wait until all threads have stopped, since on a busy machine they run on for a while."""
        self.process.send_signal(signal.SIGSTOP)
        if self.process.returncode is None:
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def stop(self):
        """Send SIGTERM, and return the exit code."""
        request_stop(self.process)
        return self.wait_exit()

    def wait_exit(self):
        return self.process.wait(timeout=TIMEOUT)

    def is_up(self):
        return self.process is not None and self.process.poll() is None

    def responds(self):
        """Whether it is up, and not frozen."""
        with contextlib.suppress(OSError):
            return (self.is_up() and not control.is_paused(self.process.pid)
                    and ") T " not in pathlib.Path(f"/proc/{self.process.pid}/stat").read_text())
        return False

    def tail(self, lines=20):
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines:])

    def scheme(self):
        return "https" if self.context else "http"

    def request(self, port, path, body=None, headers=None):
        url = f"{self.scheme()}://127.0.0.1:{port}{path}"
        try:
            with urllib.request.urlopen(urllib.request.Request(url, body, headers or {}), timeout=TIMEOUT,
                                        context=self.context) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def get(self, path, port=None):
        """Status code and body of one GET, by default at the admin port."""
        return self.request(port or self.admin, path)

    def post(self, path, body, headers=None):
        """Status code and body of a POST at the HTTP port. Unlike request(), it waits as influxql.send() does."""
        response = past_elections(lambda: self.request(self.http, path, body, headers))
        if response[0] == 200 and path.startswith("/query"):
            form = urllib.parse.parse_qs(f"{urllib.parse.urlsplit(path).query}&{os.fsdecode(body or b'')}")
            if any(map(CHANGING_STATEMENT.search, form.get("q", []))):
                wait_applied()
        return response

    def write(self, path, lines):
        """Store lines that have timestamps. Like an agent, it retries when the site is too busy for them."""
        if "precision=" not in path and "/v3/" not in path:  # Tests often count from 1970.
            path += ("&" if "?" in path else "?") + "precision=ns"

        def is_stored():
            status, body = self.post(path, lines.encode())
            assert status in (204, 503), body
            return status == 204

        wait_until(is_stored, lambda: f"the rows are not stored:\n{self.tail()}")

    def status(self):
        return json.loads(self.get("/status")[1])

    def metric(self, name):
        """The value of a metric without labels."""
        return float(re.search(rf"^{name} (\S+)$", self.get("/metrics")[1], re.MULTILINE)[1])

    def readiness(self):
        """The body of /ready if the node is ready, and otherwise None."""
        try:
            status, body = self.get("/ready")
        except OSError:
            return None
        return body if status == 200 else None

    def wait_ready(self):
        return wait_until(self.readiness, self.tail)

    def wait_schema_saved(self, table):
        """Wait until both copies of meta.mrc have this table of the default database. That takes some seconds."""
        def is_saved():
            copies = [path.read_bytes() for path in self.dir.glob("meta.mrc*") if path.suffix != ".tmp"]
            return len(copies) == 2 and copies[0] == copies[1] and b"default%c%b" % (len(table), table) in copies[0]

        wait_until(is_saved, "the schema is not saved")

    def run(self, *arguments, **options):
        """Run a `millrace` command over the admin socket."""
        address = str(self.dir / "admin.sock")
        if arguments[0] not in ("doctor", "node"):  # These take only a path.
            address = with_scaled_timeouts(address, [self])
        return run(self.cluster.bin / "millrace", *arguments, environment={"MILLRACE_NODE": address}, **options)


class Cluster:
    """The nodes of one site. `settings` is YAML for each of them; with workers=None they choose that number.

    `election` is raft.election, such as LONG_ELECTION; None is the product's default.

    `nodes` has the members, and the new nodes that wait to be added. remove_node() moves a node to `retired`.

    As a context manager it closes itself, and checks that every node exited cleanly.
    """

    def __init__(self, directory, nodes=3, shards=4, workers=2, settings="", programs=BIN, name="test",
                 environment=None, election=None):
        self.name, self.environment, self.election = name, environment or {}, election
        self.bin = pathlib.Path(programs).resolve()
        self.loads = []
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self.base = reserve_ports(nodes * 10)
        self.blocks = [self.base]
        self.shards, self.workers, self.settings = shards, workers, settings
        self.nodes = [Node(self, i + 1, self.base + i * 10) for i in range(nodes)]
        self.retired = []
        open_sites[self] = election is not None
        self.map_version = 0  # After the last change through cluster_command().
        for node in self.nodes:
            node.configure(self.nodes)

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        self.close()
        for node in self.nodes:
            if not failure and node.process not in (None, node.killed):
                assert node.process.returncode == 0, f"node {node.number}: {node.process}\n{node.tail()}"

    def start(self):
        """Start all nodes. In a new site, node 1 then leads, so that a test does not depend on the first election."""
        is_new = all(node.bin == BIN and not (node.dir / "epoch").exists() and not (node.dir / "log").exists()
                     for node in self.nodes)
        for node in self.nodes:
            node.start()
        self.wait_ready()
        if is_new and "brokers" in self.nodes[0].config.read_text():  # The leader is one that reaches the brokers.
            self.wait_preferred_leaders()
        elif is_new and len(self.nodes) > 1:
            self.lead(self.nodes[0])
        return self

    def wait_ready(self):
        """Wait until every running node reports that it can acknowledge writes."""
        for node in self.nodes * 2:  # When the last node of a new site arrives, the others wait for the level.
            wait_until(lambda: not node.is_up() or node.readiness(), lambda: f"not ready: {node.tail()}")
            assert not node.process or node.process.poll() in (None, -signal.SIGKILL), node.tail()

    def node(self, number):
        return next(node for node in self.nodes + self.retired if node.number == number)

    def leader(self, shard=0):
        """The leader, as the nodes report it."""
        for node in self.nodes:
            if node.is_up():
                server = node.status()["shards"][shard]["leader"]
                if server:
                    return self.node(server)
        return None

    def wait_leader(self, shard=0):
        """Wait for a leader and return it. On a busy machine, elections happen at any time."""
        def running_leader():
            leader = self.leader(shard)
            return leader if leader and leader.is_up() else None

        return wait_until(running_leader, f"shard {shard} has no leader")

    def wait_leaders(self, are_right):
        """Wait until all nodes are ready and agree on leaders that are_right(), and return the meta leader.

        Its arguments are the IDs of the meta leader, of the shards' leaders, and of their preferred leaders, if any.
        """
        def leaders(node):
            code, body = node.get("/status")
            if code == 200:
                status = json.loads(body)
            else:  # The admin socket needs no token. The command also fails for problems that a test intends.
                statuses = json.loads(node.run("status", "--json").stdout or "{}").get("nodes", [])
                status = next((each for each in statuses if each["server"] == node.number), {})
            return (status.get("meta_leader"), [shard["leader"] for shard in status.get("shards", [])],
                    [shard["preferred_leader"] for shard in (status.get("site") or {}).get("shards", [])])

        def agreed():
            first, *others = map(leaders, self.nodes)
            return all(other[:2] == first[:2] for other in others) and are_right(*first) and first[0]

        self.wait_ready()  # A node that has just been started does not listen yet.
        number = wait_until(agreed, lambda: list(map(leaders, self.nodes)))
        self.wait_ready()
        return self.node(number)

    def wait_preferred_leaders(self):
        """Wait until each shard has its preferred leader, or any if the site has no map. Return the meta leader."""
        return self.wait_leaders(lambda _, shards, preferred: all(shards) and preferred in ([], shards))

    def lead(self, node):
        """Make a node the leader of all groups, in a site where every node has every shard.

        Leadership stays where it is, so this drains each other leader for a moment.
        """
        drained = set()

        def leads():
            leader = self.wait_leaders(lambda meta, shards, _: set(shards) == {meta})
            if leader is not node:
                drained.add(leader)
                leader.run("node", "drain")
            return leader is node

        wait_until(leads, f"node {node.number} does not become the leader")
        for other in drained:
            must(other.run("node", "undrain"))

    def wait_rows(self, load):
        """Wait until the rows of a load are arriving, or it has ended."""
        before = max(total(self, "rows"))
        wait_until(lambda: max(total(self, "rows")) > before or load.poll() is not None, "the load writes no rows")

    def wait_equal(self):
        """Wait until all replicas of each shard have applied the same entries; their chains must be equal."""
        start = time.monotonic()

        def converged():
            # Figures from before this call may lack the caller's last write.
            age_max = (time.monotonic() - start) * 1000 - 1
            statuses = [node.status() for node in self.nodes if node.is_up()]
            found = [[status["shards"][i] for status in statuses if should_store(status, i)]
                     for i in range(len(statuses[0]["shards"]))]
            fresh = all(shard["age_ms"] < age_max for replicas in found for shard in replicas)
            same = all(len({shard["applied"] for shard in replicas}) == 1 for replicas in found)
            return found if fresh and same else None

        all_shards = wait_until(converged, "replicas do not converge")
        for i, replicas in enumerate(all_shards):
            assert len({(shard["chain"], shard["rows"]) for shard in replicas}) == 1, f"shard {i} differs"
        return [replicas[0] for replicas in all_shards]

    def wait_compacted(self, nodes=None):
        """Wait until the running nodes, or these, have no compactions left.

        A node makes one at a time, at a low priority, so on a busy machine each of them gets the whole deadline.
        """
        def pending():
            return sum(shard["compactions"] for node in nodes or filter(Node.is_up, self.nodes)
                       for shard in node.status()["shards"])

        counts = [pending()]

        def has_fallen():
            counts.append(pending())
            return counts[-1] < fewest

        while fewest := counts[-1]:
            wait_until(has_fallen, lambda: f"{counts[-1]} compactions do not end", pause_max=COMMAND_PAUSE)

    def finalize(self):
        """Raise the feature level, and wait until every node has done so."""
        wait_success(lambda: self.run("cluster", "finalize"))
        wait_until(lambda: all(status["level"] == status["speaks"] for status in map(Node.status, self.nodes)),
                   "a node stays at the old level")

    def new_node(self, seeds=None, settings=None):
        """A node with the next id and cluster.join, neither started nor added. By default all members are seeds."""
        self.blocks.append(reserve_ports(10))
        node = Node(self, max(n.number for n in self.nodes + self.retired) + 1, self.blocks[-1])
        node.configure([*(self.nodes if seeds is None else seeds), node], join=True, settings=settings)
        self.nodes.append(node)
        return node

    def start_new_node(self, seeds=None, settings=None):
        """Start a new node without adding it. It is not ready until add_node(node=...)."""
        node = self.new_node(seeds, settings)
        node.start()
        return node

    def cluster_command(self, *arguments):
        """Run a `millrace cluster` command at the first node whose admin socket responds, and return its JSON."""
        errors = []

        def response():
            for node in filter(Node.is_up, self.nodes):
                result = node.run("cluster", *arguments, "--json")
                if result.returncode == 0:
                    return json.loads(result.stdout)
                errors.append(f"node {node.number}: {result.stderr}")
            return None

        found = wait_until(response, lambda: errors[-len(self.nodes):])
        if "changed" in found:
            self.map_version = found["version"]
        return found

    def add_node(self, zone=None, arbiter=False, wait=True, node=None):
        """Add `node`, or start and add a new one. With `wait`, return once the site has settled and the node is
        ready."""
        node = node or self.start_new_node()
        self.cluster_command("add", node.number, "127.0.0.1", "--native-port", node.native, "--http-port", node.http,
                             "--peer-port", node.peer, *(["--zone", zone] if zone else []),
                             *(["--arbiter"] if arbiter else []))
        if wait:
            wait_until(lambda: node.number in [n["id"] for n in self.site_map()["nodes"]], "the node is not listed")
            self.wait_settled()
            node.wait_ready()
        return node

    def remove_node(self, *nodes, fewer_copies=False, wait=True):
        """Remove nodes. With `wait`, return once they are retired and have exited; otherwise see wait_retired()."""
        self.cluster_command("remove", *(node.number for node in nodes), *(["--fewer-copies"] if fewer_copies else []))
        self.nodes = [node for node in self.nodes if node not in nodes]
        self.retired += nodes
        if wait:
            self.wait_retired(*nodes)

    def wait_moves(self, condition):
        """Replicas move a few at a time, so the deadline grows with the number of shards."""
        return wait_until(condition, self.site_map, TIMEOUT * max(1, self.shards // 4), COMMAND_PAUSE)

    def wait_retired(self, *nodes):
        self.wait_moves(lambda: {node.number for node in nodes} <= set(self.site_map()["retired"]))
        for node in filter(Node.is_up, nodes):
            assert node.wait_exit() == 2, node.tail()
        self.wait_settled()

    def site_map(self):
        """The output of `millrace cluster nodes --json`."""
        return self.cluster_command("nodes")

    def wait_settled(self):
        """Wait until all replicas are where the site map places them, and return site_map()."""
        def settled():  # A follower may still have the map from before the last change.
            found = self.site_map()
            return found["settled"] and found["version"] >= self.map_version and found

        return self.wait_moves(settled)

    def natives(self):
        return ",".join(f"127.0.0.1:{n.native}" for n in self.nodes)

    def run(self, *arguments, node=None, **options):
        """Run a `millrace` command, with the addresses of all nodes or of only one."""
        address = with_scaled_timeouts(f"127.0.0.1:{node.native}" if node else self.natives(),
                                       [node] if node else self.nodes)
        return run(self.bin / "millrace", *arguments, "--node", address, **options)

    def load(self, *arguments, **options):
        """Start the load generator."""
        self.loads.append(Load("--nodes", self.natives(), *arguments, programs=self.bin, **options))
        return self.loads[-1]

    def close(self):
        """End all processes, and return the exit codes of the nodes that were started."""
        open_sites.pop(self, None)
        for load in self.loads:
            with load:
                load.kill()
        codes = []
        for node in filter(Node.is_up, self.retired):
            node.kill()
        for node in self.nodes:
            if node.is_up():
                request_stop(node.process)
        for node in self.nodes:
            if node.process is not None:
                try:
                    codes.append(node.wait_exit())
                except subprocess.TimeoutExpired:
                    node.process.kill()
                    codes.append(f"hung: {node.process.wait()}")
        while self.blocks:
            release_ports(self.blocks.pop())
        return codes


def should_store(status, shard):
    """Whether the node of this status should have a copy of the shard."""
    site = status.get("site")
    return not site or (status["server"] in site["shards"][shard]["target"]
                        and not any(node["arbiter"] for node in site["nodes"] if node["id"] == status["server"]))


def total(cluster, what):
    """For each running node, a figure from its status, summed over all shards."""
    return [sum(s[what] for s in node.status()["shards"]) for node in cluster.nodes if node.is_up()]


def shard_files(node):
    """The files in the node's shard folders. A seal may remove some while they are listed."""
    contents = {}
    for path in node.dir.glob("shard-*/*"):
        if path.name.endswith(".spare.tmp"):  # An older version of a large manifest.
            continue
        try:
            contents[str(path.relative_to(node.dir))] = path.read_bytes()
        except FileNotFoundError:
            pass
    return contents


def replica_files(cluster):
    """Once all replicas have sealed, their folders must be equal and have no extra files."""
    wait_until(lambda: all(len(set(total(cluster, what))) == 1
                           for what in ("applied", "sealed", "segments", "segment_rows")),
               "replicas do not agree")
    contents, seen = [], {}

    def equal():
        contents[:] = [shard_files(node) for node in cluster.nodes]
        # All replicas may be writing the temporary file of the same compaction.
        return all(c == contents[0] for c in contents) and not any(name.endswith(".tmp") for name in contents[0])

    def as_many():  # The status is slightly out of date: a drop or a merge may have happened since.
        seen["files"] = sorted(shard_files(cluster.nodes[0]))
        seen["said"] = total(cluster, "segments")[0]
        return seen["said"] == sum(name.endswith(".mrs") for name in seen["files"])

    wait_until(equal, lambda: f"the files of replicas differ, or are temporary: {list(map(sorted, contents))}")
    wait_until(as_many, seen)
