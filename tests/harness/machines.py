"""Machines on loopback that `millrace init` and `millrace join` set up, with --config and --no-start."""
import json
import re

from .cluster import Cluster, Node
from .ports import reserve_ports
from .programs import millrace, must
from .waiting import COMMAND_PAUSE, TIMEOUT, wait_until


def token_in(output):
    return re.search(r"mrj_\S+", output)[0]


class Machine(Node):
    """It begins with a configuration like the package's, but without TLS. `number` is not its node's ID."""

    def __init__(self, cluster, number, base):
        super().__init__(cluster, number, base)
        self.etc = cluster.dir / f"etc{number}"
        self.etc.mkdir()
        self.config = self.etc / "millraced.yaml"
        ports = f"native_port: {self.native}, http_port: {self.http}, peer_port: {self.peer}"
        self.config.write_text(f"node: {{id: 1, data_dir: {self.dir}}}\n"
                               f"cluster: {{id: alone, shards: 1, nodes: [{{id: 1, host: 127.0.0.1, {ports}}}]}}\n"
                               f"listen: {{host: 127.0.0.1, admin_port: {self.admin}}}\nworkers: 1\n")

    def set_up(self, command, *arguments, **options):
        """Run `init` or `join` once. A join copies shard after shard, and gives up by itself if nothing advances."""
        host = ("--host", "127.0.0.1") if command == "init" and "--host" not in arguments else ()
        defaults = {"data": "", "timeout": 4 * TIMEOUT if command == "join" else TIMEOUT}
        return millrace(command, *arguments, *host, "--config", self.config, "--no-start", **defaults | options)

    def complete(self, command, *arguments):
        """Run the command, start the node as it asks, and run it again. Returns the last output."""
        output = must(self.set_up(command, *arguments))
        if "run this command again" not in output:
            return output
        if self.is_up():
            assert self.stop() == 0
        self.boot()
        return must(self.set_up(command, *(word for word in arguments if word != "--set-aside")))

    def boot(self, environment=None):
        """Start the node, and wait for its admin socket."""
        self.start(environment=environment)
        wait_until(lambda: self.sudo("node", "status", "--socket", self.dir / "admin.sock").stdout or not self.is_up(),
                   self.tail, pause_max=COMMAND_PAUSE)
        assert self.is_up(), self.tail()

    def sudo(self, *arguments, **options):
        """Run a command with the client file that the setup has written, if there is one."""
        file = self.etc / "client.conf"
        return millrace(*arguments, environment={"MILLRACE_CONFIG": str(file) if file.exists() else ""}, **options)

    def invite(self, *arguments):
        return token_in(must(self.sudo("cluster", "invite", *arguments)))

    def members(self):
        return json.loads(must(self.sudo("cluster", "nodes", "--json")))["nodes"]


class Machines(Cluster):
    """A context that has no machine at first, and ends the nodes of all."""

    def __init__(self, directory):
        super().__init__(directory, nodes=1)
        self.nodes = []

    def add(self):
        self.blocks.append(reserve_ports(10))
        self.nodes.append(Machine(self, len(self.nodes) + 1, self.blocks[-1]))
        return self.nodes[-1]
