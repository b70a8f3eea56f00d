"""Tells this host's web server which domains it should serve, and with which certificates."""

from ...ingress.domains.messages import ClusterSites, HostLeft, PublisherStarted
from ...messages import (
    DOMAIN_PUBLISHER,
    LeaderView,
)
from ..base.part import Part, PartContext, handles
from .certificates import Certificates


class Sites(Part):
    """Keeps the web server's sites up to date. Only cluster 0 has `certificates`."""

    def __init__(self, shared: PartContext, certificates: Certificates | None) -> None:
        super().__init__(shared)
        self._certificates = certificates

    def viewed(self, view: LeaderView) -> None:
        self._publish(view, is_again=False)

    @handles(PublisherStarted)
    def publisher_started(self, _: PublisherStarted) -> None:
        if self._door.view is not None:
            self._publish(self._door.view, is_again=True)

    def _publish(self, view: LeaderView, *, is_again: bool) -> None:
        context = self._door.context
        if not context.is_alive(DOMAIN_PUBLISHER):
            return
        if self._directory.hosts.has_left:
            context.send(DOMAIN_PUBLISHER, HostLeft())
            return
        drained = None if self._certificates is None else self._list_drained_hosts(view)
        sites = ClusterSites(
            cluster=self._offer.cluster, sites=view.sites, drained_hosts=drained, port_claims=view.port_claims
        )
        context.send(DOMAIN_PUBLISHER, sites)
        if self._certificates is not None:
            self._certificates.publish(view, is_again=is_again)

    def _list_drained_hosts(self, view: LeaderView) -> tuple[str, ...]:
        if not view.draining:
            return ()
        table, draining = self._directory.hosts, set(view.draining)
        active = {table.host_of(node) for node in view.nodes if node.name not in draining}
        return tuple([host.id for host in view.hosts.all if host.id not in active])
