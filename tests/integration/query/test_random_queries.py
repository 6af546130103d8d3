"""Random queries return what the previous release returns. `python3 -m query.random_queries` runs many more."""
import pytest

from harness import SEED, releases
from query.random_queries import comparison
from query.random_rows import history

# Some results have been corrected since 0.6.0, so it gets queries that are known to be unaffected.
pytestmark = pytest.mark.parametrize("release, seed", [(releases.PREVIOUS, SEED), releases.param("0.6.0", 1)])


def check(compared):
    assert compared.differences == []
    assert compared.counts["with rows"] > compared.counts["previous"] // 2


@pytest.mark.extra
def test_one_node_returns_the_results_of_an_earlier_release(tmp_path, release, seed):
    with comparison(tmp_path, seed, release=release) as compared:
        compared.apply(history(seed))
        compared.run(400)
    check(compared)


@pytest.mark.long
def test_a_rolling_upgrade_changes_no_result(tmp_path, release, seed):
    with comparison(tmp_path, seed + 1, nodes=3, upgrade=True, release=release) as compared:
        compared.run_through_upgrade(history(seed + 1), 400)
    check(compared)
