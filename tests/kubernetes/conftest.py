"""One control plane for all tests. The logs of the pods are shown if a test fails."""
import pytest

import plane


@pytest.fixture(scope="session")
def kubelet(tmp_path_factory):
    return plane.start(tmp_path_factory.mktemp("lab"))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    result = (yield).get_result()
    if result.failed and (kubelet := item.funcargs.get("kubelet")):
        kubelet.down.clear()
        result.sections.extend(("kubelet", error) for error in kubelet.errors)
        for log in sorted(kubelet.folder.glob("*.log")):
            result.sections.append((log.name, "\n".join(log.read_text().splitlines()[-15:])))
