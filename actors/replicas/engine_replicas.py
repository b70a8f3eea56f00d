"""The replicas of a node that run on engines: what its agent requests, and what the engines report."""

import msgspec

from ..messages import EngineOutage, ImageStatus, VolumeJob, VolumeJobStatus
from ..runtimes.interface import Kind
from ..state.values.commands import Ended, Observe, Pin
from ..state.values.records import Assignments, Template
from ..state.values.task_states import TaskState
from .desired_replicas import RuntimeOffer, next_replicas, replicas_of
from .engine_messages import ImageAnswer, ReplicaStates, RunReplicas

NOTHING_YET = -1
"""The version of an agent that has not received assignments yet."""
_CANNOT_RUN = "this node does not offer the runtime that the service needs"


class EngineReplicas:
    """All replicas of a node that are not simulated. The engines answer the actor `agent`."""

    def __init__(self, agent: str, offer: RuntimeOffer) -> None:
        self._agent = agent
        self.offer = offer
        self.node = ""
        self._requests: dict[Kind, RunReplicas] = {}
        self._reports: dict[Kind, ReplicaStates] = {}
        self._templates: dict[tuple[str, int], Template] = {}
        self._lookups: dict[tuple[str, int], Template] = {}
        self._tasks: dict[int, None] = {}
        self._impossible: tuple[int, ...] = ()
        self._jobs: tuple[VolumeJob, ...] = ()
        self._simulated: tuple[VolumeJob, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.offer.kinds)

    def __contains__(self, task: int) -> bool:
        """Whether a task should run on an engine here."""
        return task in self._tasks

    def assign(self, assignments: Assignments, has_run: tuple[int, ...]) -> None:
        """Set the assignments of the node."""
        self.node = assignments.node
        wanted, self._impossible = replicas_of(assignments, self.offer)
        self._tasks = dict.fromkeys([*(replica.key.task for replica in wanted), *self._impossible])
        self._templates = {(template.service, template.version): template for template in assignments.templates}
        self._lookups = {(lookup.template.service, lookup.index): lookup.template for lookup in assignments.lookups}
        for kind in self.offer.kinds:
            self._requests[kind] = RunReplicas(
                agent=self._agent,
                cluster=self.offer.cluster,
                node=assignments.node,
                version=assignments.version,
                wanted=tuple([replica for replica in wanted if replica.kind == kind]),
                has_run=self._have_run(kind, has_run),
                next=tuple([replica for replica in next_replicas(assignments, self.offer) if replica.kind == kind]),
                lookups=assignments.lookups if kind == "container" else (),
                kept_images=assignments.kept_images,
                kept_slots=assignments.kept_slots if kind == "container" else (),
                resting_slots=assignments.resting_slots if kind == "container" else (),
                restarted_templates=assignments.restarted_templates,
                ranks=assignments.ranks,
                open_ports=assignments.open_ports,
                withheld_ports=assignments.withheld_ports,
            )

    def _have_run(self, kind: Kind, by_log: tuple[int, ...]) -> tuple[int, ...]:
        before = self._requests[kind].has_run if kind in self._requests else ()
        return tuple([task for task in dict.fromkeys([*by_log, *before]) if task in self._tasks])

    def run_requests(self) -> tuple[tuple[Kind, RunReplicas], ...]:
        """Return the message for each engine, which is repeated because engines remember nothing after a restart."""
        if not self._jobs:
            return tuple(self._requests.items())
        return tuple(
            [
                (kind, msgspec.structs.replace(request, jobs=self._jobs_of(kind)))
                for kind, request in self._requests.items()
            ]
        )

    def take_jobs(self, jobs: tuple[VolumeJob, ...]) -> tuple[VolumeJob, ...]:
        """Set the volume jobs for the engines. On a node without an engine, which has no data, this returns the new
        jobs, whose end the caller simulates with `end_jobs`."""
        new = tuple([job for job in jobs if job not in self._jobs])
        self._jobs = jobs
        self._simulated = tuple([job for job in self._simulated if job in jobs])
        return () if self.offer.kinds else new

    def end_jobs(self, jobs: tuple[VolumeJob, ...]) -> None:
        self._simulated += tuple([job for job in jobs if job in self._jobs])

    def _jobs_of(self, kind: Kind) -> tuple[VolumeJob, ...]:
        """Select the jobs for the volumes of an engine. A volume that no engine has yet, or that has no name, belongs
        to the engine of its replicas."""
        return tuple([job for job in self._jobs if kind == self._kind_for(job)])

    def _kind_for(self, job: VolumeJob) -> Kind:
        kinds_with_volume = [kind for kind, message in self._reports.items() if job.volume in (message.volumes or ())]
        return min(kinds_with_volume or self.offer.kinds, key=lambda kind: kind != job.runtime)

    def job_statuses(self) -> tuple[VolumeJobStatus, ...]:
        """Return how far the engines are with their jobs."""
        ended = [
            VolumeJobStatus(id=job.id, volume=job.volume, round=job.round, has_ended=True) for job in self._simulated
        ]
        return (*ended, *[status for message in self._reports.values() for status in message.jobs])

    def answered(self, message: ReplicaStates) -> bool:
        """Process the report of an engine. Returns whether it contains anything new."""
        before = self._reports.get(message.kind)
        self._reports[message.kind] = message
        request = self._requests.get(message.kind)
        if request is not None:
            ran = [task for task, state in message.states if state >= TaskState.RUNNING and task in self._tasks]
            has_run = tuple(dict.fromkeys([*request.has_run, *ran]))
            if has_run != request.has_run:
                # The engine's actor may restart, and a replica may have been removed by then.
                self._requests[message.kind] = msgspec.structs.replace(request, has_run=has_run)
        return before != message

    def lost_engine(self) -> str:
        """Say why the node's own engine no longer responds. Empty if it does."""
        return next((message.lost for message in self._reports.values() if message.lost), "")

    def outage(self) -> EngineOutage | None:
        """Describe the engine that does not respond, if there is one. The replicas of other engines still answer."""
        reports = self._reports.values()
        outage = next((message.outage for message in reports if message.outage is not None), None)
        if outage is None:
            return None
        others = [task for message in reports if message.outage is None for task, _ in message.states]
        return msgspec.structs.replace(outage, answering=(*outage.answering, *others))

    def images(self) -> tuple[ImageStatus, ...]:
        """List which images are here for versions that will run here soon."""
        return tuple([image for message in self._reports.values() for image in message.images])

    def visits(self) -> tuple[tuple[str, int], ...]:
        """List how many requests each service gets on this host. All engines report the same."""
        return next((message.visits for message in self._reports.values() if message.visits), ())

    def version(self) -> int:
        """Return the latest version that all engines have received, and for which they know the existing replicas."""
        known = [self._reports[kind].version if kind in self._reports else NOTHING_YET for kind in self.offer.kinds]
        return min(known, default=NOTHING_YET)

    def states(self) -> dict[int, int]:
        """Return the states of tasks that should run here."""
        states: dict[int, int] = dict.fromkeys(self._tasks, int(TaskState.ACCEPTED))
        for message in self._reports.values():
            states.update({task: state for task, state in message.states if task in states})
        return states | dict.fromkeys(self._impossible, int(TaskState.REJECTED))

    def leaving(self) -> dict[int, int]:
        """Return the states of tasks that should not run here and have not ended yet."""
        return {
            task: state
            for message in self._reports.values()
            for task, state in message.states
            if task not in self._tasks
        }

    def offers(self) -> Observe:
        """Describe what this node can run: its runtimes, its engine, its volumes and its machine."""
        return Observe(
            node=self.node,
            runtimes=self.offer.kinds,
            engine=self.offer.engine,
            volumes=self._volumes(),
            machine=self.offer.machine,
        )

    def _volumes(self) -> tuple[str, ...] | None:
        """Return the names of all volumes, once every engine has reported its own."""
        by_engine = [self._reports[kind].volumes if kind in self._reports else None for kind in self.offer.kinds]
        names = [name for volumes in by_engine if volumes is not None for name in volumes]
        return None if None in by_engine else tuple(sorted(dict.fromkeys(names)))

    def observed(self) -> Observe:
        """Collect what the leader should know besides the states."""
        known = self._reports.values()
        declared = dict([entry for message in known for entry in message.with_volumes])
        pins = [
            Pin(
                service=service,
                number=self._templates[service, version].number,
                version=version,
                image=image,
                has_volumes=bool(declared.get((service, version))),
                volume_paths=declared.get((service, version), ()),
            )
            for message in known
            for service, version, image in message.pins
            if (service, version) in self._templates
        ]
        pinned = [(pin.service, pin.version) for pin in pins]
        # Lookups and rollbacks pin images without looking for volumes, and so did the releases that stored older pins.
        pins += [
            Pin(
                service=service,
                number=self._templates[service, version].number,
                version=version,
                image="",
                has_volumes=bool(paths),
                volume_paths=paths,
            )
            for (service, version), paths in declared.items()
            if (service, version) in self._templates and (service, version) not in pinned
            if paths or self._templates[service, version].has_volumes
        ]
        pins += [
            _answer(self._lookups[answer.service, answer.index], answer)
            for message in known
            for answer in message.newest
            if (answer.service, answer.index) in self._lookups
        ]
        ended = [end for message in known for end in message.ended if end.task in self._tasks]
        ended += [Ended(task=task, reason=_CANNOT_RUN) for task in self._impossible]
        notices = [notice for message in known for notice in message.notices if notice.task in self._tasks]
        hostnames = [named for message in known for named in message.hostnames]
        return msgspec.structs.replace(
            self.offers(),
            pins=tuple(pins),
            ended=tuple(ended),
            notices=tuple(notices),
            hostnames=tuple(hostnames),
            listeners=tuple([listener for message in known for listener in message.listeners]),
        )


def _answer(template: Template, answer: ImageAnswer) -> Pin:
    return Pin(
        service=template.service,
        number=template.number,
        version=template.version,
        image=answer.image,
        lookup=answer.index,
        problem=answer.problem,
    )
