"""Runs certbot for one domain, independently of the settings of this machine, and reads its result.

DATA/.domains/certbot/
  cli.ini, python/     its settings, and what keeps it from reading others
  root.pem             the certificate of a private authority
  config/accounts      its account with each authority. The rest of config/ is deleted after each run
  output, logs/        its messages
"""

import os
import re
import shutil
import subprocess
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import urlsplit

from ...causes.stored import without_advice_mark
from ...storage.text_files import read_pem
from .certbot_log import Refusal, read_refusal
lazy from .supplied import WrongCertificate, servable

_SETTINGS = """\
server = {authority}
config-dir = {folder}/config
work-dir = {folder}/work
logs-dir = {folder}/logs
max-log-backups = 5
non-interactive = True
agree-tos = True
register-unsafely-without-email = True
authenticator = standalone
preferred-challenges = http
http-01-address = 127.0.0.1
pre-hook = true
post-hook = true
"""
_WITHOUT_DEFAULT_FILES = """\
try:
    from configargparse import ArgumentParser
except ImportError:
    pass
else:
    def __init__(self, *args, _original=ArgumentParser.__init__, **options):
        options.pop("default_config_files", None)
        _original(self, *args, **options)

    ArgumentParser.__init__ = __init__
"""
"""Code that keeps certbot from reading its default configuration files. Its Python runs this first, as `sitecustomize`.
Otherwise, certbot reads /etc/letsencrypt/cli.ini even with `--config`. It has no option to prevent that, or to undo a
line such as `staging = True`."""
_PYTHON = re.compile(rb"#! *(/\S*/python[\d.]*) +-\w*[EI]")
"""The first line of a script whose Python ignores PYTHONPATH, as pipx writes it."""
_RETRY_AFTER = re.compile(r"retry after (\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)")
_ADVICE = {
    "connection": "open port 80 on all hosts that the domain's DNS records point to",
    "dns": "point the domain's DNS record to this cluster",
    "unauthorized": "point the domain's DNS record to this cluster; another web server answers there now, or a "
    "proxy or CDN that has to pass /.well-known/acme-challenge/ on",
}
_CLOUDFLARE_UNREACHED = (
    "Cloudflare's proxy does not reach this cluster: check the address in the DNS record, and open ports 80 and 443"
)
_CLOUDFLARE_ADVICE = {
    **dict.fromkeys(("520", "521", "522", "523", "524"), _CLOUDFLARE_UNREACHED),
    "525": "Cloudflare's proxy cannot connect with HTTPS: check that port 443 leads to this cluster, or turn off the "
    "proxy until the certificate has arrived",
    "526": "Cloudflare's proxy demands a trusted certificate: set its SSL/TLS mode to Full, without strict, until the "
    "certificate has arrived",
    "530": "Cloudflare's proxy cannot find this cluster: check the DNS record or the tunnel",
}
"""Advice for each HTTP status that the authority may have received. Only Cloudflare uses these statuses."""
_STATUS = re.compile(r" (\d{3})$")
_REDIRECT_LOOP = re.compile("too many redirects|redirect loop", re.IGNORECASE)
_LOOP_ADVICE = "a proxy or CDN redirects in a circle: let it pass /.well-known/acme-challenge/ on to this cluster"
_READ_LOG = "read .domains/certbot/logs in the data directory"


class NotObtained(Exception):
    """No certificate could be obtained. The message has the reason, a semicolon, and advice. `refused_until_s` is the
    time until which the authority will refuse again, if it named one."""

    def __init__(self, reason: str, refused_until_s: float = 0.0) -> None:
        super().__init__(reason)
        self.refused_until_s = refused_until_s


class CertbotRun:
    """A process of certbot. `options` are added to its command. Raises OSError and NotObtained."""

    def __init__(
        self, program: str, folder: Path, authority: str, root: Path | None, domain: str, options: list[str]
    ) -> None:
        self.domain = domain
        self._folder = folder
        self._clear()
        (folder / "cli.ini").write_text(_SETTINGS.format(authority=authority, folder=folder), encoding="utf-8")
        command = [*_command(program), "certonly", "--config", str(folder / "cli.ini"), *options]
        with (folder / "output").open("wb") as output:
            self._process = subprocess.Popen(
                [*command, "--domain", domain, "--cert-name", domain],
                env=_environment(folder, root),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )

    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def result(self) -> str:
        """End the process, and return the certificate with its chain and key. No copy remains on disk. Raises
        NotObtained."""
        live = self._folder / "config" / "live" / self.domain
        try:
            if not self.has_ended():
                raise NotObtained(f"certbot did not finish in time; {_READ_LOG}")
            if self._process.returncode:
                output = (self._folder / "output").read_text(errors="replace")
                # Without these words, it has not got far enough to replace the log of its previous run.
                has_log = "Saving debug log" in output
                raise _explained(output, read_refusal(self._folder / "logs" / "letsencrypt.log") if has_log else None)
            return servable(read_pem(live / "fullchain.pem"), read_pem(live / "privkey.pem"))
        except WrongCertificate as error:
            raise NotObtained(f"what the authority has issued cannot be served: {error}; use another one") from None
        except OSError as error:
            raise NotObtained(f"certbot left no certificate ({error.strerror}); {_READ_LOG}") from None
        finally:
            self.end()

    def end(self) -> None:
        self._process.kill()
        self._process.wait()
        self._clear()

    def _clear(self) -> None:
        for name in ("live", "archive", "renewal", "keys", "csr"):
            shutil.rmtree(self._folder / "config" / name, ignore_errors=True)


def has_used_another(folder: Path, authority: str) -> bool:
    """Check whether certbot has an account with any other authority."""
    accounts = folder / "config" / "accounts"
    url = urlsplit(authority)
    own = accounts / f"{url.netloc}{url.path}"
    return any(file.parent.parent != own for file in accounts.rglob("regr.json"))


def _command(program: str) -> list[str]:
    with suppress(OSError), open(program, "rb") as file:
        if python := _PYTHON.match(file.readline(1_000)):
            return [os.fsdecode(python[1]), program]
    return [program]


def _environment(folder: Path, root: Path | None) -> dict[str, str]:
    python = folder / "python"
    python.mkdir(exist_ok=True)
    (python / "sitecustomize.py").write_text(_WITHOUT_DEFAULT_FILES, encoding="utf-8")
    found = os.environ | {"HOME": str(folder), "XDG_CONFIG_HOME": str(folder), "PYTHONPATH": str(python)}
    if root is not None:
        try:
            certificate = read_pem(root)
        except OSError as error:
            raise NotObtained(f"{root} cannot be read ({error.strerror}); correct CERTIFICATES_ROOT") from None
        (folder / "root.pem").write_text(certificate, encoding="ascii")
        found["REQUESTS_CA_BUNDLE"] = str(folder / "root.pem")
    return found


def _explained(output: str, refusal: Refusal | None) -> NotObtained:
    kind = re.search(r"^ *Type: +(\w+)", output, re.MULTILINE)
    detail = re.search(r"^ *Detail: +(.*)", output, re.MULTILINE)
    if kind is not None and detail is not None:
        return NotObtained(f"the certificate authority says: {_one_clause(detail[1])}; {_advise(kind[1], detail[1])}")
    lines = [line for line in output.splitlines() if not line.startswith(("Saving", "Ask for", "Running"))]
    told = f"certbot obtained no certificate ({_one_clause(' '.join(lines))})"
    until_s = _find_retry_time(output)
    if refusal is not None:
        told = f"the certificate authority says: {_one_clause(refusal.detail)}"
        until_s = _find_retry_time(refusal.detail) or refusal.retry_at_s
    if not until_s:
        return NotObtained(f"{told}; {_READ_LOG}")
    until = datetime.fromtimestamp(until_s, UTC)
    return NotObtained(f"{told}; wait until {until:%Y-%m-%d %H:%M:%S} UTC, when the request is repeated", until_s)


def _find_retry_time(text: str) -> float:
    """Return the time that a message of Let's Encrypt names, or 0."""
    if limit := _RETRY_AFTER.search(text):
        with suppress(ValueError):
            return datetime.fromisoformat(f"{limit[1]}T{limit[2]}").replace(tzinfo=UTC).timestamp()
    return 0.0


def _advise(kind: str, detail: str) -> str:
    """Select the advice for a failed challenge."""
    if (status := _STATUS.search(detail.strip())) and status[1] in _CLOUDFLARE_ADVICE:
        return _CLOUDFLARE_ADVICE[status[1]]
    if _REDIRECT_LOOP.search(detail):
        return _LOOP_ADVICE
    return _ADVICE.get(kind, "the authority's documentation explains this")


def _one_clause(text: str) -> str:
    return without_advice_mark(" ".join(text.split())[:300])
