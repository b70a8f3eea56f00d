"""Finds the settings in a spec that give a container control over its machine.

These settings also decide whether a service keeps its tie (`ties.py`), so adding a setting requires new rules
(`state/rules.py`).
"""

from collections.abc import Iterator
from hashlib import sha256

from .containers import EngineOptions, Mount, security_option
from .service import ServiceSpec

POWERFUL = frozenset({"ALL", "BPF", "DAC_READ_SEARCH", "SYS_ADMIN", "SYS_MODULE", "SYS_PTRACE", "SYS_RAWIO"})
"""Capabilities with which a process can escape from its container."""
_REMOTE = ("nfs", "nfs4", "cifs", "tmpfs")
"""Types of file systems that do not contain the machine's own files."""


def privileges_of(spec: ServiceSpec) -> Iterator[tuple[str, str]]:
    """Yield the name and the description of each privilege that a spec needs. Permissions store the names, so the names
    must never change."""
    options = spec.engine_options
    if spec.privileged:
        yield "privileged", "a privileged container"
    if any(command.privileged for command in options.post_start):
        yield "post_start=privileged", "a privileged command after the start"
    if any(command.privileged for command in options.pre_stop):
        yield "pre_stop=privileged", "a privileged command before the stop"
    for key, owner in (("ipc", options.ipc_of), ("pid", options.pid_of)):
        if owner.startswith("container:"):
            yield f"{key}={owner}", f"sharing a namespace with another container ({key}: {owner})"
    namespaces = {"cgroup": options.cgroup, "userns_mode": options.userns_mode, "uts": options.uts}
    for key, mode in ({"pid": spec.pid, "ipc": spec.ipc} | namespaces).items():
        if mode == "host":
            yield f"{key}=host", f"sharing a namespace with the machine ({key}: host)"
    for rule in options.device_cgroup_rules:
        yield f"device_cgroup_rules={rule}", f"access to the devices {rule}"
    yield from list_engine_privileges(options)
    for mount in spec.volumes:
        if mount.read_only and mount.recursive == "writable":  # A permission to read the directory is not enough.
            yield f"recursive=writable@{mount.source}", f"writing to the mounts below {mount.source}"
    for capability in spec.cap_add:
        if (name := capability.upper().removeprefix("CAP_")) in POWERFUL:
            yield f"cap_add={name}", f"the capability {capability}"
    for mount in filter(_is_of_the_machine, spec.volumes):
        device = mount.driver_opts.get("device")
        name = f"driver_opts={device or ''}@{_digest(repr(sorted(mount.driver_opts.items())))}"
        yield name, f"a volume that is {device or 'a part'} of the machine"
    for device in spec.devices:
        yield f"devices={device.partition(':')[0]}", f"the device {device}"
    for option in spec.security_opt:
        name, value = security_option(option)
        if value == "unconfined" or (name, value) == ("label", "disable"):
            yield f"security_opt={name}:{value}", f"security_opt {option}"
        if name == "seccomp" and value.startswith("{"):  # It can allow as much as none.
            yield f"security_opt=seccomp@{_digest(value)}", "a seccomp profile"


def list_engine_privileges(options: EngineOptions) -> Iterator[tuple[str, str]]:
    """Yield the settings with which a container escapes its limits, or starves the machine's other programs."""
    if options.cgroup_parent:
        yield f"cgroup_parent={options.cgroup_parent}", f"the control group {options.cgroup_parent} (cgroup_parent)"
    if options.cpu_rt_runtime:
        yield "cpu_rt_runtime", "real-time scheduling (cpu_rt_runtime)"
    if options.oom_kill_disable:
        yield "oom_kill_disable", "surviving when memory runs out (oom_kill_disable)"
    if options.oom_score_adj < 0:
        yield "oom_score_adj", "outliving other programs when memory runs out (oom_score_adj)"
    for name, value in options.annotations.items():  # They instruct runtimes, their hooks, and systemd.
        yield f"annotations={name}@{_digest(value)}", f"the annotation {name}"
    for request in options.device_requests:
        if not request.is_for_gpus:
            devices = ", ".join(request.device_ids or request.capabilities)
            yield f"device_requests={request.driver}:{devices}", f"the device {devices}"


def _digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:20]


def _is_of_the_machine(mount: Mount) -> bool:
    """Check whether a volume's options mount a directory or disk of the machine. Such a volume must not bypass the
    rules for bind mounts."""
    flags = mount.driver_opts.get("o", "").split(",")
    return bool(mount.driver_opts) and (
        mount.driver_opts.get("type") not in _REMOTE
        or any(flag in flags for flag in ("bind", "rbind", "move", "remount"))
    )
