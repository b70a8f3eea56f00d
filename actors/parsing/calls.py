"""Parses the body of a service call into the request for each service.

A body has one of three forms: `{"container": {...}}`, `{"containers": [{...}, ...]}`, or either with `replicas` next
to it. Errors contain the path, the problem, and a suggestion.
"""

from collections.abc import Mapping
from typing import Annotated, Any

import msgspec

from ..state.services.call_names import derive_name
from ..state.specs.bounds import MAX_REPLICAS, Count, between
from ..state.specs.service import NestedCluster
from ..state.values.commands import ServiceRequest
from .compose.values import kind_of
from .errors import InvalidCall, refuse_unknown
from .names import check_cluster, service_name

MAX_SERVICES = 10_000
EXAMPLE = '{"container": {"id": 5, "replicas": 25}}'


class CallContainer(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """A service in a call. It needs a name: `name`, or one derived from the next four fields."""

    name: Annotated[str, msgspec.Meta(min_length=1, max_length=200)] | msgspec.UnsetType = msgspec.UNSET
    id: int | str | msgspec.UnsetType = msgspec.UNSET
    uniq_id: int | str | msgspec.UnsetType = msgspec.UNSET
    description: str | msgspec.UnsetType = msgspec.UNSET
    label: str | msgspec.UnsetType = msgspec.UNSET
    replicas: Count | msgspec.UnsetType = msgspec.UNSET
    slots: Annotated[int, between(1, MAX_REPLICAS)] | msgspec.UnsetType = msgspec.UNSET
    cluster: NestedCluster | msgspec.UnsetType = msgspec.UNSET


class ServiceCall(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """Either `container` or `containers`. `replicas` applies to all of them, or each specifies its own."""

    container: CallContainer | msgspec.UnsetType = msgspec.UNSET
    containers: Annotated[list[CallContainer], msgspec.Meta(min_length=1)] | msgspec.UnsetType = msgspec.UNSET
    replicas: Count | msgspec.UnsetType = msgspec.UNSET


def service_requests(body: object) -> tuple[ServiceRequest, ...]:
    """Read the services from the decoded JSON body of a call, in order. Raises InvalidCall."""
    if not isinstance(body, Mapping):
        raise InvalidCall("$", f"expected an object, got {_kind(body)}", f"send for example {EXAMPLE}")
    refuse_unknown(body, ServiceCall.__struct_fields__, "$")
    shared = _replicas(body, "$") if "replicas" in body else None
    requests: list[ServiceRequest] = []
    paths: dict[str, str] = {}
    for path, container in _containers(body):
        request = _request(container, path, shared)
        if request.name in paths:
            raise InvalidCall(
                path,
                f"the name {request.name} is already used at {paths[request.name]}",
                "give each container a different name, or add up their replicas",
            )
        paths[request.name] = path
        requests.append(request)
    return tuple(requests)


def list_derived_names(body: Mapping[str, Any], requests: tuple[ServiceRequest, ...]) -> tuple[str, ...]:
    """List the service names in a valid call that were derived from descriptions with non-ASCII characters."""
    if all(request.description.isascii() for request in requests):
        return ()
    pairs = zip(requests, _containers(body), strict=True)
    unnamed = [request for request, (_, container) in pairs if container.keys().isdisjoint(("name", "id", "uniq_id"))]
    return tuple([request.name for request in unnamed if not request.description.isascii()])


def _containers(body: Mapping[str, Any]) -> list[tuple[str, Mapping[str, Any]]]:
    """Return the path and the content of each container in the body. There is at least one."""
    if "container" in body and "containers" in body:
        raise InvalidCall("$", "both container and containers are given", "use one of the two")
    if "container" in body:
        return [("$.container", _container(body["container"], "$.container"))]
    if "containers" not in body:
        raise InvalidCall("$", "no container is given", f"send for example {EXAMPLE}")
    listed = body["containers"]
    if not isinstance(listed, list | tuple):
        raise InvalidCall("$.containers", f"expected a list, got {_kind(listed)}", "put the containers in [ ]")
    if not listed:
        raise InvalidCall("$.containers", "the list is empty", "add at least one container")
    if len(listed) > MAX_SERVICES:
        raise InvalidCall("$.containers", f"{len(listed)} containers", f"send at most {MAX_SERVICES} in one call")
    return [(f"$.containers[{i}]", _container(value, f"$.containers[{i}]")) for i, value in enumerate(listed)]


def _container(value: object, path: str) -> Mapping[str, Any]:
    if not isinstance(value, Mapping):
        raise InvalidCall(path, f"expected an object, got {_kind(value)}", f"send for example {EXAMPLE}")
    refuse_unknown(value, CallContainer.__struct_fields__, path)
    return value


def _request(container: Mapping[str, Any], path: str, shared: int | None) -> ServiceRequest:
    if "replicas" in container and shared is not None:
        raise InvalidCall(f"{path}.replicas", "replicas is given here and at the top", "keep one of the two")
    replicas = _replicas(container, path) if "replicas" in container else shared
    if replicas is None:
        raise InvalidCall(f"{path}.replicas", "the number of replicas is missing", 'add for example "replicas": 3')
    slots = _whole(container["slots"], f"{path}.slots", least=1) if "slots" in container else 1
    name = _name(container, path)
    cluster = None
    if "cluster" in container:
        cluster = _cluster(container["cluster"], f"{path}.cluster")
        check_cluster(name, replicas, cluster, slots, path, f"{path}.slots")
    return ServiceRequest(
        name=name,
        replicas=replicas,
        slots_per_replica=slots,
        description=str(container.get("description", container.get("label", ""))),
        cluster=cluster,
        says_slots="slots" in container,
    )


def _cluster(value: object, path: str) -> NestedCluster:
    if not isinstance(value, Mapping):
        raise InvalidCall(path, f"expected an object, got {_kind(value)}", "send {} for default settings")
    refuse_unknown(value, NestedCluster.__struct_fields__, path)
    if "capacity" not in value:
        return NestedCluster()
    return NestedCluster(capacity=_whole(value["capacity"], f"{path}.capacity", least=1))


def _name(container: Mapping[str, Any], path: str) -> str:
    """Return a container's `name`. Without one, use `id-N` from `id` or `uniq_id`, or derive a name from `description`
    or `label`."""
    for field in ("name", "id", "uniq_id", "description", "label"):
        if field in container:
            _check_naming_field(container[field], f"{path}.{field}", number_allowed=field in ("id", "uniq_id"))
    if "name" in container:
        return service_name(container["name"], f"{path}.name")
    for field in ("id", "uniq_id"):
        if field in container:
            return service_name(f"id-{container[field]}", f"{path}.{field}")
    for field in ("description", "label"):
        if field in container:
            return _slug(container[field], f"{path}.{field}", is_cluster="cluster" in container)
    raise InvalidCall(path, "the container has no name", "add one of name, id, uniq_id, description or label")


def _check_naming_field(value: object, path: str, *, number_allowed: bool) -> None:
    if isinstance(value, str):
        if not value.strip():
            raise InvalidCall(path, "the string is empty", "write at least one letter or digit, or omit the field")
        return
    if number_allowed and isinstance(value, int) and not isinstance(value, bool) and abs(value) < 10**20:
        return
    wanted = "a whole number or a string" if number_allowed else "a string"
    raise InvalidCall(path, f"expected {wanted}, got {_kind(value)}", "write it in double quotes")


def _slug(text: str, path: str, *, is_cluster: bool) -> str:
    name = derive_name(text, is_cluster=is_cluster)
    if not name:
        raise InvalidCall(path, f"no name can be made from {text[:40]!r}", 'add "name" with letters or digits')
    return name


def _replicas(container: Mapping[str, Any], path: str) -> int:
    return _whole(container["replicas"], f"{path}.replicas", least=0)


def _whole(value: object, path: str, *, least: int) -> int:
    if isinstance(value, bool) or not isinstance(value, int):
        quotes = ", without quotes" if isinstance(value, str) else ""
        hint = f"use {least} to {MAX_REPLICAS}{quotes}"
        raise InvalidCall(path, f"expected a whole number, got {_kind(value)}", hint)
    if not least <= value <= MAX_REPLICAS:
        shown = str(value) if abs(value) < 10**20 else "the number"
        problem = "is too small" if value < least else "is too large"
        raise InvalidCall(path, f"{shown} {problem}", f"use {least} to {MAX_REPLICAS}")
    return value


def _kind(value: object) -> str:
    """Name the type of a JSON value in simple terms."""
    if isinstance(value, int | float) and not isinstance(value, bool):
        return f"the number {value}" if abs(value) < 10**20 else "a number"
    return "null" if value is None else kind_of(value)
