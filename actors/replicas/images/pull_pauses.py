"""Pauses between attempts to pull an image that was refused. Registries limit the number of requests, and count refused
ones, too: Docker Hub allows 100 in six hours."""

import msgspec

from ...system.backoff import Backoff

BACKOFF = Backoff(first_s=(1.0, 15.0), longest_s=1_800.0)
MAX_CHEAP_PAUSE_S = 30.0
"""The longest pause after attempts that have neither asked a registry nor copied anything. A host with the image may
return soon."""
FINAL = 3
"""After this many refusals, an update fails."""

Version = tuple[str, str, int]
Attempt = tuple[Version, int]
"""A version of a service, and how often it was deployed again."""


class Refusal(msgspec.Struct, frozen=True, kw_only=True):
    """The last refusal of a pull. `attempts` are the attempts that have asked for the image. Any other attempt need not
    wait for the pause, because somebody may have corrected the problem."""

    reason: str
    is_gone: bool
    backoff: Backoff
    attempts: tuple[Attempt, ...]

    @property
    def is_final(self) -> bool:
        return self.is_gone or self.backoff.failures >= FINAL

    @property
    def pause_s(self) -> float:
        return self.backoff.pause_s


class PullPauses:
    """The refusals of all images, by name."""

    def __init__(self) -> None:
        self._refusals: dict[str, Refusal] = {}

    def refusal(self, image: str, attempt: Attempt, now_ns: int) -> Refusal | None:
        """Return why the image must not be requested now for this attempt, or None if it may be."""
        found = self._refusals.get(image)
        return None if found is None or found.backoff.is_due(now_ns) or attempt not in found.attempts else found

    def last(self, image: str, attempt: Attempt) -> Refusal | None:
        """Return the last refusal for this attempt, unless the image was pulled since."""
        found = self._refusals.get(image)
        return found if found is not None and attempt in found.attempts else None

    def refused(
        self, image: str, attempt: Attempt, reason: str, now_ns: int, *, is_gone: bool, is_cheap: bool = False
    ) -> None:
        before = self._refusals.get(image)
        longest_s = MAX_CHEAP_PAUSE_S if is_cheap else BACKOFF.longest_s
        backoff = msgspec.structs.replace(BACKOFF if before is None else before.backoff, longest_s=longest_s)
        attempts = () if before is None else tuple([earlier for earlier in before.attempts if earlier != attempt])
        self._refusals[image] = Refusal(
            reason=reason,
            is_gone=is_gone,
            # Services that have waited for the same pull have been refused once.
            backoff=backoff.failed(now_ns) if backoff.is_due(now_ns) else backoff,
            attempts=(*attempts[-100:], attempt),
        )

    def pulled(self, image: str) -> None:
        self._refusals.pop(image, None)

    def forget(self, before_ns: int) -> None:
        """Forget the images that nobody has asked for since that time."""
        self._refusals = {
            image: refusal for image, refusal in self._refusals.items() if refusal.backoff.retry_ns >= before_ns
        }
