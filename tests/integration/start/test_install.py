"""What is installed: by `cmake --install`, and for programs that use the library."""
import os
import re
import shutil
import subprocess

import pytest

from harness import BIN, ROOT, cannot_run, output_of, run
from harness.tls import Pki
from harness.upgrade_in_place import EARLIER, PRINT_VERSION, VERSION, clone_with_a_fix, make_earlier

BUILD = BIN.resolve().parent

pytestmark = pytest.mark.skipif(BUILD.name in ("asan", "coverage"), reason="what is shipped is not instrumented")


@pytest.fixture(name="prefix", scope="module")
def install(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("installed")
    output_of("cmake", "--install", BUILD, "--prefix", prefix)
    return prefix


def test_install_has_all_parts(prefix):
    for program in ("millraced", "millrace", "millrace-gateway", "millrace-loadgen"):
        said = output_of(prefix / "bin" / program, "--version")
        assert said.startswith(program)
        page, = prefix.glob(f"share/man/man?/{program}.?.gz")
        assert "--help" in output_of("man", "--local-file", page, environment={"MANWIDTH": "120"})
    assert (prefix / "lib/systemd/system/millraced.service").exists()


def test_the_installed_manual_has_the_files_that_it_links_to(prefix):
    manual = prefix / "share/doc/millrace/docs"
    pages = [page for page in manual.glob("*/*.md") if page.parent.name not in ("adr", "internals")]
    pages.append(manual.parent / "CHANGELOG.md")
    links = [(page, target) for page in pages for target in re.findall(r"\]\(([^)#:\s]+)[)#]", page.read_text())]
    assert len(links) > len(pages) > 0
    assert [(page.name, target) for page, target in links if not (page.parent / target).exists()] == []


def test_the_example_of_the_gateway_is_valid(prefix):
    config = prefix / "etc/millrace/gateway.yaml"
    assert f"--config {config}\n" in (prefix / "lib/systemd/system/millrace-gateway.service").read_text()
    output_of(prefix / "bin/millrace-gateway", "--config", config, "--check")
    output_of(prefix / "bin/millrace-gateway", "identity", "--config", config)
    example = config.read_text().partition("# modbus:")
    config.write_text((example[1] + example[2]).replace("\n# ", "\n").removeprefix("# ").replace("HEX", "ab" * 32))
    config.with_name("line-1.password").write_text("secret\n")
    shutil.copy(Pki(prefix / "pki").path("ca.crt"), config.with_name("hq-ca.crt"))
    config.with_name("hq.token").write_text("secret\n")
    output_of(prefix / "bin/millrace-gateway", "--config", config, "--check")


def test_installing_again_upgrades_programs_and_library_and_keeps_the_settings(tmp_path):
    prefix, program = tmp_path / "prefix", tmp_path / "version"
    output_of("cmake", "--install", BUILD, "--prefix", prefix)
    make_earlier(prefix)
    library, = prefix.rglob("libmillrace.so")
    program.with_suffix(".c").write_text(PRINT_VERSION)
    output_of("cc", "-o", program, program.with_suffix(".c"), f"-I{prefix}/include", library,
              f"-Wl,-rpath,{library.parent}")
    config = prefix / "etc/millrace/millraced.yaml"
    config.write_text("workers: 3\n")

    def versions():
        return {output_of(program).strip(),
                *(output_of(path, "--version").split()[1] for path in prefix.glob("bin/millrace*"))}

    assert versions() == {EARLIER}
    output_of("cmake", "--install", BUILD, "--prefix", prefix)
    assert versions() == {VERSION} and config.read_text() == "workers: 3\n"


def test_completion_knows_commands_and_options(prefix):
    def complete(*words):
        script = """. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _millrace
                    echo "${COMPREPLY[@]}" """
        return output_of("bash", "-c", script, prefix / "share/bash-completion/completions/millrace",
                         *words, environment={"PATH": f"{prefix}/bin:{os.environ['PATH']}"}).split()

    assert {"write", "query", "status"} <= set(complete("millrace", ""))
    assert complete("millrace", "db", "cr") == ["create"]
    assert complete("millrace", "write", "--prec") == ["--precision"]
    assert complete("millraced", "--conf") == ["--config"]


CMAKE = """
cmake_minimum_required(VERSION 3.25)
project(pump LANGUAGES C)
{how}
add_executable(pump pump.c)
target_link_libraries(pump PRIVATE millrace::millrace)
"""


def build_project(folder, how, *options):
    """A project of somebody else, with the manual's example as its program."""
    folder.mkdir()
    shutil.copy(ROOT / "docs/example.c", folder / "pump.c")
    (folder / "CMakeLists.txt").write_text(CMAKE.format(how=how))
    output_of("cmake", "-G", "Ninja", "-S", folder, "-B", folder / "build", *options)
    return output_of("cmake", "--build", folder / "build", stderr=subprocess.STDOUT)


def test_project_finds_the_library_by_an_older_version(prefix, tmp_path, make_cluster):
    build_project(tmp_path / "pump", "find_package(millrace 0.1 REQUIRED)",
                  f"-DCMAKE_PREFIX_PATH={prefix}")
    cluster = make_cluster(nodes=1)
    cluster.start()
    assert "pressure" in output_of(tmp_path / "pump/build/pump", cluster.natives())


def test_pkg_config_names_all_that_the_static_library_needs(prefix, tmp_path):
    folder, = prefix.rglob("pkgconfig")
    flags = output_of("pkg-config", "--static", "--cflags", "--libs", "millrace",
                      environment={"PKG_CONFIG_PATH": str(folder)}).split()
    flags[flags.index("-lmillrace")] = "-l:libmillrace.a"
    output_of("cc", "-o", tmp_path / "pump", ROOT / "docs/example.c", *flags)
    assert "libmillrace" not in output_of("readelf", "--dynamic", tmp_path / "pump")


@pytest.mark.extra
def test_project_fetches_the_library_from_git_and_follows_its_tag(tmp_path):
    """Alone: a target of the same name as one of ours, and none of the daemon's libraries."""
    if not (ROOT / ".git").exists():
        cannot_run("this is a source archive, not a git repository")
    first, fixed = clone_with_a_fix(tmp_path / "millrace")
    (tmp_path / "version.c").write_text(PRINT_VERSION)
    said = build_project(tmp_path / "pump", f"""
        add_library(base INTERFACE)
        include(FetchContent)
        FetchContent_Declare(millrace GIT_REPOSITORY {tmp_path}/millrace GIT_TAG {first})
        FetchContent_MakeAvailable(millrace)
        add_executable(version ../version.c)
        target_link_libraries(version PRIVATE millrace::millrace)""", "-DCMAKE_BUILD_TYPE=Debug")
    assert "CMake Warning" not in said
    assert not list((tmp_path / "pump/build").rglob("*raft*.o"))
    failed = run(tmp_path / "pump/build/pump", "127.0.0.1:1")
    assert failed.returncode == 1 and "127.0.0.1:1" in failed.stderr
    assert output_of(tmp_path / "pump/build/version") == f"{VERSION}\n"

    project = tmp_path / "pump/CMakeLists.txt"
    project.write_text(project.read_text().replace(first, fixed))
    output_of("cmake", "--build", tmp_path / "pump/build")
    assert output_of(tmp_path / "pump/build/version") == "fixed\n"
