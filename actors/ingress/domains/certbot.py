"""Obtains certificates from an ACME authority with certbot, which runs beside this program for a few seconds.

The authority asks for a proof at http://DOMAIN/.well-known/acme-challenge/…, which certbot answers itself: the web
servers of all hosts forward this path to it. A CDN may redirect that request to HTTPS, so a domain first gets a
certificate from the cluster's own authority.
"""

import shutil
import socket
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

from ...problems.domains import PENDING
from ...state.values.certificates import CertificateRecord, best_for, is_private, lacks_trust
from .attempts import Attempts
from .certbot_run import CertbotRun, NotObtained, has_used_another
from .haproxy import FOLDER
from .issuer import LocalIssuer, Obtained, due
lazy from .authority import record_of

_SPREAD_S = 2.0
"""How long it may take until the web servers of all hosts forward the proof, after the first of them has started."""
_LONGEST_RUN_S = 300.0
"""The time limit of one run of certbot. Other domains have to wait while it runs."""
_FROM = "Authority: "
"""The prefix of the line that names the issuing authority. It comes before the first block of a certificate, where PEM
allows any text."""
_WILDCARD = (
    "the authority only issues a wildcard certificate after a DNS challenge; "
    "obtain one yourself, and supply it with `raftyard certificate add`"
)
_LIMITED = "; the authority's limits allow no attempt now, and the next one follows automatically"
_WRONG_CLOCK = "the new certificate is already due for renewal; correct the clock of the server"


class Certbot:
    """The `Issuer` for publicly reachable domains. All other domains get certificates from the cluster's own authority.

    `authority` is the URL of the ACME directory. `root` is a file with the certificate of a private authority.
    """

    def __init__(self, data: Path, authority: str, root: Path | None = None) -> None:
        self._folder = data.resolve() / FOLDER / "certbot"
        self._authority = authority
        self._root = root
        self._mark = f"{_FROM}{authority}\n"
        self._has_changed = has_used_another(self._folder, authority)
        self._local = LocalIssuer()
        self._attempts = Attempts(self._folder / "attempts.json", authority)
        self._running: CertbotRun | None = None
        self._started_s = 0.0
        self._is_requested = False
        """Whether a deployment waits for the current run."""
        self._asked_s = 0.0
        """When domains were last asked for, or 0 if there were none."""
        self._since_s = 0.0
        """Since when this host forwards proofs without interruption."""
        self.port = _free_port()
        """Where certbot answers the authority, on loopback."""

    def obtain(self, domains: Collection[str], known: Sequence[CertificateRecord], now_s: float) -> Obtained:
        """Obtain certificates for one domain at a time. Domains that still lack one are reported as problems."""
        now_ms = int(now_s * 1000)
        public = [name for name in domains if not is_private(name)]
        untrusted = [name for name in public if lacks_trust(name, known, now_ms)]
        found, problems, _ = self._local.obtain([*filter(is_private, domains), *untrusted], known, now_s)
        foreign = {record.digest for record in known if record.source == "acme" and self._is_foreign(record)}
        missing = due(public, known, "acme", now_s, foreign)
        problems = problems | {name: _WILDCARD for name in missing if name.startswith("*.")}
        missing = {name: before for name, before in missing.items() if name not in problems}
        record = self._finish(now_s)
        if record is not None and record.name in missing:
            found = (*found, (record, missing.pop(record.name)))
        if now_s - self._asked_s > _SPREAD_S:
            self._since_s = now_s
        self._asked_s = now_s if domains else 0.0
        served = [name for name in missing if best_for(name, known, now_ms) is not None]
        if self._running is None and (domain := self._attempts.next_of(served, now_s)):
            program = shutil.which("certbot")
            if program is None:
                problems |= dict.fromkeys(missing, "certbot is not installed; apt-get install certbot")
                return Obtained(found, problems, lacks="certbot")
            self._start(program, domain, now_s)
        for name, before in missing.items():
            failures = self._attempts.failures(name)
            # A single failed renewal does not matter, because there is enough time to try again.
            has_failed = failures.reason and (not before or before in foreign or failures.count > 1)
            if has_failed and not (name in untrusted and self._is_retrying(name, now_s)):
                is_held = name in self._attempts.requested and not self._attempts.allows(name, now_s)
                problems[name] = failures.reason + (_LIMITED if is_held else "")
            elif name in untrusted:
                problems[name] = PENDING
        return Obtained(found, problems)

    def retry(self, domains: Collection[str]) -> None:
        self._attempts.requested.update(domains)

    def _is_retrying(self, domain: str, now_s: float) -> bool:
        """Check whether a deployment has triggered a new attempt. The previous failure must then not count as that
        deployment's verdict."""
        if self._running is not None and self._running.domain == domain and self._is_requested:
            return True
        return domain in self._attempts.requested and self._attempts.allows(domain, now_s)

    def close(self) -> None:
        """Stop the current run, because this program is ending and nobody would read the result."""
        if self._running is not None:
            self._running.end()
            self._running = None

    def _is_foreign(self, certificate: CertificateRecord) -> bool:
        """Check whether another authority issued a certificate. Certificates from earlier releases do not name
        their issuer."""
        return not certificate.pem.startswith(self._mark) if certificate.pem.startswith(_FROM) else self._has_changed

    def _start(self, program: str, domain: str, now_s: float) -> None:
        options = ["--http-01-port", str(self.port)]
        if now_s - self._since_s < _SPREAD_S:
            # The authority may ask any host, so all hosts need time to begin forwarding proofs. Certbot's start usually
            # takes a part of that time, and it waits another second if some is left.
            options += ["--pre-hook", f"sleep $(($(date +%s) < {int(self._since_s + _SPREAD_S)}))"]
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._is_requested = domain in self._attempts.requested
        self._attempts.begin(domain, now_s)
        self._started_s = now_s
        try:
            self._running = CertbotRun(program, self._folder, self._authority, self._root, domain, options)
        except NotObtained as error:
            self._attempts.fail(domain, now_s, str(error))
        except OSError as error:
            self._attempts.fail(domain, now_s, f"certbot cannot be started ({error.strerror}); check {program}")

    def _finish(self, now_s: float) -> CertificateRecord | None:
        """Return the new certificate, if a run has just obtained one."""
        run = self._running
        if run is None or not (run.has_ended() or now_s - self._started_s > _LONGEST_RUN_S):
            return None
        self._running = None
        try:
            record = record_of(self._mark + run.result(), "acme")
        except NotObtained as error:
            self.port = _free_port()  # Another program may have taken the previous one.
            self._attempts.fail(run.domain, now_s, str(error), error.refused_until_s)
            return None
        with suppress(OSError):  # The certificate matters more than the record of its attempt.
            if record.renew_ms <= now_s * 1000:
                self._attempts.fail(run.domain, now_s, _WRONG_CLOCK)
            else:
                self._attempts.succeed(run.domain, now_s)
        return record


def _free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return int(free.getsockname()[1])
