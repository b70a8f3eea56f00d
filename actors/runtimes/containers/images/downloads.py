"""Downloads images through an engine. A download uses the first login that the registry accepts, and continues while it
makes progress."""

import logging
import time
from collections.abc import Callable, Mapping
from contextlib import closing
from typing import Any

from ....causes.kinds import ImageNotPulled
from ....causes.other_programs import may_blame_login
from ....causes.stored import encode
from ....state.values.registry_logins import RegistryLogin
from ...interface import EngineRefused, PullProgress
from ..client.api import EngineApi, EngineFailure
from .engine_calls import reported_error
from .names import split
from .registry_access import Login, list_logins

MAX_STALL_S = 60.0
MAX_SILENT_WORK_S = 1_800.0
"""Replaces MAX_STALL_S while the engine reports no progress: during Podman's downloads, and while it unpacks."""

_logger = logging.getLogger("raftyard")


class Downloads:
    """The downloads of one engine, each in the thread of its caller."""

    def __init__(self, api: EngineApi, now_s: Callable[[], float] = time.monotonic) -> None:
        self._api = api
        self._now_s = now_s
        self._received_s = 0.0
        """When any of them last received bytes."""

    def pull(
        self, image: str, platform: str, logins: Mapping[str, RegistryLogin], progress: Callable[[PullProgress], None]
    ) -> None:
        """Pull an image. Raises EngineRefused, and whatever `progress` raises."""
        answer, failures = "", []
        for login in list_logins(split(image)[0], logins):
            if login.problem:
                failures.append(f"{login.name} cannot be read ({login.problem})")
                continue
            answer = self._attempt(image, platform, login, progress)
            if not may_blame_login(answer):
                break
            if login.credentials:
                failures.append(f"{login.name} was refused")
        told = " and ".join(failures)
        if answer:
            raise EngineRefused(encode(ImageNotPulled(image=image, answer=answer, context=told and f"{told}, and ")))
        if told:
            _logger.warning("image was pulled although a login failed image=%s reason=%s", image, told)

    def _attempt(self, image: str, platform: str, login: Login, progress: Callable[[PullProgress], None]) -> str:
        """Pull with one login. Returns the reason for a failure, or an empty string."""
        layers, changed_s = _Layers(), self._now_s()
        try:
            with closing(self._api.follow_pull(*split(image), platform=platform, login=login.credentials)) as lines:
                for line in lines:
                    if problem := reported_error(line):  # Podman responds with 200 before it knows the result.
                        return problem
                    if layers.note(line):
                        changed_s = self._now_s()
                        if layers.are_arriving:
                            self._received_s = changed_s
                    elif self._has_stalled(layers, changed_s):
                        return f"the download has made no progress for {self._now_s() - changed_s:.0f} s"
                    progress(layers.progress(image))
        except EngineFailure as failure:
            return str(failure)
        return ""

    def _has_stalled(self, layers: _Layers, changed_s: float) -> bool:
        if layers.are_arriving:
            return self._now_s() - changed_s >= MAX_STALL_S
        if layers.are_known and (self._api.is_podman or layers.have_arrived):
            return self._now_s() - changed_s >= MAX_SILENT_WORK_S
        if layers.are_known:
            # Docker downloads three layers at a time, so these may be waiting for another image.
            changed_s = max(changed_s, self._received_s)
        return self._now_s() - changed_s >= MAX_STALL_S


class _Layers:
    """The progress of each layer. Docker counts bytes, while Podman only reports the start and the end."""

    def __init__(self) -> None:
        self._bytes: dict[str, tuple[int, int]] = {}
        self._is_done: dict[str, bool] = {}
        self._last: dict[str, object] = {}

    @property
    def are_known(self) -> bool:
        return bool(self._is_done)

    @property
    def are_arriving(self) -> bool:
        return any(done < total for done, total in self._bytes.values())

    @property
    def have_arrived(self) -> bool:
        return all(self._is_done.values())

    def note(self, line: dict[str, Any]) -> bool:
        """Record a progress message from the engine. Returns whether it is new, because the containerd image store
        repeats messages."""
        layer, status, detail = line.get("id", ""), line.get("status", ""), line.get("progressDetail") or {}
        if not line or self._last.get(layer) == (status, detail):
            return False
        self._last[layer] = status, detail
        if status == "Downloading" and detail.get("total"):
            self._bytes[layer] = detail.get("current", 0), detail["total"]
        elif status == "Pulling fs layer":
            self._is_done[layer] = False
        elif status in ("Download complete", "Pull complete", "Already exists"):
            self._is_done[layer] = True
            if layer in self._bytes:
                self._bytes[layer] = self._bytes[layer][1], self._bytes[layer][1]
        return True

    def progress(self, image: str) -> PullProgress:
        if self._bytes:
            done, total = (sum(column) for column in zip(*self._bytes.values(), strict=True))
        else:
            done, total = sum(self._is_done.values()), len(self._is_done)
        return PullProgress(image=image, done=done, total=total)
