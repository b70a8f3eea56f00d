"""A stack whose releases are played on the state alone, without actors."""

from control_loop import ControlLoop

from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.releases.choice import RollbackRequest
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import report_updates
from raftyard.actors.state.values.task_states import TaskState


class ReleasedStack(ControlLoop):
    """Services are given by their image, or by their spec. Replicas of an image whose name has `bad` fail at once."""

    def __init__(self):
        super().__init__(nodes=1)

    def begin(self, *, by_token=False, keeps=(), **services):
        specs = {name: {"image": spec} if isinstance(spec, str) else spec for name, spec in services.items()}
        command = c.PutStack(
            name="shop",
            services=tuple((name, read_spec(spec, name=name)) for name, spec in specs.items()),
            keeps=keeps,
            keeps_replicas=tuple(name for name, spec in specs.items() if "replicas" not in spec),
            document=repr(specs),
        )
        return self.do(c.Authored(author="ci", stacks=("shop",), command=command) if by_token else command)

    def deploy(self, **services):
        outcome = self.begin(**services)
        assert outcome.ok, outcome
        self.finish()

    def finish(self):
        """Let all updates come to their end."""
        for _ in range(2):
            while self.settle() or self._list_news():
                self.report(self._list_news())
            self.pass_time(6)
            if not self.state.unsettled():
                break

    def _list_news(self):
        news = {}
        for task in self.state.tasks_of("n0"):
            if task.desired != TaskState.RUNNING:
                news[task.id] = TaskState.SHUTDOWN
            elif task.state != TaskState.RUNNING:
                image = self.state.service_table().known(task.service).template_at(task.version).image
                news[task.id] = TaskState.FAILED if "bad" in image else TaskState.RUNNING
        return news

    def report(self, states):
        self.do(c.ReportTasks(node="n0", incarnation=1, updates=report_updates(states.items())))

    def crash(self, service, after_s):
        """End the replicas of a service after some more seconds, and start the next ones."""
        self.pass_time(after_s)
        self.report({id: TaskState.FAILED for _, id in self.tasks(service).values()})
        self.pass_time(5)
        self.settle()
        self.report(self._list_news())

    def choose(self, service="", **target):
        """Choose from a restored snapshot, so that all tests also check what is stored."""
        restored = ClusterState()
        restored.restore(self.state.snapshot())
        return restored.choose_rollback(RollbackRequest("" if service else "shop", service, **target))

    def roll_back(self, service="", **target):
        outcome = self.do(self.choose(service, **target).command)
        assert outcome.ok, outcome
        self.finish()
        return self.images()

    def images(self):
        return {service.name: service.spec.image for service in self.state.services()}

    def outcomes(self):
        timeline = self.state.read_releases("shop")
        return {release.number: timeline.judge_release(release) for release in timeline.releases}
