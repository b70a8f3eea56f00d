"""Copies of the state for backups, in steps."""

from types import SimpleNamespace

from raftyard.actors.leader.answers.previews.state_copies import BackupCopies


class CopiedNode:
    """A node that a new leader's snapshot reaches while its state is being copied."""

    def __init__(self) -> None:
        self.applied = 7
        self.raft = SimpleNamespace(snapshot_at=lambda index: SimpleNamespace(term=index // 7))
        self.context = SimpleNamespace(after=lambda delay_s, message: None)

    def hold_applying(self) -> None:
        pass

    def resume_applying(self) -> None:
        pass

    def snapshot_slices(self):
        state = f"state at {self.applied}".encode()
        yield
        self.applied = 21
        return state


def test_a_copy_keeps_its_index_if_a_snapshot_replaces_the_state_meanwhile() -> None:
    slices = BackupCopies(CopiedNode()).copy_state()
    next(slices)
    try:
        next(slices)
    except StopIteration as end:
        first = end.value
    assert (first["version"], first["term"], first["data"]) == (7, 1, b"state at 7")
