"""Managed sites on loopback, set up without `millrace init` and `millrace join`, which need packages or root."""
import json
import secrets
import ssl

from .cluster import Cluster, Node
from .ports import reserve_ports
from .programs import BIN, run
from .waiting import COMMAND_PAUSE, wait_until


class ManagedSite(Cluster):
    """One node, which found() makes a managed site, and to which join() adds others.

    Each node has its own folder for its configuration, since member.yaml applies to all files beside it.
    """

    def __init__(self, directory, shards=2, workers=1, **options):
        super().__init__(directory, nodes=1, shards=shards, workers=workers, **options)
        self.ca = self.dir / "ca.crt"  # That of the last save_ca().
        self.move_configuration(self.nodes[0])

    def move_configuration(self, node):
        node.config = self.dir / f"etc{node.number}-{node.native}" / "millraced.yaml"
        node.config.parent.mkdir(exist_ok=True)
        node.configure([node])

    def write_member_file(self, node):
        address = dict(id=node.number, host="127.0.0.1", native_port=node.native, http_port=node.http,
                       peer_port=node.peer)
        node.config.with_name("member.yaml").write_text(json.dumps(
            {"node": {"id": node.number}, "cluster": {"id": self.name, "shards": self.shards, "nodes": [address]},
             "tls": {"managed": True}}))

    def prepare(self, site_key=None):
        """Write what `millrace init` writes. The first node must be stopped."""
        node = self.nodes[0]
        node.dir.mkdir(exist_ok=True)
        result = run(BIN / "found_driver", node.dir, self.name, *([site_key] if site_key else []))
        assert result.returncode == 0, result.stderr
        self.write_member_file(node)
        return node

    def found(self, site_key=None, environment=None):
        node = self.prepare(site_key)
        node.start(environment=environment)
        wait_serving(node)
        self.save_ca()
        return node

    def prepare_join(self, replace=None, arbiter=False):
        """Write what `millrace join` writes, for a new node or for the new machine of a stopped one."""
        self.blocks.append(reserve_ports(10))
        number = replace.number if replace else max(node.number for node in self.nodes + self.retired) + 1
        node = Node(self, number, self.blocks[-1])
        node.dir = self.dir / f"node{number}-{node.native}"
        node.dir.mkdir()
        options = ["--replace", number] if replace else ["--arbiter"] if arbiter else []
        token = self.cluster_command("invite", *options)["token"]
        result = run(BIN / "join_driver", token, f"mrt_{secrets.token_hex(13)}", node.dir, node.native)
        assert result.returncode == 0 and json.loads(result.stdout)["node"] == number, result
        self.move_configuration(node)
        self.write_member_file(node)
        self.nodes = [other for other in self.nodes if other is not replace] + [node]
        self.retired += [replace] if replace else []
        return node

    def join(self, replace=None, arbiter=False):
        node = self.prepare_join(replace, arbiter)
        node.start()
        wait_serving(node)
        return node

    def admin(self, *arguments, **options):
        """The output of a command that must succeed, at the admin socket of the first running node."""
        result = next(filter(Node.is_up, self.nodes)).run(*arguments, **options)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def save_ca(self):
        self.ca.write_text(self.admin("ca", "show"))
        return self.ca.read_text()

    def new_token(self, name, role="admin"):
        self.admin("role", "set", name, role)
        return self.admin("token", "add", name).strip()


def node_status(node):
    """The output of `millrace node status --json`, or {} while the admin socket does not respond."""
    return json.loads(node.run("node", "status", "--json").stdout or "{}")


def wait_serving(node):
    wait_until(lambda: node_status(node).get("state") == "serving", node.tail, pause_max=COMMAND_PAUSE)


def strict_context(ca):
    """Trusts only this CA, which is PEM text, and applies the rules that Python 3.13 has by default."""
    context = ssl.create_default_context(cadata=ca)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    return context
