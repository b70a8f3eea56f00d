"""The images that an engine gets from other engines, and sends to them."""

from collections.abc import Callable
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

import msgspec

from ...messages import FindImage, NodeAnswer, SendImage
from ...other_hosts.host_table import HostTable
from ...runtimes.interface import ImageHere, Kind, PullProgress, Runtime, RuntimeImages, WantedImage
from ...runtimes.simulated.runtime import SimulatedEngine
from ...system import Context, Restart, Terminated
from ..engine_messages import CallResult, engine_actor
from ..runtime_calls import RuntimeCalls
from ..volumes.sender import CopyTarget, SendRound
from .fetcher import FetchStatus, ImageFetcher
from .pulls import Progress
from .sender import ImageSender

MAX_FETCHERS = 4

Done = Callable[[FetchStatus], None]
_Copy = tuple[WantedImage, Progress, Done]


@dataclass(eq=False)
class ImageCopies:
    """The part of `ImageSources` that copies images.

    It fetches only one image of each name at a time, so if two replicas need the same image, the second finds it
    already here.
    """

    _kind: Kind
    _runtime: Runtime | SimulatedEngine
    _context: Context
    _calls: RuntimeCalls

    def __post_init__(self) -> None:
        self._hosts: HostTable | None = None
        self._waiting: list[_Copy] = []
        self._fetchers: dict[str, _Copy] = {}
        self._count = 0

    @property
    def is_busy(self) -> bool:
        return bool(self._fetchers)

    @property
    def has_other_engines(self) -> bool:
        """Whether there is anyone to exchange images with, even if they are away."""
        return bool(self._others() or (self._hosts is not None and self._hosts.others))

    def receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        match message:
            case HostTable():
                self._hosts = message
            case FindImage():
                self._answer(message)
            case SendImage():
                self._send(message)
            case FetchStatus() if message.fetcher in self._fetchers:
                wanted, progress, done = self._fetchers[message.fetcher]
                if message.has_ended:
                    del self._fetchers[message.fetcher]
                    done(message)
                    self._begin()
                else:
                    progress(PullProgress(image=wanted.name, done=message.done, total=message.total))
            case Terminated() if message.name in self._fetchers:
                self.receive(FetchStatus(fetcher=message.name, has_ended=True, problem="it was interrupted"))

    def get(self, wanted: WantedImage, progress: Progress, done: Done) -> None:
        """Get an image that is not here."""
        self._waiting.append((wanted, progress, done))
        self._begin()

    def _begin(self) -> None:
        while len(self._fetchers) < MAX_FETCHERS and (copy := self._take_next()):
            wanted, _, done = copy
            if others := self._others():
                self._count += 1
                context = self._context
                fetcher = f"image-fetcher/{_mark(context.name, context.wall_ns(), self._count)}"
                self._fetchers[fetcher] = copy
                arguments = context.name, self._runtime, wanted, others
                context.spawn(ImageFetcher, fetcher, *arguments, restart=Restart.never())
                context.watch(fetcher)
            else:
                done(FetchStatus(fetcher="", has_ended=True))

    def _take_next(self) -> _Copy | None:
        busy = [wanted.name for wanted, _, _ in self._fetchers.values()]
        for position, (wanted, _, _) in enumerate(self._waiting):
            if wanted.name not in busy:
                return self._waiting.pop(position)
        return None

    def _others(self) -> tuple[str, ...]:
        """List the engines to ask for images. Worker hosts are left out, because whoever controls a worker must not be
        able to choose what runs on other hosts."""
        context = self._context
        name = engine_actor(self._kind)
        own = (name,) if context.name != name and context.is_alive(name) else ()
        if self._hosts is None:
            return own
        workers = frozenset(self._hosts.hosts.workers)
        return (*own, *[f"{name}@{host}" for host in self._hosts.connected if host not in workers])

    def _answer(self, question: FindImage) -> None:
        context = self._context

        def found(result: CallResult[ImageHere | None]) -> None:
            image = result.value
            value = [] if image is None else [{"engine": context.name} | msgspec.structs.asdict(image)]
            context.send(question.reply_to, NodeAnswer(ref=question.ref, node=context.name, value=value))

        self._calls.run(RuntimeImages.find, question.image, question.platform, lane="read", then=found)

    def _send(self, request: SendImage) -> None:
        context = self._context
        sender = f"image-sender/{_mark(request.reply_to, request.image)}"
        if context.is_alive(sender):
            return
        target = CopyTarget(
            cluster="",
            node=request.reply_to.partition("@")[2],
            engine=request.reply_to,
            receiver=request.reply_to,
            job=0,
            volume="",
        )
        arguments = context.name, self._runtime, request.image, target, request.shared_layers
        context.spawn(ImageSender, sender, *arguments, restart=Restart.never())
        context.send(sender, SendRound(round=1))


def _mark(*parts: object) -> str:
    """Derive a name by hashing these parts. Equal parts give the same name, so a name that must differ after a restart
    has to include the time."""
    return sha256(repr(parts).encode()).hexdigest()[:16]
