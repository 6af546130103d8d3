"""What the Python tests, the benchmarks and docs/reference.py share: local clusters, the programs, and waiting.

pytest finds this package through tests/pytest.ini; other programs need PYTHONPATH=tests. It needs only the standard
library. The names below are used almost everywhere; the other modules are imported by name.
"""
from .cluster import Cluster, Node, replica_files, shard_files, total
from .ports import release_ports, reserve_ports
from .programs import (BIN, ENVIRONMENT, ROOT, SEED, Load, cannot_run, millrace, must, output_of, repetitions, run,
                       spawn, wait_success)
from .waiting import CLOSE_TIMEOUT, TIMEOUT, TIME_SCALE, past_elections, wait_until

__all__ = ["BIN", "CLOSE_TIMEOUT", "ENVIRONMENT", "ROOT", "SEED", "TIMEOUT", "TIME_SCALE", "Cluster", "Load", "Node",
           "cannot_run", "millrace", "must", "output_of", "past_elections", "release_ports", "repetitions",
           "replica_files", "reserve_ports", "run", "shard_files", "spawn", "total", "wait_success", "wait_until"]
