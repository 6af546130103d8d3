"""The order and selection of tests, and clusters for one test or for one module.

Clusters are stopped at the end of their test or module, and their logs are shown if a test failed.
"""
import contextlib
import itertools
import shutil
import signal

import pytest

from harness import Cluster, must, run
from harness.cluster import LONG_ELECTION
from harness.disks import MIB, SmallDisk
from sitesim import control, plugin


def pytest_configure(config):
    config.pluginmanager.register(plugin.Inside() if control.is_simulated() else plugin.Outside())


def pytest_addoption(parser):
    parser.addoption("--part", metavar="K/N", default="1/1", help="run only every Nth test file, from the Kth on")


def pytest_collection_modifyitems(config, items):
    part, parts = map(int, config.getoption("--part").split("/"))
    if not 1 <= part <= parts:
        raise pytest.UsageError("--part K/N needs a K from 1 to N")
    if hasattr(config, "workerinput"):  # A slow file that started last would leave the other workers idle.
        slow = {item.path for item in items if {"long", "extra"} & set(item.keywords)}
        items.sort(key=lambda item: item.path not in slow)
    files = set(list(dict.fromkeys(item.path for item in items))[part - 1::parts])
    items[:] = [item for item in items if item.path in files]


@pytest.hookimpl(tryfirst=True, hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    setattr(item, "report_" + report.when, report)
    # A whole run leaves 18 GB otherwise, and nodes on a nearly full disk list a problem that no test expects.
    has_passed = hasattr(item, "report_call") and item.report_call.passed
    folder = (getattr(item, "funcargs", None) or {}).get("tmp_path")
    if report.when == "teardown" and report.passed and has_passed and folder:
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(exist_ok=True)  # Otherwise, a later test could get the same name.


def with_election(request, options):
    """Give a site the long election timeout, unless it has one node, is simulated, or is to have the default."""
    is_default = (options.get("nodes") == 1 or control.is_simulated()
                  or request.node.get_closest_marker("default_election_timeout"))
    return options if is_default else {"election": LONG_ELECTION} | options


@pytest.fixture
def make_cluster(tmp_path, request):
    clusters = []

    def make(**options):
        clusters.append(Cluster(tmp_path / f"cluster{len(clusters)}", **with_election(request, options)))
        return clusters[-1]

    yield make
    failed = getattr(request.node, "report_call", None) is None or request.node.report_call.failed
    for cluster in clusters:
        codes = cluster.close()
        if failed:
            for node in cluster.nodes:
                if node.log.exists():
                    print(f"--- node {node.number}\n{node.tail(40)}")
        else:
            # 2: it refused to start, as the test has asserted.
            assert all(code in (0, 1, 2, -signal.SIGKILL) for code in codes), codes
            shutil.rmtree(cluster.dir, ignore_errors=True)  # A node takes some 170 MB.


@pytest.fixture
def cluster(make_cluster):
    return make_cluster().start()


@pytest.fixture(scope="module")
def make_shared_cluster(tmp_path_factory, request):
    """For clusters that the tests of a module share. Every node must exit cleanly, unless a test killed it."""
    directory = tmp_path_factory.mktemp(request.path.stem.removeprefix("test_"))
    failures = request.session.testsfailed
    with contextlib.ExitStack() as stack:
        numbers = itertools.count()
        yield lambda **options: stack.enter_context(
            Cluster(directory / str(next(numbers)), **with_election(request, options)))
    if request.session.testsfailed == failures:
        shutil.rmtree(directory)


@pytest.fixture
def make_disk():
    """Put the data directory of a node on a small disk. Request it before make_cluster, so that it is removed last."""
    with contextlib.ExitStack() as stack:
        def make(node, size=384 * MIB):
            disk = SmallDisk(node.dir, size)
            if not disk.mounted:
                pytest.skip("a small disk needs the right to mount one")
            stack.callback(lambda: must(run("umount", disk.directory)))
            return disk

        yield make
