"""Builds the extension module with libmillrace linked in. It needs the whole repository, so there is no sdist.

Where the module cannot be built, the result is the pure wheel, which uses HTTP. MILLRACE_WHEEL=pure or
MILLRACE_WHEEL=native leaves no choice.

CMake builds the library first, unless $MILLRACE_LIBRARY names a libmillrace.a of the same sources. With
$MILLRACE_RELEASE, the version has no commit.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

ROOT = pathlib.Path(__file__).resolve().parents[2]
LIBRARIES = ["libuv", "jansson", "libssl", "libcrypto"]
NEEDS = ("The extension module needs Linux, CMake 3.25, pkg-config and a few libraries. On Debian and Ubuntu:\n"
         "    apt install gcc make cmake pkg-config python3-dev libuv1-dev libjansson-dev libssl-dev liblz4-dev "
         "libxxhash-dev")


def missing():
    """The first thing that the extension module needs and this machine lacks, or None."""
    if sys.platform != "linux":
        return "Linux"
    compiler = (os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc").split()[0]
    for program in compiler, "cmake", "pkg-config":
        if not shutil.which(program):
            return program
    if not (shutil.which("make") or "CMAKE_GENERATOR" in os.environ or "MILLRACE_LIBRARY" in os.environ):
        return "make"
    if not pathlib.Path(sysconfig.get_path("include"), "Python.h").exists():
        return "Python.h"
    return next((library for library in ("libxxhash", "liblz4", *LIBRARIES)
                 if subprocess.run(["pkg-config", "--exists", library], check=False).returncode != 0), None)


def is_native():
    wanted = os.environ.get("MILLRACE_WHEEL", "")
    if wanted not in ("", "pure", "native"):
        raise SystemExit("MILLRACE_WHEEL must be pure or native")
    if wanted == "pure":
        return False
    lacks = missing()
    if lacks and wanted:
        raise SystemExit(f"This machine lacks {lacks}. {NEEDS}")
    if lacks:
        print(f"millrace: this machine lacks {lacks}, so this is the pure wheel, which uses HTTP. {NEEDS}",
              file=sys.stderr)
    return not lacks


def build_library(folder):
    jobs = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL", str(os.cpu_count() or 1))
    subprocess.run(["cmake", "-S", ROOT, "-B", folder, "-DLIBRARY_ONLY=ON", "-DCMAKE_BUILD_TYPE=RelWithDebInfo"],
                   check=True)
    subprocess.run(["cmake", "--build", folder, "--target", "millrace_static", "--parallel", jobs], check=True)
    return f"{folder}/lib/libmillrace.a"


def version():
    """pip keeps what is installed if the version is the same, so that of a clone also names its commit."""
    release = re.findall(r"project\(millrace VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text("utf-8"))[0]
    if "MILLRACE_RELEASE" in os.environ or not (ROOT / ".git").exists() or not shutil.which("git"):
        return release
    head = subprocess.run(["git", "-C", ROOT, "rev-parse", "--short=12", "HEAD"], capture_output=True, text=True,
                          check=False)
    return f"{release}+g{head.stdout.strip()}" if head.returncode == 0 else release


class BuildWithLibrary(build_ext):
    def build_extension(self, ext):
        ext.extra_link_args = [*subprocess.check_output(["pkg-config", "--libs", *LIBRARIES], text=True).split(),
                               "-lm", "-pthread", "-Wl,--exclude-libs,ALL", "-Wl,--strip-debug"]
        self.force = True  # setuptools does not know that the library may have changed.
        with tempfile.TemporaryDirectory() as folder:
            ext.extra_objects = [os.environ.get("MILLRACE_LIBRARY") or build_library(folder)]
            super().build_extension(ext)


NATIVE = dict(
    ext_modules=[Extension("millrace._native", sorted(map(str, pathlib.Path("native").glob("*.c"))),
                           include_dirs=[str(ROOT)], extra_compile_args=["-fvisibility=hidden"], py_limited_api=True)],
    cmdclass={"build_ext": BuildWithLibrary},
    options={"bdist_wheel": {"py_limited_api": "cp311"}})

setup(version=version(), **(NATIVE if is_native() else {}))
