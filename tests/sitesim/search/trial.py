"""Runs one case. This is the program that the search starts inside a simulation."""
import argparse
import collections
import json
import os
import pathlib
import shutil
import sys
import threading
import time
import traceback

from . import case, operations
from .faults import Injector
from .healing import Inspection
from .plan import Plan
from .running import now, sleep_until, threads
from .site import ROOT
from .world import World
from .writer import Writer

KEEP = pathlib.Path("/tmp/keep")


def run_plan(world: World, plan: Plan, seed: int) -> None:
    operations.declare_fields(world)
    injector, stop = Injector(world), threading.Event()
    with threads() as start_writer:
        for number, habits in enumerate(plan.writers):
            start_writer(Writer(world, f"{habits.client}{number}", habits, seed).run, stop)
        began = now()
        with threads() as start_fault:
            for fault in plan.faults:
                sleep_until(began + fault.at)
                start_fault(injector.inject, fault)
        time.sleep(2)
        stop.set()
    for node in world.nodes:
        injector.check_running(node)
    Inspection(world).run()
    for node in world.nodes:
        injector.check_running(node)


def counts_of(world: World) -> dict[str, int]:
    counts = collections.Counter(
        f"{'deletes' if each.value is None else 'writes'} {'acknowledged' if each.is_acknowledged else 'failed'}"
        for each in world.ledger.operations if each.client)
    return {**counts, "faults": len(world.timeline.episodes)}


def keep_logs(world: World) -> None:
    for log in ROOT.glob("*/log"):
        shutil.copyfile(log, KEEP / f"{log.parent.name}.log")
    (KEEP / "operations.log").write_text("".join(f"{each.series} {each.times}: {each}\n"
                                                 for each in world.ledger.operations if each.client))


def end(code: int) -> None:
    """Exit without waiting for any thread."""
    sys.stdout.flush()
    os._exit(code)


def end_at_exception(failure: threading.ExceptHookArgs) -> None:
    traceback.print_exception(failure.exc_value)
    end(1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seed", type=int)
    case.add_options(parser)
    options = parser.parse_args()
    chosen = case.from_options(options.seed, options)
    plan = chosen.plan()
    threading.excepthook = end_at_exception

    world = World(plan.layout)
    for node in world.nodes:
        node.host.ignores_syncs = chosen.disks_ignore_syncs
    run_plan(world, plan, chosen.seed)
    print(case.REPORT_PREFIX + json.dumps({"violations": world.findings.violations, "counts": counts_of(world)}))
    if KEEP.is_dir():
        keep_logs(world)
    end(0)


if __name__ == "__main__":
    main()
