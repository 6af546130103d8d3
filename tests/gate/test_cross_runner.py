"""Only a sweep builds the unit tests for armhf, so the gate checks that its runner has all that they use."""
import re

from harness import ROOT


def criterion_names(*patterns):
    texts = [path.read_text() for pattern in patterns for path in ROOT.glob(pattern)]
    # Files with parameterized tests are left out of cross builds.
    return {name for text in texts if "ParameterizedTest" not in text for name in re.findall(r"\b(cr_\w+)\(", text)}


def test_the_cross_runner_has_each_assertion_of_the_unit_tests():
    used = criterion_names("tests/unit/**/*.[ch]")
    assert "cr_assert_eq" in used
    assert used - criterion_names("tests/cross/criterion/*.h") == set(), "Add these to tests/cross/criterion/."
