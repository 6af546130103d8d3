"""The examples of the manual, as a reader types them.

All blocks "```sh run" of a page are run in order by one shell, which starts in an empty folder. A
block "```text" right after one is what it prints; ... in it stands for any text. The page has a
network of its own, with all ports free and the addresses 10.0.0.1 to 10.0.0.3, so that nothing has
to be replaced in it. Unless it starts a site itself, one of three nodes is up. If its examples
use `sudo`, that is instead a managed site of one node, on which `sudo millrace` is an admin.
"""
import os
import re
import subprocess

import pytest

from harness import BIN, ENVIRONMENT, ROOT, TIMEOUT, cannot_run, run
from harness.tls import Pki, uri

EXAMPLE = re.compile(r"^```sh run\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", re.DOTALL | re.M)
PAGES = [page for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/*/*.md"))]
         if EXAMPLE.search(page.read_text())]
SITE = "millrace local up --dir site --mqtt-port 1883"
MANAGED_SITE = """
mkdir etc
echo "{node: {data_dir: $PWD/data}}" >etc/millraced.yaml
millrace init --name plant-7 --host 10.0.0.1 --config etc/millraced.yaml --no-start
millraced --config etc/millraced.yaml 2>node.log &
until test -S data/admin.sock; do sleep 0.1; done
millrace init --config etc/millraced.yaml --no-start
sudo() { MILLRACE_CONFIG=$PWD/etc/client.conf "$@"; }
until sudo millrace status >/dev/null; do sleep 0.2; done
"""

# With the page's last process its network and all that it has started go away.
ALONE = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
         *([] if os.geteuid() == 0 else ["--map-root-user"])]
NETWORK = """
ip link set lo up
for n in 1 2 3; do ip address add 10.0.0.$n/32 dev lo; done
"""


def run_alone(script, folder, timeout=TIMEOUT):
    """Run it in bash, which ends at the first command that fails; what it prints."""
    if subprocess.run([*ALONE, "true"], capture_output=True, check=False).returncode != 0:
        cannot_run("the examples need network and process namespaces")
    environment = dict(ENVIRONMENT, PATH=f"{BIN.resolve()}:{os.environ['PATH']}")
    environment.pop("MILLRACE_NODE", None)
    done = subprocess.run(
        [*ALONE, "bash", "-euo", "pipefail", "-c", NETWORK + script], cwd=folder, env=environment,
        capture_output=True, text=True, timeout=timeout, check=False)
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
    return done.stdout


def matches(said, promised):
    parts = (re.escape(part) for part in promised.strip().split("..."))
    lines = "\n".join(line.rstrip() for line in said.strip().splitlines())
    return re.fullmatch(".*".join(parts), lines, re.DOTALL) is not None


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_manual_examples_do_what_the_page_says(page, tmp_path):
    examples = EXAMPLE.findall(page.read_text())
    script = "".join(f"{code}\necho '--- next'\n" for code, _ in examples)
    script = script.replace("/usr/share/millrace/embedded", str(ROOT / "client/embedded"))
    site = "" if "millrace local up" in script else MANAGED_SITE if "sudo millrace" in script else SITE
    said = run_alone(f"{site}\necho '--- next'\n{script}"
                     "! test -e site || millrace local down --dir site >&2\n", tmp_path)
    for (code, promised), printed in zip(examples, said.split("--- next\n")[1:], strict=False):
        assert not promised or matches(printed, promised), f"{code}\nprinted\n{printed}"


@pytest.mark.parametrize("option", ["--keep", ""], ids=["keep", "plain"])
def test_first_examples_work_in_the_order_of_reading(option, tmp_path):
    pages = ["README.md"] * bool(option) + ["docs/start/quick-start.md"]
    examples = [example for page in pages for example in EXAMPLE.findall((ROOT / page).read_text())]
    said = run_alone(f"MILLRACE_BIN='{BIN.resolve()}' TMPDIR=$PWD '{ROOT}/quickstart.sh' {option}\n"
                     + "".join(f"echo '--- next'\n{code}" for code, _ in examples), tmp_path, 3 * TIMEOUT)
    demonstration, *outputs = said.split("--- next\n")
    assert " 0 lost, 0 duplicated" in demonstration
    for (code, promised), printed in zip(examples, outputs, strict=True):
        assert not promised or matches(printed, promised), f"{code}\nprinted\n{printed}"


def test_first_commands_have_no_dead_ends(tmp_path):
    said = run_alone("""
        test ! -e /var/lib/millrace || mount -t tmpfs none /var/lib  # Hide an installed package.
        millrace --help
        millrace local up --nodes 1 --shards 1 --dir site
        millrace doctor
        ! millrace status --node 127.0.0.1:7401 2>&1
        millrace local kill 0 --dir site
        millrace local up --nodes 1 --shards 1 --dir other --base-port 8400
        MILLRACE_NODE=127.0.0.1:8400 millrace doctor
        """, tmp_path)
    assert "\nControl access\n  millrace role " in said
    assert "pass its DATA_DIR" in said and "is ready, release" in said
    assert "the node at 127.0.0.1:8400 does not use" in said
    assert "this is an HTTP port" in said
    assert "node 0  stopped (ID 1 in millrace status)" in said


def test_manual_can_fail():
    assert matches("a 1 b \nc\n", "a ... b\nc\n")
    assert not matches("a 1 b\nd\n", "a ... b\nc\n")
    with pytest.raises(AssertionError):
        run_alone("false; true", "/")


# ---- Other examples ------------------------------------------------------------------------------


def block(page, language):
    """The first block of a language on a page."""
    return re.search(rf"^```{language}\n(.*?)^```$", (ROOT / page).read_text(),
                     re.DOTALL | re.MULTILINE)[1]


def test_example_program_of_the_manual_prints_twelve_means(make_cluster):
    cluster = make_cluster()
    cluster.start()
    done = run(BIN / "example", cluster.natives())
    assert done.returncode == 0, done.stderr
    assert len(done.stdout.splitlines()) == 13 - (1700000000 % 300 == 0)


def test_excerpts_of_the_example_program_are_in_it(tmp_path):
    program = (ROOT / "docs/example.c").read_text()
    excerpts = re.findall(r"^```c\n(.*?)^```$", (ROOT / "docs/write/c-library.md").read_text(),
                          re.DOTALL | re.MULTILINE)
    message, feed = [text for text in excerpts if text not in program]  # These two stand alone.
    (tmp_path / "alone.c").write_text(
        "#include <stdio.h>\n#include <unistd.h>\n#include <millrace_changes.h>\n#include <millrace_messages.h>\n"
        f"void f(int64_t time_ns) {{{message}}}\n"
        f"void g(struct millrace *m, millrace_changes_cb on_rows, void *ctx) {{{feed}}}\n")
    done = run("cc", "-fsyntax-only", "-Wall", "-Werror", f"-I{ROOT}/client", tmp_path / "alone.c")
    assert len(excerpts) > 2 and done.returncode == 0, done.stderr


def test_excerpts_of_the_embedded_examples_are_in_them():
    programs = "".join(path.read_text() for path in ROOT.glob("client/embedded/examples/*"))
    excerpts = re.findall(r"^```c\n(.*?)^```$", (ROOT / "docs/write/microcontrollers.md").read_text(),
                          re.DOTALL | re.MULTILINE)
    assert excerpts and [text for text in excerpts if text not in programs] == []


def test_page_of_the_library_links_every_header_and_names_only_public_functions():
    headers = sorted(ROOT.glob("client/millrace*.h"))
    functions = re.findall(r"^(?:MILLRACE_API|static inline) [^(;]*?\b(millrace_\w+)\(",
                           "".join(path.read_text() for path in headers), re.MULTILINE)
    page = (ROOT / "docs/write/c-library.md").read_text()
    assert sorted(re.findall(r"\(\.\./\.\./client/(\w+\.h)\)", page)) == [path.name for path in headers]
    assert set() < set(re.findall(r"`(millrace_\w+)\(", page)) <= set(functions)


def test_three_nodes_run_with_the_configuration_of_the_manual(tmp_path):
    config = block("docs/operate/own-ca.md", "yaml")
    assert config.startswith("node: {id: 1,")
    pki = Pki(tmp_path)
    for n in "123":
        pki.leaf(f"node{n}", uri(f"node/{n}", site="plant-7") + f",IP:10.0.0.{n}")
        own = config.replace("{id: 1,", f"{{id: {n},", 1).replace("tls/node.", f"tls/node{n}.")
        (tmp_path / f"{n}.yaml").write_text(own.replace("/etc/millrace/tls", str(tmp_path)))
    # Here the nodes share one machine.
    said = run_alone("""
        for n in 1 2 3; do
            millraced --config $n.yaml --check
            millraced --config $n.yaml --set node.data_dir=$PWD/$n --set listen.host=10.0.0.$n \
                --set listen.admin_host=10.0.0.$n 2>$n.log &
        done
        until curl -sf --cacert ca.crt https://10.0.0.2:7401/ready; do sleep 0.1; done
        until millrace status --node $PWD/1/admin.sock; do sleep 0.1; done
        kill $(jobs -p)
        wait
        """, tmp_path)
    assert said.count("the configuration is good") == 3
    assert '{"status":"ready"' in said and "cluster plant-7, 3 nodes" in said
