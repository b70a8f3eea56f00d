"""Corrects the preview of a loss for images that no registry has. A forecast assumes that every node can get them."""

from collections.abc import Collection, Mapping

import msgspec

from ...state.values.records import NodeRecord
from .effects import Planned, ServicePlanned


class LocalImage(msgspec.Struct, frozen=True, kw_only=True):
    """An image that no registry has. `holders` are the nodes whose engines are known to have it, and `senders` are the
    holders from which other nodes can copy it. `is_for_any_arch` is true if the service specifies its platform."""

    name: str
    holders: tuple[str, ...]
    senders: tuple[NodeRecord, ...]
    is_for_any_arch: bool = False

    def has_sender(self, arch: str, lost: Collection[str]) -> bool:
        """Check whether a machine with this architecture could copy the image without the `lost` nodes."""
        left = [node.machine.arch for node in self.senders if node.name not in lost]
        return bool(left) and (self.is_for_any_arch or not arch or arch in left or "" in left)


class LocalImages(msgspec.Struct, frozen=True, kw_only=True):
    """The images from which replicas would start, by service, and the architecture of each node with containers."""

    by_service: Mapping[str, LocalImage] = {}
    arches: Mapping[str, str] = {}

    def depend_on(self, node: str) -> bool:
        """Check whether some machine could not get one of the images without this node."""
        images = [image for image in self.by_service.values() if node in image.holders]
        arches = dict.fromkeys(self.arches.values()) if images else ()
        return not all(image.has_sender(arch, (node,)) for image in images for arch in arches)

    def can_get_image(self, service: str, node: str, lost: Collection[str]) -> bool:
        """Check whether a node could start a replica of the service without the `lost` nodes."""
        image = self.by_service.get(service)
        return image is None or node in image.holders or image.has_sender(self.arches.get(node, ""), lost)

    def correct_plan(self, planned: Planned, lost: Collection[str]) -> Planned:
        """Count replicas as waiting if their new nodes could not get their image."""
        services = [self._correct_service(service, lost) for service in planned.services]
        return msgspec.structs.replace(planned, services=tuple(services))

    def _correct_service(self, service: ServicePlanned, lost: Collection[str]) -> ServicePlanned:
        image = self.by_service.get(service.name)
        if image is None:
            return service
        failing = {node: count for node, count, _ in service.nodes if not self.can_get_image(service.name, node, lost)}
        waits = sum(failing.values())
        if not waits:
            return service
        moves = min(waits, service.moves)
        replaces = min(waits - moves, service.replaces)
        nodes = [(node, starts - failing.get(node, 0), stops) for node, starts, stops in service.nodes]
        reason = f"no other host can supply its image {image.name}; wait for a copy, or push the image to a registry"
        return msgspec.structs.replace(
            service,
            waits=service.waits + waits,
            moves=service.moves - moves,
            replaces=service.replaces - replaces,
            starts=service.starts - (waits - moves - replaces),
            stops=service.stops + moves + replaces,
            nodes=tuple([(node, starts, stops) for node, starts, stops in nodes if starts or stops]),
            reason="; ".join(filter(None, (reason, service.reason))),
            summary=service.summary or reason,
        )
