"""New code never runs on an old schema."""

from ..changes import OperatorChange
from ..roles import JOBS, role_of
from ..world import ShopWorld
from .promise import PromiseChecker


class CodeHasItsSchema(PromiseChecker):
    """Each job has a part of the schema, whose version is the highest tag that has completed. A program needs the
    versions of all jobs that come before it in the file, however far. This checker only knows the file, not GET.

    Exceptions, in which the operator says that a program can do with less:
    - They deploy it with `--no-deps`, roll back to it, or give it to `service update`.
    - They deploy an older build of the job, remove it or a service that leads to it, or roll the whole stack back.
    """

    name = "code has its schema"

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(world)
        self._schemas: dict[str, dict[str, int]] = {}
        """By image: the tag that it needs of each job's role."""

    def note_change(self, change: OperatorChange) -> None:
        for image, schema in change.schemas.items():
            earlier = self._schemas.get(image, schema)
            self._schemas[image] = {job: min(tag, schema.get(job, 0)) for job, tag in earlier.items()}
        if change.option == "--no-deps" or change.verb == "rollback":
            self._schemas |= {image: {} for image in change.images.values()}
        if change.verb in ("deploy", "remove") or (change.verb == "rollback" and not change.subjects):
            self._accept_wanted_jobs(change)
        if change.verb == "remove":
            self._forget_unreachable_jobs(change)

    def _accept_wanted_jobs(self, change: OperatorChange) -> None:
        tags = dict.fromkeys(JOBS, 0)
        tags |= {role_of(service): self.world.builds[image].tag for service, image in change.wanted.images.items()}
        for image in change.wanted.images.values():
            self._schemas[image] = {job: min(tag, tags[job]) for job, tag in self._schemas.get(image, {}).items()}

    def _forget_unreachable_jobs(self, change: OperatorChange) -> None:
        for service, image in change.wanted.images.items():
            if role_of(service) != "step":
                reached = [role_of(need.needed) for need in change.wanted.list_needs(service)]
                self._schemas[image] = {job: tag for job, tag in self._schemas[image].items() if job in reached}

    def watch(self) -> None:
        for run in self.world.started:
            completed = [job for job in self.world.runs.values() if job.has_met("completed", run.started_s)]
            for role, needed in self._schemas.get(run.image, {}).items():
                found = max([job.program.tag for job in completed if job.role == role], default=0)
                is_own = role == run.role  # A step has the image of its service.
                reason = f"{run.service} ({run.image}) needs the schema of {role} {needed}, and finds {found}"
                self.require(is_own or found >= needed, reason)
