"""Messages to actors that do not exist in this process are offered to the transports to other processes."""

from typing import Any

import pytest
from waiting import until

from raftyard.actors import Actor, Live, System, Virtual


class Sender(Actor):
    """Passes on what it is given: at once, and after a while."""

    def on_receive(self, message: str) -> None:
        self.context.send(message, "at once")
        self.context.deliver(0, message, "delivered")
        self.context.deliver(1_000, message, "later")


@pytest.mark.parametrize("clock", [Live, Virtual])
def test_messages_to_unknown_actors_are_offered_to_each_transport_until_one_accepts(clock: type[System]) -> None:
    taken: list[tuple[str, Any]] = []
    offered: list[str] = []

    def first(to: str, message: Any) -> bool:
        offered.append(to)
        return False

    def second(to: str, message: Any) -> bool:
        if to != "far away":
            return False
        taken.append((to, message))
        return True

    with clock(seed=1) as system:
        system.elsewhere = (first, second)
        system.spawn(Sender, "sender")
        system.ask("sender", "far away")
        system.ask("sender", "nowhere")
        if isinstance(system, Virtual):
            system.run(1)
        system.send("far away", "from outside")
        until(lambda: len(taken) == 4 and system.dead_letters.get("dead") == 3)
    assert sorted(message for _, message in taken) == ["at once", "delivered", "from outside", "later"]
    assert system.dead_letters == {"dead": 3}
    assert offered.count("nowhere") == 3


def test_messages_to_an_actor_that_is_ending_here_are_not_sent_elsewhere() -> None:
    offered: list[str] = []

    class Ending(Actor):
        def on_stop(self) -> None:
            self.context.send("ending", "late")

    with Virtual(seed=1) as system:
        system.elsewhere = (lambda to, message: bool(offered.append(to)) or True,)
        system.spawn(Ending, "ending")
        system.run(1)
        system.stop("ending")
        system.run(1)
        assert (offered, system.dead_letters) == ([], {"dead": 1})
        system.send("ending", "too late")
        assert offered == ["ending"]
