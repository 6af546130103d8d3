"""Tests of the Python package. They need an interpreter that can import it:

    PYTHONPATH=build/dev/python /usr/bin/python3 -m pytest tests/python/test_package.py
    PYTHONPATH=client/python /usr/bin/python3 -m pytest tests/python/test_package.py tests/python/test_http.py

The second has no extension module, so the same tests use HTTP. query/test_python.py runs both for any preset, and
tests/clients/test_wheels.py for installed wheels.
"""
import itertools
import shutil

import pytest

import millrace
from harness import Cluster
from transports import url

NUMBERS = itertools.count()


@pytest.fixture(scope="session")
def site(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("site"), nodes=1, shards=2) as cluster:
        yield cluster.start()
    shutil.rmtree(cluster.dir)


@pytest.fixture
def address(site):
    """The connection string of a database that no other test uses."""
    return f"{url(site)}/db{next(NUMBERS)}"


@pytest.fixture
def db(address):
    with millrace.connect(address) as client:
        yield client
