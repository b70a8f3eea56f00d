"""The images that clients upload to an engine: whether there is room for them, and how long they stay.

    front door ── OpenUpload ──> Engine ── starts ──> UploadReceiver ── receive_upload ──> runtime
               ── UploadPart ──>        ── passes on ──>

An upload that no deployment uses is removed like any other image that was last needed an hour ago.
"""

from collections.abc import Collection
from functools import partial
from typing import Any

import msgspec

from ...messages import NodeAnswer
from ...messages.uploads import MAX_UPLOAD_BYTES, OpenUpload, SurveyImage, UploadPart
from ...runtimes.image_uploads import read_upload
from ...runtimes.interface import EngineRefused, ImageSurvey, ImageUpload, Runtime, RuntimeImages
from ...runtimes.simulated.runtime import SimulatedEngine
from ...storage.disk_space import MIB, Disk
from ...system import Context, Restart
from ..engine_messages import CallResult
from ..runtime_calls import RuntimeCalls
from .keeper import ImageKeeper
from .upload_receiver import StopUpload, UploadEnded, UploadReceiver

MAX_RECEIVERS = 16
"""The maximum number of simultaneous uploads. Each receiver needs two threads and about 10 MiB."""
MAX_RECEIVERS_OF_STACK = 3
"""Beyond this limit, a further upload replaces the oldest, whose client has usually gone."""
MAX_UNDEPLOYED = 100
"""How many undeployed images a token for a single stack may upload. Together, they can have MAX_UPLOAD_BYTES."""
SPARE_MIB = 256
"""The disk space that an administrator's upload must leave free. A token's upload must also not make the disk nearly
full."""


class _Upload(msgspec.Struct):
    owner: str
    image: str
    base: str
    size: int
    is_running: bool = True


class ImageUploads:
    """The part of `EngineImages` that accepts uploads."""

    def __init__(
        self, context: Context, runtime: Runtime | SimulatedEngine, calls: RuntimeCalls, keeper: ImageKeeper
    ) -> None:
        self._context = context
        self._runtime = runtime
        self._calls = calls
        self._keeper = keeper
        self._receivers: dict[str, _Upload] = {}
        """The uploads by the name of their receiver, oldest first."""
        self._undeployed: dict[str, _Upload] = {}
        """The uploads that no service uses yet, by image."""

    def receive(self, message: SurveyImage | OpenUpload | UploadPart | UploadEnded) -> None:
        """Handle a message according to its class."""
        match message:
            case SurveyImage():
                self._survey(message)
            case OpenUpload():
                self._check(message)
            case UploadPart():
                self._pass_on(message)
            case UploadEnded() if upload := self._receivers.get(message.receiver):
                upload.is_running = False
                if message.is_loaded:
                    self._undeployed.setdefault(upload.image, upload)
                    self._keep(upload.image)

    def note_deployed(self, images: Collection[str]) -> None:
        """Note that services have these images, so they no longer count against the limit of their stack."""
        for image in images:
            self._undeployed.pop(image, None)

    def list_needed(self) -> list[str]:
        """List the images that running uploads add or build on."""
        return [image for upload in self._list_running() for image in (upload.image, upload.base) if image]

    def forget_others(self, needed: Collection[str]) -> None:
        """Forget the images that are about to be removed."""
        self._undeployed = {image: upload for image, upload in self._undeployed.items() if image in needed}

    def _survey(self, question: SurveyImage) -> None:
        def surveyed(result: CallResult[ImageSurvey]) -> None:
            if result.problem:
                self._answer(question, error=result.reason)
                return
            survey = result.value
            if survey.is_present:
                self._keep(question.image)  # The deployment follows.
            plan = {name: getattr(survey, name) for name in ("platform", "is_named", "is_present", "shared_layers")}
            self._answer(question, plan)

        arguments = question.image, question.layers, question.tag, question.mark
        self._calls.run(RuntimeImages.survey, *arguments, lane="read", then=surveyed)

    def _check(self, request: OpenUpload) -> None:
        try:
            upload = read_upload(request.config, request.sizes)
        except EngineRefused as error:
            self._answer(request, error=str(error))
            return
        then = partial(self._open, request, upload)
        self._calls.run(RuntimeImages.survey, "", upload.unsent_layers, "", 0, lane="read", then=then)

    def _open(self, request: OpenUpload, upload: ImageUpload, surveyed: CallResult[ImageSurvey]) -> None:
        if surveyed.problem:
            self._answer(request, error=surveyed.reason)
            return
        context = self._context
        survey = surveyed.value
        self._end_earlier(request.owner, upload.id)
        if problem := self._explain_refusal(request, survey.disk):
            self._answer(request, error=problem)
            return
        id = f"{context.random.getrandbits(64):016x}"
        base = survey.base if survey.shared_layers == len(upload.unsent_layers) else ""
        arguments = context.name, self._runtime, upload, base
        context.spawn(UploadReceiver, _receiver_of(id), *arguments, restart=Restart.never())
        self._receivers[_receiver_of(id)] = _Upload(request.owner, upload.id, base, sum(upload.sizes))
        self._answer(request, id)

    def _end_earlier(self, owner: str, image: str) -> None:
        """End an earlier attempt with the same image, and the oldest receivers of a stack that has too many."""
        context = self._context
        self._receivers = {name: upload for name, upload in self._receivers.items() if context.is_alive(name)}
        own = [name for name, upload in self._receivers.items() if upload.owner == owner]
        own.sort(key=lambda name: (self._receivers[name].image != image, self._receivers[name].is_running))
        for position, name in enumerate(own):
            if self._receivers[name].image == image or len(own) - position >= MAX_RECEIVERS_OF_STACK:
                del self._receivers[name]
                context.send(name, StopUpload())

    def _explain_refusal(self, request: OpenUpload, disk: Disk | None) -> str:
        running = self._list_running()
        size = sum(request.sizes)
        if len(running) >= MAX_RECEIVERS:
            return f"the host is receiving {MAX_RECEIVERS} other images; try again in a few minutes"
        own = [upload.size for upload in (*running, *self._undeployed.values()) if upload.owner == request.owner]
        if request.is_limited and (len(own) >= MAX_UNDEPLOYED or sum(own) + size > MAX_UPLOAD_BYTES):
            return (
                f"a token can upload {MAX_UNDEPLOYED} images with {MAX_UPLOAD_BYTES >> 30} GiB in total before it "
                f"deploys them, and this stack has {len(own)} with {sum(own) // MIB} MiB; they expire in an hour"
            )
        if disk is None:
            return ""
        # Engines store the archive, and then unpack it.
        needed_mib = -(-2 * (size + sum(upload.size for upload in running)) // MIB)
        spare_mib = max(disk.nearly_full_mib, SPARE_MIB) if request.is_limited else SPARE_MIB
        if disk.free_mib - needed_mib >= spare_mib:
            return ""
        return (
            f"the disk of {disk.path} has {disk.free_mib} MiB free, but uploads need {needed_mib} MiB and must leave "
            f"{spare_mib} MiB; free some space there"
        )

    def _pass_on(self, part: UploadPart) -> None:
        name = _receiver_of(part.upload)
        upload = self._receivers.get(name)
        if upload is not None and upload.owner == part.owner and self._context.is_alive(name):
            self._context.send(name, part)
        else:
            self._answer(part)

    def _list_running(self) -> list[_Upload]:
        context = self._context
        return [upload for name, upload in self._receivers.items() if upload.is_running and context.is_alive(name)]

    def _keep(self, image: str) -> None:
        self._keeper.use((), self._context.now_ns(), (image,))

    def _answer(self, to: SurveyImage | OpenUpload | UploadPart, value: Any = None, error: str | None = None) -> None:
        self._context.send(to.reply_to, NodeAnswer(ref=to.ref, node=to.name, value=value, error=error))


def _receiver_of(upload: str) -> str:
    return f"image-upload/{upload}"
