"""The hosts are booted once; tests run in the order in which they stand, each on what the one before left."""
import pytest

from lab import Lab

pytest.register_assert_rewrite("fleet")


def pytest_addoption(parser):
    parser.addoption("--short", action="store_true", help="one site, and no test that is marked long")
    parser.addoption("--one-site", action="store_true", help="one site, for long tests that are chosen with -k")


def pytest_collection_modifyitems(config, items):
    if config.getoption("--short"):
        items[:] = [item for item in items if not item.get_closest_marker("long")]


@pytest.fixture(scope="session")
def lab():
    return Lab()


@pytest.fixture(scope="session")
def hosts(lab, request):
    """The names of the hosts of s1 and s2, which are booted for the first test that needs them."""
    return lab.up([1] if request.config.getoption("--short") or request.config.getoption("--one-site") else [1, 2], 3)
