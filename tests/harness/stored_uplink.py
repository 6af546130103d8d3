"""Managed sites and centers, for the tests of stored uplinks."""
import contextlib
import json
import shutil

from .managed import ManagedSite, wait_serving
from .modbus import Gateway
from .programs import millrace, must
from .uplink import Center, End, Site
from .waiting import COMMAND_PAUSE, wait_until


class Managed(Site):
    """A managed site of one node. Its gateway has joined, but does not run yet."""

    def __init__(self, cluster, center=None, name="plant-7"):
        End.__init__(self, cluster, "plant")
        self.center, self.name, self.node = center, name, cluster.found()
        self.environment = {"HOME": str(cluster.dir), "MILLRACE_NODE": str(self.node.dir / "admin.sock")}
        self.config = cluster.dir / "gateway" / "gateway.yaml"
        self.config.parent.mkdir()
        self.own = Gateway(self.config, {"log_level": "info"})
        if center:
            self.admin("db", "create", "plant")
            must(millrace("join", self.admin("cluster", "invite", "--gateway").strip(), "--config", self.config,
                          "--no-start"))

    def run(self, *arguments, **options):
        return millrace(*arguments, environment=self.environment, **options)

    def invitation(self, *options):
        return self.center.admin("uplink", "invite", self.name, "--into", "fleet", *options).strip()

    def join(self, token, *options, database="plant"):
        return self.run("join", token, "--db", database, *options)

    def connect(self, *options):
        """Join the center, with short rounds."""
        must(self.join(self.invitation(*options), "--name", "hq"))
        self.edit(lambda text: text if "every:" in text else text + "every: 200ms\n")

    def edit(self, change, name="hq"):
        self.admin("config", "put", f"uplinks/{name}", "-", data=change(self.admin("config", "get", "uplinks/hq")))

    def wait_failing(self, text):
        self.wait_status(lambda status: text in status["error"])
        shown = self.run("uplink", "status")
        assert shown.returncode == 1 and text in shown.stdout

    def with_node_stopped(self, action):
        assert self.node.stop() == 0
        action()
        self.node.start()
        wait_serving(self.node)

    def snapshot(self, to):
        self.with_node_stopped(lambda: shutil.copytree(self.node.dir, to, ignore=lambda *_: ["admin.sock"]))

    def roll_back(self, to):
        self.with_node_stopped(lambda: (shutil.rmtree(self.node.dir), shutil.copytree(to, self.node.dir)))


class ManagedCenter(Managed):
    rows_of = Center.rows_of

    def __init__(self, cluster):
        cluster.name = "hq"
        super().__init__(cluster)
        self.database = "fleet"

    def states(self):
        sources = json.loads(self.run("uplink", "status", "--json").stdout)["sources"]
        return sorted(source["state"] for source in sources)

    def wait_rows(self, *lines):
        wait_until(lambda: self.rows_of("plant-7") == sorted(lines), lambda: self.rows_of("plant-7"),
                   pause_max=COMMAND_PAUSE)


@contextlib.contextmanager
def clusters(tmp_path_factory):
    """A function that makes a cluster for one of these classes. All of them end with the context."""
    with contextlib.ExitStack() as stack:
        yield lambda: stack.enter_context(ManagedSite(tmp_path_factory.mktemp("site"), shards=1))


def site_with_center(new_cluster):
    """A site that has one row, and has not joined its center yet."""
    site = Managed(new_cluster(), ManagedCenter(new_cluster()))
    site.write("pump v=1 1")
    return site


def refusal(result):
    assert result.returncode in (1, 2), result
    return result.stderr
