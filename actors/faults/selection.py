"""Selection: the nodes or links of a fault, which remember the words that have selected them."""

from collections.abc import Iterable, Mapping

Words = dict[str, list[str]]
"""The nodes that words such as `leader` have selected."""


class Selection[Item](list[Item]):
    """A list of nodes or links, each of which occurs once. It takes over the `words` of the lists in `based_on`."""

    def __init__(
        self, items: Iterable[Item], based_on: Iterable[object] = (), words: Mapping[str, list[str]] | None = None
    ) -> None:
        super().__init__(dict.fromkeys(items))
        self.words: Words = dict(words or {})
        for other in based_on:
            for word, nodes in words_of(other).items():
                self.words[word] = self.words.get(word, []) + nodes


def words_of(selected: object) -> Words:
    """Return the words by which nodes or links were selected. A plain list has none."""
    return selected.words if isinstance(selected, Selection) else {}
