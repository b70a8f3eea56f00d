"""Merges the request logs of all hosts by time, and adds up their counts.

Nothing is kept between two pages. Each request says up to which time the log of each host has been read, and its
`reading` carries what the last page has to report.
"""

from collections.abc import Sequence
from functools import partial
from itertools import accumulate
from operator import itemgetter
from typing import Any
from urllib.parse import unquote
from zlib import crc32

import msgspec

from ...ingress.requests.reading import show_time
from ...leader.answers.tasks import TASKS
from ...messages import DOMAIN_PUBLISHER
from ...messages.replicas import ALL_LINES
from ...messages.request_log import CountRequests, ReadRequests, RequestPage
from ...programs.request_log import BOUNDS_MS
from ...requests import DescribeRequests, DescribeTraffic
from ...responses import TrafficView
from ...system import Promise
from ...units import NS_PER_S
from ..base.part import Part, handles, kept
from ..base.questions import Answers, Unsent
from ..base.refusals import unknown_service

ANSWER_S = 8.0
"""How long to wait for a host's answer. A busy host needs seconds to search its whole log."""
_RECENT_MINUTES = 15


class _Progress(msgspec.Struct, kw_only=True):
    """The state of a reading, carried from one page to the next. `unfinished` are the hosts that may have more
    lines."""

    unfinished: list[str]
    omitted: dict[str, str] = {}
    """Messages about what is missing from the result, by host and kind."""
    has_earlier: bool = False


class RequestLog(Part):
    """Reads the request logs of the hosts that serve domains."""

    @handles(DescribeRequests)
    def read(self, request: DescribeRequests) -> Promise[dict[str, Any]]:
        """Read the next page of the selected requests."""
        if request.step == "begin":
            progress = _Progress(unfinished=self._list_hosts())
        else:
            progress = msgspec.json.decode(request.reading, type=_Progress)
        if request.step == "end":
            progress.unfinished = []

        def question(ref: int, reply_to: str, name: str) -> ReadRequests:
            after_ns = request.after.get(_key_of(name))
            return ReadRequests(
                ref=ref,
                reply_to=reply_to,
                name=name,
                cluster=self._offer.cluster,
                service=request.service,
                slot=request.slot,
                stacks=request.stacks,
                search=request.search,
                only_errors=request.only_errors,
                since_ns=request.since_ns if after_ns is None else after_ns,
                until_ns=request.until_ns,
                tail=request.tail if after_ns is None else ALL_LINES,
            )

        asked = self._ask_hosts(progress.unfinished, question)
        return asked.then(lambda answers: self._merge_pages(request, progress, answers))

    def _merge_pages(
        self, request: DescribeRequests, progress: _Progress, answers: Answers
    ) -> Promise[dict[str, Any]] | dict[str, Any]:
        """Merge the hosts' pages, up to the time until which every host's log has been read. Later lines are read again
        for the next page."""
        pages: dict[str, RequestPage] = {
            host: answer.value for host, answer in answers.items() if answer.value is not None
        }
        for host in progress.unfinished:
            self._note_omissions(request, progress, host, pages.get(host))
        due_ns = min([page["read_ns"] for page in pages.values() if page["has_more"]], default=2**63)
        lines = [self._parse_line(line, host) for host, page in pages.items() for line in page["lines"]]
        lines = sorted([line for line in lines if line["time_ns"] <= due_ns], key=itemgetter("time_ns"))
        progress.unfinished = [host for host, page in pages.items() if page["has_more"] or page["read_ns"] > due_ns]
        progress.has_earlier |= any(page["has_earlier"] for page in pages.values())
        after = {_key_of(host): max(page["since_ns"], min(page["read_ns"], due_ns)) for host, page in pages.items()}
        merged = {
            "replicas": 0,
            "lines": lines,
            "is_complete": not progress.omitted,
            "omitted": list(progress.omitted.values()),
            "has_earlier": progress.has_earlier,
            "has_more": bool(progress.unfinished),
            "reading": msgspec.json.encode(progress).decode(),
            "after": after,
        }
        if request.service is None or lines or request.after or progress.unfinished:
            return merged
        # An empty log is only the right answer if the service exists.
        missing = unknown_service(request.service, self._door.id)
        return self._questions.ask_leader(TASKS(request.service, limit=1), missing).then(lambda _: merged)

    def _note_omissions(
        self, request: DescribeRequests, progress: _Progress, host: str, page: RequestPage | None
    ) -> None:
        name = self._name_host(host) or "this host"
        if page is None:
            progress.omitted[host] = _describe_silence(name)
            return
        if page["is_off"]:
            progress.omitted[host] = f"the request log is turned off on {name}, with REQUEST_LOG=0"
        # Nobody expects a tail, or a log that is being followed, to be complete.
        if page["deleted_before_ns"] and request.with_ended and request.step == "begin":
            before = show_time(page["deleted_before_ns"])
            progress.omitted[f"{host} deleted"] = f"{name} has deleted its requests before {before} to save space"
        if page["gap_ns"]:
            lost = f"{name} may have lost requests before {show_time(page['gap_ns'])}"
            progress.omitted[f"{host} gap"] = f"{lost}, because its disk was full or too slow"

    def _parse_line(self, line: str, host: str) -> dict[str, Any]:
        """Return the fields of `api.RequestLine`, with `time_ns` in place of `time`."""
        time_us, owner, source, text = line.split(" ", 3)
        visitor, domain, method, path, status, took, size = text.split(" ")
        stack, _, service = owner.partition("/")[2].partition("/")
        service, replica, forwarded_to = unquote(service), None, None
        if source.startswith("@"):
            forwarded_to = self._name_address(source[1:])
        elif source != "-":
            replica = source
        return {
            "time_ns": int(time_us) * 1000,
            "name": replica or (f"{service}@{forwarded_to}" if forwarded_to else service) or "-",
            "text": text,
            "visitor": visitor,
            "domain": domain,
            "method": method,
            "path": path,
            "status": int(status),
            "duration_ms": int(took.removesuffix("ms")),
            "size_bytes": int(size.removesuffix("B")),
            "stack": unquote(stack) or None,
            "service": service or None,
            "replica": replica,
            "host": self._name_host(host) or None,
            "forwarded_to": forwarded_to,
        }

    @handles(DescribeTraffic)
    def count(self, request: DescribeTraffic) -> Promise[TrafficView]:
        """Count the requests of a service in each interval."""
        hosts = self._list_hosts()
        interval_s, intervals = (300, 12 * request.hours) if request.hours else (60, _RECENT_MINUTES)
        question = partial(CountRequests, cluster=self._offer.cluster, service=request.service, interval_s=interval_s)

        def add_up(answers: Answers) -> TrafficView:
            slots = [slot for answer in answers.values() for slot in answer.value]
            view = _view_traffic(slots, self._door.context.wall_ns() // NS_PER_S, interval_s, intervals)
            silent = [self._name_host(host) or "this host" for host in hosts if host not in answers]
            view["omitted"] = [_describe_silence(name) for name in silent]
            return view

        missing = unknown_service(request.service, self._door.id)
        exists = self._questions.ask_leader(TASKS(request.service, limit=1), missing)
        return exists.then(lambda _: self._ask_hosts(hosts, question)).then(add_up)

    def _list_hosts(self) -> list[str]:
        """List the hosts that serve domains, which neither workers nor servers with only simulated replicas do."""
        table = self._directory.hosts
        if not self._door.context.is_alive(DOMAIN_PUBLISHER):
            return []
        return [host for host in (table.me, *table.others) if host not in table.hosts.workers]

    def _ask_hosts(self, hosts: Sequence[str], question: Unsent) -> Promise[Answers]:
        table = self._directory.hosts
        actors = {host: f"{DOMAIN_PUBLISHER}@{host}" for host in hosts if host in table.connected}
        if table.me in hosts:
            actors[table.me] = DOMAIN_PUBLISHER
        return self._questions.ask_by_name(actors, question, ANSWER_S) if actors else kept({})

    def _name_host(self, host: str) -> str:
        return self._directory.hostname_of(host) or self._directory.hosts.address_of(host)

    def _name_address(self, address: str) -> str:
        table = self._directory.hosts
        return next((self._name_host(host) for host in table.others if table.address_of(host) == address), address)


def _view_traffic(slots: Sequence[Sequence[int]], now_s: int, interval_s: int, intervals: int) -> TrafficView:
    latest_s = now_s - now_s % interval_s
    sums = {latest_s - age * interval_s: [0] * (2 + len(BOUNDS_MS)) for age in reversed(range(intervals))}
    for began_s, *numbers in slots:
        if began_s in sums:
            sums[began_s] = [known + new for known, new in zip(sums[began_s], numbers, strict=True)]
    return {
        "interval_s": interval_s,
        "ages_s": [now_s - began_s for began_s in sums],
        "requests": [numbers[0] for numbers in sums.values()],
        "errors": [numbers[1] for numbers in sums.values()],
        "p95_ms": [_find_p95_ms(numbers[2:]) for numbers in sums.values()],
        "omitted": [],
    }


def _find_p95_ms(counts: Sequence[int]) -> int | None:
    total = sum(counts)
    if not total:
        return None
    return next(bound for bound, within in zip(BOUNDS_MS, accumulate(counts), strict=True) if 20 * within >= 19 * total)


def _key_of(host: str) -> int:
    """Turn a host into a number, because readers of logs remember their positions by number."""
    return crc32(host.encode())


def _describe_silence(host: str) -> str:
    return f"{host} does not respond, so its requests are missing"
