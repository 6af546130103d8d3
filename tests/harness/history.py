"""Sites that lose their state while their clients keep running. Their names and addresses stay the same.

    past = Past(cluster, "rolled back")     # or "made anew"
    ...                                     # what the site is going to forget
    past.restore()
"""
from __future__ import annotations

import pathlib
import shutil
import subprocess

from .cluster import Cluster

KINDS = ("made anew", "rolled back")


class Past:
    """An earlier state of all disks of a site: empty ones, or a snapshot that is taken now."""

    def __init__(self, cluster: Cluster, kind: str):
        assert kind in KINDS
        self.cluster = cluster
        self.copies: dict[int, pathlib.Path] = {}
        if kind == "made anew":
            return
        for node in cluster.nodes:
            node.freeze()
        for node in cluster.nodes:
            self.copies[node.number] = node.dir.with_suffix(".past")
            subprocess.run(["cp", "-aT", "--sparse=always", node.dir, self.copies[node.number]], check=True)
        for node in cluster.nodes:
            node.thaw()

    def put_back(self) -> None:
        """Kill all nodes, and replace their data directories."""
        for node in self.cluster.nodes:
            if node.is_up():
                node.kill()
        for node in self.cluster.nodes:
            shutil.rmtree(node.dir)
            if self.copies:
                self.copies.pop(node.number).rename(node.dir)

    def restore(self) -> None:
        """As put_back(), and start the site again."""
        self.put_back()
        self.cluster.start()
