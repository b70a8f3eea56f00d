"""The container engine of the user's `docker` command, for commands that do not need a server."""

import os

lazy from raftyard.actors.runtimes.containers.client.address import usual_engine
lazy from raftyard.actors.runtimes.containers.client.api import EngineApi

from .setting_values import checked
from .settings import yes_or_no


def user_engine() -> EngineApi:
    """Connect to the engine that the user's `docker` command uses. Raises EngineRefused and SettingError."""
    insecure = checked("ALLOW_INSECURE_ENGINES", os.environ.get("ALLOW_INSECURE_ENGINES") or "0", yes_or_no)
    found = usual_engine(os.environ, allow_insecure=insecure)
    return EngineApi(found.url, found.certs)
