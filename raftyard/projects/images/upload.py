"""Sends the layers of an image that the cluster lacks, in parts that can be repeated."""

from base64 import b64encode
from collections.abc import Iterable, Iterator
from functools import partial

from raftyard.actors.errors import Conflict, InvalidRequest, NotFound
from raftyard.actors.projects.errors import ProjectError
from raftyard.api.calling.http_client import Answer
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client

from .progress import UploadProgress
from .saved_image import SavedImage

PART_BYTES = 1 << 20
"""The most that the server accepts in one request."""


def upload_image(
    client: Client, stack: str, service: str, image: SavedImage, shared_layers: int, progress: UploadProgress
) -> None:
    """Upload an image without its lowest `shared_layers`, or completely if the server needs them after all. Raises
    RaftyardError."""
    try:
        for first in dict.fromkeys((shared_layers, 0)):
            if _send_layers(client, f"stacks/{stack}/uploads", service, image, first, progress):
                return
    except (Conflict, InvalidRequest, NotFound) as error:
        message = f"{image.name} was not uploaded, so nothing was deployed: {error}"
        raise ProjectError(message, hint=error.hint, command=error.command) from error
    raise ProjectError(f"the server does not accept {image.name}, so nothing was deployed")


def _send_layers(
    client: Client, path: str, service: str, image: SavedImage, first: int, progress: UploadProgress
) -> bool:
    """Upload the layers from position `first` on. Returns True once the image is loaded, or False if the server needs
    the lower layers, too."""
    sizes = image.measure_layers(first)
    announced = {"service": service, "config": b64encode(image.config).decode(), "layer_sizes": sizes}
    begun = next(poll(partial(client.ask, "POST", path, announced)))  # A repetition replaces the earlier upload.
    path += f"/{begun['id']}/parts"
    client = client.keeping_connections()
    number = 0
    for part, fraction in _cut_parts(image.compress_layers(first)):
        if _send_part(client, f"{path}/{number}", part)["state"] == "needs-all-layers":
            return False
        number += 1
        progress.add_part(len(part), fraction)
    answers = poll(partial(_send_part, client, f"{path}/{number}", b""))
    if next(answer for answer in answers if answer["state"] != "loading")["state"] != "loaded":
        return False
    progress.finish(len(sizes), first + len(sizes))
    return True


def _send_part(client: Client, path: str, part: bytes) -> Answer:
    """Send one part of an upload. The request is repeated while the connection is lost, or the server is busy."""
    return next(poll(partial(client.ask, "PUT", path, part)))


def _cut_parts(blocks: Iterable[tuple[bytes, float]]) -> Iterator[tuple[bytes, float]]:
    waiting = bytearray()
    for block, fraction in blocks:
        waiting += block
        while len(waiting) >= PART_BYTES:
            yield bytes(waiting[:PART_BYTES]), fraction
            del waiting[:PART_BYTES]
    if waiting:
        yield bytes(waiting), 1.0
