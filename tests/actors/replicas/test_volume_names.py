"""When an engine is asked for the names of its volumes."""

from raftyard.actors.replicas.engine_messages import CallResult
from raftyard.actors.replicas.runtime_calls import RuntimeCalls
from raftyard.actors.replicas.volumes.storage import EngineStorage
from raftyard.actors.units import ns_from_s


def test_volumes_are_only_listed_again_after_news_or_a_failure():
    calls, now_s = RuntimeCalls(), 0
    calls.add_worker("worker")
    storage = EngineStorage(calls, lambda: ns_from_s(now_s), lambda: None)

    def asks(replicas, after_s=60, **result):
        nonlocal now_s
        now_s += after_s
        storage.list_volumes(replicas)
        started = list(calls.start())
        for worker, call in started:
            calls.finish(CallResult(ref=call.ref, worker=worker, value=(), **result))
        return bool(started)

    first, equal = map(tuple, (["web"], ["web"]))
    assert asks(first) and not asks(equal, after_s=1)
    assert asks(equal, problem="away") and asks(equal) and not asks(equal)
    assert asks(()) and asks(())
