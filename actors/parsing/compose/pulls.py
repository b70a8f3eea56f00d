"""When the image of a Compose service is pulled: `pull_policy` and `pull_refresh_after`."""

import re
from collections.abc import Mapping
from typing import Any

from ..errors import InvalidCall
from .notes import Draft
from .values import text

KEYS = ("pull_policy", "pull_refresh_after")
_UNITS_S = {"w": 604_800, "d": 86_400, "h": 3_600, "m": 60, "s": 1}
_INTERVAL = re.compile(r"([0-9]{1,9}[wdhms]){1,5}")
_PART = re.compile(r"([0-9]{1,9})([wdhms])")
_NAMED = {"daily": "every_1d", "weekly": "every_1w"}


def read_pull_policy(service: Mapping[str, Any], draft: Draft) -> None:
    """Read all `KEYS` of a service. As in Compose, only a deployment checks whether an interval has passed."""
    policy = text(service.get("pull_policy") or "", f"{draft.path}.pull_policy")
    policy = _NAMED.get(policy, policy)
    if policy in ("always", "never", "missing"):
        draft.put("pull_policy", "pull_policy", policy)
    elif service.get("build") and policy.startswith(("refresh", "every_")):
        return  # The deployment has just built the image, and a registry may have a stranger's under its name.
    elif policy == "refresh":
        _put_interval(service.get("pull_refresh_after") or "0s", "pull_refresh_after", draft)
    elif policy.startswith("every_"):
        _put_interval(policy.removeprefix("every_"), "pull_policy", draft)
    elif policy not in ("", "if_not_present", "build"):
        hint = "use missing, always, never, build, daily, weekly, or an interval such as every_12h"
        raise InvalidCall(f"{draft.path}.pull_policy", f"unknown policy {policy[:40]}", hint)


def _put_interval(given: object, key: str, draft: Draft) -> None:
    path = f"{draft.path}.{key}"
    interval = text(given, path)
    if not _INTERVAL.fullmatch(interval):
        raise InvalidCall(path, f"{interval[:40]!r} is not a valid interval", "write for example 12h or 1w3d")
    interval_s = sum(int(count) * _UNITS_S[unit] for count, unit in _PART.findall(interval))
    # In a spec, 0 means never.
    draft.put("engine_options.pull_interval_s", key, max(interval_s, 0.001))
