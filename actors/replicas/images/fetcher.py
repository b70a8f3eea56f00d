"""ImageFetcher: finds an image on other engines, and has one of them send it.

Engine ── starts ──> ImageFetcher ── FindImage ──> other Engines
       <── FetchStatus ─          <── NodeAnswer ─
                                  ── SendImage ──> one of them ──> ImageSender
                                  <── VolumeChunk ─
"""

from typing import Any

import msgspec

from ...messages import CopyEnded, FindImage, Message, NodeAnswer, ReceiveVolume, SendImage, VolumeChunk
from ...runtimes.interface import CopyProgram, EngineAway, EngineRefused, Runtime, WantedImage
from ...runtimes.simulated.runtime import SimulatedEngine
from ...system import Timer
from ...units import NS_PER_S
from ..volumes.receiver import VolumeReceiver

FIND_S = 5.0
"""How long engines may take to say whether they have the image."""
_LOOK_S = 1.0
_SILENCE_S = 20.0


class FetchStatus(Message, frozen=True, kw_only=True, gc=False):
    """Reports the progress of the ImageFetcher `fetcher` to the Engine. Once it has ended, `image` is the ID of the
    image that is now here. If `image` is empty, `problem` says why, or is empty too if no engine has the image."""

    fetcher: str
    done: int = 0
    total: int = 0
    has_ended: bool = False
    image: str = ""
    problem: str = ""


class _FoundImage(msgspec.Struct, frozen=True, kw_only=True):
    """An image that another engine has. `engine` is the actor to ask for it."""

    engine: str
    id: str
    created: str
    size: int
    layers: tuple[str, ...] = ()
    mark: int = 0


class _Choose(Message, frozen=True, kw_only=True, gc=False):
    """A timer: continue without the engines that have not answered."""


class _Look(Message, frozen=True, kw_only=True, gc=False):
    """A timer: report the progress, and check whether the other host is silent."""


class ImageFetcher(VolumeReceiver):
    """Gets the image for the actor `engine` from one of the engines `others`. If they have different images with the
    same name, the newest is chosen."""

    def __init__(
        self, engine: str, runtime: Runtime | SimulatedEngine, wanted: WantedImage, others: tuple[str, ...]
    ) -> None:
        super().__init__(runtime)
        self._engine = engine
        self._wanted = wanted
        self._others = others
        self._missing: dict[int, None] = {}
        """The engines that have not answered yet, by their position in `others`."""
        self._found: list[_FoundImage] = []
        self._source: _FoundImage | None = None
        """The image that is being copied, and from where."""
        self._shared_layers = 0
        self._timer: Timer | None = None
        self._problem = ""
        self._done = 0
        self._is_over = False
        self._asks_for_any_platform = False
        """Whether no engine has a suitable image, and they are asked again to find out why."""

    def on_start(self) -> None:
        super().on_start()
        self._ask_others(self._wanted.platform or self._runtime.images.platform)

    def _ask_others(self, platform: str) -> None:
        self._missing = dict.fromkeys(range(len(self._others)))
        for ref, other in enumerate(self._others):
            question = FindImage(ref=ref, reply_to=self.context.name, image=self._wanted.image, platform=platform)
            self.context.send(other, question)
        self._timer = self.context.after(FIND_S, _Choose())

    def on_receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        match message:
            case NodeAnswer() if message.ref in self._missing:
                del self._missing[message.ref]
                self._note(message)
                if not self._missing:
                    self._choose()
            case _Choose():
                self._choose()
            case _Look():
                self._look()
            case CopyEnded() if not self._is_over:
                if message.session == self._session:
                    self._fail(message.problem or "it has stopped sending the image")
            case ReceiveVolume() if self._source is None or not _is_from(self._source, message):
                pass  # A previous sender, which is about to end.
            case NodeAnswer():
                pass  # Too late.
            case _:
                super().on_receive(message)

    def _note(self, answer: NodeAnswer) -> None:
        """Remember where the image is."""
        _, at, host = self._others[answer.ref].partition("@")
        for image in msgspec.convert(answer.value or [], list[_FoundImage]):
            if self._wanted.mark in (0, image.mark):
                self._found.append(msgspec.structs.replace(image, engine=f"{image.engine}{at}{host}"))

    def _choose(self) -> None:
        """Begin with one of the engines that have the newest image."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._source is not None or self._is_over:
            return
        if self._asks_for_any_platform:
            self._problem = _explain_other_platform(self._runtime.images.platform) if self._found else ""
            self._end()
            return
        needs_own_platform = self._runtime.images.platform and not self._wanted.platform
        if needs_own_platform and not (self._found or self._missing or self._wanted.newer_than):
            self._asks_for_any_platform = True
            self._ask_others("")
            return
        newest = max(self._found, key=lambda one: (one.created, one.id), default=None)
        try:
            known = self._runtime.images.find(self._wanted.newer_than, "") if self._wanted.newer_than else None
            if newest is None or (known is not None and newest.created <= known.created):
                self._end()
                return
            here = self._id_here(newest.id)
            self._shared_layers = 0 if here else self._runtime.images.shared_layers(newest.layers)
        except (EngineAway, EngineRefused) as error:
            self._problem = str(error)
            self._end()
            return
        if not self._wanted.pinned:  # Otherwise, all have the same image, even if their stores have other IDs for it.
            self._found = [image for image in self._found if image.id == newest.id]
        self.context.random.shuffle(self._found)  # So that several hosts do not ask the same one.
        if here:
            self._end(here)
            self.context.stop()
        else:
            self._try_next()

    def _id_here(self, id: str) -> str:
        """Return the ID that this image has here, or an empty string if the engine lacks it. A service whose image is
        not pinned yet gets the ID from the other machine."""
        found = self._runtime.images.find(id, "")
        if not self._wanted.pinned:
            return "" if found is None else id
        found = found or self._runtime.images.find(self._wanted.pinned, "")
        return "" if found is None else found.id

    def _try_next(self) -> None:
        self._source = self._found.pop() if self._found else None
        if self._source is None:
            self._end()
            return
        self._heard_ns = self.context.now_ns()
        self._look()

    def _look(self) -> None:
        if self._is_over or self._source is None:
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self.context.after(_LOOK_S, _Look())
        if self.context.now_ns() - self._heard_ns > _SILENCE_S * NS_PER_S:
            self._fail("it does not respond")
        elif not self._session:
            request = SendImage(reply_to=self.context.name, image=self._source.id, shared_layers=self._shared_layers)
            self.context.send(self._source.engine, request)
        else:
            self._tell_progress()

    def _start_program(self, request: ReceiveVolume) -> CopyProgram:
        self._done = 0
        self._tell_progress()
        return self._runtime.images.receive(request.name, self._wanted)

    def _tell_progress(self) -> None:
        assert self._source is not None
        self._tell(done=self._done, total=max(self._source.size, self._done))

    def _take(self, chunk: VolumeChunk, program: CopyProgram) -> None:
        before = self._taken
        super()._take(chunk, program)
        self._done += len(chunk.data) * (self._taken - before)
        # The engine may need long for a layer, while messages of the sender wait.
        self._heard_ns = self.context.now_ns()

    def _wait(self) -> None:
        super()._wait()
        if self._rounds and not self._is_over:
            assert self._source is not None
            self._end(self._id_here(self._source.id))

    def _fail(self, problem: str) -> None:
        """Try another engine. If the failed copy left layers out, which may have been removed since, copy all layers
        this time."""
        assert self._source is not None
        if self._shared_layers and self._session:
            self._shared_layers = 0
            self._found.insert(0, self._source)
        self._problem = f"{self._source.engine.partition('@')[2] or 'another engine'}: {problem}"
        if self._session:
            self._answer(problem)
        if self._program is not None:
            self._program.close()
        self._program = None
        self._session = 0
        self._try_next()

    def _end(self, image: str = "") -> None:
        """Report the result. After a success, this actor keeps running until the sender stops it, because the sender
        may not know yet that everything has arrived."""
        self._is_over = True
        self._tell(has_ended=True, image=image, problem="" if image else self._problem)
        if not image:
            self.context.stop()

    def _tell(self, **facts: Any) -> None:
        self.context.send(self._engine, FetchStatus(fetcher=self.context.name, **facts))


def _explain_other_platform(platform: str) -> str:
    return (
        f"other hosts only have it for another processor, and that host is {platform}; build it there too, or add the "
        f"placement constraint node.platform.arch!={platform.partition('/')[2]}"
    )


def _is_from(source: _FoundImage, request: ReceiveVolume) -> bool:
    """Check that a request comes from the chosen source and is for the chosen image. Other hosts could send something
    else."""
    return request.name == source.id and request.reply_to.partition("@")[2] == source.engine.partition("@")[2]
