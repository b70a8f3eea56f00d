"""The limits of a YAML text. They are checked in linear time, before anything expands its aliases."""

import msgspec
import yaml

from .expansion import MAX_DEPTH, MOST_INSERTED, TOO_DEEP

MAX_REPEATED = 100_000
"""How many values all aliases together may stand for. A short text could otherwise expand to a huge one."""

BASE_LOADER = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
"""Reads all scalars as text, and accepts any tag."""


class BeyondLimit(ValueError):
    """A text exceeds a limit at this `place`, a line and a column."""

    def __init__(self, event: yaml.Event, message: str) -> None:
        super().__init__(message)
        mark = event.start_mark
        self.place = (1, 1) if mark is None else (mark.line + 1, mark.column + 1)


class _Size(msgspec.Struct):
    """What a node amounts to, with its aliases expanded. `height` counts the levels of lists and mappings."""

    start: yaml.Event
    values: int = 1
    characters: int = 0
    height: int = 0
    is_open: bool = False


class YamlLimits:
    """Checks YAML texts against the limits. All texts that one instance checks share the limits on aliases."""

    def __init__(self) -> None:
        self._values = self._characters = 0

    def check_text(self, text: str) -> None:
        """Raise BeyondLimit if the text exceeds a limit, or YAMLError if a syntax error is found first."""
        anchors: dict[str | None, _Size] = {}
        around: list[_Size] = []
        for event in yaml.parse(text, Loader=BASE_LOADER):
            if isinstance(event, yaml.ScalarEvent):
                size = anchors[event.anchor] = _Size(event, characters=len(event.value))
            elif isinstance(event, yaml.AliasEvent):
                size = self._repeat_node(anchors.get(event.anchor) or _Size(event))
            elif isinstance(event, yaml.CollectionStartEvent):
                size = anchors[event.anchor] = _Size(event, height=1, is_open=True)
            elif isinstance(event, yaml.CollectionEndEvent):
                size = around.pop()
                size.is_open = False
            else:
                continue
            if len(around) + size.height > MAX_DEPTH:
                raise BeyondLimit(event, TOO_DEEP)
            if size.is_open:
                around.append(size)
            elif around:
                parent = around[-1]
                parent.values += size.values
                parent.characters += size.characters
                parent.height = max(parent.height, size.height + 1)

    def _repeat_node(self, size: _Size) -> _Size:
        if size.is_open:
            raise BeyondLimit(size.start, "an alias (*name) contains itself")
        self._values += size.values
        self._characters += size.characters
        if self._characters > MOST_INSERTED:
            most = f"a size of more than {MOST_INSERTED >> 20} MiB"
        elif self._values > MAX_REPEATED:
            most = f"more than {MAX_REPEATED:,} values"
        else:
            return size
        raise BeyondLimit(size.start, f"aliases (*name) expand to {most}; write fewer")
