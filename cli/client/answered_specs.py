"""Decodes the specs in a server's answers."""

import msgspec

from raftyard.actors.state.specs.service import ServiceSpec

from ..errors import Failed


def decode_spec(answered: object) -> ServiceSpec:
    """Raises Failed if the spec has a setting that only a later version knows."""
    try:
        return msgspec.convert(answered, ServiceSpec)
    except msgspec.ValidationError as error:
        raise Failed(
            f"the server has a setting that this command does not know ({error}); upgrade the raftyard command"
        ) from None
