"""A change of a cluster's settings, read from its JSON body."""

import msgspec

from ..state.specs.bounds import Patience
from .wrong_types import converted


class SettingsPatch(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings that can be changed. Omitted ones stay unchanged."""

    preemption: bool | None = None
    replace_after_s: Patience | None = None


def read_settings(body: object) -> SettingsPatch:
    """Read the change from a decoded JSON body. Raises InvalidCall."""
    return converted(body, SettingsPatch, '{"preemption": true}')
