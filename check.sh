#!/bin/sh
# Builds Millrace and runs its tests. It installs missing packages, and writes logs to build/check/.
#
#   ./check.sh                the quick suite: one build, all unit tests, a short simulation, and
#                             cluster tests of writes, queries and failover
#   ./check.sh changed        what the uncommitted work, or else the last commit, can affect
#   ./check.sh all            the gate, which every change must pass: each feature once
#   ./check.sh unit style     only these stages
#   ./check.sh sanitizers:2   one part of a sweep
#   ./check.sh --help         lists the stages, and the parts of the sweeps
#
# The last line is "N passed, N failed"; the exit code is 0 only if none failed.
set -eu
cd "$(dirname "$0")"

[ -x /usr/bin/python3 ] || tests/support/install_deps.sh --log build/install.log build
PYTHONPATH=$PWD/tests exec /usr/bin/python3 -m gate "$@"
