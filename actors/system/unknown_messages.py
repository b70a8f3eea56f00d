"""How Raftyard's own actors treat a message that they do not know."""

from ..errors import InvalidRequest
from .context import Context
from .promise import Promise


def refuse_unknown(context: Context, message: object, hint: str) -> Promise[None]:
    """Log the message, and return the error that answers an `ask`. The actor keeps running."""
    kind = type(message).__name__
    context.log.warning("unexpected message type=%s", kind)
    refusal: Promise[None] = Promise()
    if isinstance(message, type):
        hint = f"send an instance of it: {message.__name__}(); {hint}"
        refusal.fail(InvalidRequest(f"{message.__name__} is a class", hint=hint))
    else:
        refusal.fail(InvalidRequest(f"{context.name} does not know messages of the type {kind}", hint=hint))
    return refusal
