"""How Raftyard's own actors treat a message that they do not know."""

from ..errors import InvalidRequest
from .context import Context
from .promise import Promise, failed_promise


def refuse_unknown(context: Context, message: object, hint: str) -> Promise[None]:
    """Log the message, and return the error that answers an `ask`. The actor keeps running."""
    kind = type(message).__name__
    context.log.warning("unexpected message type=%s", kind)
    if isinstance(message, type):
        hint = f"send an instance of it: {message.__name__}(); {hint}"
        return failed_promise(InvalidRequest(f"{message.__name__} is a class", hint=hint))
    return failed_promise(InvalidRequest(f"{context.name} does not know messages of the type {kind}", hint=hint))
