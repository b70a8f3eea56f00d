"""Plays one release. Its visitors and its timing are imitated, and everything that counts, asks or judges is real."""

import heapq
import math
from concurrent.futures import Future
from dataclasses import dataclass
from random import Random

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.page_gates import PageGates
from raftyard.actors.ingress.ports.page_request import TIMEOUT_S
from raftyard.actors.ingress.ports.page_visits import PageVisits
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort, port_key
from raftyard.actors.ingress.ports.request_samples import RequestSamples
from raftyard.actors.ingress.ports.site_replicas import ReplicaPage, SiteReplica, SiteReplicas
from raftyard.actors.programs.proxy.agreed import OVERDUE_S, SLOW_S
from raftyard.actors.programs.proxy.traffic import Traffic, hash_path
from raftyard.actors.rollouts.judgements import Judgement
from raftyard.actors.rollouts.pages import update_baseline
from raftyard.actors.rollouts.trials import Responses, Trial, judge_behind_site, judge_trial, needs_new_answers
from raftyard.actors.state.specs.service import Domain, HostPort

from .situations import ASSETS, SITES, Situation, Visit, spell

MONITOR_S, STARTS_S, RUNS_S, STEP_S, MAX_RELEASE_S = 5.0, 2.0, 1.5, 0.5, 300.0
OLD, NEW = 1, 2
BACKENDS = {version: Backend(host="10.0.0.1", port=version) for version in (OLD, NEW)}
PORT = HostPort(published=80, target=80)
REPLICAS = {
    version: SiteReplica(
        id=str(version),
        version=("0", 0, version),
        pages=(ReplicaPage(backend=backend, route=Domain(name="shop.test"), path="/"),),
    )
    for version, backend in BACKENDS.items()
}


@dataclass
class _OpenRequest:
    end_s: float
    sent_s: float
    version: int
    path: int
    status: int | None
    """None if its visitor gives up."""
    is_counted: bool = False


class PlayedRelease:
    """A site that has had visitors for some minutes. With `asks_page`, it has a domain and no health check."""

    def __init__(self, situation: Situation, seed: int, *, asks_page: bool) -> None:
        self.situation = situation
        self._chance, self._page_chance = Random(seed), Random(seed + 1)
        self._is_behind = situation.mode == "behind"
        self._asks_page = asks_page
        self._is_gated = asks_page and situation.mode in ("canary", "replicas")
        self.now_s = -min(600.0, max(125.0 if situation.rate < 10 else 50.0, 100 / (situation.rate or 1)))
        self._new_from_s = situation.listens_s if self._is_behind else STARTS_S
        self._old_until_s = {"stop-first": 1.0, "behind": 0.5}.get(situation.mode, math.inf)
        if situation.is_worker:
            self._new_from_s = self._old_until_s
        self._listens_s = self._new_from_s
        if self._is_gated:
            self._new_from_s = math.inf
        self._traffic, self._samples = Traffic(), RequestSamples()
        self._pages, self._gates = PageVisits(self.request_page), PageGates(self.request_page)
        self._pages_before = []
        self._serving: list[int] = []
        self._open: list[_OpenRequest] = []
        self._open_pages: list[tuple[float, int, Future[int | None]]] = []
        self._turns: list[int] = []
        self._is_page_judged = False
        self.page_requests = 0
        """How often the new version was asked for its front page."""
        self.failed_requests = 0
        """How many requests of visitors have failed because of the new version."""
        streams = [(rate, kind) for kind, rate in (("page", situation.rate), *situation.more) if rate]
        self._due = sorted([(self.now_s + self._chance.expovariate(rate), rate, kind) for rate, kind in streams])
        while self.now_s < 0:
            self._step(min(1.0, -self.now_s))

    def play(self) -> str:
        """Deploy, and return the last judgement. Further replicas are monitored again, as a canary is."""
        self._pages_before = self._collect_responses(OLD).pages
        self._pages.send_due_requests(self.now_s, [("0", 0)] if self._is_behind else [])
        if self._is_gated and not self._pass_gate():
            return "failed"
        ends_s = (RUNS_S if self._is_behind else self._new_from_s) + MONITOR_S
        has_further_replicas = self.situation.mode == "replicas"
        while self.now_s < MAX_RELEASE_S:
            self._step(STEP_S)
            state = self._judge().state
            if state in ("failed", "down"):
                return state
            if self.now_s < ends_s or state == "in-doubt":
                continue
            if not has_further_replicas:
                return state
            has_further_replicas = False
            self._old_until_s = self.now_s + 2 * STARTS_S
            ends_s = self._old_until_s + MONITOR_S
        return "in-doubt"

    def _pass_gate(self) -> bool:
        while self.now_s < self._listens_s:
            self._step(STEP_S)
        self._gates.set_replicas(SiteReplicas(serving=(REPLICAS[OLD],), gated=(REPLICAS[NEW],)), self.now_s)
        while True:
            for _ in range(3):  # Ask the new replica, ask the old one, and compare.
                self._gates.advance(self.now_s)
                self._answer_pages()
            [gate] = self._gates.describe_gates().values()
            if gate.is_open or gate.failed_after_s:
                self._new_from_s = self.now_s
                return gate.is_open
            self._step(STEP_S)

    def _judge(self) -> Judgement:
        situation, now_s = self.situation, self.now_s
        ready_s = max(0.0, now_s - situation.database_s) if situation.database_s else math.inf
        trial = Trial(is_update=True, age_s=now_s, ready_s=ready_s)
        old, new = [self._collect_responses(version) for version in (OLD, NEW)]
        if self._is_behind:
            trial["site"] = {"name": "nginx", "running_s": max(0.0, now_s - RUNS_S), "has_docker_networks": False}
            trial["has_listened"] = not situation.is_worker
            self._pages_before = update_baseline(self._pages_before, old.pages, began_s=now_s)
            judgement = judge_behind_site(
                trial,
                old,
                self._pages_before,
                began_s=now_s,
                listening_s=0.0 if situation.is_worker else max(0.0, now_s - situation.listens_s),
                follows_failure=situation.follows_failure,
            )
        else:
            judgement = judge_trial(trial, old, new, began_s=now_s)
        self._is_page_judged = needs_new_answers(trial, judgement, old.pages if self._is_behind else new.pages)
        return judgement

    def _collect_responses(self, version: int) -> Responses:
        samples = self._samples.list_samples("0", (0, version), self.now_s)
        return Responses(samples, self._pages.describe_pages(("0", 0, version), self.now_s))

    def _step(self, seconds: float) -> None:
        self.now_s += seconds
        port = self._publish_port()
        while self._due and self._due[0][0] < self.now_s:
            at_s, rate, kind = heapq.heappop(self._due)
            heapq.heappush(self._due, (at_s + self._chance.expovariate(rate), rate, kind))
            is_stuck = self.situation.one_visitor and any(request.end_s > at_s + 1 for request in self._open)
            if not is_stuck and (kind != "late scan" or at_s > 1):
                self._visit(kind, at_s)
        self._count_requests()
        self._samples.record({port_key(port): self._traffic.take_replica_counts()}, self.now_s)
        self._pages.send_due_requests(self.now_s, [("0", 0)] if self._is_page_judged else [])
        self._answer_pages()
        self._pages.list_leaving(self.now_s)

    def _answer_pages(self) -> None:
        for end_s, status, response in self._open_pages:
            if end_s <= self.now_s + 0.1 and not response.done():
                response.set_result(status)

    def _publish_port(self) -> PublishedPort:
        serving = [OLD] if self._is_behind or self.now_s < self._old_until_s else []
        if self.now_s >= self._new_from_s and not self._is_behind:
            serving.append(NEW)
        backends = tuple([BACKENDS[version] for version in serving])
        port = PublishedPort(
            cluster="0",
            service="web",
            port=PORT,
            backends=backends,
            versions=tuple([(BACKENDS[version], 0, version) for version in serving]),
        )
        if serving != self._serving:
            self._serving = serving
            self._samples.set_replicas([port], self.now_s)
            asked = tuple([REPLICAS[version] for version in serving if self._asks_page])
            sites = SiteReplicas(serving=asked, successors=(("0", 0),))
            self._pages.set_replicas(sites, self.now_s, self._gates.list_good_statuses())
        return port

    def request_page(self, page: ReplicaPage) -> Future[int | None]:
        version = page.backend.port
        self.page_requests += version == NEW
        if self._is_behind and self.now_s >= self._new_from_s:
            version = NEW
        status, takes_s = self._respond("page", "/", self.now_s, version, self._page_chance)
        if self._is_behind and self.situation.has_static_pages:
            status, takes_s = 200, 0.02
        elif self._is_behind and self._old_until_s <= self.now_s < self._new_from_s:
            status, takes_s = 502, 0.02
        response: Future[int | None] = Future()
        self._open_pages.append((self.now_s + min(takes_s, TIMEOUT_S), status if takes_s < TIMEOUT_S else 0, response))
        return response

    def _visit(self, kind: str, at_s: float) -> None:
        path = f"/{kind}"
        if kind == "page":
            path = SITES[self.situation.site](self._chance)
        elif kind == "asset":
            path = self._chance.choice(ASSETS)
        elif kind.endswith("scan"):
            path = f"/{spell(self._chance.randrange(10**6))}.php"
        if self._send(kind, path, at_s) and kind == "page" and self.situation.assets:
            for asset in ASSETS:
                self._send("asset", asset, at_s + 0.05)

    def _send(self, kind: str, path: str, at_s: float) -> bool:
        """Send a visitor's request, and return whether it succeeds at once."""
        version = NEW if at_s >= self._new_from_s else OLD
        if version == NEW and at_s < self._old_until_s:
            self._turns = self._turns or self._chance.sample([OLD, NEW], 2)
            version = self._turns.pop()
        is_in_gap = self._old_until_s <= at_s < self._new_from_s
        if is_in_gap and not self._is_behind:  # The proxy lets the client wait.
            at_s, version = self._new_from_s, NEW
        status, takes_s = self._respond(kind, path, at_s, version, self._chance)
        is_static = kind == "asset" or (self.situation.has_static_pages and kind == "page")
        if is_in_gap and self._is_behind and not is_static:
            status, takes_s = 502, 0.02
        gives_up_s = self.situation.gives_up_s
        request = _OpenRequest(
            end_s=at_s + min(takes_s, gives_up_s),
            sent_s=at_s,
            version=OLD if self._is_behind else version,
            path=hash_path(f"GET {path} HTTP/1.1".encode()),
            status=status if takes_s <= gives_up_s else None,
        )
        self._open.append(request)
        return status == 200 and takes_s < 1

    def _respond(self, kind: str, path: str, at_s: float, version: int, chance: Random) -> tuple[int, float]:
        situation = self.situation
        request = Visit(kind, path, at_s, version == NEW, at_s - self._listens_s, chance.random())
        if situation.uses_database and 0.5 <= at_s < situation.database_s and kind in ("page", "pay", "report"):
            return 500, 0.02
        own = next(filter(None, (rule(request) for rule in (situation.new if version == NEW else situation.old))), None)
        if own and version == NEW and chance is self._chance:
            status, takes_s = own
            is_bad_page = kind == "page" and (status in (403, 404) or takes_s > TIMEOUT_S)
            self.failed_requests += is_bad_page or not 0 < status < 500 or takes_s == math.inf
        return own or next(filter(None, (rule(request) for rule in situation.both)), (200, 0.02))

    def _count_requests(self) -> None:
        """Do what the connections of the proxy do."""
        requests, self._open = sorted(self._open, key=lambda request: request.end_s), []
        for request in requests:
            address, waited_s = ("10.0.0.1", request.version), self.now_s - request.sent_s
            if request.end_s > self.now_s:
                self._open.append(request)
                if waited_s >= SLOW_S:
                    counts, is_overdue = self._traffic.counts_for(address, request.path), waited_s > OVERDUE_S
                    counts.waiting += 1
                    counts.overdue += is_overdue
                    counts.unanswered += is_overdue and not request.is_counted
                    request.is_counted = is_overdue
            elif request.status:
                head = b"HTTP/1.1 %d" % request.status
                self._traffic.count_for_replica(address, request.path, head, request.end_s - request.sent_s)
            elif request.status is None:
                self._traffic.counts_for(address, request.path).unanswered += not request.is_counted
            else:
                self._traffic.count_hang_up(address, request.path, request.end_s)
