"""Copies the data of volumes. A program of this machine reads or writes the data in a container, because the server's
user may lack the permissions."""

import os
import shutil
import socket
import tempfile
import time
from collections.abc import Mapping
from functools import partial
from pathlib import Path

from ....messages import VolumeSettings
from ....state.specs.credentials import hidden_text
from ...interface import EngineRefused
from ...mirror_program import SOURCE, MirrorProgram, ReceiverOptions, Role, command
from .. import attached_program
from ..client.api import EngineApi, EngineFailure
from ..client.inspection import inspect_volume
from ..compose_containers import ADOPTS
from ..copies.labels import POOL
from ..helper_containers import HelperContainers, machine_program, machine_python
from ..labels import LABEL
from .anonymous import name_here
from .directories import JOURNAL

_PROGRAM = "raftyard.copy"
"""The label of copy containers. Its value is the ID of their installation."""
_COPY = f"{LABEL}copy"
"""A label on received volumes. It identifies the job that received them."""
_CAPABILITIES = ("CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "MKNOD", "SETFCAP")
"""The capabilities needed to copy the files of all users, with all of their attributes."""
_START_S, _POLL_S = 60.0, 0.5


class VolumePrograms:
    """Runs the programs that copy volumes. `folder` holds their sockets."""

    def __init__(self, api: EngineApi, home: str, folder: Path) -> None:
        self._api = api
        self._home = home
        self._folder = folder
        self._helpers = HelperContainers(api, _PROGRAM, home)

    def send(self, name: str) -> tuple[VolumeSettings, MirrorProgram]:
        """See `RuntimeVolumes.send`."""
        found = inspect_volume(self._api, name)
        if found is None:
            raise EngineRefused(f"the volume {name} does not exist", is_gone=True)
        labels = {label: value for label, value in (found.get("Labels") or {}).items() if label != _COPY}
        name = labels.pop(ADOPTS, name)
        # Podman adds options of its own, such as UID.
        options = {option: value for option, value in (found.get("Options") or {}).items() if option.islower()}
        if labels.pop(POOL, ""):  # It arrives as an ordinary volume.
            options = {}
        check_is_own_data(name, options, found.get("Driver") or "local")
        settings = VolumeSettings(labels=labels, options=options)
        return settings, self._start("send", name)

    def receive(self, name: str, settings: VolumeSettings, mark: str) -> MirrorProgram:
        """See `RuntimeVolumes.receive`."""
        labels = dict(settings.labels) | {_COPY: mark}
        if f"{LABEL}home" in labels:
            labels[f"{LABEL}home"] = self._home
        name = name_here(labels, name)
        found = inspect_volume(self._api, name)
        if found is None:
            with self._api.client() as client:
                client.create_volume(name, driver_opts=dict(settings.options) or None, labels=labels)
        elif (found.get("Labels") or {}).get(_COPY) != mark:
            raise EngineRefused(f"it already has a volume {name}")
        return self._start("receive", name)

    def send_directory(self, path: str) -> MirrorProgram:
        """The program that reads a directory of this machine."""
        self.clear()
        return self._start_here("send", f"{path}:/data:ro")

    def receive_directory(self, path: str, journal: Path) -> MirrorProgram:
        """The program that writes into a directory of this machine, which the engine creates if it is missing."""
        self.clear()
        options = ReceiverOptions(journal=JOURNAL)
        return self._start_here("receive", f"{path}:/data", f"{journal}:{JOURNAL}", options=options)

    def was_received(self, name: str, mark: str) -> bool:
        """Whether the copy with this mark has created the volume."""
        found = inspect_volume(self._api, name)
        return found is not None and (found.get("Labels") or {}).get(_COPY) == mark

    def _start(self, role: Role, volume: str) -> MirrorProgram:
        self.clear()
        # With `nocopy`, an empty volume keeps its owner.
        data = f"{volume}:/data:{'ro,nocopy' if role == 'send' else 'nocopy'}"
        return self._start_there(role, data) if self._api.is_remote else self._start_here(role, data)

    def _start_here(self, role: Role, *binds: str, options: ReceiverOptions | None = None) -> MirrorProgram:
        self._folder.mkdir(exist_ok=True)
        place = tempfile.mkdtemp(dir=self._folder)
        python = machine_python()
        words = command(python, role, "/data", "/tmp/socket", options)
        id = self._create(words, f"{SOURCE}:/raftyard:ro", f"{place}:/tmp", *binds)

        def end() -> None:
            self._helpers.remove(id)
            shutil.rmtree(place, ignore_errors=True)

        try:
            with _listening(place) as listener:
                with self._api.client() as client:
                    client.start(id)
                return MirrorProgram(self._accept(listener, id), end)
        except BaseException:
            end()
            raise

    def _start_there(self, role: Role, data: str) -> MirrorProgram:
        """Start the copy program for an engine on another machine."""
        id = self._create(attached_program.command(role, "/data"), data, OpenStdin=True, StdinOnce=True)
        try:
            with self._api.client() as client:
                connection = attached_program.AttachedConnection(client, id)
                client.start(id)
            return MirrorProgram(connection, partial(self._helpers.remove, id))
        except BaseException as error:
            self._helpers.remove(id)
            if isinstance(error, EngineFailure) and attached_program.PYTHON in str(error):
                install = "install it there, for example with: apt install python3"
                raise EngineRefused(f"copying volumes of {self._api.url} needs Python; {install}") from error
            raise

    def _create(self, words: list[str], *binds: str, **settings: bool) -> str:
        """The ID of a container that runs this command."""
        body = machine_program(words, binds=binds, capabilities=_CAPABILITIES, network="none")
        return self._helpers.create(body | settings)

    def _accept(self, listener: socket.socket, id: str) -> socket.socket:
        until_s = time.monotonic() + _START_S
        while time.monotonic() < until_s:
            try:
                return listener.accept()[0]
            except TimeoutError:
                with self._api.client() as client:
                    if not client.inspect_container(id)["State"]["Running"]:
                        output = client.logs(id).decode(errors="replace").strip()
                        break
        else:
            output = "it does not respond"
        raise EngineRefused(f"the program that copies the data does not start: {output.rpartition(chr(10))[2]}")

    def clear(self) -> None:
        """Remove what a killed program has left, which would prevent the removal of volumes."""
        self._helpers.clear()


def check_is_own_data(name: str, options: Mapping[str, str], driver: str = "local") -> None:
    """Raise EngineRefused for a volume that only mounts external storage. With the same options, another engine would
    mount the same drive, or whatever its machine has at that path."""
    device = options.get("device", "")
    if driver == "local" and not device:
        return
    what = f"mounts {hidden_text(device)}" if device else f"belongs to the driver {driver}"
    hint = "if all hosts can reach that, create the volume there and set anywhere: true in its x-raftyard"
    if {"bind", "rbind"} & set(options.get("o", "").split(",")):
        hint += "; otherwise, mount the directory itself, which can be moved"
    raise EngineRefused(f"the volume {name} {what}, so it is not copied; {hint}")


def _listening(place: str) -> socket.socket:
    """A socket in this directory, whose path may be longer than a socket's address."""
    listener = socket.socket(socket.AF_UNIX)
    folder = os.open(place, os.O_RDONLY)
    try:
        listener.bind(f"/proc/self/fd/{folder}/socket")
    finally:
        os.close(folder)
    listener.settimeout(_POLL_S)
    listener.listen()
    return listener
