"""Fails an update that does not serve its visitors, and holds it while that is in doubt, even if nobody is waiting."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ...leader.answers.rollouts import RELEASES, Release, SiteInFront
from ...messages import NOBODY, PORT_PUBLISHER, AskAnswerCounts, LeaderView
from ...rollouts.request_failures import (
    LATEST_S,
    MAX_START_S,
    Judgement,
    Sample,
    advise_on_failures,
    drop_errors_while_waiting,
    drop_present_outage,
    judge_dependency,
    judge_release,
    judge_without_database,
    read_sample,
)
from ...state.rules import Rules
from ...state.values.commands import Command, FailUpdate, HoldUpdate, JudgeHandover
from ...state.values.records import StateEvent
from ...system import Promise
from ..base.part import Part, PartContext, kept
from ..base.questions import Answers
from ..replicas.access_log import AccessLog
from ..replicas.details import ReplicaDetails
from ..replicas.logs import Logs

CHECK_S = 0.25
ANSWER_S = 0.5
HOLD_MS, RENEW_MS = 3_000, 2_000
"""How long a hold lasts, and how little of it must be left before it is renewed. A hold expires by itself, so that no
update depends on this part."""


class Samples(NamedTuple):
    """Samples of the responses that visitors received, by service number and template."""

    of_version: dict[tuple[int, int], list[Sample]]
    is_complete: bool
    """Whether all hosts have sent their samples."""


class ReleaseChecks(Part):
    """Compares the responses of the old and the new version of a service. It only runs on the leader's host, and only
    during updates. `cluster` is the name by which the proxies know this cluster."""

    def __init__(self, shared: PartContext, cluster: str, replicas: ReplicaDetails, logs: Logs) -> None:
        super().__init__(shared)
        self._cluster, self._replicas = cluster, replicas
        self._logs = logs
        self._access_logs: dict[str, AccessLog] = {}
        self._first_seen: dict[tuple[str, int], float] = {}
        """When each update was first seen, by service and template. The start that the log records is too early if the
        cluster was idle."""
        self._listening_since: dict[tuple[str, int], float] = {}
        """When the new versions behind sites were first seen to listen, by service and template."""
        self._broken_at: dict[str, float] = {}
        """When an update last failed because it broke a site, by the name of that site."""
        self._is_checking = False
        self._may_have_releases = False
        self._term = 0

    def happened(self, event: StateEvent) -> None:
        """Begin to check when an update begins, or a deployment that may have renamed a service."""
        is_update = event.kind == "service-update" and event.data["state"] == "updating"
        if is_update or event.kind == "stack-set":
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
        now_s, updates = self._door.context.now(), [(release["service"], release["new"]) for release in releases]
        self._first_seen = {update: self._first_seen.get(update, now_s) for update in updates}
        self._follow_access_logs([release["site"] for release in releases if "site" in release])
        if not releases:
            return None
        self._may_have_releases = True

        def compare(samples: Samples) -> None:
            judged: dict[tuple[str, ...], list[tuple[Release, Judgement]]] = {}
            for release in releases:
                subject = (release["service"], *release.get("predecessor", ())[:1])
                judged.setdefault(subject, []).append((release, self._judge(release, samples)))
            for judgements in judged.values():
                release, worst = max(judgements, key=lambda pair: (bool(pair[1].failure), pair[1].is_in_doubt))
                self._steer_release(release, worst, is_complete=samples.is_complete)

        versions = [version for release in releases for version in _name_versions(release)]
        canaries = [release["service"] for release in releases if release.get("awaits_canary")]
        return self._note_listeners(releases).then(lambda _: self.collect_samples(versions, canaries)).then(compare)

    def _follow_access_logs(self, sites: list[SiteInFront]) -> None:
        """Read on in the logs of the sites whose visitors no proxy sees, and forget all other logs."""
        unseen = {site["name"]: site for site in sites if site["has_docker_port"]}
        self._access_logs = {name: self._access_logs.get(name) or AccessLog(self._logs, name) for name in unseen}
        for name, log in self._access_logs.items():
            log.read_on(self._door.context.wall_ns(), has_new_version=unseen[name]["running_s"] > 0)

    def _note_listeners(self, releases: list[Release]) -> Promise[None]:
        """Ask the engines whether the new versions behind sites listen. Without a health check, nothing else shows that
        they are ready."""
        running = [release for release in releases if "site" in release and release["site"]["running_s"]]
        versions = [(release["service"], release["new"]) for release in running if not release.get("has_check")]
        self._listening_since = {key: since for key, since in self._listening_since.items() if key in versions}
        silent = [version for version in versions if version not in self._listening_since]

        def note(listening: dict[str, bool]) -> None:
            for name, template in silent:
                if listening.get(name):
                    self._listening_since[name, template] = self._door.context.now()

        return self._replicas.find_listening(tuple([name for name, _ in silent])).then(note) if silent else kept(None)

    def _judge(self, release: Release, samples: Samples) -> Judgement:
        new, old = [samples.of_version[version] for version in _name_versions(release)]
        if "site" in release:
            return self._judge_behind_site(release, new)
        new = [sample for sample in new if sample.age_s < release["age_s"]]
        age_s = self._door.context.now() - self._first_seen[release["service"], release["new"]]
        old = drop_errors_while_waiting(old, new, release_age_s=age_s)
        if release.get("awaits_database") and age_s < MAX_START_S:
            return judge_without_database(new, old)
        return judge_release(new, old)

    def _judge_behind_site(self, release: Release, samples: list[Sample]) -> Judgement:
        site, update, now_s = release["site"], (release["service"], release["new"]), self._door.context.now()
        name, began_s = site["name"], self._first_seen[update]
        if log := self._access_logs.get(name):
            samples = log.list_samples(self._door.context.wall_ns()) or samples  # It also has the domains' requests.
        ready_s: float | None = site["running_s"]
        if not release.get("has_check"):
            ready_s = now_s - self._listening_since[update] if update in self._listening_since else None
        since = [sample for sample in samples if sample.age_s < release["age_s"]]
        before = [sample for sample in samples if sample.age_s >= now_s - began_s + LATEST_S]
        if name in self._broken_at and began_s - self._broken_at[name] < MAX_START_S:
            # The version that was restored may not have started yet. That outage excuses nothing.
            before = drop_present_outage(before)
        judgement = judge_dependency(since, before, running_s=site["running_s"], ready_s=ready_s)
        if not judgement.failure:
            return judgement
        self._broken_at[name] = now_s
        return _explain_failure_behind(site, judgement, is_ready=ready_s is not None)

    def collect_samples(self, versions: Sequence[tuple[int, int]], canaries: Sequence[str] = ()) -> Promise[Samples]:
        """Ask the proxies of all hosts which responses these versions gave to visitors. `canaries` are the services
        whose versions should take turns."""
        publishers = {host: f"{PORT_PUBLISHER}@{host}" for host in self._directory.hosts.connected}

        def message(ref: int, host: str) -> AskAnswerCounts:
            return AskAnswerCounts(
                ref=ref,
                reply_to=self._door.context.name,
                host=host,
                cluster=self._cluster,
                versions=tuple(versions),
                with_paths=True,
                with_errors=True,
                canaries=tuple(canaries),
            )

        def read(answers: Answers) -> Samples:
            of_version = {
                version: [read_sample(fields) for answer in answers.values() for fields in answer.value[place]]
                for place, version in enumerate(versions)
            }
            return Samples(of_version, is_complete=len(answers) > len(publishers))

        return self._questions.ask_actors(publishers | {"": PORT_PUBLISHER}, message, ANSWER_S).then(read)

    def _steer_release(self, release: Release, judgement: Judgement, *, is_complete: bool) -> None:
        """Fail, hold or release an update. `is_complete`: whether all hosts have sent their samples."""
        held_ms = release["held_until_ms"] - release["now_ms"]
        if judgement.failure:
            advice = advise_on_failures(may_be_warming_up=judgement.may_be_warming_up and not release.get("has_check"))
            self._sender.change(_make_failure(release, f"{judgement.failure}. {advice}"), NOBODY)
        elif judgement.is_in_doubt:
            if held_ms < RENEW_MS and self._sender.has_rules(Rules.DOUBTS_HOLD_UPDATES):
                self._sender.change(_make_hold(release, release["now_ms"] + HOLD_MS), NOBODY)
        elif held_ms > 0 and is_complete:
            self._sender.change(_make_hold(release, 0), NOBODY)


def _explain_failure_behind(site: SiteInFront, judgement: Judgement, *, is_ready: bool) -> Judgement:
    """Name the site in a failure, and why its requests may not have reached the new version."""
    name = site["name"]
    failure = f"behind {name}, {judgement.failure}"
    if not is_ready:
        return Judgement(f"{failure}. It was not seen to listen, or only on 127.0.0.1")
    if site["has_docker_networks"]:
        advice = "restart it, and add `restart: true` to its depends_on"
        failure += f". If {name} still uses the old container's address, {advice}"
    return judgement._replace(failure=failure)


def _name_versions(release: Release) -> tuple[tuple[int, int], tuple[int, int]]:
    """Name the versions that have answered the visitors since the update began, and before."""
    if "site" in release:
        number, template = release["site"]["version"]
        return (number, template), (number, template)
    _, number = release.get("predecessor", ("", release["number"]))
    return (release["number"], release["new"]), (number, release["old"])


def _make_failure(release: Release, reason: str) -> Command:
    name, template = release["service"], release["new"]
    if "predecessor" in release:
        return JudgeHandover(name=release["predecessor"][0], heir=name, template=template, failure=reason)
    return FailUpdate(name=name, template=template, reason=reason, may_continue=True)


def _make_hold(release: Release, until_ms: int) -> Command:
    name, template = release["service"], release["new"]
    if "predecessor" in release:
        return JudgeHandover(name=release["predecessor"][0], heir=name, template=template, held_until_ms=until_ms)
    return HoldUpdate(name=name, template=template, until_ms=until_ms)
