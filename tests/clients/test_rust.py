"""The example in Rust, built with the machine's rustc. The gate may skip it, but the sweep deploy installs Rust."""
import re

import pytest

from harness import BIN, ROOT, must, output_of, run
from .tools import require

PAGE = (ROOT / "docs/query/other-languages.md").read_text()


@pytest.fixture(scope="module")
def example(tmp_path_factory):
    require("rust", "rustc")
    program, libraries = tmp_path_factory.mktemp("rust") / "example", BIN.resolve().parent / "lib"
    output_of("rustc", "--edition", "2021", "-D", "warnings", ROOT / "docs/example.rs", "-o", program,
              "-L", libraries, f"-Clink-arg=-Wl,-rpath,{libraries}")
    return program


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1).start()


def test_example_writes_a_day_and_reads_its_columns(example, site):
    pressures = [4 + second % 60 / 100 for second in range(86400) if second % 10]
    summary = f"86400 rows, {len(pressures)} with a pressure, whose mean is {sum(pressures) / len(pressures):.3f}\n"
    address = f"millrace://{site.natives()}/plant"
    assert must(run(example, address)) == summary and summary in PAGE
    assert output_of(BIN / "millrace", "export", "--node", address, "--format", "lp", "--to", "1767225602s") == (
        "pump,hall=north,pump=7 rpm=1450i 1767225600000000000\n"
        "pump,hall=north,pump=7 pressure=4.01,rpm=1451i 1767225601000000000\n")


def test_example_prints_the_errors_of_the_library(example, site):
    site.nodes[0].write("/write?db=texts", 'pump pressure="high"')
    for path, words in ("texts", "pressure"), ("plant?timeout=soon", "timeout"):
        failed = run(example, f"millrace://{site.natives()}/{path}")
        assert failed.returncode == 1 and words in failed.stderr and not failed.stdout, failed


def test_excerpt_of_the_page_is_in_the_example():
    assert re.search(r"(?ms)^```rust\n(.*?)^```$", PAGE)[1] in (ROOT / "docs/example.rs").read_text()
