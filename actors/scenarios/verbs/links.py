"""Verbs for links: cut and restore, delay, loss, duplication, reordering, partitions, isolation, healing.

A link is cut as long as any fault cuts it, so if two faults overlap, the end of one does not end the other. On an
existing cluster, links that were cut or slow before the first fault return to that state after the last one.
"""

from itertools import chain
from typing import Any

import msgspec

from ...faults.targets import Links as Links, Pair as Pair, faults_by_node, list_affected, list_affected_alike
from ...faults.warnings import FaultsByKind
from ...messages import LinkPolicy
from ...requests import DescribeLinkRequest, LinkShown, SetConnections, SetLinkPolicyRequest
from ..quantities import ns_of, share_of
from ..stage import CLUSTER, Fault, Stage, released


class LinkVerbs(Stage):
    """Faults of links: "a-b" means both directions, "a->b" one, a single target all its links, and "all" every link."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        # By cluster, each.
        self._cuts: dict[str, dict[Pair, dict[int, None]]] = {}
        self._slowed: dict[str, dict[Pair, dict[int, dict[str, Any]]]] = {}
        # Only for existing clusters, and for links with a fault of this scenario.
        self._was_cut: dict[Pair, bool] = {}
        self._was_like: dict[Pair, LinkPolicy] = {}

    @property
    def _cut_by(self) -> dict[Pair, dict[int, None]]:
        return self._cuts.setdefault(self.cluster, {})

    @property
    def _layers(self) -> dict[Pair, dict[int, dict[str, Any]]]:
        return self._slowed.setdefault(self.cluster, {})

    def _list_faults(self) -> FaultsByKind:
        return {
            "cut": [f"{a}->{b}" for a, b in list_affected(self._cut_by)],
            "link fault": [f"{a}->{b}" for a, b in list_affected(self._layers)],
            **super()._list_faults(),
        }

    def cut(self, links: Links, *, for_: str | float | None = None) -> Fault:
        """Drop all messages on these links."""
        cut = list_affected(self._cut_by)
        pairs = self.pairs_of(links, cut)
        self._warn_if_repeated("cut", pairs, cut)
        return self._cut(pairs, "cut", None, for_)

    def restore(self, links: Links) -> None:
        """Restore these links, whoever cut them."""
        pairs = self.pairs_to_mend(links, faults_by_node(self._cut_by))
        if not self._is_any_cut(pairs):
            self._warn_of_nothing_ended("restore", links)
        self._set_links(pairs, 1)
        for pair in pairs:
            self._cut_by.pop(pair, None)
            self._was_cut.pop(pair, None)

    def _is_any_cut(self, pairs: list[Pair]) -> bool:
        if any(self._cut_by.get(pair) for pair in pairs):
            return True
        cut_by_others = {(link.source, link.target) for link in self.view.links if link.cut}
        return not cut_by_others.isdisjoint(pairs)

    def isolate(self, target: Links, *, for_: str | float | None = None) -> Fault:
        """Cut all links of these nodes, in both directions."""
        nodes = self._select_connected(target)
        pairs = self.links_around(nodes)
        self._warn_if_repeated("isolate", pairs, list_affected(self._cut_by))
        return self._cut(pairs, "isolate", nodes, for_)

    def _select_connected(self, target: Links) -> list[str]:
        """Select nodes. Random words skip the nodes whose links are cut."""
        return self.nodes_of(target, chain(*list_affected(self._cut_by)))

    def partition(self, groups: str | list[list[str]], *, for_: str | float | None = None) -> Fault:
        """Split nodes into groups that cannot reach each other, or into one of the shapes halves, majority, ring,
        bridge."""
        pairs, what = self.pairs_between(groups, list_affected(self._cut_by))
        return self._cut(pairs, "partition", [what], for_)

    # -- faults of connected links

    def delay(
        self,
        by: str | float,
        *,
        jitter: str | float = 0,
        links: Links = "all",
        for_: str | float | None = None,
    ) -> Fault:
        """Delay messages."""
        changed = {"delay_s": ns_of(by) / 1e9, "jitter_s": ns_of(jitter) / 1e9}
        return self._worsen(links, "delay", for_, changed)

    def loss(self, share: str | float, *, links: Links = "all", for_: str | float | None = None) -> Fault:
        """Lose a fraction of the messages."""
        return self._worsen(links, "loss", for_, {"loss": share_of(share)})

    def duplicate(self, share: str | float, *, links: Links = "all", for_: str | float | None = None) -> Fault:
        """Deliver a fraction of the messages twice."""
        return self._worsen(links, "duplicate", for_, {"duplicate": share_of(share)})

    def reorder(self, share: str | float, *, links: Links = "all", for_: str | float | None = None) -> Fault:
        """Deliver a fraction of the messages out of order."""
        return self._worsen(links, "reorder", for_, {"reorder": share_of(share)})

    def heal(self, target: Links = "all") -> None:
        """Remove all faults from the links of these nodes. On an existing cluster, return them to their original
        state."""
        nodes = self.nodes_to_mend(target, faults_by_node(self._cut_by, self._layers))
        if not self._heal_nodes(nodes):
            self._warn_of_nothing_ended("heal", target)

    def _heal_nodes(self, nodes: list[str]) -> bool:
        """End the faults of the links of these nodes, and return whether there were any."""
        touched = {pair: None for pair in (*self._layers, *self._cut_by) if pair[0] in nodes or pair[1] in nodes}
        if self.door is None:
            cut = [(link.source, link.target) for link in self.view.links if link.cut]
            cut = [pair for pair in cut if pair[0] in nodes or pair[1] in nodes]
        else:
            cut = [pair for pair in touched if self._cut_by.get(pair)]
        calmed = [pair for pair in touched if self._layers.pop(pair, None)]
        for pair in touched:
            self._cut_by.pop(pair, None)
        self._let_go(cut)
        self._end_layers(calmed)
        return bool(cut or calmed)

    def _worsen(self, links: Links, verb: str, for_: str | float | None, changed: dict[str, Any]) -> Fault:
        number, pairs = self.new_number(), self.pairs_of(links, list_affected_alike(self._layers, changed))
        left: dict[Pair, None] = {}  # The target state, which a second attempt also uses if the first one fails.

        def begin() -> None:
            self._note_policies(pairs)
            for pair in pairs:
                self._layers.setdefault(pair, {})[number] = changed
            self._set_policies(pairs)

        def undo() -> None:
            left.update((pair, None) for pair in pairs if self._layers.get(pair, {}).pop(number, None) is not None)
            self._end_layers(list(left))
            left.clear()

        self.prepare_fault()
        self.remember_words(number, pairs)
        return self.fault(verb, [links] if isinstance(links, str) else list(links), undo, for_, begin)

    def _note_policies(self, pairs: list[Pair]) -> None:
        """Record the original policies of links in an existing cluster, before their first fault."""
        if self.door is None:
            return
        for pair in pairs:
            if pair not in self._was_like:
                shown: LinkShown = self.ask(DescribeLinkRequest(source=pair[0], target=pair[1]), "links")
                self._was_like[pair] = shown.status.policy

    def _end_layers(self, pairs: list[Pair]) -> None:
        """Update the policies of these links after one of their faults has ended."""
        self._set_policies(pairs)
        for pair in pairs:
            if not self._layers.get(pair):
                self._was_like.pop(pair, None)

    def _set_policies(self, pairs: list[Pair]) -> None:
        names = self._names_of_links()
        for pair in pairs:
            # A nested cluster's messages are already delayed by the parent's links, which carry them.
            policy: LinkPolicy = self.orchestrator_settings.link if self.cluster == CLUSTER else LinkPolicy()
            policy = self._was_like.get(pair, policy)
            for changed in self._layers.get(pair, {}).values():
                policy = msgspec.structs.replace(policy, **changed)
            if pair[0] in names and pair[1] in names:
                self._set_policy(pair, policy)

    def _set_policy(self, pair: Pair, policy: LinkPolicy) -> None:
        self.ask(SetLinkPolicyRequest(source=pair[0], target=pair[1], policy=policy), "links")

    # -- cutting

    def _cut(self, pairs: list[Pair], verb: str, of: list[str] | None, for_: str | float | None) -> Fault:
        number = self.new_number()
        left: dict[Pair, None] = {}

        def begin() -> None:
            self._note_cuts(pairs)
            for pair in pairs:
                self._cut_by.setdefault(pair, {})[number] = None
            self._set_links(pairs, 0)

        def undo() -> None:
            left.update(dict.fromkeys(released(self._cut_by, pairs, number)))
            self._let_go(list(left))
            left.clear()

        self.prepare_fault()
        self.remember_words(number, pairs)
        return self.fault(verb, [f"{a}->{b}" for a, b in pairs] if of is None else of, undo, for_, begin)

    def _note_cuts(self, pairs: list[Pair]) -> None:
        """Record which links of an existing cluster were already cut before their first fault."""
        if self.door is None or all(pair in self._was_cut for pair in pairs):
            return
        cut = {(link.source, link.target) for link in self.seen().links if link.cut}
        for pair in pairs:
            self._was_cut.setdefault(pair, pair in cut)

    def _let_go(self, pairs: list[Pair]) -> None:
        """The last fault of these links has ended: restore them, or return them to their original state."""
        self._set_links([pair for pair in pairs if not self._was_cut.get(pair)], 1)
        for pair in pairs:
            if not self._cut_by.get(pair):
                self._was_cut.pop(pair, None)

    def cut_by_others(self) -> list[str]:
        """The links of an existing cluster that are cut, but not by this scenario."""
        cut = [(link.source, link.target) for link in self.view.links if link.cut]
        return [f"{a}->{b}" for a, b in cut if not self._cut_by.get((a, b)) or self._was_cut.get((a, b))]

    def _set_links(self, pairs: list[Pair], up: int) -> None:
        names = self._names_of_links()
        matrix: dict[str, dict[str, int]] = {}
        for source, target in pairs:
            if source in names and target in names:
                matrix.setdefault(source, {})[target] = up
        if matrix:
            self.ask(SetConnections(matrix=matrix), "links")

    def forget(self, node: str) -> None:
        super().forget(node)
        for held in (self._cut_by, self._layers, self._was_cut, self._was_like):
            for pair in [pair for pair in held if node in pair]:
                held.pop(pair)

    def _names_of_links(self) -> list[str]:
        """The nodes whose links can be changed. Empty if a nested cluster was removed during a fault."""
        return self.names() if self.cluster in self.watch.clusters else []

    def _is_host(self, name: str) -> bool:
        return self.hosts is not None and any(host.name == name for host in self.hosts.hosts)
