"""Whenever the rules begin to record releases, a rollback goes where it would have gone without the upgrade."""

import pytest
from released_stack import ReleasedStack

from raftyard.actors.state.values import commands as c

STEPS = {
    "update": lambda shop: shop.begin(web="3", worker="3"),
    "wait": ReleasedStack.finish,
}


def upgrade(shop):
    services = shop.state.services()
    shop.apply(c.PassTime(term=1, clock_ms=shop.state.clock_ms(), rules=c.RULES))
    assert (shop.state.rules, shop.state.services()) == (c.RULES, services)
    shop.decide_replacements()


@pytest.mark.parametrize("service", ["", "web"])
@pytest.mark.parametrize(
    ("story", "image"),
    [
        ("update upgrade", "2"),
        ("update upgrade wait", "2"),
        ("break upgrade wait", "2"),
        ("break wait upgrade", "2"),
        ("break wait update upgrade wait", "2"),
        ("fall-back upgrade wait update wait", "2"),
        ("fall-back wait upgrade update wait", "2"),
        ("break wait rollback upgrade", "2"),
        ("rollback upgrade", "1"),
        ("rollback upgrade wait", "2"),
        ("rollback wait upgrade", "2"),
        ("restart upgrade wait", "1"),
        ("down wait upgrade", "2"),
        ("down wait rollback upgrade", "2"),
    ],
)
def test_the_rules_can_change_at_any_moment(story, image, service):
    """`web` and `worker` have had the images 1 and 2, and the steps before the upgrade come from a log of rules 17.

    In `break`, `web` gets an image that fails. In `fall-back`, it also asks for an automatic rollback.
    """
    before, _, after = story.partition(" upgrade")
    shop = ReleasedStack().replay(17, f"two releases, then {before}")
    upgrade(shop)
    for step in after.split():
        STEPS[step](shop)
    assert shop.roll_back(service)["web"] == image
