"""Random, overlapping faults and commands for a stack with copies."""

import pytest
from campaign_slices import slice_of
from copies_story import tell_story


@pytest.mark.campaign
@pytest.mark.parametrize("seed", slice_of(range(200), 4))
def test_one_host_writes_at_a_time_nothing_is_deleted_and_the_stack_returns(seed):
    tell_story(seed)
