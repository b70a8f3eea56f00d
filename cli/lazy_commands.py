"""Commands that are imported when somebody uses them, so that the program starts without the others."""

from collections import UserDict
from importlib import import_module
from typing import Any

import click


class LazyCommands(UserDict[str, Any]):
    """Commands by name. Until a command is used, its value is the module of this package that defines it."""

    def __getitem__(self, name: str) -> Any:
        if isinstance(module := self.data[name], str):
            self.data[name] = getattr(import_module(f".{module}", __package__), name.replace("-", "_"))
            assert isinstance(self.data[name], click.Command)
        return self.data[name]
