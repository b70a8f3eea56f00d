"""Labels for Traefik: a router gets its domain with all that guards it, or not at all."""

from typing import Any

import msgspec
import pytest

from raftyard.actors.parsing.compose.document import StackSpec, read_stack
from raftyard.actors.problems.networking.open_domains import open_domain_problems
from raftyard.actors.state.specs.service import Domain, ServiceSpec
from raftyard.actors.state.tables.services import Service

HOST = "Host(`a.test`)"
ADMIN = f"{HOST} && PathPrefix(`/admin`)"


def labels(text: str) -> dict[str, str]:
    """One label on each line, without what all begin with."""
    pairs = [line.strip().partition("=") for line in text.strip().splitlines()]
    return {f"traefik.http.{label}": value for label, _, value in pairs}


def stack(text: str, other: str = "", **more: object) -> StackSpec:
    services = {"web": {"image": "web", "labels": labels(text), **more}}
    return read_stack("shop", {"services": services | {"other": {"image": "other", "labels": labels(other)}}})


def sites(read: StackSpec) -> list[str]:
    return [f"{one.name}{one.path}" for _, spec in read.services for one in spec.domains]


def problems(spec: ServiceSpec) -> list[str]:
    record = Service(number=1, name="shop_web", version=1, template=1).record()
    return [one["sentence"] for one in open_domain_problems([msgspec.structs.replace(record, spec=spec, stack="shop")])]


UNKNOWN_GUARDS = [
    "routers.web.middlewares=authelia@docker",
    "routers.WEB.Middlewares=login@file",
    "routers.web.middlewares[0]=login",
    "routers.web.middlewares=m\nmiddlewares.m.forwardauth.address=http://sso",
    "routers.web.middlewares=m\nmiddlewares.m.digestauth.users=a:b:c",
    "routers.web.middlewares=m\nmiddlewares.m.plugin.geoblock.countries=CH",
    "routers.web.middlewares=m\nmiddlewares.m.headers.customrequestheaders.Remote-User=",
    "routers.web.middlewares=m\nmiddlewares.m.chain.middlewares=gzip,login@file\nmiddlewares.gzip.compress=true",
    "routers.web.middlewares=m\nmiddlewares.m.chain.middlewares=m",
    "routers.web.tls.options=clients@file",
    "routers.web.entrypoints=vpn",
]


@pytest.mark.parametrize("guard", UNKNOWN_GUARDS)
def test_a_router_with_an_unknown_guard_gets_no_domain_and_the_deployment_says_why(guard: str) -> None:
    read = stack(f"routers.web.rule={HOST}\n{guard}")
    assert not sites(read)
    ((path, why),) = read.ignored
    assert path.startswith("$.services.web.labels.traefik.http.routers.web.")
    assert "gets no domain" in why


@pytest.mark.parametrize("guard", UNKNOWN_GUARDS)
def test_a_domain_that_an_earlier_version_serves_without_its_guard_is_a_problem(guard: str) -> None:
    spec = dict(stack(f"routers.web.rule={HOST}\n{guard}").services)["shop_web"]
    assert not problems(spec)
    (found,) = problems(msgspec.structs.replace(spec, domains=(Domain(name="a.test"), Domain(name="b.test"))))
    assert found.startswith("shop_web is open to everyone at a.test, although its labels ask for the ")


@pytest.mark.parametrize(
    ("rule", "left"),
    [
        (HOST, ["b.test"]),
        (ADMIN, ["b.test"]),
        (f"{HOST} && PathRegexp(`^/adm`)", ["b.test"]),
        (f"{HOST} && Method(`POST`) || PathPrefix(`/admin`)", []),
        ("HostRegexp(`.*`)", []),
    ],
)
def test_no_other_router_serves_what_an_unknown_guard_protects(rule: str, left: list[str]) -> None:
    read = stack(f"routers.web.rule={HOST} || Host(`b.test`)\nrouters.in.rule={rule}\nrouters.in.middlewares=sso")
    assert sites(read) == left
    assert not problems(read.services[0][1])


def test_a_public_path_below_an_unknown_guard_is_served_unless_the_guard_has_priority() -> None:
    text = f"routers.web.rule={HOST}\nrouters.web.middlewares=sso\nrouters.api.rule={HOST} && PathPrefix(`/api`)"
    assert sites(stack(text)) == ["a.test/api"]
    assert not sites(stack(f"{text}\nrouters.web.priority=1000"))


def test_a_router_that_only_leads_to_https_opens_nothing() -> None:
    http = f"""routers.http.rule={HOST}
        routers.http.entrypoints=web
        routers.http.middlewares=up
        middlewares.up.redirectscheme.scheme=https"""
    assert sites(stack(http)) == ["a.test"]
    assert sites(stack(f"{http}\nrouters.https.rule={ADMIN}")) == ["a.test/admin"]


def test_harmless_middlewares_of_any_service_are_named_as_ignored() -> None:
    text = f"""routers.web.rule={HOST}
        routers.web.entrypoints=websecure
        routers.web.tls.certresolver=le
        routers.web.middlewares=gzip@docker"""
    read = stack(text, other="middlewares.gzip.compress=true")
    assert sites(read) == ["a.test"]
    assert [why for _, why in read.ignored] == [
        "ignored: the middleware gzip (compress) is not applied; list the domain in x-raftyard.domains, "
        "with `compress: true`"
    ]
    assert not problems(dict(stack(f"{text}\nmiddlewares.gzip.compress=true").services)["shop_web"])


def test_a_router_leads_to_the_service_that_it_names() -> None:
    read = stack(f"routers.web.rule={HOST}\nrouters.web.service=api", "services.api.loadbalancer.server.port=3000")
    assert [spec.domains for _, spec in read.services] == [(), (Domain(name="a.test", target=3000),)]
    assert not sites(stack(f"routers.web.rule={HOST}\nrouters.web.service=api@internal"))


def test_alternatives_in_a_rule_are_multiplied() -> None:
    rule = '(Host(`a.test`) || Host("b.test")) && (PathPrefix(`/x`) || PathPrefix(`/y/`))'
    assert sites(stack(f"routers.web.rule={rule}")) == ["a.test/x", "a.test/y", "b.test/x", "b.test/y"]


@pytest.mark.parametrize("rule", ["", "Host(", "Host()", "(" * 5000, f"!{HOST}", f"{HOST} {HOST}", "`" * 9999])
def test_a_broken_rule_is_reported(rule: str) -> None:
    read = stack(f"routers.web.rule={rule}\nrouters.web.tls=true")
    assert (sites(read), len(read.ignored)) == ([], 1)


LOGIN = "ops:$apr1$abcdefgh$0123456789abcdefghijkl"
AUTH = f"middlewares.m.basicauth.users={LOGIN}"
WWW = "routers.web.rule=Host(`www.a.test`)\nmiddlewares.m.redirectregex.permanent=true\nmiddlewares.m.redirectregex"


def domains(text: str) -> tuple[Domain, ...]:
    """Of a router with the middleware `m`, unless the text says otherwise."""
    usual = f"routers.web.rule={HOST}\nrouters.web.middlewares=m\n"
    return stack(usual + text + "\nmiddlewares.m.compress=true" * ("middlewares.m." not in text)).services[0][1].domains


@pytest.mark.parametrize(
    ("text", "settings"),
    [
        (AUTH, {"password": (LOGIN,)}),
        (f"routers.web.rule={ADMIN}\n{AUTH}", {"path": "/admin", "match": "prefix", "password": (LOGIN,)}),
        ("middlewares.m.ipWhiteList.sourceRange=10.0.0.1/8, ::1", {"allow": ("10.0.0.0/8", "::1")}),
        (
            f"routers.web.rule={ADMIN}\nmiddlewares.m.stripprefix.prefixes=/other,/admin/",
            {"path": "/admin", "strip_prefix": True},
        ),
        (f"routers.web.rule={HOST} && Path(`/hook`)", {"path": "/hook", "match": "exact"}),
        ("services.web.loadbalancer.server.scheme=https", {"protocol": "https"}),
        ("services.web.loadbalancer.server.scheme=h2c", {"protocol": "grpc"}),
        ("services.web.loadbalancer.sticky.cookie.name=id", {"sticky": True}),
        ("services.web.loadbalancer.sticky.cookie=false", {}),
        ("routers.web.rule=HostRegexp(`^.+\\.a\\.test$`)", {"name": "*.a.test"}),
        ("routers.web.rule=HostRegexp(`{sub:[a-z]+}.a.test`)", {"name": "*.a.test"}),
        (
            "middlewares.m.redirectregex.regex=.*\nmiddlewares.m.redirectregex.replacement=https://b.test/new",
            {"redirect": "https://b.test/new", "temporary": True},
        ),
    ],
)
def test_labels_become_settings_of_the_domain(text: str, settings: dict[str, Any]) -> None:
    assert domains(text) == (Domain(**{"name": "a.test"} | settings),)


@pytest.mark.parametrize(
    ("regex", "replacement", "target"),
    [
        (r"^https://www[.](.*)", "https://${1}", "a.test"),
        (r"^https?://www\.(.+)", "https://$1", "a.test"),
        (r"^https://www\.a\.test/(.*)", "https://b.test/${1}", "b.test"),
        (r"^https?://(?:www\.)?(.+)", "https://www.${1}", ""),
        (r"^https://www.a.test", "https://a.test", "a.test"),
        (r"^https://b\.test/(.*)", "https://c.test/${1}", ""),
    ],
)
def test_the_usual_redirects_are_understood(regex: str, replacement: str, target: str) -> None:
    (domain,) = domains(f"{WWW}.regex={regex}\nmiddlewares.m.redirectregex.replacement={replacement}")
    assert (domain.redirect, domain.temporary) == (target, False)


@pytest.mark.parametrize(
    "text",
    [
        "middlewares.m.basicauth.usersfile=/users",
        "middlewares.m.basicauth.users=ops:plain",
        "middlewares.m.basicauth.users=",
        f"{AUTH}\nmiddlewares.m.basicauth.headerfield=X-User",
        "middlewares.m.ipallowlist.sourcerange=office",
        "middlewares.m.ipallowlist.sourcerange=::1\nmiddlewares.m.ipallowlist.ipstrategy.depth=2",
        "routers.web.middlewares=m,n\nmiddlewares.m.ipallowlist.sourcerange=::1\nmiddlewares.n.ipallowlist.sourcerange=::2",
        "middlewares.m.stripprefix.prefixes=/v1",
        f"{WWW}.regex=^https://(.*)/old/(.*)\nmiddlewares.m.redirectregex.replacement=https://$1/new/$2",
    ],
)
def test_a_middleware_that_is_only_partly_understood_leaves_no_domain(text: str) -> None:
    assert not domains(text)


def test_a_guarded_path_and_an_open_site_are_both_served_and_no_problem() -> None:
    text = f"routers.web.rule={HOST}\nrouters.in.rule={ADMIN}\nrouters.in.middlewares=m\n{AUTH}"
    spec = stack(text).services[0][1]
    assert [(one.path, one.is_guarded) for one in spec.domains] == [("", False), ("/admin", True)]
    assert not problems(spec)
    before = Domain(name="a.test"), Domain(name="a.test", path="/admin")
    assert problems(msgspec.structs.replace(spec, domains=before))


def test_of_two_routers_for_one_site_the_guarded_one_counts() -> None:
    (domain,) = domains(f"routers.open.rule={HOST}\n{AUTH}")
    assert domain.is_guarded


def test_guards_that_contradict_each_other_also_close_the_site_around_them() -> None:
    other = f"routers.in.rule={ADMIN}\nrouters.in.middlewares=n\nmiddlewares.n.ipallowlist.sourcerange=::1"
    assert not domains(f"routers.web.rule={ADMIN}\n{AUTH}\n{other}\nrouters.open.rule={HOST}")
