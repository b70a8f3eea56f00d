"""Finds the containers whose network, shared memory or processes a replica uses."""

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from ..interface import DesiredReplica, EngineRefused, ObservedReplica


def resolve_namespaces(
    wanted: DesiredReplica, list_replicas: Callable[[], Sequence[ObservedReplica]]
) -> DesiredReplica:
    """Replace each `service:NAME` in the spec with `container:ID`, for the newest running replica of that service.
    Raises EngineRefused."""

    def resolve_mode(mode: str, namespace: str) -> str:
        kind, _, service = mode.partition(":")
        if kind != "service":
            return mode
        running = [
            replica
            for replica in list_replicas()
            if (replica.state, replica.service, replica.key.cluster) == ("running", service, wanted.key.cluster)
        ]
        if not running:
            raise EngineRefused(
                f"no container of {service} runs on this host, whose {namespace} is to be used: start it, or give both "
                "services a constraint for the same host"
            )
        owner = max(running, key=lambda replica: replica.key.task)
        if namespace != "network" and owner.stack != wanted.stack:  # That stack may have more permissions.
            raise EngineRefused(f"the {namespace} of {service} cannot be used: put both services into one stack")
        return f"container:{owner.id}"

    spec, options = wanted.spec, wanted.spec.engine_options
    if spec.network_mode.startswith("service:"):
        spec = replace(spec, network_mode=resolve_mode(spec.network_mode, "network"), hostname="")
    if options.ipc_of or options.pid_of:
        ipc_of, pid_of = resolve_mode(options.ipc_of, "IPC namespace"), resolve_mode(options.pid_of, "PID namespace")
        spec = replace(spec, engine_options=replace(options, ipc_of=ipc_of, pid_of=pid_of))
    return replace(wanted, spec=spec)
