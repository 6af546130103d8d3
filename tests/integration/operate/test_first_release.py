"""A program, a script and a data directory of the first release work as they did."""
import json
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
    """That release's example, with its header and today's shared library."""
    source, library = releases.build_folder(releases.FIRST) / "source", BIN.resolve().parent / "lib/libmillrace.so.0"
    sanitize = ["-fsanitize=address,undefined"] if b"__asan_init" in library.read_bytes() else []
    subprocess.run(["cc", *sanitize, "-I", source / "client", source / "docs/example.c", library,
                    f"-Wl,-rpath,{library.parent}", "-o", program], check=True)


def test_a_script_and_a_program_work_on_its_data_directory(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=2, settings="storage: {seal_bytes: 64KiB}\n")
    node = cluster.nodes[0]
    node.bin = releases.programs(releases.FIRST)
    cluster.start()
    script(cluster, "fill")
    wait_until(lambda: total(cluster, "segments")[0] > 0, "nothing is sealed")
    # It took any bytes: here one name in Latin-1 and in UTF-8.
    assert node.post("/write?db=s%FCd", b't,ort=K\xf6ln \xb0C="\xe4",\xc2\xb0C=1i 1\n')[0] == 204
    assert node.stop() == 0
    node.bin = BIN
    cluster.start()
    assert script(cluster, "use") == (GOLDEN / "script_0.txt").read_text()

    build_example(tmp_path / "pump")
    means = subprocess.check_output([tmp_path / "pump", cluster.natives()], text=True, timeout=TIMEOUT, env=ENVIRONMENT)
    assert means.splitlines() == [f"{1699999800 + 300 * i}  pressure {mean}"
                                  for i, mean in enumerate([4.455] + 11 * [4.495] + [4.515])]

    query = ["query", "--db", b"s\xfcd", "--table", "t", "--format"]
    row = {"time": "1970-01-01T00:00:00.000000001Z", "ort": "Köln", "°C::field": "ä", "°C": 1}
    assert json.loads(cluster.run(*query, "json").stdout) == [row]
    assert cluster.run(*query, "csv").stdout.split() == [",".join(row), ",".join(map(str, row.values()))]
    assert "süd" in [database["name"] for database in json.loads(cluster.run("db", "list", "--json").stdout)]
