"""The command line of check.sh."""
import os
import resource
import shutil
import signal
import subprocess
import sys
import time

from support import summary

from . import changed
from .runner import Runner, Step, with_dependencies
from .stages import COVERAGE, FRESH_SEED, STAGES
from .steps import LOGS

ENVIRONMENT = {
    "MILLRACE_WERROR": "ON",  # Also in the presets that users build with.
    # By default, 256 MB of freed memory wait to be used again. Fetching new pages instead doubles the time.
    # Recording 30 frames for each allocation takes a fifth of the time of some tests.
    "ASAN_OPTIONS": "quarantine_size_mb=16:malloc_context_size=8",
    "PYTHONDONTWRITEBYTECODE": "",  # Hundreds of processes import the same modules.
    "CCACHE_NOHASHDIR": "1",  # Otherwise, objects with debug information are cached for one clone only.
}


def install(steps: list[Step]) -> None:
    """This is no step, since sudo may have to ask for a password."""
    purposes = sorted({purpose for step in steps for purpose in step.purposes.split()})
    started = time.monotonic()
    if subprocess.run(["tests/support/install_deps.sh", "--log", "build/install.log", *purposes]).returncode != 0:
        sys.exit(1)
    print(f"{'install':28} {'ok':7} {time.monotonic() - started:4.0f} s", flush=True)


def run(steps: list[Step]) -> Runner:
    runner = Runner(LOGS, may_skip=os.environ.get("CI") != "true")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: setattr(runner, "is_interrupted", True))
    # A style error must not wait for the compilers and libraries to be installed.
    for phase in ([step for step in steps if step.purposes == "style"], steps):
        if phase and not runner.has_fatal_failure and not runner.is_interrupted:
            install(phase)
        runner.run(phase)
    return runner


def main() -> int:
    names = ["cross" if name == "--cross" else name for name in sys.argv[1:]] or ["quick"]
    if {"-h", "--help"} & set(names):
        print("Usage: ./check.sh [STAGE...]\n")
        for name, (text, _) in STAGES.items():
            print(f"  {name:14} {text}")
        return 0
    if unknown := [name for name in names if name not in STAGES]:
        print(f"unknown stage {unknown[0]}; ./check.sh --help lists the stages", file=sys.stderr)
        return 2
    if any(name.startswith("search") for name in names):
        print(f"To repeat this search, run: {FRESH_SEED} ./check.sh", *names, flush=True)
    os.environ.update(ENVIRONMENT)
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    started = time.monotonic()
    runner = run(with_dependencies(step for name in names
                                   for step in (changed.steps() if name == "changed" else STAGES[name][1])))
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"{'total':36} {time.monotonic() - started:4.0f} s {usage.ru_utime + usage.ru_stime:5.0f} CPU s")
    if runner.results.get(COVERAGE.name) == "passed":
        print(runner.log_of(COVERAGE).read_text(), end="")
    code: int = summary.report(LOGS)
    return 130 if runner.is_interrupted else code


if __name__ == "__main__":
    sys.exit(main())
