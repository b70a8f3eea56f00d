"""Some Docker versions ask no connector for a container whose networks are all internal. See host-networks.md."""

import os
from functools import cache

from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.containers.networks.spanning_networks import asks_in_internal


@cache
def workaround() -> tuple[str, ...]:
    """The ordinary networks that such a container also needs with the Docker under test: one, or none."""
    api = EngineApi(os.environ["RAFTYARD_TEST_DOCKER"])
    with api.client():
        return () if asks_in_internal(api) else ("outside",)
