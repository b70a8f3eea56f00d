"""Lists the new versions that are judged by their responses (`rollouts/trials.py`)."""

import math
from collections.abc import Collection, Iterator
from functools import cache

from ...messages import Question
from ...rollouts.judgements import MAX_START_S
from ...rollouts.request_failures import LATEST_S
from ...rollouts.trials import SiteInFront, Trial
from ...state.releases.departures import list_heirs
from ...state.services.serves_nobody import read_stage
from ...state.specs.databases.files import is_database_server
from ...state.specs.service import has_docker_networks
from ...state.tables.services import Service, list_with_dependencies
from ...state.tables.versions import previous_template
from .kinds import QuestionKind, Source


def _list_trials(source: Source, question: Question) -> list[Trial]:
    """List all trials. The question names the services that may have a new version."""
    survey = _Survey(source)
    trials = [*survey.list_updates(), *survey.list_handovers()]
    compared = {trial["service"] for trial in trials if "site" not in trial}
    others = [service for service in source.state.service_table().publishing() if service.name not in compared]
    return [*trials, *survey.list_new_versions(others, set(question.names))]


class _Survey:
    """Answers one question, and remembers what the services of a stack have in common."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._table = source.state.service_table()
        self._sites_in_front = cache(self._map_sites_in_front)
        self._databases = cache(self._list_databases)

    def list_updates(self) -> Iterator[Trial]:
        """List the updates whose answers to clients can be compared with the answers of the version that ran before.
        The clients are the service's own, or the visitors of the sites that depend on it."""
        for service in self._table.unsettled():
            update = service.update
            if update is None or service.previous is None or not update.is_updating or not update.previous_ran:
                continue
            if update.message or update.restored_version is not None or not service.is_checked:
                continue
            is_in_stack = service.stack and not service.spec.is_job
            sites = self._sites_in_front(service.stack).get(service.name, []) if is_in_stack else []
            if not (sites or _has_visitors(service)):
                continue
            age_s = 0.0 if update.monitors_again else (self._source.now_ms - update.started_ms) / 1_000
            trial = self._describe_trial(service, age_s)
            trial["is_update"] = True
            trial["held_until_ms"] = update.held_until_ms
            trial["holds_only_end"] = update.holds_only_end
            trial["is_beside_last"] = service.replicas == 1 and self._source.state.running_count(service.name) > 1
            trial["awaits_canary"] = _awaits_canary(self._source, service)
            if _has_visitors(service):
                yield trial
            for site in sites:
                yield trial | {"site": site}

    def list_handovers(self) -> Iterator[Trial]:
        """List the new services that get the clients of a leaving one, while they are on trial."""
        state, now_ms = self._source.state, self._source.now_ms
        for leaver in self._table.leavers():
            departure = leaver.departure
            assert departure is not None
            for heir in filter(_is_judged_as_heir, list_heirs(self._table, leaver)):
                if not state.is_heir_on_trial(leaver, heir, now_ms):
                    continue
                yield self._describe_trial(heir, (now_ms - departure.since_ms) / 1_000) | {
                    "is_update": True,
                    "old": leaver.template,
                    "held_until_ms": departure.held_until_ms,
                    "predecessor": (leaver.name, leaver.data_number),
                }

    def list_new_versions(self, services: list[Service], watched: Collection[str]) -> Iterator[Trial]:
        """List the versions that may turn out to serve nobody, or to serve somebody after all. Trouble that begins more
        than MAX_START_S after the first start of a version says nothing about its release."""
        for service in services:
            if read_stage(service):
                trial = self._describe_trial(service, math.inf)
            elif service.name in watched and service.replicas and service.is_checked:
                age_s = self._source.state.measure_version_age_s(service, self._source.now_ms)
                if age_s >= MAX_START_S:
                    continue
                trial = self._describe_trial(service, age_s + LATEST_S)
            else:
                continue
            yield trial | {"running_s": _measure_running_s(self._source, service)}

    def _describe_trial(self, service: Service, age_s: float) -> Trial:
        """Describe the current version of a service, as if it were not part of an update."""
        trial = Trial(
            service=service.name,
            number=service.data_number,
            new=service.template,
            old=0 if service.previous is None else previous_template(service),
            age_s=age_s,
            now_ms=self._source.now_ms,
            held_until_ms=0,
            has_check=service.spec.has_health_check,
            is_in_stack=bool(service.stack),
            has_listened=service.last_listened > 0,
            is_update=False,
            running_s=0.0,
            ready_s=self._measure_ready_s(service),
        )
        if service.serves_nobody is not None:
            trial["recorded"] = service.serves_nobody.index, read_stage(service)
        return trial

    def _measure_ready_s(self, service: Service) -> float:
        """Return for how long all that a service may need has been running. Many files do not say that a service
        depends on its database."""
        ready_s = math.inf
        for needed in (*list_with_dependencies(self._table, service), *self._databases(service.stack)):
            if needed is service or needed.spec.is_job or not needed.replicas:
                continue
            if self._source.state.is_database_starting(needed.name, self._source.now_ms):
                return 0.0
            running_s = _measure_running_s(self._source, needed)
            if running_s or needed.has_active_update:
                ready_s = min(ready_s, running_s)
        return ready_s

    def _list_databases(self, stack: str) -> list[Service]:
        return [service for service in self._table.of_stack(stack) if stack and is_database_server(service.spec)]

    def _map_sites_in_front(self, stack: str) -> dict[str, list[SiteInFront]]:
        """List the unchanged sites of a stack, by each of their dependencies that is being replaced."""
        sites: dict[str, list[SiteInFront]] = {}
        for site in self._table.of_stack(stack):
            if not _has_visitors(site) or not site.spec.update.judges_requests or site.has_active_update:
                continue
            if site.departure is not None or not site.replicas:
                continue  # It is stopped, or belongs to the previous release and may have lost what it needs.
            replaced = [needed for needed in list_with_dependencies(self._table, site) if needed.has_active_update]
            in_front = SiteInFront(
                name=site.name,
                version=(site.data_number, site.template),
                running_s=min([_measure_running_s(self._source, needed) for needed in replaced], default=0.0),
                has_docker_port=any(port.mode == "host" for port in site.spec.ports),
                has_docker_networks=has_docker_networks(site.spec),
            )
            for needed in replaced:
                sites.setdefault(needed.name, []).append(in_front)
        return sites


def _measure_running_s(source: Source, service: Service) -> float:
    """Return for how long all replicas of a service have been new and running."""
    replicas = source.state.desired_tasks(service.name)
    new = replicas.of_version(service.template).running()
    if service.spec.is_job or not new or len(new) < max(len(replicas), service.replicas):
        return 0.0
    return (source.now_ms - new.last_change_ms(0)) / 1_000


def _is_judged_as_heir(service: Service) -> bool:
    """Check whether a service is judged by comparing it with the leaving service that it replaces. If its own previous
    version was running, it is judged by its update instead, and can be rolled back."""
    has_way_back = service.update is not None and service.update.previous_ran
    return not has_way_back and service.is_checked


def _has_visitors(service: Service) -> bool:
    return bool(service.spec.ports or service.spec.domains)


def _awaits_canary(source: Source, service: Service) -> bool:
    """Check whether the first new replica is being judged beside an old one."""
    has_several = source.state.running_count(service.name) > 1
    return has_several and source.state.canary_ms(service.record(), source.now_ms) is not None


TRIALS = QuestionKind("trials", _list_trials)
