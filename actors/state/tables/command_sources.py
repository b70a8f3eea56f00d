"""Chooses the spec of a one-off command, and describes it as a deployment, so that the same checks apply."""

import msgspec

from ..specs.service import TEMPLATE, ServiceSpec, is_temporary
from ..values import commands as c
from .cluster_tables import ClusterTables
from .services import Service
from .versions import older_templates


def find_command_version(service: Service) -> int | None:
    """Return the admitted template while a newer one waits. A job keeps its new version, because users run commands in
    it to find out why it fails."""
    if not service.awaits_admission or (service.spec.is_job and not service.spec.is_cron):
        return None
    return service.admitted if service.admitted in older_templates(service) else None


def spec_with_template(service: Service, version: int) -> ServiceSpec:
    """Return the spec of a service with the settings of an older template."""
    template = older_templates(service)[version]
    return msgspec.structs.replace(service.spec, **{field: getattr(template, field) for field in TEMPLATE})


def as_deployment(tables: ClusterTables, command: c.CreateTemporaryService) -> c.PutStack:
    """Return the deployment that would add the source of a command from a file. The same checks apply to both."""
    assert command.spec is not None
    spec = msgspec.structs.replace(change_source_spec(command.spec, command), ports=(), domains=(), depends_on={})
    members = [service.name for service in tables.services.of_stack(command.stack) if not is_temporary(service.spec)]
    others = [name for name in members if name != command.source]
    return c.PutStack(name=command.stack, services=((command.source, spec),), keeps=tuple(others))


def change_source_spec(spec: ServiceSpec, command: c.CreateTemporaryService) -> ServiceSpec:
    """Give a spec the image and the variables of the command, if that has any."""
    if command.image:
        is_local = command.image.startswith("sha256:")
        pull_policy = "missing" if is_local else spec.pull_policy
        spec = msgspec.structs.replace(spec, image=command.image, pull_policy=pull_policy)
    if command.env is not None:
        unset = tuple([name for name in spec.engine_options.unset_env if name not in command.env])
        options = msgspec.structs.replace(spec.engine_options, unset_env=unset)
        spec = msgspec.structs.replace(spec, env=command.env, engine_options=options)
    return spec
