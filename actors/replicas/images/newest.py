"""Finds out which images the image names of services now refer to, once for all nodes with the same engine."""

from collections.abc import Callable, Iterable
from functools import partial

from msgspec.structs import replace

from ...runtimes.interface import ImageHere, RuntimeImages
from ...state.values.records import ImageLookup
from ..engine_messages import CallResult, ImageAnswer
from ..runtime_calls import RuntimeCalls
from .sources import ImageSources

_Done = Callable[[CallResult[str]], None]
_Key = tuple[str, str, int]


class NewestImages:
    """The image lookups of all clusters, and their answers, which are kept as long as the lookups are requested."""

    def __init__(self, sources: ImageSources, calls: RuntimeCalls, refresh: Callable[[], None]) -> None:
        self._refresh = refresh
        self._calls = calls
        self._sources = sources
        self._asked: dict[_Key, ImageLookup] = {}
        self._answers: dict[_Key, ImageAnswer | None] = {}
        """None while the engine is being asked."""

    def want(self, asked: Iterable[tuple[str, ImageLookup]]) -> None:
        """Set the questions, each with its cluster."""
        self._asked = {(cluster, lookup.template.service, lookup.index): lookup for cluster, lookup in asked}
        self._answers = {key: answer for key, answer in self._answers.items() if key in self._asked}

    def ask(self) -> None:
        """Ask the engine what is not known yet. If it does not respond, it is asked again."""
        for key, lookup in self._asked.items():
            if key not in self._answers:
                self._answers[key] = None
                self._look_up(lookup, key[0], self._taker(key))

    def _look_up(self, lookup: ImageLookup, cluster: str, done: _Done) -> None:
        """Look up the image that a service's image name refers to: one that the user has brought, or else the one that
        the service already has."""
        spec = lookup.template.spec
        pinned = lookup.template.image
        if spec.pull_policy == "always" or not lookup.brought:
            self._sources.look_up(spec, pinned, cluster, done)
            return

        def ask_for_name(here: CallResult[ImageHere | None]) -> None:
            # If the service has run elsewhere, this machine may have missed any number of releases.
            is_behind = here.value is None and self._sources.copies.has_other_engines
            outdated = lookup.brought if is_behind else lookup.rejected
            # The name goes when an outdated image is pruned, which is no reason to pull.
            asked = replace(spec, pull_policy="never") if outdated else spec
            self._sources.look_up(asked, pinned, cluster, partial(self._skip_outdated, lookup, outdated, done))

        self._calls.run(RuntimeImages.find, pinned, "", lane="read", then=ask_for_name)

    def _skip_outdated(
        self, lookup: ImageLookup, outdated: tuple[str, ...], done: _Done, result: CallResult[str]
    ) -> None:
        """Pass a result on, unless it is an outdated image that nobody has tagged since the last deployment."""
        pinned = lookup.template.image
        if result.problem or result.value == pinned or not outdated:
            done(result)
            return

        def decide(found: CallResult[ImageHere | None]) -> None:
            image = found.value
            is_outdated = result.value in outdated or (image is not None and image.id in outdated)
            is_tagged_again = image is not None and 0 < lookup.since_ms < image.tagged_ms
            done(replace(result, value=pinned) if is_outdated and not is_tagged_again else result)
            self._refresh()

        self._calls.run(RuntimeImages.find, result.value, "", lane="read", then=decide)

    def _taker(self, key: _Key) -> _Done:
        def done(result: CallResult[str]) -> None:
            if key not in self._answers:
                return
            _, service, index = key
            if result.problem in ("away", "conflict"):
                del self._answers[key]
            elif result.problem:
                self._answers[key] = ImageAnswer(service=service, index=index, problem=result.reason)
            else:
                self._answers[key] = ImageAnswer(service=service, index=index, image=result.value)

        return done

    def answers(self, cluster: str) -> tuple[ImageAnswer, ...]:
        return tuple([answer for key, answer in self._answers.items() if answer is not None and key[0] == cluster])
