"""Replicas do not inherit the protection of an installed server."""

import subprocess
from pathlib import Path

import pytest

from raftyard.actors.runtimes import oom_scores

SCORE = Path("/proc/self/oom_score_adj")


def test_a_server_without_protection_starts_commands_as_they_are(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(oom_scores, "protection", lambda: 0)
    assert oom_scores.unprotected(["sleep", "1"]) == ("sleep", "1")


@pytest.mark.skipif(not SCORE.exists() or int(SCORE.read_text()) > 0, reason="the score cannot return to 0")
def test_the_commands_of_a_protected_server_get_the_ordinary_score(monkeypatch: pytest.MonkeyPatch) -> None:
    """Only root may have a negative score, so the parent has a positive one."""
    monkeypatch.setattr(oom_scores, "protection", lambda: -900)
    parent = ["sh", "-c", f'echo 500 >{SCORE}; exec "$@"', "sh"]
    assert subprocess.check_output([*parent, *oom_scores.unprotected(["cat", str(SCORE)])]) == b"0\n"
