"""`raftyard leave` only succeeds once the cluster no longer needs the host."""

import pytest
from click.testing import CliRunner, Result

from raftyard.api import Client
from raftyard.cli import main


def leave(monkeypatch: pytest.MonkeyPatch, status: str, members: str = "abc") -> Result:
    """Run the command against a server that answers the removal with this status."""
    hosts = [{"id": name, "is_here": name == "a", "nodes": []} for name in members]
    answers = {"hosts": {"results": hosts}, "volumes": {"results": []}, "hosts/a": {"status": status, "id": "a"}}
    monkeypatch.setattr(Client, "ask", lambda self, method, path, **query: answers[path])
    return CliRunner().invoke(main, ["leave"], catch_exceptions=False)


def test_a_complete_removal_advises_deleting_the_data(monkeypatch: pytest.MonkeyPatch) -> None:
    result = leave(monkeypatch, "ok")

    assert result.exit_code == 0
    assert "delete its data directory" in result.output


def test_a_pending_removal_ends_a_script_before_it_stops_the_server(monkeypatch: pytest.MonkeyPatch) -> None:
    result = leave(monkeypatch, "removing")

    assert result.exit_code == 5
    assert "keep this server running" in result.output
    assert "delete" not in result.output


@pytest.mark.parametrize("remaining", ["b", "bc"])
def test_repeating_it_succeeds_if_the_removal_has_ended_meanwhile(monkeypatch: pytest.MonkeyPatch, remaining) -> None:
    result = leave(monkeypatch, "removing", remaining)

    assert result.exit_code == 0
    assert "delete its data directory" in result.output
