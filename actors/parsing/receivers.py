"""Who should be notified: a name and a URL. Errors do not contain the URL, which has secrets."""

import re
from urllib.parse import SplitResult, urlsplit

from ..state.specs.credentials import HIDDEN
from .errors import InvalidCall

LONGEST = 2_000
"""The maximum number of characters of a URL."""
_WEB = ("http", "https")
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.@-]{0,62}", re.ASCII)
_SCHEME = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*://\S+", re.ASCII)


def read_receiver(name: str, url: str, *, is_heartbeat: bool = False) -> tuple[str, str]:
    """Validate a receiver, and return its name and URL. By default, it is named after its web server or service. Raises
    InvalidCall."""
    url = url.strip()
    if len(url) > LONGEST:
        raise InvalidCall("$.url", f"the URL has more than {LONGEST} characters", "use a shorter one")
    if not _SCHEME.fullmatch(url) or not url.isprintable():
        hint = "use for example https://example.com/hook, or ntfys://example.com/TOPIC"
        raise InvalidCall("$.url", "this is not a URL", hint)
    parts = _split(url)
    if parts is None or (parts.scheme in _WEB and not parts.hostname):
        raise InvalidCall("$.url", "the URL has no valid host", "use for example https://example.com/hook")
    if is_heartbeat:
        if parts.scheme not in _WEB:
            hint = "use the http:// or https:// URL that your monitor shows"
            raise InvalidCall("$.url", "heartbeats can only be sent to a web server", hint)
        name = name or f"heartbeat-{parts.hostname}"[:63]
    name = name or (parts.hostname if parts.scheme in _WEB and parts.hostname else parts.scheme)
    if not _NAME.fullmatch(name):
        hint = "use 1 to 63 letters, digits, - _ . and @, starting with a letter or digit"
        raise InvalidCall("$.name", f"{name[:100]!r} cannot be the name of a receiver", hint)
    return name, url


def hidden_url(url: str) -> str:
    """Return the URL without anything that could be secret: `https://example.com/<hidden>`. The part after the scheme
    is only a host in URLs of web servers."""
    parts = _split(url)
    if parts is None or parts.scheme not in _WEB:
        return f"{url.partition('://')[0]}://{HIDDEN}"
    host = parts.netloc.rpartition("@")[2]
    return f"{parts.scheme}://{host}" + (f"/{HIDDEN}" if parts.path.strip("/") or parts.query or parts.fragment else "")


def _split(url: str) -> SplitResult | None:
    try:
        parts = urlsplit(url)
        parts.port  # noqa: B018 (it is checked when it is read)
    except ValueError:
        return None
    return parts
