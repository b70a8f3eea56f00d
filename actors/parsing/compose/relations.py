"""The relations between the services of a Compose document: dependencies, links, shared volumes and networks."""

from collections.abc import Iterator, Mapping
from typing import Any

from ..errors import InvalidCall, did_you_mean
from ..expansion import SizeLimit
from .notes import Draft, Notes
from .values import boolean, items, text, texts

KEYS = ("depends_on", "links", "volumes_from")
_NAMESPACES = ("network_mode", "ipc", "pid")
CONDITIONS = {
    "service_started": "started",
    "service_healthy": "healthy",
    "service_completed_successfully": "completed",
}


def replace_container_names(services: Mapping[str, dict[str, Any]], project: str) -> None:
    """If a service uses a namespace or the volumes of another one's container, refer to the service instead."""
    by_container = {f"{project}-{name}-1": name for name in services}
    by_container |= {
        str(service["container_name"]): name for name, service in services.items() if service.get("container_name")
    }
    for service in services.values():
        for key in _NAMESPACES:
            kind, _, container = str(service.get(key) or "").partition(":")
            if kind == "container" and container in by_container:
                service[key] = f"service:{by_container[container]}"
        volumes = service.get("volumes_from")
        if isinstance(volumes, list):
            service["volumes_from"] = [_without_container(given, by_container) for given in volumes]


def _without_container(given: object, by_container: Mapping[str, str]) -> object:
    """Replace a container's name by its service: `container:shop-db:ro` becomes `db:ro`."""
    kind, _, rest = str(given).partition(":")
    container, colon, access = rest.partition(":")
    return f"{by_container[container]}{colon}{access}" if kind == "container" and container in by_container else given


def _name_volumes(draft: Draft, service: str) -> None:
    """Name anonymous volumes, so that other services can mount them."""
    for mount in draft.get("volumes") or []:
        if mount.get("type", "volume") == "volume" and not mount.get("source"):
            mount["source"] = service + mount["target"].rstrip("/").replace("/", "_")


class Relations:
    """The relations between the services of a stack, by their names in the document."""

    def __init__(self, stack: str, services: Mapping[str, dict[str, Any]], notes: Notes) -> None:
        self._stack = stack
        self._services = services
        self._notes = notes

    def aliases(self) -> dict[str, tuple[str, ...]]:
        """Return the names by which other services link to each one."""
        found: dict[str, dict[str, None]] = {}
        for name in self._services:
            for other, alias in self._links(name):
                if alias != other:
                    found.setdefault(other, {})[alias] = None
        return {name: tuple(aliases) for name, aliases in found.items()}

    def depends_on(self, name: str) -> dict[str, str]:
        """Return the services that a service waits for: through `depends_on`, links, `volumes_from` or a shared
        network."""
        found = dict(self._stated(self._services[name].get("depends_on") or {}, f"$.services.{name}.depends_on"))
        for other, _ in (*self._links(name), *self._volumes_from(name), *self._shared_namespaces(name)):
            found.setdefault(f"{self._stack}_{other}", "started")
        return found

    def restarts_with(self, name: str) -> list[str]:
        """List the services in `depends_on` that have `restart: true`. As in Compose, links and a shared network imply
        that, unless `depends_on` names the service."""
        given = self._services[name].get("depends_on") or {}
        path = f"$.services.{name}.depends_on"
        stated = [
            other
            for other, how in (given.items() if isinstance(given, Mapping) else ())
            if other in self._services and boolean((how or {}).get("restart") or False, f"{path}.{other}.restart")
        ]
        implied = [other for other, _ in (*self._links(name), *self._shared_namespaces(name)) if other not in given]
        return [f"{self._stack}_{other}" for other in dict.fromkeys([*stated, *implied])]

    def share_volumes(self, drafts: Mapping[str, Draft]) -> None:
        """Mount the volumes of other services, unless something is already mounted there."""
        for other in dict.fromkeys([other for name in drafts for other, _ in self._volumes_from(name)]):
            _name_volumes(drafts[other], other)
        size = SizeLimit()
        for name, draft in drafts.items():
            for other, access in self._volumes_from(name):
                own = list(draft.get("volumes") or [])
                size.add((own, drafts[other].get("volumes")), f"{draft.path}.volumes_from")
                taken = {mount["target"] for mount in own}
                shared = [mount for mount in drafts[other].get("volumes") or [] if mount["target"] not in taken]
                if access == "ro":
                    shared = [
                        mount if mount.get("type") == "tmpfs" else mount | {"read_only": True} for mount in shared
                    ]
                if shared:
                    draft.put("volumes", "volumes_from", own + shared)

    def make_jobs(self, drafts: Mapping[str, Draft]) -> None:
        """Convert services to jobs if others wait for their completion."""
        by_full_name = {draft.name: draft for draft in drafts.values()}
        for draft in drafts.values():
            for full, condition in (draft.get("depends_on") or {}).items():
                other = by_full_name[full]
                if condition == "completed" and other.get("mode") in (None, "replicated"):
                    other.put("mode", "deploy.mode", "replicated-job")
                    if other.get("simulate") is None:
                        # Simulated replicas need an explicit end.
                        other.put("simulate.run_s", "deploy.mode", 1.0)

    def _stated(self, given: object, path: str) -> Iterator[tuple[str, str]]:
        if not isinstance(given, Mapping):
            for i, name in enumerate(items(given, path)):
                yield self._full(text(name, f"{path}[{i}]"), path), "started"
            return
        for name, how in given.items():
            at = f"{path}.{name}"
            wanted = self._notes.keys(how, at, ("condition", "required", "restart"))
            if wanted.get("required") is False and name not in self._services:
                why = f"there is no service {str(name)[:100]} in this stack, and none is required"
                self._notes.ignore(at, why)
                continue
            if wanted.get("required") is False:
                self._notes.ignore(f"{at}.required", "the service also waits if this dependency fails")
            condition = wanted.get("condition") or "service_started"
            if condition not in CONDITIONS:
                hint = did_you_mean(condition, CONDITIONS, f"use {', '.join(CONDITIONS)}")
                raise InvalidCall(f"{at}.condition", f"unknown condition {str(condition)[:100]}", hint)
            yield self._full(str(name), at), CONDITIONS[condition]

    def _links(self, name: str) -> Iterator[tuple[str, str]]:
        """Read links such as `["db", "db:database"]`. Yields each linked service, and the name by which this one knows
        it."""
        path = f"$.services.{name}.links"
        for link in texts(self._services[name].get("links"), path):
            other, _, alias = link.partition(":")
            self._full(other, path)
            yield other, alias or other

    def _volumes_from(self, name: str) -> Iterator[tuple[str, str]]:
        """Read `volumes_from`, such as `["db", "db:ro"]`. Yields each service, with `ro` for read-only access."""
        path = f"$.services.{name}.volumes_from"
        for i, given in enumerate(texts(self._services[name].get("volumes_from"), path)):
            other, _, access = given.partition(":")
            if other == "container":
                hint = "give both services the same named volume"
                raise InvalidCall(f"{path}[{i}]", "volumes of containers outside this file cannot be used", hint)
            self._full(other, f"{path}[{i}]")
            yield other, access

    def _shared_namespaces(self, name: str) -> Iterator[tuple[str, str]]:
        """Yield the services whose network, shared memory or processes this one uses, as with `service:vpn`."""
        for key in _NAMESPACES:
            kind, _, other = str(self._services[name].get(key) or "").partition(":")
            if kind == "service":
                self._full(other, f"$.services.{name}.{key}")
                yield other, ""

    def _full(self, name: str, path: str) -> str:
        """Return the name of a service in the cluster. Raises InvalidCall if the document does not contain it."""
        if name not in self._services:
            hint = did_you_mean(name, self._services, f"the services are {', '.join(self._services)}")
            raise InvalidCall(path, f"there is no service {name[:100]} in this stack", hint)
        return f"{self._stack}_{name}"
