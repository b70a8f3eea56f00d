"""What the middlewares of a router mean for its domains."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from ...state.specs.credentials import HIDDEN
from ..domains import MOST_NETWORKS, network_of
from ..passwords import MOST_USERS, fault_of, is_plain
from .redirects import redirect_of
from .rules import Place

Options = Mapping[str, str]
"""The labels of a router, service or middleware. Each key is the part of the label after the name, in lower case."""
_MOST = 50
_HARMLESS = ("compress", "buffering", "retry", "circuitbreaker", "errors", "contenttype", "headers")
_SETTINGS = {"compress": "compress: true", "headers": "headers", "errors": "unavailable_page"}
"""The settings of a domain that do the job of these middlewares, though not in exactly the same way."""
_NO_GUARDS = (*_HARMLESS, "redirectscheme", "stripprefix", "redirectregex", "ratelimit", "inflightreq")
_REQUEST_HEADERS = "customrequestheaders."


class Middleware(NamedTuple):
    """A Traefik middleware. `kind` is, for example, `basicauth`. It is empty if the labels define none, or several."""

    name: str
    kind: str = ""
    options: Options = {}

    @property
    def is_harmless(self) -> bool:
        """Whether a site works without this middleware, and is just as safe. One that replaces request headers is
        usually not harmless, because programs may trust those headers."""
        if self.kind == "redirectregex":
            return "well-known" in self.options.get("regex", "")  # Tells calendar programs where to look.
        replaced = {key.removeprefix(_REQUEST_HEADERS) for key in self.options if key.startswith(_REQUEST_HEADERS)}
        return self.kind in _HARMLESS and replaced <= {"x-forwarded-proto", "x-forwarded-port", "x-forwarded-ssl"}

    @property
    def may_guard(self) -> bool:
        """Whether it may keep visitors out."""
        return self.kind not in _NO_GUARDS or (self.kind == "headers" and not self.is_harmless)

    @property
    def described(self) -> str:
        return f"the middleware {self.name[:100]}" + (f" ({self.kind[:100]})" if self.kind else "")


def items(text: str) -> list[str]:
    """Split a list in a label into its items."""
    return [item.strip() for item in text.split(",") if item.strip()]


def local_name(name: str) -> str:
    """Remove the provider suffix from a name if it is `@docker` or `@swarm`, which both refer to labels."""
    return name.strip().lower().removesuffix("@docker").removesuffix("@swarm")


def middlewares_in(names: str, defined: Mapping[str, Options]) -> Iterator[Middleware]:
    """Yield the middlewares in a list, with each chain replaced by its members."""
    left = items(names)[::-1]
    for _ in range(_MOST):
        if not left:
            return
        middleware = _middleware(local_name(left.pop()), defined)
        if middleware.kind == "chain" and set(middleware.options) == {"middlewares"}:
            left += items(middleware.options["middlewares"])[::-1]
        else:
            yield middleware
    if left:
        yield Middleware(left[-1])


def _middleware(name: str, defined: Mapping[str, Options]) -> Middleware:
    labels = [(*key.partition("."), value) for key, value in defined.get(name, {}).items()]
    if len({kind for kind, *_ in labels}) != 1:
        return Middleware(name)
    return Middleware(name, labels[0][0], {option: value for _, _, option, value in labels if option})


class Unsupported(Exception):
    """A domain cannot do what a label asks. The message says what that is."""


Settings = dict[str, Any]
"""The settings of a domain, as in a spec."""


def settings_of(middlewares: list[Middleware], place: Place) -> Settings:
    """Return the settings that correspond to a router's middlewares at one of its places. Raises Unsupported."""
    found: Settings = {}
    for middleware in middlewares:
        if middleware.is_harmless or middleware.kind == "redirectscheme":
            continue
        if not middleware.kind:
            raise Unsupported(f"{middleware.described} is not defined by the labels of this stack")
        if middleware.kind not in _KINDS:
            raise Unsupported(f"{middleware.described} is not supported")
        read, known = _KINDS[middleware.kind]
        if unknown := [option for option in middleware.options if option not in known]:
            raise Unsupported(f"the option {unknown[0][:100]} of {middleware.described} is not supported")
        for key, value in read(middleware, place).items():
            if found.setdefault(key, value) != value:
                raise Unsupported(f"{middleware.described} is the second of its kind")
    if "redirect" in found and "strip_prefix" in found:
        raise Unsupported("a prefix cannot be stripped from a redirect")
    return found


def ignored_in(middlewares: list[Middleware]) -> Iterator[str]:
    """Describe each part of these middlewares that is harmless and has no effect."""
    for middleware in middlewares:
        if middleware.is_harmless and middleware.kind in _SETTINGS:
            setting = _SETTINGS[middleware.kind]
            yield f"{middleware.described} is not applied; list the domain in x-raftyard.domains, with `{setting}`"
        elif middleware.is_harmless:
            yield f"{middleware.described} has no equivalent"
        elif middleware.kind == "basicauth" and is_true(middleware.options.get("removeheader", "")):
            yield f"removeheader of {middleware.described} has no equivalent"


def is_true(text: str) -> bool:
    return text.lower() in ("true", "t", "1")


def _password(middleware: Middleware, _: Place) -> Settings:
    logins = list(dict.fromkeys(items(middleware.options.get("users", ""))))
    faults = [] if logins == [HIDDEN] else [login for login in logins if fault_of(login) or is_plain(login)]
    if faults or not 0 < len(logins) <= MOST_USERS:
        what = f"1 to {MOST_USERS} lines from `htpasswd -nB USER`, with $ written as $$"
        raise Unsupported(f"the users of {middleware.described} are not {what}")
    return {"password": logins}


def _allow(middleware: Middleware, _: Place) -> Settings:
    networks = [network_of(source) for source in items(middleware.options.get("sourcerange", ""))]
    if not all(networks) or not 0 < len(networks) <= MOST_NETWORKS:
        raise Unsupported(f"{middleware.described} does not list 1 to {MOST_NETWORKS} addresses or networks")
    return {"allow": networks}


def _strip_prefix(middleware: Middleware, place: Place) -> Settings:
    """Read `stripprefix`. Traefik strips the first prefix with which a request begins."""
    for prefix in items(middleware.options.get("prefixes", "")):
        if prefix.rstrip("/") == place.path.rstrip("/"):
            return {"strip_prefix": True} if prefix.rstrip("/") else {}
        if prefix.startswith(place.path) or place.path.startswith(prefix):
            raise Unsupported(f"{middleware.described} strips a prefix that differs from the rule's prefix")
    return {}


def _redirect(middleware: Middleware, place: Place) -> Settings:
    options = middleware.options
    target = redirect_of(options.get("regex", ""), options.get("replacement", ""), place.name)
    if target is None:
        raise Unsupported(f"{middleware.described} does more than replace the domain")
    return {"redirect": target, "temporary": not is_true(options.get("permanent", ""))} if target else {}


_KINDS: dict[str, tuple[Callable[[Middleware, Place], Settings], tuple[str, ...]]] = {
    "basicauth": (_password, ("users", "realm", "removeheader")),
    "ipallowlist": (_allow, ("sourcerange", "rejectstatuscode")),
    "ipwhitelist": (_allow, ("sourcerange",)),
    "stripprefix": (_strip_prefix, ("prefixes", "forceslash")),
    "redirectregex": (_redirect, ("regex", "replacement", "permanent")),
}
"""For each kind of middleware: the function that reads it, and the options that this function knows."""
