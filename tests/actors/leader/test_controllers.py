"""A controller that the control loop knows nothing about takes part like any other."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.leader.controller import NOW, Controller
from raftyard.actors.messages import VolumeJob
from raftyard.actors.state.values.commands import RemoveService
from raftyard.actors.units import NS_PER_MS


class Janitor(Controller):
    """Removes the service `web` once an engine has examined a directory."""

    has_answer = False
    ticks = 0
    deadline_ns = NOW

    def tick(self):
        self.ticks += 1
        if not self.has_answer:
            self.term.assign_again("node_0")

    def next_deadline_ns(self):
        return self.deadline_ns

    def jobs_for(self, node):
        return [VolumeJob(id=0, kind="examine", volume="/srv/web")]

    def on_report(self, report):
        self.has_answer |= any(status.volume == "/srv/web" for status in report.jobs)

    def due_commands(self):
        return [RemoveService(name="web")] if self.has_answer and self.leader.state.service("web") else []


@pytest.mark.slow
def test_a_new_controller_sends_a_job_proposes_a_command_and_prevents_rest():
    with EngineYard(nodes=1) as yard:
        yard.serve()
        node = yard.node("node_0")
        assert node.state.service("web") is not None
        janitor = node.loop.controllers.add(Janitor(node.loop.term))
        yard.run(5)
        assert node.state.service("web") is None
        for janitor.deadline_ns, ticks in ((NOW, 20), (None, 2)):
            yard.run(1)
            janitor.ticks = 0
            yard.run(2)
            assert janitor.ticks == ticks


class Alarm(Controller):
    due_ns = rang_ns = None

    def next_deadline_ns(self):
        return None if self.rang_ns else self.due_ns

    def tick(self):
        if not self.rang_ns and self.leader.context.now_ns() >= self.due_ns:
            self.rang_ns = self.leader.context.now_ns()


def test_a_resting_leader_wakes_up_for_a_deadline():
    with EngineYard(nodes=1) as yard:
        yard.run(3)
        loop = yard.node("node_0").loop
        for after_ms in (1_250, 1_650):
            alarm = loop.controllers.add(Alarm(loop.term))
            alarm.due_ns = yard.system.now_ns + after_ms * NS_PER_MS
            yard.run(2)
            assert alarm.rang_ns - alarm.due_ns <= 100 * NS_PER_MS
