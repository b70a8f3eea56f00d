"""The faults that the simulated proxy and the simulated web server have in common."""

from collections.abc import Callable

from ..runtimes.supervision import MAX_IDLE_S


class SimulatedDaemon:
    """A process in memory, which can be killed or frozen. While `is_away`, it neither answers nor starts."""

    def __init__(self, name: str) -> None:
        self.is_away = False
        self.report_fault: Callable[[str], None] = lambda fault: None
        self._name = name
        self._frozen_clock: Callable[[], float] | None = None
        self._asked_s: float | None = None

    def kill(self) -> None:
        """End the process. Its owner starts another."""
        self._frozen_clock = self._asked_s = None

    def freeze(self, clock: Callable[[], float]) -> None:
        """Freeze the process. It is killed once a request has waited as long as it would for a real daemon. `clock`
        returns the virtual time in seconds."""
        self._frozen_clock = clock

    def thaw(self) -> None:
        """Let the process continue, if it is still frozen."""
        self._frozen_clock = self._asked_s = None

    @property
    def is_frozen(self) -> bool:
        return self._frozen_clock is not None

    def _find_fault(self) -> str:
        """Return why a request gets no answer, or an empty string if it gets one. Nothing can block in virtual time, so
        the owner has to ask again."""
        if self._frozen_clock is not None:
            now_s = self._frozen_clock()
            if self._asked_s is None:
                self._asked_s = now_s
            if now_s < self._asked_s + MAX_IDLE_S:
                return f"{self._name} does not answer"
            self.kill()
        return f"{self._name} is away" if self.is_away else ""
