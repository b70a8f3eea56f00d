"""The generated token: the same after a restart, readable only by its owner, found by clients of the same user."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from raftyard.server import tokens
from raftyard.server.tokens import TokenNotStored, find_token, findable_token, stored_token


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Where clients look, in place of the user's own folder."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return tmp_path / "state"


def test_a_server_has_the_same_token_after_a_restart(tmp_path: Path) -> None:
    token, file = stored_token(tmp_path / "data", 8000)
    assert file.read_text().strip() == token
    assert len(token) >= 32
    assert stored_token(tmp_path / "data", 9000)[0] == token


def test_only_its_owner_can_read_it(tmp_path: Path, state: Path) -> None:
    token, file = stored_token(tmp_path / "data", 8000)
    with findable_token(token, tmp_path / "data", 8000):
        for written in (file, *(state / "raftyard").iterdir()):
            assert written.stat().st_mode & 0o777 == 0o600


def test_a_client_finds_it_by_the_servers_port_while_that_runs(tmp_path: Path) -> None:
    with findable_token("secret", tmp_path / "data", 8000):
        assert find_token("http://localhost:8000") == "secret"
        assert find_token("http://127.0.0.1:8000/") == "secret"
        assert find_token("http://localhost:8001") is None
    assert find_token("http://localhost:8000") is None


def test_no_other_machine_is_ever_sent_it(tmp_path: Path) -> None:
    with findable_token("secret", tmp_path / "data", 8000):
        assert find_token("http://raftyard.example:8000") is None
        assert find_token("http://localhost.example:8000") is None


def test_servers_in_two_networks_have_the_same_port_and_their_own_tokens(monkeypatch: pytest.MonkeyPatch) -> None:
    with findable_token("first", None, 8000):
        with monkeypatch.context() as elsewhere:
            elsewhere.setattr(tokens, "_network", lambda: "2")
            with findable_token("second", None, 8000):
                assert find_token("http://localhost:8000") == "second"
        assert find_token("http://localhost:8000") == "first"


def test_a_server_only_removes_its_own_token() -> None:
    with ExitStack() as servers:
        with findable_token("first", None, 8000):
            servers.enter_context(findable_token("second", None, 8000))
        assert find_token("http://localhost:8000") == "second"


def test_a_server_that_stores_nothing_has_one_too() -> None:
    token, file = stored_token(None, 8000)
    with findable_token(token, None, 8000):
        assert file.read_text().strip() == token
        assert find_token("http://localhost:8000") == token
    assert not file.exists()


def test_only_a_server_that_stores_nothing_needs_a_place_for_its_clients_to_look(tmp_path: Path, state: Path) -> None:
    state.write_text("a file, not a directory")
    with findable_token("secret", tmp_path / "data", 8000):
        assert find_token("http://localhost:8000") is None
    with pytest.raises(TokenNotStored), findable_token("secret", None, 8000):
        pass
