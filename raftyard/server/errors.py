"""Why a server does not start."""

from raftyard.actors.errors import RaftyardError


class CannotStart(RaftyardError):
    """A setting, the data or the machine prevents the start. The message says what to do."""


class KeyUnusable(CannotStart):
    """Why the data cannot be read or encrypted, in one line that says what to do."""
