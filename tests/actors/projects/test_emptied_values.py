"""The place of a variable is found again in a text that has been edited."""

import pytest

from raftyard.actors.projects.emptied_values import make_marker, variables_with_values


@pytest.mark.parametrize(("options", "expected"), [("", set()), ("--verbose", {0})])
@pytest.mark.parametrize("deployed", ["check shop; sleep 70; migrate shop", "upgrade shop"])
def test_a_variable_is_looked_for_where_most_of_the_text_before_it_matches(deployed, options, expected):
    pattern = f"check shop; sleep 0; migrate shop {make_marker(0)}"
    assert variables_with_values(pattern, f"{deployed} {options}") == expected
