"""Makes `raftyard up` print each note once, when it starts to apply, instead of with every deployment.

The stack stores the digests of the notes that were true at its last successful deployment, so this also works from
another machine, or in CI.
"""

from contextlib import suppress

from raftyard.actors.errors import RaftyardError
from raftyard.actors.state.specs.bounds import MAX_NOTES
from raftyard.api.client import Client
from raftyard.projects.server_facts import digest_note
lazy from raftyard.actors.responses import StackDetail

from ..wrapping import echo_wrapped


class Notes:
    """The notes of one deployment. `stack` is the stack as it was before; without it, all notes are new."""

    def __init__(self, stack: StackDetail | None = None) -> None:
        self._known = frozenset(stack.get("shown_notes", ()) if stack else ())
        self._digests: dict[str, None] = {}
        self._told: set[str] = set()

    def is_new(self, note: str) -> bool:
        """Record that a note applies to this deployment, and return whether it is new and has to be printed."""
        self.remember(note)
        return not self.is_known(note)

    def remember(self, fact: str) -> None:
        """Record a note, or another fact that the next deployment should know."""
        self._digests[digest_note(fact)] = None

    def is_known(self, fact: str) -> bool:
        """Check whether the last successful deployment has recorded this."""
        return digest_note(fact) in self._known

    def tell(self, note: str) -> None:
        """Print a note if it is new, and only once."""
        if self.is_new(note) and note not in self._told:
            self._told.add(note)
            echo_wrapped(f"raftyard: {note}", err=True)

    def store(self, client: Client, deployed: StackDetail) -> None:
        """Store the digests of the notes in the stack, if `up` has deployed it. If that fails, the notes are printed
        again next time."""
        digests = sorted(self._digests)[:MAX_NOTES]
        if deployed.get("shown_notes", digests) != digests:
            with suppress(RaftyardError):
                client.ask("PUT", f"stacks/{deployed['name']}/notes", {"digests": digests})
