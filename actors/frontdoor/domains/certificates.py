"""Certificates in the log of cluster 0: users list, add and remove them, and this host's web server gets their keys."""

import msgspec

from ...errors import InvalidRequest, NotFound, Unavailable
from ...ingress.domains.messages import KnownCertificates, NewCertificates
from ...leader.answers.domains import CERTIFICATES
from ...messages import DOMAIN_PUBLISHER, NOBODY, LeaderView
from ...requests import AddCertificate, DescribeCertificates, RemoveCertificate
from ...responses import CertificateList, CertificateView, Done
from ...state.values import commands
from ...state.values.certificates import CertificateRecord, without_key
from ...system import Promise
from ...system.wall import time_in
from ...units import NS_PER_MS, NS_PER_S
from ..base.part import Part, PartContext, handles
lazy from ...ingress.domains.supplied import WrongCertificate, read_own

AGAIN_S = 1.0


class Certificates(Part):
    """Handles requests about certificates, and passes them to the web server. Hosts that only run replicas serve no
    domains, and get no keys."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._view: LeaderView | None = None
        self._shown_last: tuple[str, tuple[str, ...]] | None = None

    # -- for the web server

    def publish(self, view: LeaderView, *, is_again: bool) -> None:
        """Pass on the leader's certificates if they have changed. The leader's host obtains the missing ones. With
        `is_again`, the web server is notified even if nothing has changed."""
        self._view = view
        shown = view.node, view.certificates
        if self._directory.hosts.is_worker or (shown == self._shown_last and not is_again):
            return
        self._shown_last = shown
        self.records().on_settled(self._tell)

    def records(self) -> Promise[tuple[CertificateRecord, ...]]:
        """All certificates, with their keys."""
        if self._directory.hosts.is_worker:
            hint = "ask a host that votes"
            raise Unavailable("this host only runs replicas and has no certificates", hint=hint)
        return self._questions.ask_leader(CERTIFICATES()).then(
            lambda records: msgspec.convert(records, tuple[CertificateRecord, ...])
        )

    def _tell(self, records: Promise) -> None:
        view = self._view
        assert view is not None
        if records.error is not None:
            # There is no leader at the moment.
            self._questions.later(AGAIN_S, lambda: self.publish(view, is_again=True))
            return
        table = self._directory.hosts
        leader = next((spec for spec in view.nodes if spec.name == view.node), None)
        host = table.me if leader is None else table.host_of(leader)
        issuer = "" if host == table.me else self._directory.machine_of(host).get("host", "")
        self._door.context.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=records.value, issuer=issuer))

    @handles(NewCertificates)
    def store(self, message: NewCertificates) -> None:
        """Store the certificates that this host has obtained."""
        for certificate, replaces in message.certificates:
            command = commands.StoreCertificate(certificate=certificate, replaces=replaces)
            self._sender.change(command, NOBODY)
        if message.unused:
            self._sender.change(commands.RemoveCertificates(digests=message.unused), NOBODY)

    # -- for users

    @handles(DescribeCertificates)
    def list(self, _: DescribeCertificates) -> Promise[CertificateList]:
        """All certificates, without their keys."""
        return self.records().then(self._shown)

    def _shown(self, records: tuple[CertificateRecord, ...]) -> CertificateList:
        views = [self._view_of(record) for record in records if record.source != "authority"]
        authority = next((without_key(record.pem) for record in records if record.source == "authority"), "")
        return CertificateList(metadata={"count": len(views)}, results=views, authority=authority)

    def _view_of(self, record: CertificateRecord) -> CertificateView:
        now_ms = self._door.context.wall_ns() // NS_PER_MS
        return CertificateView(
            name=record.name,
            names=list(record.names),
            source=record.source,
            expires_at=time_in("UTC", record.expires_ms).isoformat(timespec="seconds"),
            has_expired=record.expires_ms <= now_ms,
        )

    @handles(AddCertificate)
    def add(self, request: AddCertificate) -> Promise[CertificateView]:
        """Store a certificate that the user supplies. It replaces an earlier certificate for the same domain."""
        try:
            made = read_own(request.certificate, request.key, self._door.context.wall_ns() / NS_PER_S)
        except WrongCertificate as error:
            raise InvalidRequest(error.reason, path=f"$.{error.field}", hint=error.hint) from None
        return self._sender.change(commands.StoreCertificate(certificate=made), request.by).then(
            lambda _: self._view_of(made)
        )

    @handles(RemoveCertificate)
    def remove(self, request: RemoveCertificate) -> Promise[Done]:
        """Remove all certificates with this name. Domains that are left without a certificate get a new one."""

        def removed(records: tuple[CertificateRecord, ...]) -> Promise:
            digests = tuple([record.digest for record in records if record.name == request.certificate])
            if not digests:
                raise NotFound(f"there is no certificate {request.certificate}", hint="raftyard certificate list")
            done: Done = {"status": "ok", "name": request.certificate}
            return self._sender.change(commands.RemoveCertificates(digests=digests), request.by).then(lambda _: done)

        return self.records().then(removed)
