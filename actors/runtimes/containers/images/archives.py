"""Reads and writes images for copies between engines: `docker save` and `docker load`, each in a thread.
Only a few parts of an image are in memory."""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from queue import Empty, Full, Queue
from threading import Event, Thread
from typing import Any

from ....programs.mirror.frames import CHUNK
from ...interface import EngineAway, EngineRefused
from ..client.api import EngineApi, EngineFailure
from ..client.sdk_internals import read_json_lines, request
from .engine_calls import remove_image, reported_error
from .layers import emptied, layers_of, shared_files

_ID = re.compile("sha256:[0-9a-f]{64}")
_NOT_UNPACKED = re.compile(r"^Error unpacking image \S+ (.*)", re.MULTILINE)
"""Docker's containerd image store reports missing layers and a full disk as ordinary output, and keeps the image."""
_PARTS = 8
"""How many parts are in memory while the engine or the other host is slower."""
_LOOK_S = 0.5
_TIMEOUT_S = 1_800.0
"""The longest silence of the engine: older versions of Docker write all of an image to a temporary file first."""


@contextmanager
def saved_image(client: Any, id: str) -> Iterator[Any]:
    """Provide the response of `docker save`. Raises the SDK's errors."""
    with request(client, "GET", "/images/{}/get", id, stream=True, timeout=_TIMEOUT_S) as answer:
        yield answer


class _Archive:
    """Runs `work` in a thread. Its queue contains parts of the archive, and an empty one after the last."""

    def __init__(self, api: EngineApi, work: Callable[[Any], None]) -> None:
        self._api = api
        self._work = work
        self._parts: Queue[bytes] = Queue(_PARTS)
        self._is_closed = False
        self._has_ended = Event()
        self._problem = ""
        Thread(target=self._run, name="raftyard-image", daemon=True).start()

    def _run(self) -> None:
        try:
            with self._api.client() as client:
                self._work(client)
        except (EngineAway, EngineFailure, EngineRefused) as error:
            self._problem = str(error)
        except Exception as error:  # Whatever it is, the other host must not wait for it.
            self._problem = f"{type(error).__name__}: {error}"
        finally:
            self._has_ended.set()

    def _put(self, part: bytes) -> bool:
        """Queue a part, waiting until there is room. Returns False if nobody is reading parts any more."""
        while not self._is_closed and not self._has_ended.is_set():
            try:
                self._parts.put(part, timeout=_LOOK_S)
            except Full:
                continue
            return True
        return False

    def _check(self) -> None:
        if self._has_ended.is_set() and self._problem:
            raise EngineRefused(self._problem)

    def close(self) -> None:
        self._is_closed = True


class ImageReader(_Archive):
    """A `CopyProgram` that reads the image with this ID. The archive omits the image's names, and its lowest `shared`
    layers."""

    def __init__(self, api: EngineApi, id: str, shared: int) -> None:
        self._id = id
        self._shared = shared
        super().__init__(api, self._read)

    def _read(self, client: Any) -> None:
        files: frozenset[str] = frozenset()
        if self._shared:
            # The list of the layers' files is at the end, so the archive is read twice.
            with saved_image(client, self._id) as answer:
                files = shared_files(answer.raw, layers_of(client.inspect_image(self._id)), self._shared)
        with saved_image(client, self._id) as answer:
            for part in emptied(answer.raw, files) if files else answer.iter_content(CHUNK):
                if not self._put(part):
                    return
        self._put(b"")

    def write(self, data: bytes) -> None:
        """Do nothing, because an image is sent in a single round, which has already begun."""

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        try:
            part = self._parts.get(timeout=wait_s)
        except Empty:
            self._check()
            return None
        return b"d" if part else b".", part


class ImageWriter(_Archive):
    """Adds an image to the engine. `convert` turns the written data into the archive, and `finish` is called with the
    image's ID afterwards. Both can raise EngineRefused. A `CopyProgram`."""

    def __init__(
        self,
        api: EngineApi,
        finish: Callable[[str], None],
        convert: Callable[[Iterator[bytes]], Iterator[bytes]] = iter,
    ) -> None:
        self._finish = finish
        self._convert = convert
        self._is_complete = False
        self._interruption: EngineRefused | None = None
        super().__init__(api, self._load)

    def _load(self, client: Any) -> None:
        try:
            self._send_archive(client, self._end_in_good_order(self._convert(self._archive())))
        finally:
            if self._interruption is not None:
                raise self._interruption  # The engine only knows that the archive is incomplete.

    def _end_in_good_order(self, archive: Iterator[bytes]) -> Iterator[bytes]:
        """End the request properly if the archive breaks off. After a lost connection, the containerd image store
        would keep what it has received for a day, and no prune would remove it."""
        try:
            yield from archive
        except EngineRefused as error:
            if not self._api.has_containerd_store:
                raise
            self._interruption = error

    def _send_archive(self, client: Any, archive: Iterator[bytes]) -> None:
        with request(client, "POST", "/images/load", data=archive, stream=True, timeout=_TIMEOUT_S) as answer:
            id = problem = ""
            for line in read_json_lines(client, answer):
                if error := reported_error(line):
                    raise EngineRefused(error)
                text = line.get("stream", "")
                if loaded := _ID.search(text):
                    id = loaded[0]
                if failure := _NOT_UNPACKED.search(text):
                    problem = f"the engine cannot unpack the image: {failure[1]}"
        if problem:
            if id:  # It would count as present, although no container can be created from it.
                remove_image(self._api, id)
            raise EngineRefused(problem)
        self._finish(id)

    def _archive(self) -> Iterator[bytes]:
        while True:
            try:
                part = self._parts.get(timeout=_LOOK_S)
            except Empty:
                if self._is_closed:
                    raise EngineRefused("the copy was interrupted") from None
                continue
            if not part:
                return
            yield part

    def write(self, data: bytes) -> None:
        if not self._put(data):
            self._check()
            raise EngineRefused("the engine has not read all of the image")

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        """Mark the input as complete, and wait for the engine to load the image."""
        if not self._is_complete:
            self._is_complete = True
            self._put(b"")
        if not self._has_ended.wait(wait_s):
            return None
        self._check()
        return b".", b""
