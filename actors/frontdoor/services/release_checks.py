"""Fails an update whose replicas answer most requests with errors, whether or not anybody is waiting for it."""

from __future__ import annotations

from ...leader.answers.rollouts import RELEASES
from ...messages import NOBODY, PORT_PUBLISHER, AskAnswerCounts, LeaderView
from ...rollouts.error_rates import Release, Sample, why_release_fails
from ...state.rules import Rules
from ...state.values.commands import FailUpdate
from ...state.values.records import StateEvent
from ...system import Promise
from ..base.part import Part, PartContext
from ..base.questions import Answers

CHECK_S = 0.25
ANSWER_S = 0.5


class ReleaseChecks(Part):
    """Compares error rates on the host of the leader, and only during updates. `cluster` is the name that the
    proxies know."""

    def __init__(self, shared: PartContext, cluster: str) -> None:
        super().__init__(shared)
        self._cluster = cluster
        self._is_checking = False
        self._may_have_releases = False
        self._term = 0

    def happened(self, event: StateEvent) -> None:
        """Begin to check when an update begins."""
        if event.kind == "service-update" and event.data["state"] == "updating":
            self._may_have_releases = True
            self._schedule_check()

    def viewed(self, view: LeaderView) -> None:
        """Take over the updates of an earlier leader."""
        self._may_have_releases |= view.term != self._term
        self._term = view.term
        self._schedule_check()

    def _schedule_check(self) -> None:
        leader = self._claims.leader
        if self._is_checking or not self._may_have_releases or leader is None or not self._directory.is_here(leader):
            return
        if self._sender.has_rules(Rules.ERRORS_FAIL_UPDATES) and self._door.context.is_alive(PORT_PUBLISHER):
            self._is_checking = True
            self._questions.later(CHECK_S, self._check_releases)

    def _check_releases(self) -> None:
        def checked(result: Promise[None]) -> None:
            self._is_checking = False
            self._may_have_releases |= result.error is not None
            self._schedule_check()

        self._may_have_releases = False
        self._questions.ask_leader(RELEASES()).then(self._ask_proxies).on_settled(checked)

    def _ask_proxies(self, releases: list[Release]) -> Promise[None] | None:
        if not releases:
            return None
        self._may_have_releases = True
        versions = [
            (release["number"], template) for release in releases for template in (release["new"], release["old"])
        ]
        publishers = {host: f"{PORT_PUBLISHER}@{host}" for host in self._directory.hosts.connected}

        def message(ref: int, host: str) -> AskAnswerCounts:
            me = self._door.context.name
            return AskAnswerCounts(ref=ref, reply_to=me, host=host, cluster=self._cluster, versions=tuple(versions))

        def compare(answers: Answers) -> None:
            samples = {
                version: [Sample(*fields) for answer in answers.values() for fields in answer.value[place]]
                for place, version in enumerate(versions)
            }
            for release in releases:
                number = release["number"]
                self._judge_release(release, samples[number, release["new"]], samples[number, release["old"]])

        return self._questions.ask_actors(publishers | {"": PORT_PUBLISHER}, message, ANSWER_S).then(compare)

    def _judge_release(self, release: Release, new: list[Sample], old: list[Sample]) -> None:
        new = [sample for sample in new if sample.age_s < release["age_s"]]
        reason = why_release_fails(new, old, has_canary=release.get("has_canary", False))
        if reason:
            failure = FailUpdate(name=release["service"], template=release["new"], reason=reason, may_continue=True)
            self._sender.change(failure, NOBODY)
