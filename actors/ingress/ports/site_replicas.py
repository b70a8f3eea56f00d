"""What an Engine and the PortPublisher tell each other about the replicas whose pages are requested."""

from collections.abc import Callable
from concurrent.futures import Future

from ...messages import Message
from ...state.specs.service import Domain
from .backend import Backend

Version = tuple[str, int, int]
"""A cluster, the number of a service, and its template."""


class ReplicaPage(Message, frozen=True, kw_only=True, gc=False):
    """A page of one replica. `route` has no name if the service has no domain."""

    backend: Backend
    route: Domain
    path: str
    is_listed: bool = False
    """Whether it is one of the user's `check_pages`, and not the front page."""
    expected: int = 0
    """The status that it must have, without following a redirect. 0 if any good one will do."""
    own_routes: tuple[Domain, ...] = ()
    other_routes: tuple[Domain, ...] = ()
    """The routes of its domains on which a redirect is followed, and the routes on which it is not."""

    @property
    def url(self) -> str:
        return f"https://{self.route.name}{self.path}" if self.route.name else f"http://localhost{self.path}"


RequestPage = Callable[[ReplicaPage], Future[int | None]]
"""See `Proxy.request_page`."""


class SiteReplica(Message, frozen=True, kw_only=True, gc=False):
    """A running replica with its pages. `id` is the engine's."""

    id: str
    version: Version
    pages: tuple[ReplicaPage, ...]


class SiteReplicas(Message, frozen=True, kw_only=True, gc=False):
    """The replicas with pages. The `gated` ones get no visitors until they have answered them."""

    serving: tuple[SiteReplica, ...] = ()
    gated: tuple[SiteReplica, ...] = ()
    successors: tuple[tuple[str, int], ...] = ()
    """The cluster and number of each site that has a replica which is about to start."""

    def __add__(self, other: SiteReplicas) -> SiteReplicas:
        return SiteReplicas(
            serving=self.serving + other.serving,
            gated=self.gated + other.gated,
            successors=self.successors + other.successors,
        )


class GateState(Message, frozen=True, kw_only=True, gc=False):
    """How far a new replica has come. See `PageGate` in `rollouts/page_gate.py`."""

    is_open: bool = False
    answers: str = ""
    """A request for a page that keeps the gate closed, and what both versions have answered."""
    is_silent: bool = False
    failed_after_s: float = 0.0
    """0 while it has time."""
