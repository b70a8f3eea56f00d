"""While a backup pauses a service, `ps` and the status say so."""

import pytest
from protected_volumes import Protected

from raftyard.actors.problems.clients import client_problems
from raftyard.actors.requests import BackUpVolume, ListReplicas


@pytest.mark.slow
def test_a_pause_is_shown_for_as_long_as_it_lasts() -> None:
    with Protected() as yard:
        yard.deploy(schedule="", pause=True)
        yard.run(2)
        yard.repositories.takes_s["backup"] = 5
        yard.ask(BackUpVolume(volume="shop_data"))
        yard.run(2)

        [row] = yard.ask(ListReplicas(stack="shop"))["results"]
        assert (row["status"].endswith("(paused)"), row["reason"]) == (True, "paused for a backup of shop_data")
        assert yard.problems() == ["shop_db is paused for a backup of shop_data."]
        yard.run(5)
        assert (yard.problems(), "reason" in yard.ask(ListReplicas(stack="shop"))["results"][0]) == ([], False)


def test_requests_that_fail_during_a_pause_are_not_blamed_on_the_site() -> None:
    failing = {"service": "web", "requests": 10, "errors": 10, "unanswered": 0, "unserved": 0}
    engines = [{"kind": "container", "failing": [failing]}, {"kind": "container", "paused": {"db": "data"}}]

    _, failure = client_problems(engines)

    assert failure["reason"].startswith("db is paused for a backup of data. Of the last 10 requests")
    assert (failure["command"], "fails_after_s" in failure) == ("raftyard volume backups data", False)
