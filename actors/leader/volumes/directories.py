"""Asks all engines about the contents of directories whose location is not in the log yet
(`state/volumes/directories.py`)."""

from ...messages import Report, VolumeJob
from ...state.machine import ClusterState
from ...state.values.commands import Command, RecordDirectory
from ...state.values.records import NodeRecord
from ..controller import Controller
from ..term import Term


class DirectorySearch(Controller):
    """The directories that are being looked for, and what engines have answered."""

    def __init__(self, term: Term) -> None:
        super().__init__(term)
        self._index = -1
        """The log entry at which the directories were determined."""
        self._answers: dict[str, dict[str, str]] = {}
        """Fingerprints by path and engine."""

    def tick(self) -> None:
        """Determine the directories again, and ask the nodes about them."""
        state = self.leader.state
        if self._answers and self.term.ticks.is_full_second:  # Answers may get lost.
            self.term.assign_again(*[node.name for node in _nodes_with_engines(state) if node.status == "ready"])
        if state.applied_index == self._index or not state.node_table().has_real:
            return
        self._index, before = state.applied_index, self._answers
        self._answers = {path: before.get(path, {}) for path in state.volumes.unplaced_directories()}
        if self._answers.keys() != before.keys():
            self.term.assign_again(*[node.name for node in _nodes_with_engines(state)])

    def jobs_for(self, node: str) -> list[VolumeJob]:
        record, volumes = self.leader.state.node(node), self.leader.state.volumes
        paths = self._answers if record is not None and record.runtimes else ()
        return [VolumeJob(id=0, kind="examine", volume=path, runtime=volumes.runtime_with(path)) for path in paths]

    def on_report(self, report: Report) -> None:
        table = self.leader.state.node_table()
        for status in report.jobs:
            if status.fingerprint is not None and status.volume in self._answers:
                answers, engine = self._answers[status.volume], table.engine_of(table.known(report.node).number)
                if answers.get(engine) != status.fingerprint:
                    answers[engine] = status.fingerprint
                    self.leader.look_again()

    def due_commands(self) -> list[Command]:
        """Record new answers. The log keeps the last answers of engines that are silent now."""
        if self._index < 0:
            return []
        state = self.leader.state
        table, volumes, due = state.node_table(), state.volume_table(), list[Command]()
        for path in dict.fromkeys([*volumes.directories, *self._answers]):
            known = volumes.directories.get(path, ())
            answers = dict(known) | self._answers[path] if path in self._answers else {}
            fingerprints = tuple(sorted([answer for answer in answers.items() if table.with_engine(answer[0])]))
            if fingerprints != known:
                due.append(RecordDirectory(path=path, fingerprints=fingerprints))
        return due


def _nodes_with_engines(state: ClusterState) -> list[NodeRecord]:
    return [node for node in state.nodes() if node.runtimes]
