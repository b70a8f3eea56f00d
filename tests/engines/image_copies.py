"""Copies an image between two engines, without the actors that do so between hosts."""

from waiting import until

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.interface import WantedImage


def copy_image(source: DockerRuntime, target: DockerRuntime, id: str, shared_layers: int = 0) -> int:
    """Returns the number of bytes."""
    size = 0
    reader = source.images.send(id, shared_layers)
    writer = target.images.receive(id, WantedImage(image=id, name="copied:1"))
    try:
        while (frame := until(lambda: reader.frame(1)))[0] == b"d":
            writer.write(frame[1])
            size += len(frame[1])
        until(lambda: writer.frame(1))
        return size
    finally:
        reader.close()
        writer.close()
