"""A stack with jobs, steps and dependencies, whose releases are played on the state alone."""

from released_stack import ReleasedStack

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.task_states import TaskState

CONDITIONS = {"started": "service_started", "healthy": "service_healthy", "done": "service_completed_successfully"}


def service(tag, more=None, **needs):
    """Describe a service of a Compose file. Replicas fail at once if the tag has `bad`. With `slow`, a job keeps
    running, and a server keeps starting."""
    depends_on = {name: {"condition": CONDITIONS[condition]} for name, condition in needs.items()}
    return {"image": f"app:{tag}", "depends_on": depends_on} | (more or {})


def server(tag, more=None, **needs):
    return service(tag, {"restart": "always", "healthcheck": {"test": ["CMD", "true"]}} | (more or {}), **needs)


def job(tag, **needs):
    return service(tag, {"restart": "no", "deploy": {"mode": "replicated-job"}}, **needs)


def cron(tag, **needs):
    return service(tag, {"x-raftyard": {"mode": "cron", "schedule": "0 3 * * *"}}, **needs)


class OrderedStack(ReleasedStack):
    """Methods take the names of the Compose file. `started` lists each replica that has been placed, as `web:2`."""

    def __init__(self):
        self.stack, self.started, self.is_slow = "shop", [], True
        self.failing, self._seen = "bad", set()
        super().__init__()

    def up(self, *, only=(), **services):
        document = {"services": services, "volumes": {"files": None}}
        document["x-raftyard-inactive"] = [name for name in services if only and name not in only]
        stack = read_stack(self.stack, document)
        candidates = self.state.choose_leavers(self.stack, dict(stack.services), stack.inactive)
        self.started = []
        command = c.PutStack(
            name=self.stack,
            services=stack.services,
            keeps=stack.inactive,
            keeps_replicas=stack.without_replicas,
            like_compose=True,
            leavers=tuple(
                filter(None, [each.leaver if each.seems_to_listen else each.as_worker for each in candidates])
            ),
        )
        self.run(command)

    def run(self, command):
        outcome = self.do(command)
        assert outcome.ok, outcome
        self.finish()

    def order(self, kind, name, **fields):
        self.run(kind(name=f"{self.stack}_{name}", **fields))

    def finish(self):
        for _ in range(3):
            super().finish()

    def ignore_present_tasks(self):
        """Keep the replicas of a restored state out of `started`."""
        self._seen |= {task.id for task in self.state.tasks_of("n0")}

    def end_slow_replicas(self):
        self.is_slow = False
        self.finish()

    def kill(self, name):
        self.crash(f"{self.stack}_{name}", after_s=60)
        self.finish()

    def running(self):
        """Map each service that has replicas to their tags."""
        tags = {}
        for task in self.state.tasks_of("n0"):
            if task.desired == TaskState.RUNNING:
                tags.setdefault(task.service.removeprefix(f"{self.stack}_"), set()).add(self._tag_of(task))
        return {name: " ".join(sorted(found)) for name, found in tags.items()}

    def _tag_of(self, task):
        return self.state.service_table().known(task.service).template_at(task.version).image.removeprefix("app:")

    def _list_news(self):
        news = {}
        for task in self.state.tasks_of("n0"):
            if task.desired != TaskState.RUNNING:
                news[task.id] = TaskState.SHUTDOWN
            elif (state := self._next_state(task)) > task.state:
                news[task.id] = state
        return news

    def _next_state(self, task):
        tag, is_job = self._tag_of(task), self.state.service(task.service).spec.is_job
        if task.id not in self._seen:
            self._seen.add(task.id)
            self.started.append(f"{task.service.removeprefix(f'{self.stack}_')}:{tag}")
        if "slow" in tag and self.is_slow:
            return TaskState.RUNNING if is_job else TaskState.STARTING
        if self.failing in tag:
            return TaskState.FAILED
        return TaskState.COMPLETE if is_job and task.state == TaskState.RUNNING else TaskState.RUNNING
