"""Which snapshots a full pool may delete because no transfer needs them. tests/engines has the real btrfs."""

from pathlib import Path
from types import SimpleNamespace

import pytest

pytest.importorskip("fcntl")

from raftyard.actors.programs.pool import snapshots


def test_a_snapshot_is_unused_from_the_end_of_its_last_transfer(tmp_path: Path, monkeypatch) -> None:
    def list_unused_at(now_s: float) -> list[str]:
        monkeypatch.setattr(snapshots, "time", SimpleNamespace(monotonic=lambda: now_s))
        return pool.list_unused(90)

    (tmp_path / "btrfs").write_text("#!/bin/sh\necho stream\n")
    (tmp_path / "btrfs").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    for name in ("absent", "base", "new"):
        (tmp_path / "snapshots" / name / "tree").mkdir(parents=True)
    pool = snapshots.Snapshots(tmp_path)
    assert list_unused_at(0) == list_unused_at(89) == []

    pool.send("new", "base", lambda _: None)
    assert list_unused_at(90) == ["absent"]

    during_transfer = []
    pool.send("new", "base", lambda _: during_transfer.extend([list_unused_at(100), list_unused_at(500)]))
    assert during_transfer == [["absent"], ["absent"]]
    assert list_unused_at(501) == ["absent"]
    assert list_unused_at(591) == ["absent", "base", "new"]
