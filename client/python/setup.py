"""Builds the extension module with libmillrace linked in. It needs the whole repository, so there is no sdist.

CMake builds the library first, unless $MILLRACE_LIBRARY names a libmillrace.a of the same sources.
"""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

ROOT = pathlib.Path(__file__).resolve().parents[2]
LIBRARIES = ["libuv", "jansson", "libssl", "libcrypto"]
NEEDS = ("Building millrace needs CMake 3.25, pkg-config and a few libraries. On Debian and Ubuntu:\n"
         "    apt install gcc make cmake pkg-config python3-dev libuv1-dev libjansson-dev libssl-dev liblz4-dev "
         "libxxhash-dev")


def build_library(folder):
    jobs = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL", str(os.cpu_count() or 1))
    subprocess.run(["cmake", "-S", ROOT, "-B", folder, "-DLIBRARY_ONLY=ON", "-DCMAKE_BUILD_TYPE=RelWithDebInfo"],
                   check=True)
    subprocess.run(["cmake", "--build", folder, "--target", "millrace_static", "--parallel", jobs], check=True)
    return f"{folder}/lib/libmillrace.a"


class BuildWithLibrary(build_ext):
    def build_extension(self, ext):
        if not (shutil.which("cmake") and shutil.which("pkg-config")) or subprocess.run(
                ["pkg-config", "--exists", "libxxhash", *LIBRARIES], check=False).returncode != 0:
            raise SystemExit(NEEDS)
        ext.extra_link_args = [*subprocess.check_output(["pkg-config", "--libs", *LIBRARIES], text=True).split(),
                               "-lm", "-pthread", "-Wl,--exclude-libs,ALL", "-Wl,--strip-debug"]
        self.force = True  # setuptools does not know that the library may have changed.
        with tempfile.TemporaryDirectory() as folder:
            ext.extra_objects = [os.environ.get("MILLRACE_LIBRARY") or build_library(folder)]
            super().build_extension(ext)


setup(
    version=re.findall(r"project\(millrace VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[0],
    ext_modules=[Extension("millrace._native", sorted(map(str, pathlib.Path("native").glob("*.c"))),
                           include_dirs=[str(ROOT)], extra_compile_args=["-fvisibility=hidden"], py_limited_api=True)],
    cmdclass={"build_ext": BuildWithLibrary},
    options={"bdist_wheel": {"py_limited_api": "cp311"}})
