"""Parses the JSON body of a plan request. Errors contain the path and a suggestion."""

from collections.abc import Callable, Mapping
from typing import Annotated, Any, Literal, NamedTuple

import msgspec

from ..scheduling.preview.plan_requests import (
    CallPlanRequest,
    DrainPlanRequest,
    LossPlanRequest,
    PlanRequest,
    ServicePlanRequest,
    StackPlanRequest,
    SurvivalPlanRequest,
)
from ..state.specs.bounds import Count, Seconds
from ..state.specs.service import ServiceSpec
from .calls import ServiceCall, list_derived_names, service_requests
from .compose.document import StackSpec, read_stack
from .compose.sent_files import SentProject, read_project
from .compose.values import boolean
from .errors import InvalidCall, refuse_unknown, within
from .names import service_name
from .specs import read_spec

EXAMPLE = '{"service": {"name": "web", "spec": {"image": "nginx:1.27", "replicas": 3}}}'
EACH = "each"
MOST_SECONDS = 1_000_000_000

Resolve = Callable[[str], str]
"""Converts a user's name for a node to its actual name."""


class ComposeDocument(msgspec.Struct, kw_only=True):
    """A Compose file as JSON: `{"services": {"web": {"image": "nginx:1.27"}}}`."""

    services: Annotated[dict[str, dict[str, Any]], msgspec.Meta(min_length=1)]


class ComposeFile(msgspec.Struct, kw_only=True):
    """Either a finished document with `services`, or a `document` with its `variables` and `profiles`. The `document`
    is a Compose file, as text or JSON, or a list of files to merge."""

    services: Annotated[dict[str, dict[str, Any]], msgspec.Meta(min_length=1)] | msgspec.UnsetType = msgspec.UNSET
    document: ComposeDocument | str | list[dict[str, Any] | str] | msgspec.UnsetType = msgspec.UNSET
    variables: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    profiles: list[str] | msgspec.UnsetType = msgspec.UNSET


class PlannedService(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """A service with its complete spec, or with the part of it that changes."""

    name: str
    spec: ServiceSpec | msgspec.UnsetType = msgspec.UNSET
    patch: dict[str, Any] | msgspec.UnsetType = msgspec.UNSET
    version: Annotated[int, msgspec.Meta(ge=0)] | msgspec.UnsetType = msgspec.UNSET


class PlannedStack(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """A stack to be deployed. A single document in JSON is taken as it is, unless there are `variables` or
    `profiles`."""

    name: str
    document: ComposeDocument | str | list[dict[str, Any] | str]
    variables: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    profiles: list[str] | msgspec.UnsetType = msgspec.UNSET
    version: Annotated[int, msgspec.Meta(ge=0)] | msgspec.UnsetType = msgspec.UNSET
    keep_stopped: bool = False


class PlannedDrain(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """How nodes would be drained."""

    nodes: list[str]
    max_parallel: Count = 0
    deadline_s: Seconds | msgspec.UnsetType = msgspec.UNSET


class PlannedChange(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The change to plan. Exactly one of these fields must be given."""

    service: PlannedService | msgspec.UnsetType = msgspec.UNSET
    call: ServiceCall | msgspec.UnsetType = msgspec.UNSET
    stack: PlannedStack | msgspec.UnsetType = msgspec.UNSET
    drain: list[str] | PlannedDrain | msgspec.UnsetType = msgspec.UNSET
    loss: list[str] | Literal["each"] | msgspec.UnsetType = msgspec.UNSET
    """The loss of these nodes together, or of each node separately."""


class PatchedService(msgspec.Struct, frozen=True, kw_only=True):
    """A patch for a service. The resulting spec depends on the current one."""

    name: str
    patch: Mapping[str, Any]
    version: int | None = None


def read_plan_request(body: object, resolve: Resolve) -> PlanRequest | PatchedService | PlannedProject:
    """Read the plan request from a decoded JSON body. Raises InvalidCall, and whatever `resolve` raises."""
    given = _object(body, "$", PlannedChange, EXAMPLE)
    if len(given) != 1:
        message = "the request contains no plan" if not given else f"{', '.join(given)} are given at once"
        kinds = ", ".join(PlannedChange.__struct_fields__)
        raise InvalidCall("$", message, f"use one of {kinds}, for example {EXAMPLE}")
    kind, asked = next(iter(given.items()))
    match kind:
        case "service":
            return _service(asked)
        case "call":
            with within("$.call"):
                services = service_requests(asked)
            return CallPlanRequest(services=services, derived=list_derived_names(asked, services))
        case "stack":
            return _stack(asked)
        case "drain":
            return _drain(asked, resolve)
        case _:
            return _loss(asked, resolve)


def _service(asked: object) -> ServicePlanRequest | PatchedService:
    path = "$.service"
    given = _object(asked, path, PlannedService, EXAMPLE)
    name = service_name(_text(given.get("name"), f"{path}.name"), f"{path}.name")
    version = _version(given, path)
    if ("spec" in given) == ("patch" in given):
        hint = f"send the whole spec, for example {EXAMPLE}, or only the changes as patch"
        raise InvalidCall(path, "one of spec and patch is needed", hint)
    if "patch" in given:
        patch = given["patch"]
        if not isinstance(patch, Mapping):
            raise InvalidCall(f"{path}.patch", "expected an object", 'for example {"replicas": 5}')
        return PatchedService(name=name, patch=patch, version=version)
    with within(f"{path}.spec"):
        spec = read_spec(given["spec"], name=name)
    return ServicePlanRequest(name=name, spec=spec, version=version, keeps_replicas="replicas" not in given["spec"])


class PlannedProject(NamedTuple):
    """The files of a plan for a stack, which the front door may have to read several times."""

    name: str
    project: SentProject
    version: int | None
    keeps_stops: bool = False

    def read(self, **options: Any) -> StackSpec:
        """Read the files with the options of `read_stack`. Raises InvalidCall."""
        with within("$.stack.document"):
            return read_stack(self.name, *self.project, **options)

    def make_request(self, read: StackSpec) -> StackPlanRequest:
        return StackPlanRequest(
            name=self.name,
            services=read.services,
            version=self.version,
            ignored=read.ignored,
            keeps_replicas=read.without_replicas,
            keeps=read.inactive,
            like_compose=read.like_compose,
            mounted_ranges=read.networking.findings.ranges,
            defaults=read.networking.findings.defaults or self.project.find_defaults(),
            keeps_stops=self.keeps_stops,
            outdated=read.networking.findings.outdated,
        )


def _stack(asked: object) -> PlannedProject:
    path = "$.stack"
    given = _object(asked, path, PlannedStack, '{"stack": {"name": "shop", "document": {…}}}')
    name = service_name(_text(given.get("name"), f"{path}.name"), f"{path}.name")
    keeps_stops = boolean(given.get("keep_stopped", False), f"{path}.keep_stopped")
    return PlannedProject(name, read_project(given, path), _version(given, path), keeps_stops)


def _drain(asked: object, resolve: Resolve) -> DrainPlanRequest:
    path = "$.drain"
    hint = '{"drain": ["localhost:8002"]}'
    if not isinstance(asked, Mapping):
        return DrainPlanRequest(nodes=_nodes(asked, path, resolve, hint))
    given = _object(asked, path, PlannedDrain, hint)
    parallel = given.get("max_parallel", 0)
    deadline_s = given.get("deadline_s")
    if not isinstance(parallel, int) or isinstance(parallel, bool) or parallel < 0:
        raise InvalidCall(f"{path}.max_parallel", "expected a whole number", "use 0 (all at once) or more")
    if deadline_s is not None and (
        not isinstance(deadline_s, int | float) or isinstance(deadline_s, bool) or not 0 <= deadline_s <= MOST_SECONDS
    ):
        raise InvalidCall(f"{path}.deadline_s", "expected seconds", "use 0 or more, or omit it")
    nodes = _nodes(given.get("nodes"), f"{path}.nodes", resolve, hint)
    return DrainPlanRequest(nodes=nodes, parallel=parallel, deadline_s=deadline_s)


def _loss(asked: object, resolve: Resolve) -> LossPlanRequest | SurvivalPlanRequest:
    if asked == EACH:
        return SurvivalPlanRequest()
    hint = f'{{"loss": ["localhost:8002"]}}, or {{"loss": "{EACH}"}} for every node in turn'
    return LossPlanRequest(nodes=_nodes(asked, "$.loss", resolve, hint))


def _nodes(asked: object, path: str, resolve: Resolve, hint: str) -> tuple[str, ...]:
    if isinstance(asked, str):
        asked = [asked]
    if not isinstance(asked, list | tuple) or not asked:
        raise InvalidCall(path, "expected a list of nodes", f"for example {hint}")
    names = [resolve(_text(node, f"{path}[{i}]")) for i, node in enumerate(asked)]
    return tuple(dict.fromkeys(names))


def _version(given: Mapping[str, Any], path: str) -> int | None:
    version = given.get("version")
    if version is not None and (not isinstance(version, int) or isinstance(version, bool) or version < 0):
        raise InvalidCall(f"{path}.version", "expected a whole number", "send the version that you have seen")
    return version


def _text(value: object, path: str) -> str:
    if not isinstance(value, str) or not value:
        raise InvalidCall(path, "expected a string", "write a name in double quotes")
    return value


def _object(value: object, path: str, kind: type[msgspec.Struct], example: str) -> Mapping[str, Any]:
    if not isinstance(value, Mapping):
        raise InvalidCall(path, "expected an object", f"send for example {example}")
    refuse_unknown(value, kind.__struct_fields__, path)
    return value
