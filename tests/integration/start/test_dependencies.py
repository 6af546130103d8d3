"""What the build scripts do on machines that lack something. Scripts stand in for the package manager."""
import os
import pathlib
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


def checkout_without(folder, *programs):
    """Returns a function that runs the scripts in an empty checkout, on this machine without these programs."""
    shutil.copytree(ROOT / "tests/support", folder / "tests/support", ignore=shutil.ignore_patterns("*.[ch]"))
    for name in "bin", "home":
        (folder / name).mkdir(exist_ok=True)
    for program in pathlib.Path("/usr/bin").iterdir():
        if not program.name.startswith(programs) and not (folder / "bin" / program.name).exists():
            (folder / "bin" / program.name).symlink_to(program)
    return lambda script, *words: run(folder / "tests/support" / script, *words,
                                      environment={"PATH": f"{folder}/bin", "HOME": f"{folder}/home"})


def test_a_system_without_apt_and_npm_gets_warnings(tmp_path):
    result = checkout_without(tmp_path, "apt", "dpkg", "npm")("install_deps.sh", "quickstart")
    assert result.returncode == 0
    assert "CMake will name what is missing" in result.stderr and "npm is not installed" in result.stderr


@pytest.mark.parametrize("purpose, installs_npm", [("quickstart", False), ("quick", False), ("package", True)])
def test_npm_is_installed_only_for_what_is_shipped(tmp_path, purpose, installs_npm):
    fake(tmp_path / "bin/dpkg-query", "")
    fake(tmp_path / "bin/sudo", 'exec "$@"')
    fake(tmp_path / "bin/apt-get", f'echo "$*" >>{tmp_path}/calls; case $* in *install*) exit 42 ;; esac')
    assert checkout_without(tmp_path, "npm")("install_deps.sh", purpose).returncode == 42
    assert ("npm" in (tmp_path / "calls").read_text().split()) == installs_npm


@pytest.mark.parametrize("npm, purpose, code, said", [
    ("exit 1", "quickstart", 0, "no charts"), ("exit 1", "package", 1, "npm cannot download it"),
    ("echo other >uplot-1.6.32.tgz", "quickstart", 1, "did NOT match")],
    ids=["offline", "offline for a package", "another archive"])
def test_only_the_quick_builds_do_without_uplot_and_none_takes_another(tmp_path, npm, purpose, code, said):
    fake(tmp_path / "bin/npm", npm)
    result = checkout_without(tmp_path, "apt")("install_deps.sh", purpose)
    assert result.returncode == code and said in result.stderr
    assert not list(tmp_path.glob("build/**/*.js"))


@pytest.mark.parametrize("library", ["raft", "open62541"])
def test_a_pinned_library_that_the_mirror_lacks_has_no_substitute(tmp_path, library):
    script = checkout_without(tmp_path)
    fake(tmp_path / "tests/support/unpack_source.sh", f'echo "$2" >>{tmp_path}/versions; exit 1')
    result = script(f"build_{library}.sh", tmp_path / "deps")
    (version,) = (tmp_path / "versions").read_text().split()
    assert result.returncode == 1 and f"{library} {version}; docs/internals/building.md" in result.stderr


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
