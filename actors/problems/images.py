"""Explains the answer of a registry: the name of the image is probably wrong, or it needs a login."""

from collections.abc import Iterable

from msgspec.structs import replace

from ..causes.kinds import Cause, ImageNotPulled
from ..causes.other_programs import is_anonymous_limit_reached, is_image_denied, is_image_unknown, is_login_needed
from ..errors import command_line
from ..responses import ProblemView
from ..state.values.registry_logins import DOCKER_HUB, registry_of
from .words import sentence


def without_answer(cause: Cause) -> tuple[str, str]:
    """Return the text of a cause with advice in place of the registry's answer, and the answer itself. Unless the image
    does not exist or access to it is denied, the text is unchanged and the answer is empty."""
    if not isinstance(cause, ImageNotPulled) or not is_image_unknown(cause.answer):
        return str(cause), ""
    name = cause.image.removesuffix(":latest")  # The engine adds it to names without a tag.
    # Docker Hub also asks for a login if the name is wrong.
    needs_login = is_login_needed(cause.answer) and registry_of(cause.image) != DOCKER_HUB
    advice = "it needs a valid login" if needs_login else "check its name"
    return str(replace(cause, image=name, answer=advice)), cause.answer.strip()


def explained(cause: Cause, more: str = "", *, before: str = "") -> str:
    """The cause in a sentence that begins with `before`, then `more`, and the registry's answer at the end."""
    what, answer = without_answer(cause)
    return " ".join(filter(None, (sentence(before + what), more, sentence(answer))))


def describe_denial(causes: Iterable[Cause]) -> ProblemView:
    """Return the fields that a problem gets if one of its causes is an image for which a login may help."""
    for cause in causes:
        if not isinstance(cause, ImageNotPulled):
            continue
        if is_login_needed(cause.answer) or is_anonymous_limit_reached(cause.answer):
            command = command_line("registry", "login", registry_of(cause.image))
            return {"denied_image": cause.image, "command": command}  # type: ignore[typeddict-item]
        if is_image_denied(cause.answer):
            return {"denied_image": cause.image}  # type: ignore[typeddict-item]
    return {}  # type: ignore[typeddict-item]
