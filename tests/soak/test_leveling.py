"""The rule for leaks, on planted series of 200 samples. Their unit is the growth that the rule allows."""
import random

import pytest

from harness import SEED

from .leveling import DESCRIPTOR_GROWTH_MAX, growth


def head(at):
    return 0.3 * (at % 7) / 7


def peaks(at):
    return 50 * (at % 5 == 0)


def cache(at):
    return min(at, 100)


def leak(at):
    return 3 * at / 200


def planted(*parts):
    noise = random.Random(SEED)
    return [20 + noise.uniform(0, 0.2) + sum(part(at) for part in parts) for at in range(200)]


HARMLESS = {"flat": [], "a head that is sealed": [head], "queries": [peaks], "a cache that fills": [cache],
            "a new role": [lambda at: 30 * (at > 140)], "memory that is returned": [lambda at: -30 * (at > 140)],
            "levels that alternate": [lambda at: 0.4 * (at // 25 % 2)],
            "all together": [head, peaks, cache]}


@pytest.mark.parametrize("name", HARMLESS)
def test_what_levels_off_passes_and_hides_no_leak(name):
    assert growth(planted(*HARMLESS[name])) <= 1 < growth(planted(leak, *HARMLESS[name]))


def test_a_leak_in_bursts_fails_although_it_pauses_at_the_end():
    assert growth(planted(lambda at: min(at, 150) // 10 * 0.3)) > 1


def test_one_descriptor_in_each_window_is_a_leak():
    assert growth([40 + at // 25 for at in range(200)]) > DESCRIPTOR_GROWTH_MAX >= growth([40] * 100 + [70] * 100)


def test_too_few_samples_prove_nothing():
    with pytest.raises(AssertionError, match="too few"):
        growth([1] * 11)
