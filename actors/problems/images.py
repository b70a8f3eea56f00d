"""Says that the name of an image is probably wrong, instead of what its registry answered."""

from __future__ import annotations

from msgspec.structs import replace

from ..causes.kinds import Cause, ImageNotPulled
from ..causes.other_programs import is_image_unknown
from .words import sentence


def without_answer(cause: Cause) -> tuple[str, str]:
    """The cause with advice in place of the registry's answer, and this answer. The second part is empty, and the
    first one unchanged, unless an image does not exist or access to it is denied."""
    if not isinstance(cause, ImageNotPulled) or not is_image_unknown(cause.answer):
        return str(cause), ""
    name = cause.image.removesuffix(":latest")  # The engine adds it to names without a tag.
    return str(replace(cause, image=name, answer="check its name")), cause.answer.strip()


def explained(cause: Cause, more: str = "", *, before: str = "") -> str:
    """The cause in a sentence that begins with `before`, then `more`, and the registry's answer at the end."""
    what, answer = without_answer(cause)
    return " ".join(filter(None, (sentence(before + what), more, sentence(answer))))
