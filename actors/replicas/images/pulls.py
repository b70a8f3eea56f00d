"""Runs the calls that may download an image: one for each image, however many services wait for it.

A download can take hours, so each call has a worker of its own. Most calls find their image on the machine, and end at
once. Only these count towards the limit, so no download keeps another image waiting.
"""

from collections.abc import Callable, Container
from typing import Literal

import msgspec

from ...messages import Message
from ...runtimes.containers.images.names import with_tag
from ...runtimes.interface import PullProgress
from ...state.specs.service import ServiceSpec
from ...system import Context
from ..engine_messages import CallResult, CallRuntime, PullControl, PullReport

MAX_NEW_CALLS = 4
MAX_CALLS = 64
"""The limit for all calls, including downloads."""
TICK_S = 0.5
"""A call that lasts from one tick to the next counts as a download."""
GRACE_TICKS = 6
"""For how many ticks a download continues once nobody waits for it. A new leader needs a moment to ask for it again."""

Progress = Callable[[PullProgress], None]
_Image = tuple[str, str, str]
"""The name, the platform and the pull policy. The policy is included so that a request which the local image satisfies
does not wait for the download of a newer one."""


class PullRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A call of `RuntimeImages`. `arguments` are passed after the spec and the progress callback."""

    method: Literal["images.pin", "images.newest"]
    spec: ServiceSpec
    arguments: tuple[str, ...]
    progress: Progress
    then: Callable[[CallResult[str]], None]

    @property
    def question(self) -> object:
        """What decides the result, besides the image."""
        return self.method, self.arguments, self.spec.force_update


class _Pull(msgspec.Struct, kw_only=True):
    """The requests for one image. The worker carries out the first of them. `ref` is 0 until a worker has been
    started."""

    requests: list[PullRequest] = []
    ref: int = 0
    control: PullControl = msgspec.field(default_factory=PullControl)
    ticks: int = 0
    unwanted_ticks: int = 0

    @property
    def is_download(self) -> bool:
        return self.ticks > 1


class _Tick(Message, frozen=True, kw_only=True, gc=False):
    """The Engine's periodic timer while there are pulls."""


class Pulls:
    """The part of `EngineImages` that runs pulls. `list_awaited` returns the images that anybody waits for, as requests
    name them."""

    def __init__(
        self, context: Context, spawn_worker: Callable[[str], None], list_awaited: Callable[[], Container[str]]
    ) -> None:
        self._context = context
        self._spawn_worker = spawn_worker
        self._list_awaited = list_awaited
        self._pulls: dict[_Image, _Pull] = {}
        self._last_ref = 0
        self._worker_prefix = f"{context.name}/pull/"
        self._is_ticking = False

    def has_worker(self, name: str) -> bool:
        return name.startswith(self._worker_prefix)

    def list_images(self) -> list[str]:
        """List the images that have a call, or wait for one."""
        return [pull.requests[0].spec.image for pull in self._pulls.values()]

    def list_downloads(self) -> list[str]:
        """List the images whose calls take long."""
        return [pull.requests[0].spec.image for pull in self._pulls.values() if pull.is_download]

    def add(self, request: PullRequest) -> None:
        """Begin a call for a request or, if its image already has one, wait for that call."""
        spec = request.spec
        image = with_tag(spec.image), spec.engine_options.platform, spec.pull_policy
        self._pulls.setdefault(image, _Pull()).requests.append(request)
        self._start_calls()

    def receive(self, message: object) -> bool:
        """Handle its timer, and the messages of its workers. Returns False for all others."""
        match message:
            case CallResult():
                self._finish(message)
            case PullReport():
                for pull in self._pulls.values():
                    if pull.ref == message.ref:
                        pull.requests[0].progress(message.progress)
            case _Tick():
                self._is_ticking = False
                self._cancel_unwanted()
            case _:
                return False
        self._start_calls()
        return True

    def _start_calls(self) -> None:
        running = [pull for pull in self._pulls.values() if pull.ref]
        waiting = [pull for pull in self._pulls.values() if not pull.ref]
        room = min(MAX_CALLS - len(running), MAX_NEW_CALLS - sum(not pull.is_download for pull in running))
        for pull in waiting[:room]:
            self._last_ref += 1
            request = pull.requests[0]
            pull.ref = self._last_ref
            worker = f"{self._worker_prefix}{pull.ref}"
            self._spawn_worker(worker)
            arguments = request.spec, pull.control, *request.arguments
            self._context.send(worker, CallRuntime(ref=pull.ref, method=request.method, arguments=arguments))
        if self._pulls and not self._is_ticking:
            self._is_ticking = True
            self._context.after(TICK_S, _Tick())

    def _cancel_unwanted(self) -> None:
        running = [pull for pull in self._pulls.values() if pull.ref]
        awaited = self._list_awaited() if running else ()
        for pull in running:
            is_awaited = any(request.spec.image in awaited for request in pull.requests)
            pull.ticks += 1
            pull.unwanted_ticks = 0 if is_awaited else pull.unwanted_ticks + 1
            pull.control.is_cancelled = pull.unwanted_ticks > GRACE_TICKS

    def _finish(self, result: CallResult[str]) -> None:
        """Answer all requests that have asked the same question. The others get their own call, which finds the image
        here."""
        image = next((image for image, pull in self._pulls.items() if pull.ref == result.ref), None)
        if image is None:
            return
        self._context.stop(result.worker)
        requests = self._pulls.pop(image).requests
        question = requests[0].question
        if others := [request for request in requests if request.question != question]:
            self._pulls[image] = _Pull(requests=others)
        for request in requests:
            if request.question == question:
                request.then(result)
