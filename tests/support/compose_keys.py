"""Decides each key of Compose's schema: it is refused by name, an intended difference, or equal.

A key only counts as equal if a file in `twin_keys/` has it, because `engines/test_twin_facts.py` deploys these files
with both programs. `docs/generate.py` writes the tables of `docs/compose-keys.md` from the two lists below.

A key is written without positions in lists and without the names that users choose: `services.volumes.bind.selinux`.
`.*` also stands for all keys below it.
"""

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import yaml

TWIN_FILES = Path(__file__).with_name("twin_keys")


class KeyDifference(NamedTuple):
    """`behaviour` is the text of the manual. `facts` matches what may differ in the twin test (`docker_facts.py`)."""

    keys: str
    behaviour: str
    facts: str = ""


DIFFERENCES = (
    KeyDifference(
        "services.build.*",
        "Compose builds the image on the machine that deploys, and Raftyard "
        "[brings it to the hosts](runtimes.md#images).",
    ),
    KeyDifference(
        "services.restart services.deploy.restart_policy.*",
        "Raftyard restarts containers itself, with [other defaults](how-up-decides.md#restarts) and a "
        "[growing delay](services.md#restarts).",
    ),
    KeyDifference(
        "services.depends_on.required",
        "With `false`, the dependency may be missing from the file. If it is there and fails, the service still waits.",
    ),
    KeyDifference(
        "services.pre_start.*",
        "Each [step](jobs.md#pre_start-steps) runs as a job.",
    ),
    KeyDifference(
        "services.post_start services.pre_stop",
        "A command that fails is reported, and the container keeps running or is stopped as planned. `pre_stop` runs "
        "once the replica gets no new connections, for at most 5 minutes.",
    ),
    KeyDifference(
        "jobs.*",
        "They are listed, but not deployed. Use a [cron service](jobs.md#run-a-job-on-a-schedule), or "
        "`raftyard run SERVICE` with a service in a profile.",
    ),
    KeyDifference(
        "services.logging",
        "By default, `json-file` keeps three files of 10 MiB. The daemon's settings override that for "
        "[containers like Compose's](from-docker.md#what-your-scripts-and-tools-see).",
    ),
    KeyDifference(
        "services.secrets services.configs",
        "Containers get a copy of the content [when you deploy](stacks.md#secrets), instead of a mount of the file.",
        r"\.(Mounts|Volumes)[\[.](/run/secrets|/settings)",
    ),
    KeyDifference(
        "services.links services.volumes_from",
        "A link's name works for all services in its networks. `volumes_from` mounts the volumes in the other "
        "service's `volumes`, and the other service must be in the same file.",
        r"\.Links\[|\.(Aliases|DNSNames)\[till\]|\.VolumesFrom\[|scheduled-1\..*\.config-hash$",
    ),
    KeyDifference(
        "services.use_api_socket",
        "It mounts Docker's socket, but does not pass on your registry logins.",
    ),
    KeyDifference(
        "volumes.driver_opts",
        "The directory of a volume with `o: bind` is [mounted directly](volumes.md), without the volume's labels or "
        "options such as `noexec`.",
    ),
    KeyDifference(
        "services.ports",
        "[Raftyard's proxy or Docker](how-up-decides.md#who-publishes-a-port) publishes them.",
    ),
    KeyDifference(
        "services.labels",
        "In new stacks, Traefik labels also define [domains](domain-reference.md#traefik-labels).",
    ),
    KeyDifference(
        "services.network_mode networks.enable_ipv4",
        "Networks [span all hosts](networks.md#connect-services-to-each-other), and always have IPv4 addresses. "
        "`bridge` means the stack's network, except after a takeover. `container:NAME` must be in the same file.",
    ),
    KeyDifference(
        "services.deploy.mode services.deploy.endpoint_mode services.deploy.labels services.deploy.placement.* "
        "services.deploy.update_config.* services.deploy.rollback_config.*",
        "They work as in Swarm, whereas Compose ignores them. See [placement](placement.md), "
        "[updates](services.md#rolling-updates) and [addresses](network-reference.md#services-without-an-address).",
    ),
    KeyDifference(
        "services.gpus.count services.deploy.resources.reservations.devices.count "
        "services.deploy.resources.reservations.cpus services.deploy.resources.reservations.generic_resources.*",
        "A number is [reserved on a node](placement.md#gpus), which has to declare its GPUs and generic resources.",
    ),
    KeyDifference(
        "services.cpu_count services.cpu_percent services.isolation networks.attachable",
        "They only have an effect on Windows or in Swarm, and are dropped. `isolation` has to be `default`.",
        r"\.(CpuCount|CpuPercent|Isolation|Attachable)$",
    ),
)

REFUSED: dict[str, dict[str, Any]] = {
    "services.credential_spec.*": {"services": {"one": {"credential_spec": {"file": "spec.json"}}}},
    "services.external_links": {"services": {"one": {"external_links": ["other"]}}},
    "services.models.*": {"services": {"one": {"models": ["one"]}}},
    "services.provider.*": {"services": {"one": {"provider": {"type": "cloud"}}}},
    "services.pre_start.per_replica": {"services": {"one": {"pre_start": [{"per_replica": True}]}}},
    "services.volumes.image.*": {"services": {"one": {"volumes": [{"image": {"subpath": "bin"}}]}}},
    "models.*": {"models": {"one": {"model": "ai/one"}}, "services": {"one": {"models": ["one"]}}},
    "secrets.external.*": {"secrets": {"one": {"external": True}}},
    "secrets.driver": {"secrets": {"one": {"content": "a", "driver": "vault"}}},
    "secrets.driver_opts": {"secrets": {"one": {"content": "a", "driver_opts": {"a": "b"}}}},
    "secrets.template_driver": {"secrets": {"one": {"content": "a", "template_driver": "golang"}}},
    "configs.external.*": {"configs": {"one": {"external": True}}},
    "configs.template_driver": {"configs": {"one": {"content": "a", "template_driver": "golang"}}},
}
"""Each with the part of a document that has it."""


def decide_keys(schema: dict[str, Any]) -> dict[str, str]:
    """Map each key of the schema to `refused`, `different`, `equal` or `undecided`."""
    different = [key for difference in DIFFERENCES for key in difference.keys.split()]
    deployed = list_deployed_keys(schema)
    decisions = {}
    for key in _list_keys(schema, schema, ""):
        if is_listed(key, REFUSED):
            decisions[key] = "refused"
        elif is_listed(key, different):
            decisions[key] = "different"
        else:
            decisions[key] = "equal" if key in deployed else "undecided"
    return decisions


def is_listed(key: str, patterns: Iterable[str]) -> bool:
    subtrees = tuple([pattern.removesuffix("*") for pattern in patterns if pattern.endswith(".*")])
    return key in patterns or f"{key}.".startswith(subtrees)


def list_deployed_keys(schema: dict[str, Any]) -> set[str]:
    """List the keys that the twin test deploys."""
    documents = [yaml.safe_load(file.read_text()) for file in TWIN_FILES.glob("*.yaml")]
    return {key for document in documents for key in _list_used_keys(schema, schema, document, "")}


def list_forms(schema: dict[str, Any], part: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield a part of the schema, and all parts that it refers to or is composed of."""
    yield part
    if "$ref" in part:
        _, section, name = part["$ref"].split("/")
        yield from list_forms(schema, schema[section][name])
    for other in (*part.get("allOf", ()), *part.get("oneOf", ())):
        yield from list_forms(schema, other)


def _list_keys(schema: dict[str, Any], part: dict[str, Any], above: str) -> Iterator[str]:
    for form in list_forms(schema, part):
        for below in (form.get("items", {}), *form.get("patternProperties", {}).values()):
            if below:
                yield from _list_keys(schema, below, above)
        for key, below in form.get("properties", {}).items():
            yield above + key
            yield from _list_keys(schema, below, f"{above}{key}.")


def _list_used_keys(schema: dict[str, Any], part: dict[str, Any], value: object, above: str) -> Iterator[str]:
    for form in list_forms(schema, part):
        if isinstance(value, list):
            for item in value:
                yield from _list_used_keys(schema, form.get("items", {}), item, above)
        elif isinstance(value, dict):
            for key, item in value.items():
                if key in form.get("properties", {}):
                    yield above + key
                    yield from _list_used_keys(schema, form["properties"][key], item, f"{above}{key}.")
                for below in form.get("patternProperties", {}).values():
                    yield from _list_used_keys(schema, below, item, above)
