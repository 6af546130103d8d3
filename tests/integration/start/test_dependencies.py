"""What the build scripts do on machines that lack something. Scripts stand in for the package manager."""
import os
import shutil

import pytest

from harness import ROOT, run


def fake(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def run_with_fakes(folder, *command):
    return run(*command, environment={"PATH": f"{folder}/bin:{os.environ['PATH']}"})


@pytest.mark.parametrize("libc, is_refused", [("2.31-13+deb11u11", True), ("2.35-0ubuntu3.8", True),
                                              ("2.36-9+rpt2+deb12u9", False), ("2.43-2ubuntu1", False)],
                         ids=["Debian 11", "Ubuntu 22.04", "Raspberry Pi OS 12", "Ubuntu 26.04"])
def test_an_old_release_is_refused_before_anything_is_installed(tmp_path, libc, is_refused):
    calls = tmp_path / "calls"
    fake(tmp_path / "bin/dpkg-query", f'case $* in *libc6*) echo "{libc}" ;; esac')
    fake(tmp_path / "bin/sudo", 'exec "$@"')
    fake(tmp_path / "bin/apt-get", f'echo "$*" >>{calls}; exit 42')
    result = run_with_fakes(tmp_path, ROOT / "tests/support/install_deps.sh", "build")
    assert (result.returncode, calls.exists()) == ((1, False) if is_refused else (42, True))
    assert ("Debian 12, Ubuntu 24.04 or later" in result.stderr) == is_refused


def test_the_other_packages_are_built_without_the_headers_of_postgresql(tmp_path):
    script = tmp_path / "node/package/build.sh"
    script.parent.mkdir(parents=True)
    shutil.copy(ROOT / "node/package/build.sh", script)
    fake(tmp_path / "tests/support/install_deps.sh", 'case $* in *extension*) exit 100 ;; esac')
    fake(tmp_path / "client/python/build_wheel.sh", "echo wheel >>calls")
    fake(tmp_path / "bin/cmake", 'echo "$*" >>calls')
    result = run_with_fakes(tmp_path, script)
    assert result.returncode == 0 and "postgresql-NN-millrace" in result.stderr
    assert (tmp_path / "calls").read_text().splitlines()[:2] == ["--workflow --preset package", "wheel"]
