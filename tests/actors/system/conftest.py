"""A busy machine can stall a thread for seconds, after which the system would stop waiting for it."""

import pytest

from raftyard.actors.system import events, long_work


@pytest.fixture(autouse=True)
def patient_system(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(events, "FLUSH_S", 60.0)
    monkeypatch.setattr(long_work, "PATIENCE_S", 60.0)
