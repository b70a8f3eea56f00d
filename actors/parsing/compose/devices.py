"""The devices of a Compose service: `devices`, `gpus`, the devices under `deploy`, and `blkio_config`.

A number of GPUs is reserved, so that the cluster decides which ones a replica gets. All other requests, such as
`gpus: all`, are passed on to the engine, as Compose does.
"""

import re
from collections.abc import Mapping
from typing import Any

from .notes import Draft, Notes
from .values import byte_count, items, signed, sorted_pairs, text, texts, whole

_CDI_NAME = re.compile(r"[A-Za-z][\w.-]{0,200}/[\w.-]{1,200}=[\w.:-]{1,200}", re.ASCII)
"""The name of a device in the Container Device Interface, such as `nvidia.com/gpu=all`."""
_REQUEST = ("capabilities", "count", "device_ids", "driver", "options")
_RATES = ("device_read_bps", "device_read_iops", "device_write_bps", "device_write_iops")
_ALL = -1


def read_devices(given: object, draft: Draft, notes: Notes) -> None:
    """Read `devices`, given as `/dev/dri`, `/dev/a:/dev/b:rw` or in the long form, and convert them to the complete
    notation."""
    devices, cdi_names = [], []
    for i, device in enumerate(items(given, f"{draft.path}.devices")):
        at = f"{draft.path}.devices[{i}]"
        if isinstance(device, Mapping):
            wanted = notes.keys(device, at, ("source", "target", "permissions"))
            source, target, access = (wanted.get(key) for key in ("source", "target", "permissions"))
        else:
            source, *rest = text(device, at).split(":")
            access = rest.pop() if rest and not rest[-1].startswith("/") else None
            target = rest[0] if rest else None
        if _CDI_NAME.fullmatch(text(source, at)) and target in (None, source):
            cdi_names.append(source)
        else:
            devices.append(f"{source}:{target or source}:{access or 'rwm'}")
    draft.put("devices", "devices", devices)
    if cdi_names:
        _add_request({"driver": "cdi", "device_ids": cdi_names}, "devices", draft)


def read_requests(given: object, key: str, draft: Draft, notes: Notes) -> None:
    """Read `all`, or a list such as `[{"capabilities": ["gpu"], "count": 2}]`. `key` is its place in the service."""
    path = f"{draft.path}.{key}"
    reserved = 0
    for i, device in enumerate(items([{}] if given == "all" else given, path)):
        request = _read_request(device, f"{path}[{i}]", notes, is_gpu=key == "gpus")
        is_for_gpus = request["driver"] in ("", "nvidia") and "gpu" in request["capabilities"]
        if is_for_gpus and request["count"] > 0:
            reserved += request.pop("count")
            if request["capabilities"] != ["gpu"] or request["options"]:
                _add_request(request, key, draft)
        elif request["count"] or request["device_ids"]:
            _add_request(request, key, draft)
    if reserved:
        draft.put("reservations.gpus", key, reserved)


def _read_request(given: object, path: str, notes: Notes, *, is_gpu: bool) -> dict[str, Any]:
    wanted = notes.keys(given, path, _REQUEST)
    capabilities = texts(wanted.get("capabilities"), f"{path}.capabilities")
    if "gpu" not in capabilities and (is_gpu or not capabilities):
        capabilities.append("gpu")
    device_ids = texts(wanted.get("device_ids"), f"{path}.device_ids")
    if device_ids:
        count = 0
    elif wanted.get("count") in (None, "all"):
        count = _ALL
    else:
        count = signed(wanted["count"], f"{path}.count")
    return {
        "driver": text(wanted.get("driver") or "", f"{path}.driver"),
        "count": count,
        "device_ids": device_ids,
        "capabilities": capabilities,
        "options": sorted_pairs(wanted.get("options"), f"{path}.options"),
    }


def _add_request(request: dict[str, Any], key: str, draft: Draft) -> None:
    field = "engine_options.device_requests"
    draft.put(field, key, [*(draft.get(field) or ()), request])


def read_block_io(given: object, draft: Draft, notes: Notes) -> None:
    """Read `blkio_config`."""
    path = f"{draft.path}.blkio_config"
    config: dict[str, Any] = {}
    for key, value in notes.keys(given, path, ("weight", "weight_device", *_RATES)).items():
        if value and key == "weight":
            config[key] = whole(value, f"{path}.weight")
        elif value:
            config[key] = _read_disks(value, f"{path}.{key}", "rate" if key in _RATES else "weight", notes)
    if config:
        draft.put("engine_options.blkio_config", "blkio_config", config)


def _read_disks(given: object, path: str, amount: str, notes: Notes) -> list[dict[str, Any]]:
    """Read a list of block devices, each with the key `amount`."""
    disks = []
    for i, disk in enumerate(items(given, path)):
        at = f"{path}[{i}]"
        wanted = notes.keys(disk, at, ("path", amount))
        device = text(wanted.get("path"), f"{at}.path")
        disks.append({"path": device, amount: byte_count(wanted.get(amount), f"{at}.{amount}")})
    return disks
