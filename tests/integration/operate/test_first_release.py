"""A script of the first release and a program of the previous one work as they did."""
import os
import pathlib
import subprocess

from harness import BIN, ENVIRONMENT, TIMEOUT, releases, total, wait_until

GOLDEN = pathlib.Path(__file__).parents[2] / "golden"


def script(cluster, verb):
    return subprocess.check_output([GOLDEN / "script_0.sh", verb], text=True, timeout=TIMEOUT, stdin=subprocess.DEVNULL,
                                   env=dict(ENVIRONMENT, MILLRACE_NODE=cluster.natives(), LC_ALL="C",
                                            PATH=f"{BIN.resolve()}:{os.environ['PATH']}"))


def build_example(program):
    """The previous release's example, with its header and today's shared library."""
    source, library = releases.build_folder(releases.PREVIOUS) / "source", BIN.resolve().parent / "lib/libmillrace.so.0"
    sanitize = ["-fsanitize=address,undefined"] if b"__asan_init" in library.read_bytes() else []
    subprocess.run(["cc", *sanitize, "-I", source / "client", source / "docs/example.c", library,
                    f"-Wl,-rpath,{library.parent}", "-o", program], check=True)


def test_a_script_and_a_program_work_on_an_upgraded_node(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=2, settings="storage: {seal_bytes: 64KiB}\n")
    node = cluster.nodes[0]
    node.bin = releases.programs(releases.PREVIOUS)
    cluster.start()
    script(cluster, "fill")
    wait_until(lambda: total(cluster, "segments")[0] > 0, "nothing is sealed")
    assert node.stop() == 0
    node.bin = BIN
    cluster.start()
    assert script(cluster, "use") == (GOLDEN / "script_0.txt").read_text()

    build_example(tmp_path / "pump")
    means = subprocess.check_output([tmp_path / "pump", cluster.natives()], text=True, timeout=TIMEOUT, env=ENVIRONMENT)
    assert means.splitlines() == [f"{1699999800 + 300 * i}  pressure {mean}"
                                  for i, mean in enumerate([4.455] + 11 * [4.495] + [4.515])]
