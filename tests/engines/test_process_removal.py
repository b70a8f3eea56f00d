"""One worker of the Engine removes a process, while another one reads its folder."""

from pathlib import Path

import pytest
from engine_case import HOME, wanted

from raftyard.actors.messages import ReadOutput
from raftyard.actors.runtimes.interface import EngineRefused, OutputSources
from raftyard.actors.runtimes.processes.logs import ProcessLog
from raftyard.actors.runtimes.processes.runtime import ProcessRuntime
from raftyard.actors.state.specs.containers import Mount

pytestmark = pytest.mark.engines


@pytest.fixture
def runtime(tmp_path):
    runtime = ProcessRuntime(tmp_path, HOME)
    runtime.create(wanted(1, "true", volumes=(Mount(source="db", target="/data"),)))
    return runtime


@pytest.fixture
def remove_before(runtime, monkeypatch):
    """Have the replica removed just before the next call of a method, and return it."""
    [replica] = runtime.list_replicas()

    def arrange(owner, method):
        def remove_and_call(*arguments):
            monkeypatch.undo()
            runtime.remove(replica.id)
            return getattr(owner, method)(*arguments)

        monkeypatch.setattr(owner, method, remove_and_call)
        return replica

    return arrange


@pytest.mark.parametrize("keys", [{}, {"search": "x"}, {"search": "x", "with_ended": True}], ids=str)
def test_a_reading_of_logs_continues_without_it(runtime, remove_before, keys):
    replica = remove_before(ProcessLog, "_mark")
    asked = ReadOutput(ref=1, reply_to="", cluster="0", service="shop_web", **keys)
    page = runtime.begin_reading(1, asked, OutputSources(present=(replica,)))
    assert (page["lines"], page["omitted"], runtime.list_replicas()) == ([], [], ())


def test_a_question_about_its_end_is_told_that_it_is_gone(runtime, remove_before):
    replica = remove_before(ProcessLog, "_mark")
    with pytest.raises(EngineRefused) as refused:
        runtime.why_ended(replica.id)
    assert refused.value.is_gone


def test_it_does_not_fail_the_search_for_writers(runtime, remove_before):
    remove_before(Path, "readlink")
    assert (runtime.volumes.writers(()), runtime.list_replicas()) == ((), ())
