import contextlib

import pytest

from harness import release_ports, reserve_ports
from .browser import Browser
from .tools import HOST


@pytest.fixture(scope="module", autouse=True)
def no_proxy():
    """Some clients would send even their requests for loopback to the machine's proxy."""
    with pytest.MonkeyPatch.context() as patch:
        for name in "no_proxy", "NO_PROXY":
            patch.setenv(name, f"{HOST},localhost", prepend=",")
        yield


@pytest.fixture
def browser():
    with contextlib.closing(Browser()) as chromium:
        yield chromium


@pytest.fixture(scope="module")
def shared_browser():
    with contextlib.closing(Browser()) as chromium:
        yield chromium


@pytest.fixture(scope="module")
def port():
    """The first of three free ports."""
    base = reserve_ports(3)
    yield base
    release_ports(base)


@pytest.fixture(scope="module")
def stack():
    """For servers that the tests of a module share."""
    with contextlib.ExitStack() as servers:
        yield servers
