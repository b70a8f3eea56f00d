"""The settings of a mount that say how its directory is prepared before a start: awaited, filled and labelled.

They make no difference to a replica that runs, so changing them replaces none. These functions decide what log entries
mean, so a change needs new rules (`state/rules.py`).
"""

from collections.abc import Iterable

from msgspec.structs import replace

from .containers import AS_VOLUME, NO_CREATE, SELINUX_LABELS, Mount


def without_preparation(mount: Mount) -> Mount:
    """Reduce a mount to the settings that a running replica depends on."""
    if not mount.must_exist:
        return mount
    omitted = (AS_VOLUME, *SELINUX_LABELS) if mount.as_volume else (NO_CREATE,)
    options = [option for option in mount.options.split(",") if option not in omitted]
    return replace(mount, nocopy=False, options=",".join(options))


def adopt_preparation(mounts: tuple[Mount, ...], models: Iterable[Mount]) -> tuple[Mount, ...]:
    """Replace each mount with the model that differs from it only in its preparation, if there is one."""
    by_target = {model.target: model for model in models}
    adopted = []
    for mount in mounts:
        model = by_target.get(mount.target, mount)
        is_same = without_preparation(model) == without_preparation(mount)
        adopted.append(model if is_same else mount)
    return tuple(adopted)


def select_required(mounts: Iterable[Mount]) -> list[Mount]:
    """Select the mounts whose path must exist on the host."""
    return [mount for mount in mounts if mount.must_exist]
