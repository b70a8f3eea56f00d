"""Where a rollback has to go, as a user would work it out on paper."""

from collections.abc import Collection
from typing import NamedTuple


class Build(NamedTuple):
    """What a service runs: the tag of its image, and a variable."""

    tag: int
    setting: int = 0


Stack = dict[str, Build]


class ReleaseModel:
    """Knows nothing of restarts, scaling, stops, hosts or guards, because they make no difference."""

    def __init__(self) -> None:
        self.running: Stack = {}
        self.releases: list[tuple[Stack, Collection[str]]] = []
        """Each with the services that have not worked."""
        self.kept: list[int] = []
        """The positions of the last ten. The last two that worked are always among them."""

    def release(self, changed: Stack, failed: Collection[str] = ()) -> None:
        """Record a deployment, an edit or a rollback. Failed services keep running what they had."""
        self.releases.append((self.running | changed, failed))
        self.running = self.running | {name: build for name, build in changed.items() if name not in failed}
        if len(self.kept) == 10:
            working = [position for position in self.kept if not self.releases[position][1]]
            self.kept.remove(min(set(self.kept) - set(working[-2:])))
        self.kept.append(len(self.releases) - 1)

    def find_target(self, *, is_clean: bool = True) -> Stack | None:
        """The newest release that worked and differs from what runs. All differ from a stack that is down or stuck."""
        kept = [self.releases[position] for position in self.kept]
        worked = [stack for stack, failed in reversed(kept) if not failed]
        return next((stack for stack in worked if stack != self.running or not is_clean), None)

    def find_service_target(self, name: str) -> Stack | None:
        worked = [stack[name] for stack, failed in reversed(self.releases) if name not in failed]
        return next(({name: build} for build in worked if build != self.running[name]), None)
