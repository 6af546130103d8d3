"""What determines a run, and what it reports. Both cross the border of the simulation as text."""
import argparse
import dataclasses
from typing import Optional

from . import plan

REPORT_PREFIX = "report: "  # Begins the line of a run's output that has its violations and counts as JSON.


@dataclasses.dataclass(frozen=True)
class Case:
    seed: int
    is_long: bool = False
    kept_faults: Optional[tuple[int, ...]] = None  # Positions in the seed's list; None for all.
    disks_ignore_syncs: bool = False

    def plan(self) -> plan.Plan:
        drawn = plan.draw(self.seed, self.is_long)
        faults = drawn.faults if self.kept_faults is None else tuple(drawn.faults[at] for at in self.kept_faults)
        if self.disks_ignore_syncs:
            end = max((fault.at + fault.seconds for fault in faults), default=0)
            faults += (plan.Fault("power cut", end + 5, 1, "all", amount=1),)
        return dataclasses.replace(drawn, faults=faults)

    def options(self) -> list[str]:
        """The options of add_options() that give this case, apart from its seed."""
        options = ["--long"] * self.is_long + ["--ignore-syncs"] * self.disks_ignore_syncs
        return options if self.kept_faults is None else [*options, "--faults", *map(str, self.kept_faults)]


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--long", action="store_true",
                        help=f"begin faults for {plan.LONG_SECONDS} s instead of {plan.SHORT_SECONDS} s")
    parser.add_argument("--faults", nargs="*", type=int, metavar="N", help="only these of the seed's faults")
    parser.add_argument("--ignore-syncs", action="store_true",
                        help="a control that must fail: the disks ignore syncs, and then the power fails")


def from_options(seed: int, options: argparse.Namespace) -> Case:
    return Case(seed, options.long, None if options.faults is None else tuple(options.faults), options.ignore_syncs)
