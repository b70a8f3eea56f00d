"""The parts of HAProxy's configuration that forward requests: one backend for all plain routes, and one for each route
with settings, so that these settings do not slow down other routes.

Names, paths, addresses and hashes were validated when their spec was read. Other text of users is written in hex.
"""

from collections.abc import Iterator, Sequence
from hashlib import sha256
from pathlib import Path

from ...state.specs.domains import wildcard_of
from ...state.specs.service import Domain
from .haproxy_answers import compression_rules, header_rules, page_rules
from .haproxy_forwarding import FRESH, GRPC, Way, relay_sections, take_replica_name, to_grpc_server, to_proxy, to_relay
from .haproxy_routes import (
    PLAIN,
    PLAIN_RELAYED,
    ROUTES,
    backend_of,
    description_of,
    is_known_to_proxy,
    is_plain,
    is_relayed,
    may_serve_grpc,
    usual_spelling,
)
from .web_server import Route

AS_WILDCARD = "regsub(^[a-z0-9_-]+[.],*.)"
"""Converts a domain to the wildcard that stands for it."""
MOST_ATTEMPTS = 20
"""How many passwords one address may try within ten seconds. Checking one takes milliseconds or more."""
_APR1 = "$apr1$"
_TABLES = """\
backend logins
  stick-table type binary len 32 size 100k expire 10m
backend attempts
  stick-table type ipv6 size 100k expire 10s store http_req_rate(10s)"""


def backends_of(routes: Sequence[Route], visitor: str) -> str:
    """Return the backends for these routes. `visitor` is the expression for the visitor's address."""
    own = [route for route in routes if not is_plain(route)]
    divided = [
        route.domain for route in own if route.path or (route.settings is not None and route.settings.match == "exact")
    ]
    with_paths = {*divided, *map(wildcard_of, divided)}
    lines = [*_twins(PLAIN, [*_forwarding(1)], Way(), has_relay=False)]
    lines += _twins(PLAIN_RELAYED, [*_forwarding(1)], Way(), has_relay=True)
    lines += _user_lists([route.settings for route in own if route.settings is not None])
    for route in own:
        rules = [*_rules(route, visitor, has_paths=route.domain in with_paths)]
        lines.append(description_of(route))
        compresses = route.settings is not None and route.settings.compress
        lines += _twins(backend_of(route), rules, _way_of(route), has_relay=is_relayed(route), compresses=compresses)
        if may_serve_grpc(route) and (way := _way_of(route)):
            lines += [f"backend {backend_of(route)}{GRPC}", *rules, *to_grpc_server(way)]
    lines += relay_sections([way for route in own if is_relayed(route) and (way := _way_of(route))])
    return "\n".join(lines) + "\n"


def answer(status: int, text: str) -> str:
    """Return a rule that makes HAProxy answer by itself. The caller adds the condition."""
    return f'http-request return status {status} content-type text/plain string "{text}\\n"'


def _way_of(route: Route) -> Way | None:
    """Return how the replicas of a route are reached, or None for a redirect."""
    settings = route.settings or Domain(name=route.domain)
    return None if settings.redirect else Way(settings.protocol, settings.sticky, is_known_to_proxy(route))


def _twins(
    name: str, rules: Sequence[str], way: Way | None, *, has_relay: bool, compresses: bool = False
) -> Iterator[str]:
    """Yield the lines of a backend, and of its twin for unsafe methods."""
    for is_fresh in (False, True):
        yield f"backend {name}{FRESH if is_fresh else ''}"
        yield from rules
        if compresses:
            yield from compression_rules()
        if way is not None:
            yield from to_relay(way, compresses=compresses) if has_relay else to_proxy(way, is_fresh=is_fresh)


def _rules(route: Route, visitor: str, *, has_paths: bool) -> Iterator[str]:
    settings = route.settings or Domain(name=route.domain)
    yield from header_rules(settings)
    yield "  http-request set-var(txn.host) req.fhdr(host),field(1,:),lower"
    if route.is_strict:
        yield from _strictness(route, has_paths=has_paths)
    if settings.allow:
        yield from (f"  acl is_allowed {visitor} -m ip {network}" for network in settings.allow)
        yield f"  {answer(403, 'Your address is not allowed here.')} unless is_allowed"
    if settings.password:
        yield from _password(settings, visitor)
    if settings.strip_prefix:
        yield f"  http-request replace-path '^{settings.path.replace('.', '[.]')}/*(.*)' '/\\1'"
        yield f"  http-request set-header X-Forwarded-Prefix {settings.path}"
    if settings.redirect:
        yield from _redirect(settings)
    elif settings.unavailable_page:
        yield from _forwarding(4, refusal="http-request deny deny_status 503")
        yield from page_rules(settings)
    else:
        yield from _forwarding(4)


def _forwarding(field: int, refusal: str = "") -> Iterator[str]:
    """Yield the rules that forward to the host in this field of the map, and to the port in the next field.
    `refusal` replaces the rule that answers if there is no port."""
    host, port = f"var(txn.to),field({field},|)", f"var(txn.to),field({field + 1},|)"
    yield f"  {refusal or answer(503, 'No replica is running.')} if {{ {port} -m str 0 }}"
    yield f"  http-request set-dst {host}"
    yield f"  http-request set-dst-port {port}"
    yield from take_replica_name()


def _redirect(settings: Domain) -> Iterator[str]:
    target = settings.redirect
    is_name = "/" not in target
    location = "%[var(txn.location)]"
    if is_name:
        location = f"https://{location}%[req.fhdr(host),regsub(^[^:]*,)]"
    if is_name or (not target.startswith("/") and target.count("/") == 2):
        location += "%[pathq]"
    yield f"  http-request set-var(txn.location) bin({target.encode().hex()})"
    yield f"  http-request redirect location {location} code {307 if settings.temporary else 308}"


def _strictness(route: Route, *, has_paths: bool) -> Iterator[str]:
    """Yield the rules that refuse requests which a replica might mistake for requests to another route. Programs differ
    in what they decode, skip or ignore, so the path is normalized as the most lenient program would do it, and must
    then still match this route."""
    yield "  acl is_odd req.fhdr(host) -m reg -i '[^a-z0-9_.:-]|:.*[^0-9]'"
    refuse = f"  {answer(400, 'This spelling of the address is not accepted.')}"
    if has_paths:
        yield "  acl is_odd path -m len gt 4096"
        yield r"  acl is_odd path -m reg -i '\\|#|%(25)*([01][0-9a-f]|5c)|(;|%3b)[^/;]*%2[5f]'"
    yield f"{refuse} if is_odd"
    if has_paths:
        yield f"{refuse} unless {{ url -m reg -i '^(https?://[a-z0-9_.:-]+)?/' }}"
        decoded = "path," + _replaced("%(25)+([0-9a-f][0-9a-f])", r"%\2") + ",url_dec,lower"
        yield f"  http-request set-var(txn.usual) '{decoded},{_replaced('[;?#][^/]*', '')},concat(/)'"
        yield f"{refuse} if !{{ var(txn.usual) -m found }} or {{ var(txn.usual) -m reg '/[. ]+/' }}"
        shortened = _replaced("([^. ])[. ]+/", r"\1/") + "," + _replaced("//+", "/")
        yield f"  http-request set-var(txn.usual) 'var(txn.usual),{shortened},concat(?)'"
        look_up = f"regsub(^,~),concat(,txn.usual),map_beg({ROUTES}),field(4,|)"
        yield f"  http-request set-var(txn.meant) var(txn.host),{look_up}"
        yield f"  http-request set-var(txn.meant,ifnotset) var(txn.host),{AS_WILDCARD},{look_up}"
        yield f"{refuse} unless {{ var(txn.meant) -m str {usual_spelling(route)} }}"
    # Some frameworks prefer these to the request itself, and load balancers pass them on from visitors.
    yield "  http-request del-header ^x.(original.ur[il]|rewrite.url|forwarded.(host|uri|path|prefix)|host)$ -m reg"
    yield "  http-request add-header X-Forwarded-Host %[req.fhdr(host)]"


def _replaced(pattern: str, text: str) -> str:
    return f'regsub("{pattern}","{text}",gi)'


def _password(settings: Domain, visitor: str) -> Iterator[str]:
    """Yield the rules that ask for a password. Accepted logins are remembered, so that the hash is not computed for
    each request."""
    users = _user_list(settings)
    ask = f"  http-request auth realm {settings.name}"
    yield f"  http-request set-var(txn.login) req.fhdr(authorization,1),sha2,hex,concat({users}),sha2"
    yield f"{ask} unless {{ var(txn.login) -m found }}"
    yield "  http-request set-var(txn.known) var(txn.login),in_table(logins)"
    yield "  acl is_known var(txn.known) -m bool"
    yield f"  http-request track-sc0 {visitor},ipmask(32,64) table attempts unless is_known"
    too_many = f"{{ sc0_http_req_rate gt {MOST_ATTEMPTS} }}"
    yield f"  {answer(429, 'Too many wrong passwords. Try again in a moment.')} if !is_known {too_many}"
    yield f"  acl is_user http_auth({users})"
    for user, _, hash in [login.partition(":") for login in settings.password]:
        if hash.startswith(_APR1):
            salt, _, digest = hash.removeprefix(_APR1).partition("$")
            yield from _with_lua(f"  acl is_user lua.apr1({user},{salt}) -m str {digest}")
    yield f"{ask} unless is_known or is_user"
    yield "  http-request track-sc1 var(txn.login) table logins"


def _user_list(settings: Domain) -> str:
    return f"users-{sha256(' '.join(settings.password).encode()).hexdigest()[:24]}"


def _user_lists(settings: Sequence[Domain]) -> Iterator[str]:
    lists = {_user_list(domain): domain.password for domain in settings if domain.password}
    if lists:
        yield _TABLES
    for name, logins in lists.items():
        yield f"userlist {name}"
        pairs = [login.split(":") for login in logins if _APR1 not in login]
        yield from (f"  user {user} password '{hash}'" for user, hash in pairs)


def scripts_of(routes: Sequence[Route]) -> str:
    """Return the lines of the global section that load the Lua scripts which these routes need."""
    if not any(_APR1 in login for route in routes if route.settings is not None for login in route.settings.password):
        return ""
    path = "".join(f"\\x{byte:02x}" for byte in bytes(Path(__file__).with_name("apr1.lua")))
    return "\n".join(_with_lua(f"  lua-load {path}")) + "\n"


def _with_lua(line: str) -> tuple[str, ...]:
    """Make a line conditional on Lua. An HAProxy without Lua then still starts, but accepts no password that needs
    it."""
    return ".if feature(LUA)", line, ".endif"
