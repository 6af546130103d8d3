"""Gives nodes their own clocks: those of their simulated hosts, or in real time with tests/support/clock_shift.c."""
import struct

from sitesim import control

from .preloading import Preloaded

DAY = 86400
YEAR = 365 * DAY


class Clocks(Preloaded):
    SOURCE, VARIABLE = "clock_shift", "CLOCK_SHIFT_FILE"

    def set(self, node, ahead_s=0, slept_s=0, synchronized=False, coarse=False):
        if not control.is_simulated():
            self.write(node, struct.pack("=4q", int(ahead_s), slept_s, synchronized, coarse))
            return
        node.host.clock_offset_ns = int(ahead_s) * control.SECOND
        node.host.suspended_ns = slept_s * control.SECOND
        node.host.clock_is_synchronized = synchronized
        node.host.clock_is_coarse = coarse
