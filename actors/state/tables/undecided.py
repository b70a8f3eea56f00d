"""Tracks the services whose replacement policy the leader has to decide again, so that it need not examine all
services.

This is a cache, and not part of the replicated state. After a restart, it lists every service.
"""

from collections.abc import Callable

Facts = tuple[object, ...]
"""Everything that the decision for a service depends on."""


class UndecidedServices:
    """The services whose replacement policy the leader still has to decide. Any change adds a service's number to
    `waiting`, where it stays until the log contains the right decision."""

    def __init__(self) -> None:
        self.waiting: dict[int, None] = {}
        self._confirmed: dict[int, Facts] = {}
        """By number: the facts for which the recorded decision was right."""

    def take(self, limit: int, list_facts: Callable[[int], Facts]) -> list[int]:
        """Return up to `limit` waiting services whose facts have changed. In most waiting services only the tasks have
        changed, and these are dropped from `waiting`."""
        changed, unchanged = [], []
        for number in self.waiting:
            if self._confirmed.get(number) == list_facts(number):
                unchanged.append(number)
                continue
            changed.append(number)
            if len(changed) == limit:
                break
        for number in unchanged:
            del self.waiting[number]
        return changed

    def confirm(self, number: int, facts: Facts) -> None:
        """Note that the log has the right decision for a service."""
        self._confirmed[number] = facts
        del self.waiting[number]

    def forget(self, number: int) -> None:
        """Leave a service alone until its next change."""
        self.waiting.pop(number, None)
        self._confirmed.pop(number, None)
