"""The parts of a spec that need the right admin, because they reach what belongs to the machine or to another stack.

Every field of a spec has an entry here. The entries decide what log entries mean, so changing the entry of an existing
field needs new rules (`state/rules.py`).
"""

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from ..specs.containers import JSON_FILE, TIME, EngineOptions, Mount, Network, security_option
from ..specs.directories import contains, is_data, normalized
from ..specs.service import ServiceSpec, wanted_runtime

USUAL_PRIORITY = ServiceSpec().priority
FIRST_FREE_PORT = 1024
"""Lower ports belong to well-known services, such as HTTP and HTTPS for domains."""
OWN_LABELS = "raftyard."
CAPABILITIES = frozenset(
    "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID "
    "SYS_CHROOT".split()
)
"""The capabilities that containers have by default."""
_OVER_THE_MACHINE = frozenset("ALL BPF DAC_READ_SEARCH SYS_ADMIN SYS_BOOT SYS_MODULE SYS_RAWIO".split())
_WITHOUT_SECRETS = ("/usr", "/lib", "/var/log", "/etc/ssl/certs", "/etc/passwd", "/etc/group", "/etc/hosts", "/etc/TZ")
"""Parts of the system that give nothing away if they are mounted read-only."""
_LOCAL_LOG_OPTIONS = "max-size max-file compress mode max-buffer-size tag labels labels-regex env env-regex".split()
"""Options of log drivers that name no destination."""
_HARMLESS_OPTIONS = (
    *("platform", "cpuset", "domainname", "dns_search", "dns_opt", "unset_env", "endpoint_mode", "volume_image"),
    *("blkio_config", "cpu_period", "cpu_quota", "cpu_rt_period", "cpu_shares", "mem_swappiness", "storage_opt"),
    *("mac_address", "check_times", "pull_interval_s"),
)
"""The engine options that only concern the service itself."""


class AdminPart(NamedTuple):
    """A part of a spec that needs the right admin.

    `text` describes the part, as the end of a sentence about its service. `settings` contains all its settings,
    encoded. `controls_machine` means that whoever chooses the program of such a replica can do anything on its host.
    `is_of_stack` means that it does not matter which service has the part. `is_reference` means that the part names a
    service; that service may have left the stack, so anybody may remove the part.
    """

    text: str
    settings: bytes = b""
    controls_machine: bool = False
    is_of_stack: bool = False
    is_reference: bool = False


Parts = Iterator[AdminPart]
Stack = Mapping[str, ServiceSpec]
"""All services of the stack, by name."""


def admin_parts(spec: ServiceSpec, stack: Stack) -> Parts:
    """List the parts of a stack's service that only an administrator may set."""
    if wanted_runtime(spec) == "process":
        yield AdminPart("is a process of the machine", controls_machine=True)
    for field, default in _DEFAULTS.items():
        value = getattr(spec, field)
        if value == default or field in FREE:
            continue
        if field in CHECKED:
            yield from CHECKED[field](spec, stack)
        else:
            yield AdminPart(f"has {field}", _encoded(value), controls_machine=field in ("privileged", "pid"))


def _encoded(value: object) -> bytes:
    return msgspec.json.encode(value, order="sorted")


def _volumes(spec: ServiceSpec, _: Stack) -> Parts:
    for mount in spec.volumes:
        if text := _volume(mount):
            yield AdminPart(text, _encoded(mount), controls_machine=_is_of_system(mount))


def _volume(mount: Mount) -> str:
    match mount.type:
        case "bind":
            is_time = mount.read_only and mount.source in TIME
            return "" if is_time else f"mounts {mount.source} of the machine"
        case "volume" if mount.external or mount.exact_name:
            return f"mounts the volume {mount.source}, whose name is not that of the stack"
        case "volume" if "{{" in mount.source:  # `{{.Task.Slot}}_data` can be the volume of the stack `shop_1`.
            return f"mounts the volume {mount.source}, whose name depends on the replica"
        case "volume" if mount.driver not in ("", "local") or mount.driver_opts:
            return f"creates the volume {mount.source} with a driver or its options"
    return ""


def _is_of_system(mount: Mount) -> bool:
    """Whether the mount is a socket or a directory of the operating system."""
    if mount.type != "bind" or is_data(replace(mount, read_only=False)):
        return False
    return not (mount.read_only and any(contains(path, normalized(mount.source)) for path in _WITHOUT_SECRETS))


def _networks(spec: ServiceSpec, _: Stack) -> Parts:
    for name, network in spec.networks.items():
        if text := _network(name, network):
            yield AdminPart(text, _encoded(network))


def _network(name: str, network: Network) -> str:
    if network.external or network.exact_name:
        return f"joins the network {name}, whose name is not that of the stack"
    if network.driver not in ("", "bridge", "overlay") or network.driver_opts or network.subnets:
        return f"creates the network {name} with a driver, options or addresses"
    if network.ipam_driver or network.ipam_options or network.endpoint_opts:
        return f"uses the network {name} with options for its drivers"
    return ""


def _network_mode(spec: ServiceSpec, stack: Stack) -> Parts:
    """Yield the network mode if it needs an administrator. Sharing the network of another service of the stack is
    allowed, provided that this service only uses the stack's own networks."""
    kind, _, name = spec.network_mode.partition(":")
    other = stack.get(name) if kind == "service" else None
    is_own = other is not None and other.network_mode in ("", "none") and not any(_networks(other, stack))
    if kind != "none" and not is_own:
        yield AdminPart(f"has the network mode {spec.network_mode}", is_reference=kind == "service")


def _ports(spec: ServiceSpec, _: Stack) -> Parts:
    for port in spec.ports:
        if 0 < port.published < FIRST_FREE_PORT:
            text = f"publishes port {port.published}, which is below {FIRST_FREE_PORT}"
            yield AdminPart(text, _encoded((port.protocol, port.mode, port.host_ip)))


def _depends_on(spec: ServiceSpec, stack: Stack) -> Parts:
    others = [name for name in spec.depends_on if name not in stack]
    return (AdminPart(f"depends on {name} of another stack", is_reference=True) for name in others)


def _placement(spec: ServiceSpec, stack: Stack) -> Parts:
    others = [
        affinity.service for affinity in spec.placement.affinities if affinity.service and affinity.service not in stack
    ]
    return (AdminPart(f"has an affinity to {name} of another stack", is_reference=True) for name in others)


def _container_labels(spec: ServiceSpec, _: Stack) -> Parts:
    """List the labels with Raftyard's prefix, by which it recognizes its own containers."""
    for name, value in spec.container_labels.items():
        if name.startswith(OWN_LABELS):
            yield AdminPart(f"has the label {name}", _encoded(value))


def _cap_add(spec: ServiceSpec, _: Stack) -> Parts:
    for name in [name.upper().removeprefix("CAP_") for name in spec.cap_add]:
        if name not in CAPABILITIES:
            yield AdminPart(f"has the capability {name}", controls_machine=name in _OVER_THE_MACHINE)


def _security_opt(spec: ServiceSpec, _: Stack) -> Parts:
    for option in spec.security_opt:
        if security_option(option) not in (("no-new-privileges", ""), ("no-new-privileges", "true")):
            yield AdminPart(f"has security_opt {option[:50]}", _encoded(option))


def _sysctls(spec: ServiceSpec, _: Stack) -> Parts:
    """List the sysctls that need an administrator. Network sysctls only affect the replica, unless it uses the host's
    network."""
    for name, value in spec.sysctls.items():
        if not name.startswith("net.") or spec.network_mode == "host":
            yield AdminPart(f"sets {name}", _encoded(value))


def _ipc(spec: ServiceSpec, _: Stack) -> Parts:
    if spec.ipc != "private":
        yield AdminPart(f"shares memory (ipc: {spec.ipc})")


def _priority(spec: ServiceSpec, _: Stack) -> Parts:
    """Reserve high priorities for administrators, because they can displace the replicas of other stacks."""
    if spec.priority > USUAL_PRIORITY:
        yield AdminPart(f"has a priority above {USUAL_PRIORITY}", _encoded(spec.priority))


def _logging(spec: ServiceSpec, _: Stack) -> Parts:
    """List the log settings that need an administrator, because the engine sends logs from the machine's network.
    Options count even without a driver, because they also apply to the daemon's default driver."""
    logging = spec.logging
    destination = {name: value for name, value in logging.options.items() if name not in _LOCAL_LOG_OPTIONS}
    if logging.driver not in ("", JSON_FILE, "local", "none"):
        yield AdminPart(f"sends its logs to {logging.driver[:50]}", _encoded(logging.options))
    elif destination:
        yield AdminPart(f"has the log option {min(destination)[:50]}", _encoded(destination))


def _engine_options(spec: ServiceSpec, _: Stack) -> Parts:
    options = spec.engine_options
    if any(hook.privileged for hook in options.post_start):
        yield AdminPart("runs a privileged command after its start", controls_machine=True)
    if any(hook.privileged for hook in options.pre_stop):
        yield AdminPart("runs a privileged command before its stop", controls_machine=True)
    for key, owner in (("ipc", options.ipc_of), ("pid", options.pid_of)):
        if owner:  # The processes of the other container may be privileged.
            yield AdminPart(f"has {key}: {owner}", controls_machine=key == "pid")
    allowed = (*_HARMLESS_OPTIONS, "post_start", "pre_stop", "ipc_of", "pid_of")
    usual = EngineOptions(
        cgroup=options.cgroup if options.cgroup == "private" else "",
        oom_score_adj=max(options.oom_score_adj, 0),
    )
    for name in EngineOptions.__struct_fields__:
        if name not in allowed and getattr(options, name) != getattr(usual, name):
            yield AdminPart(f"has {name}", _encoded(getattr(options, name)))


def _backups(spec: ServiceSpec, _: Stack) -> Parts:
    """List the backup settings together with their mounts, because another kind of volume would not be backed up."""
    for backup in spec.backups:
        mounts = [mount for mount in spec.volumes if mount.source == backup.volume]
        kinds = sorted({(mount.type, mount.exact_name, mount.anywhere) for mount in mounts})
        yield AdminPart(f"has backups of {backup.volume}", _encoded((backup, kinds)), is_of_stack=not backup.before)


FREE = frozenset(
    {
        *("mode", "replicas", "max_concurrent", "time_limit_s", "description", "labels", "restart", "simulate"),
        *("update", "rollback", "force_update", "autoscale", "schedule", "time_zone", "overlap", "window_s"),
        *("replace_after_s", "restarts_with", "standbys", "copies", "direct_ports", "reruns", "check_pages"),
        *("image", "command", "entrypoint", "env", "user", "working_dir", "hostname"),
        *("reservations", "limits", "ulimits", "shm_size_mib", "pull_policy", "runtime"),
        *("secrets", "configs", "extra_hosts", "dns", "healthcheck", "stop_signal", "stop_grace_period_s"),
        *("init", "read_only", "tty", "stdin_open", "cap_drop", "expose"),
        "pre_start_of",  # It only counts within the stack.
        # Only domains that no other stack has (ownership.py), with administrators' guards (domain_guards.py).
        "domains",
    }
)
"""Fields that may have any value. They only concern the service itself."""
CHECKED: dict[str, Callable[[ServiceSpec, Stack], Parts]] = {
    "volumes": _volumes,
    "networks": _networks,
    "network_mode": _network_mode,
    "ports": _ports,
    "depends_on": _depends_on,
    "placement": _placement,
    "container_labels": _container_labels,
    "cap_add": _cap_add,
    "security_opt": _security_opt,
    "sysctls": _sysctls,
    "ipc": _ipc,
    "priority": _priority,
    "logging": _logging,
    "engine_options": _engine_options,
    "backups": _backups,
}
"""Fields whose values are judged one by one."""
REFUSED = frozenset({"privileged", "devices", "pid", "group_add", "cluster", "container_name"})
"""Fields that always need the right admin. So does any field that is in neither FREE nor CHECKED."""
_DEFAULTS = {field.name: getattr(ServiceSpec(), field.name) for field in msgspec.structs.fields(ServiceSpec)}
