"""A resource of which each process needs its own, because it has threads or connections."""

from collections.abc import Callable
from threading import Lock

from .errors import SystemClosed
from .forked import tell_if_forked


class PerProcess[Resource]:
    """Opens the resource on its first use, and again in each forked process."""

    def __init__(self, open_resource: Callable[[], Resource]) -> None:
        self._open_resource = open_resource
        self._resource: Resource | None = None
        self._is_closed = False
        self._lock = Lock()
        tell_if_forked(self)

    def get(self) -> Resource:
        """Return the resource of this process. Raises SystemClosed."""
        with self._lock:
            if self._is_closed:
                raise SystemClosed
            if self._resource is None:
                self._resource = self._open_resource()
            return self._resource

    def release(self) -> Resource | None:
        """Open no more resources, and return the one that the caller has to close."""
        with self._lock:
            self._is_closed = True
            return self._resource

    def forked(self) -> None:
        """Leave the resource to the original process."""
        self._resource, self._lock = None, Lock()
