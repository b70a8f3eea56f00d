"""The releases of the bench. Every rule about traffic needs a row here that is judged wrongly without it.

The deployment is at time 0. A rule maps a request to its status and duration, or to None. Status 0 is a closed
connection.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from random import Random
from typing import NamedTuple


class Visit(NamedTuple):
    kind: str
    path: str
    at_s: float
    is_new: bool
    age_s: float
    """For how long the new version has been serving."""
    luck: float


Rule = Callable[[Visit], tuple[int, float] | None]
PAGES = ["/"] * 5 + ["/books/7"] * 4 + ["/books", "/books", "/cart", "/search", "/login", "/about", "/account"]
ASSETS = ["/assets/app-3f9a.js", "/assets/app-77c1.css", "/style.css", "/logo.png", "/font.woff", "/icons.svg"]


def spell(number: int) -> str:
    return "".join(chr(97 + int(digit)) for digit in str(number))


SITES: dict[str, Callable[[Random], str]] = {
    "one page": lambda chance: "/",
    "shop": lambda chance: chance.choice(PAGES),
    "api": lambda chance: f"/api/{spell(int(40 ** chance.random()))}",
    "blog": lambda chance: "/" if chance.random() < 0.1 else f"/posts/{spell(int(5000 ** chance.random()))}",
    "links": lambda chance: f"/{spell(chance.randrange(10**6))}",
}


def answer(
    *kinds: str,
    status: int = 500,
    takes_s: float = 0.02,
    share: float = 1,
    since: float = -math.inf,
    until: float = math.inf,
    first_s: float = math.inf,
    after_s: float = -math.inf,
    path: str = "",
) -> Rule:
    """Answer these kinds of requests, by default all but assets, in this way. `since` and `until` count from the
    deployment, and `after_s` and `first_s` from the start of the new version."""

    def rule(request: Visit) -> tuple[int, float] | None:
        is_kind = request.kind in kinds if kinds else request.kind != "asset"
        is_time = since <= request.at_s < until and after_s <= request.age_s < first_s
        applies = is_kind and is_time and request.luck < share and path in ("", request.path)
        return (status, takes_s) if applies else None

    return rule


ERRORS, HANGS = answer(), answer(takes_s=math.inf)


@dataclass(frozen=True)
class Situation:
    """right: `good` must pass. `bad` must fail and be undone. `down` must not be listed as worked, nor be undone."""

    name: str
    right: str
    site: str = "shop"
    rate: float = 3
    """Page views a second."""
    mode: str = "canary"
    """canary (one replica, starts first), replicas (three), stop-first, behind (an unchanged nginx in front)."""
    new: tuple[Rule, ...] = ()
    old: tuple[Rule, ...] = ()
    both: tuple[Rule, ...] = ()
    more: tuple[tuple[str, float], ...] = ()
    """Further kinds of requests, with their rates. Each has its own path, except scans."""
    assets: bool = False
    database_s: float = 0
    """A database of the stack is replaced in the same release, and is back at this time."""
    uses_database: bool = True
    listens_s: float = 3
    is_worker: bool = False
    """Whether the service behind the site has never listened, so that its replacement interrupts no request."""
    gives_up_s: float = 30
    one_visitor: bool = False
    has_static_pages: bool = False
    """Whether nginx serves the pages itself."""
    follows_failure: bool = False
    """Whether the previous release has broken the site in front, too."""


S = Situation
HOOK, POLLS, SCANS, PINGS = (("hook", 6),), (("poll", 6),), (("scan", 10),), (("ping", 1),)
POLL, FLAKY = answer("poll", status=200, takes_s=25), answer(share=0.3)
NOT_FOUND = answer("scan", status=404)


def answer_chat(request: Visit) -> tuple[int, float] | None:
    return (200, min(25.0, -8 * math.log(1 - request.luck))) if request.kind == "poll" else None


VISITED = [
    S("busy", "good", rate=50),
    S("quiet", "good", rate=0.3),
    S("no visitors", "good", rate=0),
    S("busy, all errors", "bad", rate=50, new=(ERRORS,)),
    S("all errors", "bad", new=(ERRORS,)),
    S("three replicas, all errors", "bad", mode="replicas", new=(ERRORS,)),
    S("quiet, all errors", "bad", rate=0.5, new=(ERRORS,)),
    S("very quiet, all errors", "bad", rate=0.15, mode="replicas", new=(ERRORS,)),
    S("70 % errors", "bad", rate=10, new=(answer(share=0.7),)),
    S("breaks after 2 s", "bad", rate=10, mode="replicas", new=(answer(after_s=2),)),
    S("closes connections", "bad", new=(answer(status=0),)),
    S("warms up for 1.5 s", "good", rate=20, new=(answer(status=503, first_s=1.5),)),
    S("one burst of errors", "good", rate=20, new=(answer(after_s=2, first_s=2.7),)),
    S("stop-first", "good", mode="stop-first"),
    S("stop-first, all errors", "bad", mode="stop-first", new=(ERRORS,)),
    S("stop-first, quiet, all errors", "bad", mode="stop-first", rate=0.5, new=(ERRORS,)),
    S("stop-first, breaks after 2 s", "bad", mode="stop-first", rate=10, new=(answer(after_s=2),)),
    S("maintenance page, not declared", "bad", new=(answer(status=503),)),
    S("maintenance page ends", "good", old=(answer(status=503),)),
    # -- paths
    S("webhook always fails", "good", more=HOOK, both=(answer("hook"),)),
    S("webhook always fails, quiet", "good", rate=0.2, more=(("hook", 0.5),), both=(answer("hook"),)),
    S("webhook always fails, stop-first", "good", mode="stop-first", more=HOOK, both=(answer("hook"),)),
    S("webhook always fails, pages break", "bad", more=HOOK, both=(answer("hook"),), new=(ERRORS,)),
    S("rare path always fails", "good", more=(("hook", 0.05),), both=(answer("hook"),)),
    S("checkout breaks, 2 a second", "bad", rate=8, more=(("pay", 2),), new=(answer("pay"),)),
    S("checkout breaks, every 4 s", "bad", rate=8, more=(("pay", 0.25),), new=(answer("pay"),)),
    S("checkout breaks, every 2 min", "bad", rate=8, more=(("pay", 1 / 120),), new=(answer("pay"),)),
    S("home page breaks", "bad", new=(answer(path="/"),)),
    S("pages break, health pings work", "bad", rate=1, more=(("ping", 2),), new=(answer("page"),)),
    S("new path, 404 before", "good", more=(("feature", 5),), old=(answer("feature", status=404),)),
    S("new path polls, 404 before", "good", more=POLLS, old=(answer("poll", status=404),), new=(POLL,)),
    S("path is removed", "good", more=(("feature", 5),), new=(answer("feature", status=404),)),
    S("blog, all errors", "bad", site="blog", new=(ERRORS,)),
    S("no path repeats, all errors", "bad", site="links", new=(ERRORS,)),
    S("40 endpoints, quiet, all errors", "bad", site="api", rate=1, new=(ERRORS,)),
    # -- assets
    S("assets", "good", assets=True),
    S("assets work, pages break", "bad", assets=True, new=(ERRORS,)),
    S("assets work, pages break, quiet", "bad", assets=True, rate=0.5, new=(ERRORS,)),
    S("assets work, blog breaks", "bad", site="blog", assets=True, new=(ERRORS,)),
    S("assets work, 40 pages break", "bad", site="api", rate=1, assets=True, new=(ERRORS,)),
    S("assets work, pages hang", "bad", assets=True, new=(HANGS,)),
    S("assets break, pages work", "bad", assets=True, new=(answer("asset"),)),
    S("only assets, one always fails", "good", rate=0, more=(("asset", 10), ("hook", 2)), both=(answer("hook"),)),
    # -- noise in both versions
    S("30 % flaky, busy", "good", rate=50, both=(FLAKY,)),
    S("30 % flaky", "good", both=(FLAKY,)),
    S("30 % flaky, quiet", "good", rate=0.5, both=(FLAKY,)),
    S("30 % flaky, stop-first", "good", mode="stop-first", rate=1, both=(FLAKY,)),
    S("30 % flaky, then all errors", "bad", both=(FLAKY,), new=(ERRORS,)),
    S("60 % flaky", "good", both=(answer(share=0.6),)),
    S("2 % flaky, busy blog", "good", site="blog", rate=50, both=(answer(share=0.02),)),
    S("5 % flaky, 40 endpoints", "good", site="api", rate=20, both=(answer(share=0.05),)),
    S("flaky payment provider", "good", more=(("pay", 1),), both=(answer("pay", share=0.4),)),
    S("payment provider fails from now on", "good", more=(("pay", 1),), both=(answer("pay", since=1),)),
    S("the same, stop-first", "good", mode="stop-first", more=(("pay", 1),), both=(answer("pay", since=1),)),
    S("outage of 6 s meanwhile", "good", both=(answer(since=3, until=9),)),
    S("the same on a blog", "good", site="blog", rate=10, both=(answer(since=1, until=9),)),
    S("scanner gets 404", "good", rate=0.5, more=SCANS, both=(NOT_FOUND,)),
    S("scanner gets 404, pages break", "bad", more=SCANS, both=(NOT_FOUND,), new=(answer("page"),)),
    S("scanner is hung up on", "good", rate=0.5, more=SCANS, both=(answer("scan", status=0),)),
    S(
        "scanner arrives, some get 500",
        "good",
        more=(("late scan", 10),),
        both=(answer("late scan", share=0.1), answer("late scan", status=404)),
    ),
    S("scanner arrives, all get 500", "good", more=(("late scan", 10),), both=(answer("late scan"),)),
    # -- waiting
    S("long polls", "good", more=POLLS, both=(POLL,)),
    S("nothing but long polls", "good", rate=0, mode="replicas", more=POLLS, both=(POLL,)),
    S("polls of any length", "good", rate=0.5, mode="replicas", more=POLLS, both=(answer_chat,)),
    S("long polls, pages hang", "bad", more=POLLS, both=(POLL,), new=(answer("page", takes_s=math.inf),)),
    S("slow pages", "good", both=(answer(status=200, takes_s=3),)),
    S("cold start of 6 s", "good", new=(lambda request: (200, max(0.02, 6 - request.age_s)),)),
    S("one report takes 15 s", "good", more=(("report", 0.2),), both=(answer("report", status=200, takes_s=15),)),
    S(
        "report takes 8 s, then 12",
        "good",
        more=(("report", 0.5),),
        old=(answer("report", status=200, takes_s=8),),
        new=(answer("report", status=200, takes_s=12),),
    ),
    S("hangs", "bad", new=(HANGS,)),
    S("hangs, visitors wait 8 s", "bad", site="one page", mode="replicas", gives_up_s=8, new=(HANGS,)),
    S("hangs, quiet", "bad", rate=0.5, new=(HANGS,)),
    S("hangs, one patient visitor", "bad", site="one page", one_visitor=True, gives_up_s=300, new=(HANGS,)),
    S("hangs, blog", "bad", site="blog", new=(HANGS,)),
    # -- dependencies
    S("database restarts", "good", database_s=8),
    S("database restarts, stop-first", "good", mode="stop-first", database_s=8),
    S("database restarts, all errors", "bad", database_s=8, new=(ERRORS,)),
    S("database restarts, stop-first, all errors", "bad", mode="stop-first", database_s=8, new=(ERRORS,)),
    S("database restarts, quiet, all errors", "bad", rate=0.5, database_s=8, new=(ERRORS,)),
    S("database takes 40 s", "good", mode="replicas", database_s=40),
    S("database takes 40 s, all errors", "bad", mode="replicas", database_s=40, new=(ERRORS,)),
    S(
        "database restarts, pool needs 6 s more",
        "good",
        mode="stop-first",
        database_s=8,
        both=(answer(since=8, until=14),),
    ),
    S("database restarts, pings work, all errors", "bad", more=PINGS, database_s=8, new=(answer("page"),)),
    S("unused database takes 40 s, all errors", "bad", database_s=40, uses_database=False, new=(ERRORS,)),
    S("migration breaks the old version", "good", old=(answer(since=0.5),)),
    S("migration breaks both, stop-first", "bad", mode="stop-first", old=(answer(since=0.2),), new=(ERRORS,)),
    S("already failing, still failing", "down", both=(answer(since=-300),)),
    S("already failing, stop-first", "down", mode="stop-first", both=(answer(since=-300),)),
    S("failing for 10 s, stop-first", "down", mode="stop-first", both=(answer(since=-10),)),
    S("already failing, blog", "down", site="blog", both=(answer(since=-300),)),
    S("already failing, quiet", "down", rate=0.5, both=(answer(since=-100),)),
    S("already failing, repaired", "good", old=(answer(since=-300),)),
    S("nginx", "good", mode="behind"),
    S("nginx, quiet", "good", mode="behind", rate=0.3),
    S("nginx, all errors", "bad", mode="behind", new=(ERRORS,)),
    S("nginx, quiet, all errors", "bad", mode="behind", rate=0.25, new=(ERRORS,)),
    S("nginx avoids it for 9 s", "good", mode="behind", new=(answer(status=502, first_s=9),)),
    S("nginx, starts in 40 s", "good", mode="behind", listens_s=40),
    S("nginx, never listens", "bad", mode="behind", rate=1, listens_s=math.inf),
    S(
        "nginx has the pages, api breaks",
        "bad",
        mode="behind",
        has_static_pages=True,
        more=(("pay", 2),),
        new=(answer("pay"),),
    ),
    S("nginx, webhook always fails", "good", mode="behind", more=HOOK, both=(answer("hook"),)),
    S(
        "nginx, second broken release in a row",
        "bad",
        mode="behind",
        follows_failure=True,
        old=(answer(since=-22, until=-4),),
        new=(ERRORS,),
    ),
    S(
        "nginx, the same on a quiet site",
        "bad",
        mode="behind",
        follows_failure=True,
        rate=0.5,
        old=(answer(since=-30, until=-6),),
        new=(ERRORS,),
    ),
]


UNVISITED = [
    S("503 for 8 s", "good", rate=0, new=(answer(status=503, first_s=8),)),
    S("503 for 24 s", "good", rate=0, new=(answer(status=503, first_s=24),)),
    S("503 for 24 s, stop-first", "good", rate=0, mode="stop-first", new=(answer(status=503, first_s=24),)),
    S("503 for 35 s", "good", rate=0, new=(answer(status=503, first_s=35),)),
    S("gets a login", "good", rate=0, new=(answer(status=401),)),
    S("loses its front page", "good", rate=0, new=(answer(status=404),)),
    S("front page takes 6 s", "good", rate=0, new=(answer(status=200, takes_s=6),)),
    S("front page polls", "good", rate=0, both=(answer(status=200, takes_s=25),)),
    S("front page has always failed", "good", rate=0, both=(answer(),)),
    S("the same, stop-first", "good", rate=0, mode="stop-first", both=(answer(),)),
    S("flaky front page", "good", rate=0, both=(FLAKY,)),
    S("database is away for 12 s", "good", rate=0, database_s=12),
    S("database is away for 40 s", "good", rate=0, database_s=40),
    S("database is away for 40 s, stop-first", "good", rate=0, mode="stop-first", database_s=40),
    S("both sides change", "good", rate=0, database_s=4, old=(answer(status=502, since=0.5),)),
    S("both sides change, with visitors", "good", database_s=4, old=(answer(status=502, since=0.5),)),
    S("backend boots in 70 s, with visitors", "good", mode="behind", listens_s=70),
    S("outage of 40 s meanwhile", "good", rate=0, both=(answer(since=1, until=41),)),
    S("all errors", "bad", rate=0, new=(ERRORS,)),
    S("all errors, three replicas", "bad", rate=0, mode="replicas", new=(ERRORS,)),
    S("all errors, stop-first", "bad", rate=0, mode="stop-first", new=(ERRORS,)),
    S("errors after 6 s", "bad", rate=0, new=(answer(takes_s=6),)),
    S("errors after a redirect", "bad", rate=0, old=(answer(status=302),), new=(ERRORS,)),
    S("errors, only pings arrive", "bad", rate=0, more=PINGS, new=(answer("page"),)),
    S("errors after the database is back", "bad", rate=0, database_s=40, new=(ERRORS,)),
    S("a worker breaks its site, with visitors", "bad", mode="behind", is_worker=True, new=(ERRORS,)),
    S("the new backend breaks both", "down", rate=0, database_s=4, both=(answer(since=0.5),)),
]
"""Mostly without visitors, so the front page decides. The good ones have been rejected by designs that we tried."""


def start_silently(seconds: float) -> Rule:
    return lambda request: (200, max(0.02, seconds - request.age_s))


MAINTENANCE = answer(status=503, since=-30)
AT_THE_GATE = [
    S("404 everywhere", "bad", new=(answer(status=404),)),
    S("403 everywhere, unvisited", "bad", rate=0, new=(answer(status=403),)),
    S("404 everywhere, stop-first", "bad", mode="stop-first", new=(answer(status=404),)),
    S("hangs, unvisited", "bad", rate=0, new=(HANGS,)),
    S("hangs, unvisited, stop-first", "bad", rate=0, mode="stop-first", new=(HANGS,)),
    S("hangs, stop-first", "bad", mode="stop-first", new=(HANGS,)),
    S("migration breaks both, unvisited", "bad", rate=0, old=(answer(since=0.2),), new=(ERRORS,)),
    S("the same, stop-first, unvisited", "bad", rate=0, mode="stop-first", old=(answer(since=0.2),), new=(ERRORS,)),
    S("flaky, then all errors, unvisited", "bad", rate=0, both=(FLAKY,), new=(ERRORS,)),
    S("Tomcat starts in 40 s", "good", new=(start_silently(40),)),
    S("Tomcat starts in 40 s, stop-first", "good", mode="stop-first", new=(start_silently(40),)),
    S("404 for 40 s while starting", "good", new=(answer(status=404, first_s=40),)),
    S("502 for 40 s while starting", "good", new=(answer(status=502, first_s=40),)),
    S("maintenance, unvisited", "good", rate=0, both=(MAINTENANCE,)),
    S("maintenance, unvisited, stop-first", "good", rate=0, mode="stop-first", both=(MAINTENANCE,)),
    S("maintenance, with visitors", "good", both=(MAINTENANCE,)),
    S("maintenance, with visitors, stop-first", "good", mode="stop-first", both=(MAINTENANCE,)),
    S("front page now takes 12 s, unvisited", "good", rate=0, new=(answer(status=200, takes_s=12),)),
]
"""Slow starts, maintenance, and broken versions that have no server errors."""

BEHIND_NGINX = [
    S("nginx, unvisited", "good", rate=0, mode="behind"),
    S("nginx, syntax error, unvisited", "bad", rate=0, mode="behind", new=(ERRORS,)),
    S("nginx, 404 everywhere, unvisited", "bad", rate=0, mode="behind", new=(answer(status=404),)),
    S("nginx, starts in 40 s, unvisited", "good", rate=0, mode="behind", listens_s=40),
    S("nginx, Tomcat starts in 40 s, unvisited", "good", rate=0, mode="behind", new=(start_silently(40),)),
    S("nginx, maintenance, unvisited", "good", rate=0, mode="behind", both=(MAINTENANCE,)),
    S("nginx, maintenance, with visitors", "good", mode="behind", both=(MAINTENANCE,)),
    S("nginx, already failing, unvisited", "good", rate=0, mode="behind", both=(answer(since=-30),)),
    S("nginx, database is away for 40 s, unvisited", "good", rate=0, mode="behind", database_s=40),
]
"""Only the backend changes, and the front page of the site in front decides."""
