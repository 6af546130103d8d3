"""The kinds of steps: builds, CTest, pytest, and scripts that need root."""
import os
import pathlib
from typing import Any

from .runner import CANNOT_RUN, Lane, Step

LOGS = pathlib.Path("build/check")
CORES = len(os.sched_getaffinity(0))
AS_ROOT = "" if os.geteuid() == 0 else "sudo -n "


def report(name: str) -> str:
    return f'"$PWD/{LOGS}/{name}.xml"'


def build(preset: str, target: str = "programs", lane: Lane = Lane.MAIN) -> Step:
    # The folder is configured once in a run. Its packages and options may have changed since the last one.
    configure = Step(f"{preset}-configure", f"cmake --preset {preset}", folder=preset, lane=lane,
                     purposes="quick " + {"fuzz": "test", "armhf": "armhf"}.get(preset, ""))
    return Step(f"{preset}-build-{target}", f"cmake --build --preset {preset} --target {target}", (configure,),
                folder=preset, lane=lane)


def ctest(name: str, built: Step, selection: str, jobs: int = CORES, environment: str = "", **options: Any) -> Step:
    return Step(name, f"{environment} ctest --preset {built.folder} {selection} --no-tests=error --parallel {jobs} "
                f"--test-output-size-passed 4000 --test-output-truncation head --output-junit {report(name)}",
                (built,), folder=built.folder, **options)


def pytest(name: str, preset: str, selection: str, jobs: int = CORES + 2, environment: str = "",
           purposes: str = "test", **options: Any) -> Step:
    """Clusters wait more than they work, so there are more of them than cores. Failed tests leave their data.

    Each worker would compile all test files. A first run that only lists the tests leaves them the bytecode.
    """
    command = f'MILLRACE_BIN="$PWD/build/{preset}/bin" {environment} /usr/bin/python3 -m pytest {selection}'
    return Step(name, f'{command} --collect-only >/dev/null || true; '
                'kept=$(mktemp -d "${TMPDIR:-/tmp}/millrace-clusters.XXXXXX"); '
                f'{command} -n {jobs} --basetemp "$kept" --junit-xml {report(name)}; rm -rf "$kept"',
                (build(preset.split("/")[0]),), purposes=purposes, **options)


def provided(condition: str, reason: str) -> str:
    """The start of a command that not every machine can run."""
    return f"{condition} >/dev/null 2>&1 || {{ echo '{reason}'; exit {CANNOT_RUN}; }}; "


def isolated(name: str, command: str, *needs: Step, **options: Any) -> Step:
    """A step with test hosts or a fresh tree."""
    check = provided(AS_ROOT + "unshare --net --mount --pid --fork true",
                     "it needs network and mount namespaces, and root or sudo without a prompt")
    return Step(name, check + command, needs, lane=Lane.HOSTS, **options)
