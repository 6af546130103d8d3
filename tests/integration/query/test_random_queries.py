"""Random queries return what the previous release returns. `python3 -m query.random_queries` runs many more."""
import pytest

from harness import SEED
from query.random_queries import comparison
from query.random_rows import history


def check(compared):
    assert compared.differences == []
    assert compared.counts["with rows"] > compared.counts["previous"] // 2


@pytest.mark.extra
def test_one_node_returns_the_results_of_the_previous_release(tmp_path):
    with comparison(tmp_path, SEED) as compared:
        compared.apply(history(SEED))
        compared.run(400)
    check(compared)


@pytest.mark.long
def test_a_rolling_upgrade_changes_no_result(tmp_path):
    with comparison(tmp_path, SEED + 1, nodes=3, upgrade=True) as compared:
        compared.run_through_upgrade(history(SEED + 1), 400)
    check(compared)
