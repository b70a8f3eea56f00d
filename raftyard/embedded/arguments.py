"""Turns the arguments of `Yard` into the settings of a server, and rephrases their errors for Python callers."""

import os
import re
from collections.abc import Mapping
from pathlib import Path

from msgspec.structs import replace

from raftyard.actors.messages.stack_bodies import StrPath
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.folder import FolderInUse
lazy from raftyard.actors.scenarios.document import nearest

from ..server.assembly import Advice
from ..server.errors import CannotStart
from ..server.setting_values import SettingError
from ..server.settings import Settings, load

_NAMES = tuple(name for name in Settings.__struct_fields__ if name not in ("data_dir", "log_level", "warnings"))
_SETTING = re.compile(rf"(?<![\w/\\])({'|'.join(_NAMES).upper()})(?=[= ,]|$)")


def read_arguments(data: StrPath | None, arguments: Mapping[str, object]) -> Settings:
    """Check the arguments like the settings of `raftyard serve`. Raises TypeError, ValueError."""
    for name in arguments:
        if name not in _NAMES:
            raise TypeError(
                f"Yard has no argument {name!r}{nearest(name, ('data', 'seed', 'shape', 'one_clock', *_NAMES))}"
            )
        if name == "token" and arguments[name] is not None and not str(arguments[name]).strip():
            raise ValueError("token is empty; pass a secret, or None")
    texts = {name.upper(): _as_text(name, value) for name, value in arguments.items() if value is not None}
    is_any_port = texts.get("PORT") == "0"
    try:
        settings = load(Path(os.devnull), texts | ({"PORT": ""} if is_any_port else {}))
    except SettingError as error:
        raise ValueError(name_arguments(error)) from None
    if data == "":
        raise ValueError("data is empty; pass a directory, or None to store nothing")
    if settings.clock == "virtual" and (settings.runtime or data is not None):
        raise ValueError('with clock="virtual", replicas and disks are simulated; omit runtime and data')
    # The program may change its working directory later.
    data_dir = None if data is None else Path(data).expanduser().absolute()
    return replace(settings, data_dir=data_dir, port=0 if is_any_port else settings.port)


def name_arguments(error: CannotStart) -> str:
    """Return the message with arguments in place of the settings that it names."""
    message = error.problem if isinstance(error, SettingError) else str(error)
    return _SETTING.sub(lambda setting: setting[0].lower(), message)


def _as_text(name: str, value: object) -> str:
    if isinstance(value, Mapping):
        return ",".join(f"{key}={item}" for key, item in value.items())
    if isinstance(value, list | tuple | set):
        return (os.pathsep if name == "allow_mounts" else ",").join(map(str, value))
    return str(value)


def _explain_data(error: StorageBroken) -> str:
    if isinstance(error, FolderInUse):
        return (
            f"{error.reason}; close that one, or pass another directory as data. A reloader opens it twice: start "
            "Flask with --no-reload. Workers of a web server cannot each open it: run one worker with threads, or let "
            "them use Yard.connect(url)"
        )
    return f"{error.reason}; pass another directory as data, or None to store nothing"


ADVICE = Advice(other_port="port=0 selects a free one", set_token="pass a token", explain_data=_explain_data)
