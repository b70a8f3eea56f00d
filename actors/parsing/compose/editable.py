"""The Compose document of a stack in the form that users edit.

It omits the settings that Raftyard itself has added to the specs, because a deployment preserves those anyway.
"""

from collections.abc import Mapping

from msgspec.structs import replace

from ...state.specs.backups import keep_backup_additions
from ...state.specs.kept_settings import keep_settings
from ...state.specs.redaction import redacted, with_credentials_of
from ...state.specs.service import ServiceSpec, has_docker_ports, prepared_like, tidied
from ...state.specs.taken_over import with_taken_over
from ...state.specs.ties import with_tie
from ..errors import InvalidCall
from .document import StackSpec, read_stack
from .writer import compose_file


def write_editable(stack: str, specs: Mapping[str, ServiceSpec]) -> str:
    """Write a Compose file that deploys these services as they are. Returns an empty string if no file can express
    them."""
    return compose_file(stack, {name: _without_additions(spec) for name, spec in specs.items()})


def is_current(stack: str, text: str, variables: Mapping[str, str], specs: Mapping[str, ServiceSpec]) -> bool:
    """Check whether a file still describes these redacted specs, which a rollback or another command can change."""
    for leaves_labels in (False, True):
        try:
            read = read_stack(stack, text, variables, leaves_labels=leaves_labels)
        except InvalidCall:
            continue
        if _describes(read, specs):
            return True
    return False


def _describes(read: StackSpec, specs: Mapping[str, ServiceSpec]) -> bool:
    if specs.keys() - set(read.inactive) != dict(read.services).keys():
        return False
    for name, spec in read.services:
        current = specs[name]
        if name in read.without_replicas:
            spec = replace(spec, replicas=current.replicas)
        spec = prepared_like(spec, current.volumes)  # Earlier releases read the file without these settings.
        kept = replace(keep_settings(spec, current), backups=keep_backup_additions(spec.backups, current.backups))
        if _without_additions(redacted(with_credentials_of(kept, current))) != _without_additions(current):
            return False
    return True


def _without_additions(spec: ServiceSpec) -> ServiceSpec:
    """Remove what Raftyard has added to a spec: the mark of a build, the tie to a host, and the settings that a
    takeover has left to Docker."""
    if has_docker_ports(spec):
        spec = replace(spec, ports=tuple([replace(port, mode="ingress") for port in spec.ports]))
    return tidied(replace(with_tie(with_taken_over(spec, None), (), as_label=False), force_update=0))
