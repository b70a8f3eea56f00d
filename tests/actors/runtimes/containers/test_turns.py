"""A container is not renamed while it is being removed."""

from concurrent.futures import ThreadPoolExecutor

from waiting import until

from raftyard.actors.runtimes.containers.client.turns import ContainerTurns


def test_a_call_only_waits_for_one_about_the_same_container():
    turns, calls = ContainerTurns(), []

    def rename(id):
        with turns.take(id):
            calls.append(f"rename {id}")

    with ThreadPoolExecutor(2) as threads, turns.take("old"):
        waiting = threads.submit(rename, "old")
        until(waiting.running)
        threads.submit(rename, "new").result()
        calls.append("remove old")
    assert calls == ["rename new", "remove old", "rename old"]
