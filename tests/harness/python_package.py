"""Running tests/python, which need an interpreter of their own: it must find one build of the package, and load a
sanitizer's runtime first."""
import pathlib
import re
from typing import Any

from .programs import BIN, ROOT, cannot_run, must, output_of, run

ARROW_PYTHON = ROOT / "build/arrow/bin/python"  # It has the packages of tests/python/arrow_packages.txt.


def built_package() -> dict[str, str]:
    """The environment in which Python imports the package that was built with the programs."""
    module = BIN.parent / "python/millrace/_native.abi3.so"
    if not module.exists():
        cannot_run(f"{module} is missing: install libpython3-dev, and build again")
    environment = {"PYTHONPATH": str(BIN.parent / "python")}
    if b"__asan_init" in module.read_bytes():
        if runtime := re.search(r"libasan\S* => (\S+)", must(run("ldd", module))):
            # The interpreter does not free everything at exit. The unit tests of client/lib/arrow look for leaks.
            return environment | {"LD_PRELOAD": runtime[1],
                                  "ASAN_OPTIONS": "detect_leaks=0:quarantine_size_mb=16:exitcode=99"}
        cannot_run("only gcc links the shared runtime of AddressSanitizer, which Python must preload")
    return environment


def run_tests(python: str | pathlib.Path, folder: pathlib.Path, *arguments: Any, **environment: str) -> None:
    """Run pytest in tests/python, with its temporary files below `folder`. All tests must pass."""
    print(output_of(python, "-B", "-m", "pytest", "-q", "--capture=sys", "--basetemp", folder / "run", *arguments,
                    cwd=ROOT / "tests/python",
                    environment={"MILLRACE_BIN": str(BIN)} | environment))
