"""Only the sockets that this machine can see say whether a container listens."""

import pytest
from fake_engine import FakeEngine, wanted

from raftyard.actors.runtimes.containers import listening

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("name", "is_known"), [("runc", True), ("runsc", False), ("io.containerd.runsc.v1", False)])
def test_a_container_in_gvisor_is_not_taken_for_silent(tmp_path, monkeypatch, name, is_known):
    monkeypatch.setattr(listening, "_belongs_to", lambda *_: True)
    monkeypatch.setattr(listening, "has_reachable_socket", lambda _: False)
    monkeypatch.setattr(listening, "has_socket_in", lambda *_: False)
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.answers[f"GET /containers/{id}/json"] = 200, {"State": {"Pid": 0}, "HostConfig": {"Runtime": name}}
        assert runtime.find_listening((id,)) == ({id: False} if is_known else {})
