"""Selects the nodes and links of a fault: by name, or with words such as `leader` and `halves`.

Words select afresh for every fault. But `restart: leader` after `crash: leader` means the node that was crashed, not
its successor. So the words of a fault without `for` are remembered, and mean the same to the verb that ends it.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import chain
from random import Random

from ..errors import nearest
from .selection import Selection, Words, words_of

GROUPS = ("leader", "follower", "one", "minority", "majority", "all", "random")
"""Words that refer to nodes, which are selected when the step starts."""
SHAPES = ("halves", "majority", "ring", "bridge")
Pair = tuple[str, str]
Links = str | list[str]
Lasting = Mapping[str, Collection[int]]
"""The numbers of the faults of one kind that still affect each node."""


class Targets(ABC):
    """Resolves the targets of faults to nodes and links. For links, "a-b" means both directions, "a->b" means one
    direction, a single node means all of its links, and "all" means every link."""

    def _seed_choices(self, seed: str) -> None:
        self.random = Random(seed)
        """Makes all random choices, such as which node is `one`, or which halves."""
        self._words_by_fault: dict[int, Words] = {}

    @abstractmethod
    def names(self) -> list[str]:
        """List all nodes."""

    @abstractmethod
    def leader(self) -> str:
        """Return the leader. Raises an error if there is none."""

    @abstractmethod
    def _known_leader(self) -> str | None: ...

    @abstractmethod
    def _refusal(self, reason: str) -> Exception:
        """Make the error for a target that selects nothing."""

    def need_cluster(self) -> None:
        """Raise an error if there is nothing to select from."""

    def _is_host(self, name: str) -> bool:
        return False

    # -- nodes

    def nodes_of(self, target: str | list[str]) -> list[str]:
        """Return the nodes that a target currently refers to: a name, a list, or one of the words for groups."""
        self.need_cluster()
        if isinstance(target, list | tuple):
            if not target:
                raise self._refusal("the list of nodes is empty; add at least one")
            parts = [self.nodes_of(part) for part in target]
            return Selection(chain(*parts), [target, *parts])
        names = self.names()
        if target in names:
            return [target]
        if target not in GROUPS:
            raise self._refusal(f"no node {target!r}{nearest(target, (*GROUPS, *names))}")
        nodes = self._group(target, names)
        return nodes if target == "all" else Selection(nodes, words={target: nodes})

    def node_of(self, target: str | list[str], what: str) -> str:
        """Return the only node that a target currently refers to."""
        nodes = self.nodes_of(target)
        if len(nodes) != 1:
            raise self._refusal(f"{what} one node, not {', '.join(nodes)}")
        return nodes[0]

    def other_than(self, sources: list[str], word: str) -> list[str]:
        """Select a random node for the word `one` or `follower`, excluding the `sources`. Return an empty list if no
        node is left."""
        leader = self._known_leader() if word == "follower" else None
        others = [name for name in self.names() if name != leader and name not in sources]
        nodes = [self.random.choice(others)] if others else []
        return Selection(nodes, words={word: nodes})

    def _group(self, word: str, names: list[str]) -> list[str]:
        chosen = self.random
        size = {"one": 1, "minority": (len(names) - 1) // 2, "majority": len(names) // 2 + 1}
        match word:
            case "all":
                return names
            case "leader":
                return [self.leader()]
            case "follower":
                leader = self._known_leader()
                others = [name for name in names if name != leader]
                if not others:
                    raise self._refusal("there is no follower: the cluster has one node")
                return [chosen.choice(others)]
            case "random":
                return _in_order(names, chosen.sample(names, chosen.randint(1, len(names))))
            case _:
                return _in_order(names, chosen.sample(names, size[word]))

    # -- links

    def pairs_of(self, links: Links) -> list[Pair]:
        """Return the links that a text or a list of texts currently refers to."""
        self.need_cluster()
        if isinstance(links, list | tuple):
            if not links:
                raise self._refusal("the list of links is empty; add at least one")
            parts = [self.pairs_of(part) for part in links]
            return Selection(chain(*parts), [links, *parts])
        names = self.names()
        if links == "all":
            return [(a, b) for a in names for b in names if a != b]
        ends = self._split_link(links)
        if ends is None:
            return self.links_around(self.nodes_of(links))
        source, target = ends
        if source == target and source in ("leader", *names):
            raise self._refusal(f"a link joins two nodes, and {links!r} names one; for all links of it write {source}")
        sources, targets = self._ends(source, target, names)
        pairs = _join(sources, targets, is_one_way="->" in links)
        if not pairs:
            raise self._refusal(f"no link is {links!r} now: {', '.join(sources)} stands on both sides")
        return Selection(pairs, [sources, targets])

    def links_around(self, nodes: list[str]) -> list[Pair]:
        """Return all links of these nodes, in both directions."""
        return Selection(_join(nodes, self.names(), is_one_way=False), [nodes])

    def _split_link(self, link: str) -> tuple[str, str] | None:
        """Return both ends of `a-b` or `a->b`, or None if the text only selects nodes."""
        names = self.names()
        if link in names or "-" not in link or self._is_host(link):
            return None
        one_way = "->" in link
        left, _, right = link.partition("->" if one_way else "-")
        if not one_way:
            for name in names:  # Names can contain hyphens, too.
                if link.startswith(f"{name}-") and link[len(name) + 1 :] in names:
                    left, right = name, link[len(name) + 1 :]
        return left.strip(), right.strip()

    def pairs_between(self, groups: str | list[list[str]]) -> tuple[list[Pair], str]:
        """Return the links that a partition cuts, and its description."""
        names = self.names()
        if isinstance(groups, str):
            if groups not in SHAPES:
                raise self._refusal(f"no shape {groups!r}; known are {', '.join(SHAPES)}")
            heard, what = self._shape(groups, names)
            most = [a for a in names if 2 * sum(heard(a, b) for b in names) > len(names)]
            sides: list[list[str]] = [Selection(most, words={"majority": most})] if groups == "majority" else []
        else:
            sides = [self.nodes_of(group) for group in groups]
            named = [node for side in sides for node in side]
            if len(named) > len(set(named)):
                raise self._refusal("partition: a node is in two groups; list each node once")
            sides.append([name for name in names if name not in named])
            heard = _same_side(sides)
            what = " | ".join(",".join(side) for side in sides if side)
        pairs = [(a, b) for a in names for b in names if a != b and not heard(a, b)]
        if not pairs and not isinstance(groups, str):
            raise self._refusal("partition: all nodes are in one group, so nothing is cut; omit at least one")
        return Selection(pairs, sides), what

    def _shape(self, shape: str, names: list[str]) -> tuple[Callable[[str, str], bool], str]:
        order = self.random.sample(names, len(names))
        half = len(order) // 2
        match shape:
            case "halves":
                sides = [order[:half], order[half:]]
            case "majority":
                # If there is a leader, it is in the minority.
                leader = self._known_leader()
                order.sort(key=lambda name: name != leader)
                few = (len(order) - 1) // 2
                sides = [order[:few], order[few:]]
            case "ring":
                return _ring(order), f"ring {','.join(order)}"
            case _:
                middle = order.pop()
                sides = [order[: len(order) // 2], order[len(order) // 2 :]]
                within = _same_side(sides)
                shown = " | ".join(",".join(side) for side in sides)
                return lambda a, b: middle in (a, b) or within(a, b), f"bridge {middle}: {shown}"
        return _same_side(sides), f"{shape}: " + " | ".join(",".join(side) for side in sides)

    def _ends(self, source: str, target: str, names: list[str]) -> tuple[list[str], list[str]]:
        """Select the nodes on both sides of a link. A random node for one side is never a node of the other."""
        drawn = [word for word in ("one", "follower") if word not in names]
        if target in drawn:
            sources = self.nodes_of(source)
            if len(sources) == 1:
                return sources, self.other_than(sources, target) or sources
            return sources, self.nodes_of(target)
        if source in drawn and target in ("leader", *names):
            targets = self.nodes_of(target)
            return self.other_than(targets, source) or targets, targets
        return self.nodes_of(source), self.nodes_of(target)

    # -- ending faults

    def remember_words(self, number: int, selected: object, for_: object) -> None:
        """Remember how the nodes or links of the fault with this number were selected, unless it ends by itself."""
        if for_ is None and (words := words_of(selected)):
            self._words_by_fault[number] = words

    def nodes_to_mend(self, target: str | list[str], *kinds: Lasting) -> list[str]:
        """Return the nodes of a verb that ends these kinds of faults. Each word means what it meant for the first kind
        that has such faults. If none has, it selects afresh."""
        if isinstance(target, list | tuple) and target:
            return Selection(chain(*[self.nodes_to_mend(part, *kinds) for part in target]))
        for lasting in kinds:
            nodes = [node for words in self._recall_words(lasting) for node in words.get(str(target), ())]
            if nodes:
                return Selection(nodes)
        return self.nodes_of(target)

    def pairs_to_mend(self, links: Links, lasting: Lasting) -> list[Pair]:
        """Return the links of a verb that ends faults, like `nodes_to_mend`."""
        self.need_cluster()
        if isinstance(links, list | tuple):
            return Selection(chain(*[self.pairs_to_mend(part, lasting) for part in links])) or self.pairs_of(links)
        pairs: list[Pair] = []
        source, target = self._split_link(links) or (links, "all")
        is_one_way = "->" in links
        for words in self._recall_words(lasting):
            if words.get(source) or words.get(target):
                sources, targets = [words.get(end) or self.nodes_of(end) for end in (source, target)]
                pairs += _join(sources, targets, is_one_way=is_one_way)
        return Selection(pairs) or self.pairs_of(links)

    def _recall_words(self, lasting: Lasting) -> list[Words]:
        """List the words of each lasting fault, oldest first, with the nodes that it still affects."""
        recalled = []
        for number in sorted(self._words_by_fault.keys() & chain(*lasting.values())):
            words = self._words_by_fault[number]
            affected = [node for node, numbers in lasting.items() if number in numbers]
            recalled.append({word: [node for node in nodes if node in affected] for word, nodes in words.items()})
        return recalled


def faults_by_node(*kinds: Mapping[Pair, Iterable[int]]) -> Lasting:
    """Given the numbers of the faults of links, return the numbers that affect any link of each node."""
    lasting: dict[str, list[int]] = {}
    for by_link in kinds:
        for pair, numbers in by_link.items():
            for node in pair:
                lasting.setdefault(node, []).extend(numbers)
    return lasting


def _join(sources: Sequence[str], targets: Sequence[str], *, is_one_way: bool) -> list[Pair]:
    pairs = [(a, b) for a in sources for b in targets if a != b]
    return pairs if is_one_way else [pair for a, b in pairs for pair in ((a, b), (b, a))]


def _same_side(sides: list[list[str]]) -> Callable[[str, str], bool]:
    side = {node: number for number, nodes in enumerate(sides) for node in nodes}
    return lambda a, b: side[a] == side[b]


def _ring(order: list[str]) -> Callable[[str, str], bool]:
    """Return a test of whether two nodes reach each other in a ring. Each node reaches enough neighbours on both sides
    for a majority, and no two reach the same nodes."""
    place = {node: at for at, node in enumerate(order)}
    many = len(order)
    reach = max(1, (many // 2 + 1) // 2)

    def heard(a: str, b: str) -> bool:
        apart = abs(place[a] - place[b])
        return min(apart, many - apart) <= reach

    return heard


def _in_order(names: list[str], chosen: list[str]) -> list[str]:
    return [name for name in names if name in chosen]
