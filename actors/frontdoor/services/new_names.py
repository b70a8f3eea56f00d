"""Refuses new services and stacks whose names look like options. Existing ones can still be changed and removed."""

from collections.abc import Sequence

from ...leader.answers.services import SERVICE
from ...parsing.compose.document import StackSpec
from ...parsing.names import check_new_name, is_like_option
from ...responses import ServiceDetail
from ...state.specs.networking import KnownStack
from ...system import Promise
from ..base.part import kept
from ..base.questions import Questions


def check_service_names(questions: Questions, names: Sequence[str]) -> Promise[None]:
    """Return a promise that fails with InvalidCall if one of these names is new, and looks like an option. The leader
    is only asked about such names."""
    doubtful = [name for name in names if is_like_option(name)]
    if not doubtful:
        return kept(None)

    def check_first(service: ServiceDetail | None) -> Promise[None]:
        if service is None:
            check_new_name(doubtful[0], "$")
        return check_service_names(questions, doubtful[1:])

    return questions.ask_leader(SERVICE(doubtful[0])).then(check_first)


def check_stack_names(name: str, stack: StackSpec, known: KnownStack) -> None:
    """Check the name of a stack, and the names of its services in the file. Raises InvalidCall."""
    if not (known.services or known.removed):
        check_new_name(name, "$")
    for service, _ in stack.services:
        if known.last_spec(service) is None:
            short_name = service.removeprefix(f"{name}_")
            check_new_name(short_name, f"$.services.{short_name}")
