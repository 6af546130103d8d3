import pytest

MINUTES_MAX = 360  # The OPC UA server keeps the history of almost seven hours.


def pytest_addoption(parser):
    parser.addoption("--minutes", type=float, default=75, help="how long the sources run")


def pytest_configure(config):
    if not 0 < config.getoption("--minutes") <= MINUTES_MAX:
        raise pytest.UsageError(f"--minutes must be above 0, and at most {MINUTES_MAX}")
