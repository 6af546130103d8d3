"""The sites that earlier releases have written, in tests/golden/sites. tests/support/store_site.py makes one.

    nodeN, etcN      the data and the configuration of three nodes, which were killed; node 3 before the others
    backup           a backup of node 1, in releases that had the command
    gateway, center  a gateway's files, and the one node to which its uplink sends, in releases that had uplinks
    expected.json    what the site must have. The script derives it from its own writes, not from any response

A site map has the nodes' addresses, so each site has fixed ports. They lie below those that ports.py hands out, and a
test that opens a site waits until no other test has it open.
"""
import json
import pathlib
import tarfile
from typing import Any

from .applied import local_status
from .cluster import Cluster
from .machines import Machine
from .managed import strict_context
from .ports import try_reserve
from .programs import ROOT
from .waiting import wait_until

SITES = ROOT / "tests/golden/sites"
ORIGIN = pathlib.Path("/srv/site")  # Where each site was written, and which its configurations name.


class StoredNode(Machine):
    def status(self) -> dict[str, Any]:
        """From the admin socket, which needs no token. Only release 0.1.0 has none."""
        return local_status(self.dir) or super().status()


class FixedCluster(Cluster):
    """Nodes whose ports begin at `base`."""

    def __init__(self, directory: pathlib.Path, count: int, base: int, **options: Any) -> None:
        super().__init__(directory, nodes=0, workers=1, **options)
        wait_until(lambda: try_reserve(base, 10 * count, may_linger=True), f"the ports from {base} on stay in use")
        self.blocks.append(base)
        self.nodes = [StoredNode(self, at + 1, base + 10 * at) for at in range(count)]


class StoredSite(FixedCluster):
    """A copy of a stored site in `directory`, with today's programs. No node is started."""

    def __init__(self, directory: pathlib.Path, name: str, **options: Any) -> None:
        with tarfile.open(SITES / f"{name}.tar.xz") as archive:
            archive.extract("./expected.json", directory)
            self.expected = json.loads((directory / "expected.json").read_text())
            base = self.expected["base"]
            super().__init__(directory, 3, base, **options)
            self.center = FixedCluster(directory / "center", 1, base + 30, **options)
            archive.extractall(directory)
        for path in [*directory.rglob("*.yaml"), *directory.rglob("*.conf")]:
            path.write_text(path.read_text().replace(str(ORIGIN), str(directory)))
        for node in self.nodes:
            if (ca := node.etc / "tls/ca.crt").exists():
                node.context = strict_context(ca.read_text())

    def __exit__(self, *failure: Any) -> None:
        with self.center:
            super().__exit__(*failure)
