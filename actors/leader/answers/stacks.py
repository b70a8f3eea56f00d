"""The leader's answers about stacks."""

from typing import cast

import msgspec

from ... import responses
from ...messages import Question
from ...problems.dangers.calls import list_call_dangers
from ...problems.dangers.comparison import list_dangers
from ...problems.dangers.proposals import propose_deployment, propose_removal, propose_service
from ...scheduling.preview.plan_requests import CallPlanRequest, PlanRequest, ServicePlanRequest, StackPlanRequest
from ...state.machine import ClusterState
from ...state.specs.databases.files import is_database_server
from ...state.specs.networking import KnownJob
from ...state.specs.redaction import spec_view
from ...state.specs.service import ServiceSpec
from ...state.tables.services import Service, is_completed
from ...state.values.records import StackRecord
from .kinds import QuestionKind, Source, Value, select_page
from .services import summarize_service


class StoredDocument(responses.StackDocument):
    """The Compose file of a stack, if one was stored, and its services as they are now."""

    specs: dict[str, responses.Spec]


def _list_stacks(source: Source, question: Question) -> responses.StackList:
    return select_page(source.state.stacks(), question, lambda stack: _summarize_stack(source.state, stack))


def _describe_stack(source: Source, question: Question) -> responses.StackDetail | None:
    state = source.state
    stack = None if question.name is None else state.stack(question.name)
    if stack is None:
        return None
    summaries = [summarize_service(source, record) for record in stack.services]
    detail = cast(responses.StackDetail, {**_summarize_stack(state, stack), "services": summaries})
    if stack.temporary:
        detail["temporary_services"] = [summarize_service(source, record) for record in stack.temporary]
    if release := state.newest_release(stack.name):
        detail["release"], detail["release_index"] = release.number, release.origin.index
        if release.origin.commit and (rollback := state.find_commit_rollback(stack.name)):
            detail["rolled_back_in"] = rollback
    services = state.service_table().of_stack(stack.name)
    if networking := state.networking_table().get(stack.name):
        detail["docker_networks"] = networking.docker_networks
    if directory := _find_directory(services):
        detail["directory"] = directory
    if services[0].like_compose:
        detail["shown_notes"] = [*services[0].shown_notes]
    return detail


def _find_directory(services: tuple[Service, ...]) -> str:
    """Return the directory of a stack's project. Until a deployment records it, Docker Compose's labels may have it."""
    recorded = [service.directory for service in services]
    labelled = [service.compose_labels.get("project.working_dir", "") for service in services]
    return next(filter(None, (*recorded, *labelled)), "")


def _recall_stack(source: Source, question: Question) -> Value:
    """Return a `KnownStack`, without credentials."""
    state = source.state
    known = state.recall_stack(question.name or "")
    services = state.service_table().of_stack(question.name or "")
    jobs = {service.name: _describe_job(source, service) for service in services if _runs_to_completion(service)}

    def show_spec(spec: ServiceSpec) -> Value:
        view = spec_view(spec, rules=state.rules)
        return view | {"reruns": spec.reruns} if spec.reruns else view

    return {
        "jobs": msgspec.to_builtins(jobs),
        "networking": msgspec.to_builtins(known.networking),
        "services": {name: show_spec(spec) for name, spec in known.services.items()},
        "removed": {name: show_spec(spec) for name, spec in known.removed.items()},
    }


def _runs_to_completion(service: Service) -> bool:
    if service.spec.is_job:
        return not service.spec.is_cron
    return service.is_one_off or (is_completed(service) and not is_database_server(service.spec))


def _describe_job(source: Source, job: Service) -> KnownJob:
    ended_ms = None if job.placed else 0
    if not job.placed and source.loop is not None and (ends := source.state.history(job.name, 1)):
        age_ms = source.now_ms - ends[0].at_ms
        ended_ms = source.loop.term.wall_ms() - age_ms
    return KnownJob(inputs=job.inputs, is_completed=is_completed(job), ended_ms=ended_ms, deployed_ms=job.deployed_ms)


def _read_stack_document(source: Source, question: Question) -> StoredDocument | None:
    state = source.state
    stack = None if question.name is None else state.stack(question.name)
    if stack is None:
        return None
    document, variables = state.document_of(stack.name)
    lasting = [record for record in stack.services if not record.is_leaving]
    specs = {record.name: spec_view(record.spec, rules=state.rules) for record in lasting}
    return {"document": document, "variables": variables, "specs": specs}


def list_planned_dangers(state: ClusterState, request: PlanRequest | None) -> list[responses.Danger]:
    """List the dangers of a plan request. Only changes of services have any."""
    match request:
        case StackPlanRequest():
            return list_dangers(state, propose_deployment(state, request))
        case ServicePlanRequest():
            return list_dangers(state, propose_service(state, request))
        case CallPlanRequest():
            return list_call_dangers(state, request.services)
    return []


def _list_change_dangers(source: Source, question: Question) -> list[responses.Danger]:
    """List the dangers of the question's plan request. Without one, list the dangers of removing the service in
    `names`, or the stack in `name`."""
    if question.of is not None:
        return list_planned_dangers(source.state, question.of)
    service = question.names[0] if question.names else ""
    if not (service or question.name):
        return []
    return list_dangers(source.state, propose_removal(source.state, question.name or "", service))


def _summarize_stack(state: ClusterState, stack: StackRecord) -> responses.StackSummary:
    return {
        "name": stack.name,
        "version": stack.version,
        "service_count": len(stack.services),
        "replicas": sum(record.replicas for record in stack.services),
        "placed": sum(record.placed for record in stack.services),
        "running": sum(state.running_count(record.name) for record in stack.services),
        "pending": sum(record.pending for record in stack.services),
    }


DANGERS = QuestionKind("dangers", _list_change_dangers)
KNOWN_STACK = QuestionKind("known-stack", _recall_stack)
STACKS = QuestionKind("stacks", _list_stacks)
STACK = QuestionKind("stack", _describe_stack)
STACK_DOCUMENT = QuestionKind("stack-document", _read_stack_document)
