"""Turns the `pre_start` steps of a service into jobs that it depends on (`state/services/pre_start.py`).

A step is read like any other service, so permissions and the limits of tokens apply to it unchanged. As in Compose 5.6,
it inherits every key that describes the container, and its own keys are merged like the keys of an override file.
"""

from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from ...state.specs.containers import AS_VOLUME, NO_COPY
from ...state.specs.placeholders import SLOT
from ..errors import InvalidCall
from .extensions import OURS
from .merging import as_mapping, merge_files
from .notes import Draft, Notes
from .values import boolean, items

MAX_STEPS = 20
NOT_IN_STEPS = (
    *("attach", "build", "container_name", "depends_on", "deploy", "develop", "expose", "extends", "external_links"),
    *("healthcheck", "links", "ports", "post_start", "pre_start", "pre_stop", "profiles", "provider", "restart"),
    *("scale", "stdin_open", "tty", OURS),
)
_INHERITED_FIELDS = ("runtime", "force_update", "placement", "network_mode", "env")
"""The fields of a service's `x-raftyard` that its steps inherit."""
_IDENTITY = ("aliases", "ipv4_address", "ipv6_address", "mac_address", "link_local_ips")
_ELSEWHERE = "use a separate service, and depend on it with condition: service_completed_successfully"


class Step(NamedTuple):
    """A `pre_start` step of `service`. `keys` describe it as a service of its own, and `path` is its place in the
    document."""

    service: str
    path: str
    keys: dict[str, Any]


def name_step(service: str, index: int) -> str:
    """Name a step as Compose names its container."""
    return f"{service}-pre_start-{index}"


def list_steps(service: Any) -> list[dict[str, Any]]:
    """List the steps of a service in a document that has not been checked yet."""
    steps = service.get("pre_start") if isinstance(service, dict) else None
    return [step for step in steps if isinstance(step, dict)] if isinstance(steps, list) else []


def omit_inherited(document: dict[str, Any]) -> None:
    """Remove what Compose has copied into the steps, so that they follow later changes, such as an uploaded image."""
    for service in document["services"].values():
        for step in list_steps(service):
            for key in [key for key in step if step[key] == service.get(key)]:
                del step[key]


def read_steps(
    name: str, service: Mapping[str, Any], notes: Notes, known: Collection[str], ignored: Mapping[str, str]
) -> dict[str, Step]:
    """Read the steps of a service, by their names. `known` and `ignored` are the keys of services."""
    path = f"$.services.{name}.pre_start"
    listed = items(service["pre_start"], path)
    if len(listed) > MAX_STEPS:
        raise InvalidCall(path, f"there are {len(listed):,} steps", f"use at most {MAX_STEPS}")
    of_container = tuple([key for key in known if key not in NOT_IN_STEPS])
    inherited = {key: value for key, value in service.items() if key in (*of_container, "depends_on", "links")}
    steps = {}
    for index, given in enumerate(listed):
        at = f"{path}[{index}]"
        own = notes.keys(given, at, (*of_container, "per_replica", "env_file"), ignored)
        if boolean(own.pop("per_replica", None) or False, f"{at}.per_replica"):
            raise InvalidCall(f"{at}.per_replica", "per_replica is not supported", "remove it; the step then runs once")
        if own.pop("env_file", None):
            raise InvalidCall(f"{at}.env_file", "a step cannot have its own env_file", "use environment instead")
        keys = merge_files({"services": {name: inherited}}, {"services": {name: own}})["services"][name]
        steps[name_step(name, index)] = Step(name, at, keys | _describe_job(service, keys))
    return steps


def _describe_job(service: Mapping[str, Any], keys: Mapping[str, Any]) -> dict[str, Any]:
    """Return the keys that make a step a job: it runs once, with the placement of its service, and receives none of the
    service's traffic."""
    job: dict[str, Any] = {"restart": "no", "healthcheck": {"disable": True}, "mac_address": None}
    if isinstance(deploy := service.get("deploy"), Mapping):
        job["deploy"] = {"placement": deploy.get("placement")}
    if isinstance(ours := service.get(OURS), Mapping):
        job[OURS] = {field: ours[field] for field in _INHERITED_FIELDS if field in ours}
    if isinstance(networks := keys.get("networks"), Mapping):
        job["networks"] = {name: _without_identity(joined) for name, joined in networks.items()}
    if isinstance(labels := as_mapping(keys.get("labels")), Mapping):
        job["labels"] = {label: value for label, value in labels.items() if not str(label).startswith("traefik.")}
    return job


def _without_identity(joined: object) -> object:
    """Remove the aliases and fixed addresses, which stay with the service, from its settings for a network."""
    if not isinstance(joined, Mapping):
        return joined
    return {key: value for key, value in joined.items() if key not in _IDENTITY}


def chain_steps(steps: Mapping[str, Step], drafts: Mapping[str, Draft]) -> None:
    """Let each step wait for the previous one, and a service for all of its steps."""
    previous: dict[str, Draft] = {}
    for name, step in steps.items():
        draft = drafts[name]
        service = drafts[step.service]
        draft.fields["pre_start_of"] = service.name
        draft.fields["replicas"] = 0 if service.get("replicas") == 0 else 1
        if step.service in previous:
            _wait_for(draft, previous[step.service])
        _wait_for(service, draft)
        _fill_volumes_once(draft, service, is_first=step.service not in previous)
        previous[step.service] = draft


def _fill_volumes_once(step: Draft, service: Draft, *, is_first: bool) -> None:
    """Make sure that volumes are only filled once. Whenever Docker creates a container, its empty volumes get the files
    and the owner that its image has there. Compose creates the service's container before any step runs. For the same
    result, only the first step fills volumes, from the service's image. Otherwise, the next container would undo a
    `chown`."""
    mounts = [mount for mount in service.get("volumes") or [] if _is_filled(mount)]
    shared = [(mount.get("source"), mount["target"]) for mount in mounts if not mount.get("anywhere")]
    if not shared or not service.get("image"):
        return
    has_other_image = step.get("image") != service.get("image")
    if is_first and has_other_image:
        step.put("engine_options.volume_image", "image", service.get("image"))
    unfilling = [service, step] if has_other_image or not is_first else [service]
    for draft in unfilling:
        draft.fields["volumes"] = [
            mount | {"nocopy": True} if (mount.get("source"), mount["target"]) in shared else mount
            for mount in draft.fields["volumes"]
        ]


def _is_filled(mount: Mapping[str, Any]) -> bool:
    """Check whether a mount gets the files of the image while it is empty."""
    options = mount.get("options", "").split(",")
    if mount.get("type") == "bind" and AS_VOLUME in options:
        return not mount.get("nocopy")
    return mount.get("type", "volume") == "volume" and NO_COPY not in options


def _wait_for(draft: Draft, step: Draft) -> None:
    draft.put("depends_on", "depends_on", (draft.get("depends_on") or {}) | {step.name: "completed"})


def check_step(step: Draft, service: Draft) -> None:
    """Refuse a step that would not see the same files as its service. Raises InvalidCall."""
    path = f"{service.path}.pre_start"
    if service.get("standbys") or service.get("mode") not in (None, "replicated", "replicated-job"):
        raise InvalidCall(path, "global and cron services, and those with standbys, cannot have pre_start", _ELSEWHERE)
    shared = service.get("volumes") or []
    for mount in step.get("volumes") or []:
        kind = mount.get("type", "volume")
        source = mount.get("source", "")
        if kind == "volume" and (not source or SLOT in source):
            message = f"a pre_start step cannot share the volume at {mount['target']}, which belongs to one replica"
            raise InvalidCall(path, message, _ELSEWHERE)
        if kind == "bind" and all(other.get("source") != source for other in shared):
            message = f"only this step mounts {source}"
            raise InvalidCall(f"{step.path}.volumes", message, "mount it in the service, whose steps share its volumes")
