"""If the quickstart's unity build fails, it says so and compiles each file by itself."""
import os
import shutil

import pytest

from harness import ROOT, run

CMAKE = """#!/bin/sh
echo "$*" >>calls
[ "$1" != --build ] || grep -q '{works_after}' calls || {{ echo 'error: redefinition'; exit 1; }}
"""
CALLS = ["--preset quickstart", "--build --preset quickstart", "--preset quickstart -D UNITY=OFF",
         "--build --preset quickstart"]


@pytest.mark.parametrize("works_after, calls, builds",
                         [("preset", 2, True), ("UNITY=OFF", 4, True), ("never", 4, False)],
                         ids=["in groups", "one by one", "not at all"])
def test_a_failed_unity_build_is_repeated_without_groups(tmp_path, works_after, calls, builds):
    shutil.copy(ROOT / "quickstart.sh", tmp_path)
    # The script ends at mktemp, which is its first command after the build.
    for name, text in {"tests/support/install_deps.sh": "#!/bin/sh\n", "bin/mktemp": "#!/bin/sh\nexit 42\n",
                       "bin/cmake": CMAKE.format(works_after=works_after)}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    result = run(tmp_path / "quickstart.sh", environment={"PATH": f"{tmp_path}/bin:{os.environ['PATH']}",
                                                          "MILLRACE_BIN": ""})
    assert (tmp_path / "calls").read_text().splitlines() == CALLS[:calls]
    assert ("Compiling them one by one" in result.stdout) == (calls == 4)
    assert (result.returncode, "error: redefinition" in result.stderr) == ((42, False) if builds else (1, True))
