"""The fault sweep: does a site go on while one of its hosts or links is sick, and does its status say which?

docs/internals/testing.md describes the method. `network` has the hosts, `sites` the nodes on them, `clients` their
load, `catalog` the faults, and `trials` the measurements.
"""
