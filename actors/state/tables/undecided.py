"""Tracks for which services the leader has to decide again how they are replaced, so that it need not examine all.

This is a cache, and no part of the replicated state. After a restart, it lists every service.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .services import Service


class UndecidedServices:
    """Any change adds a service to `waiting`. It stays there until the log has the right decision."""

    def __init__(self) -> None:
        self.waiting: dict[int, Service] = {}
        """By number."""
        self._confirmed: dict[int, tuple[object, ...]] = {}
        """By number: the facts for which the recorded decision was right."""

    def take(self, limit: int) -> list[Service]:
        """Return some services whose facts have changed. Most only have other tasks, and are dropped."""
        changed, unchanged = [], []
        for number, service in self.waiting.items():
            if self._confirmed.get(number) == _list_facts(service):
                unchanged.append(number)
                continue
            changed.append(service)
            if len(changed) == limit:
                break
        for number in unchanged:
            del self.waiting[number]
        return changed

    def confirm(self, service: Service) -> None:
        """Note that the log has the right decision for a service."""
        self._confirmed[service.number] = _list_facts(service)
        del self.waiting[service.number]

    def postpone(self, service: Service) -> None:
        """Leave a service alone until its next change."""
        del self.waiting[service.number]

    def forget(self, service: Service) -> None:
        self.waiting.pop(service.number, None)
        self._confirmed.pop(service.number, None)


def _list_facts(service: Service) -> tuple[object, ...]:
    """List everything that `scheduling/replacement.py` reads, and what it has decided."""
    of_stack = service.stack, service.like_compose, service.is_joined
    return service.version, service.has_volumes, of_stack, service.recorded_replacement
