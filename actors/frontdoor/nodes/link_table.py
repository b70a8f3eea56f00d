"""The link table of a cluster: which links are connected, and their faults.

Cut links are stored in the cluster's Home, not in the log: see docs/decisions/links.md.
"""

from typing import Any, Literal

from msgspec.structs import replace

from ...errors import InvalidRequest, UnknownNode
from ...messages import HOST, LeaderView, LinkPolicy, LinksCut, LinkStatus, Message, TellLink, link_actor
from ...requests import (
    DescribeConnections,
    DescribeLinkRequest,
    DescribeLinks,
    LinkShown,
    LinksShown,
    SetConnections,
    SetLinkPolicyRequest,
)
from ...responses import Connections
from ...system import Promise, Terminated
from ..base.addresses import resolve
from ..base.part import Part, PartContext, all_of, handles

FULL_MATRIX_NODES = 50
CONFIGURE_S = 0.01
RESTORED_S = 10.0
"""Once no link here has been cut for this long, the other hosts are only told at this interval."""
ANY = "*"
MOST_AT_ONCE = 10_000

Verb = Literal["cut", "restore", "describe", "set-policy"]
Pair = tuple[str, str]
"""Source and target of a link."""
Matrix = dict[str, dict[str, int]]
"""By the addresses of source and target: 1 is connected, 0 is cut."""


class ConfigureLink(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the front door to itself when a link that was cut or had its own policy has crashed, and must be
    configured again after its restart."""

    source: str
    target: str


class LinkTable(Part):
    """The links between the nodes of a cluster. They belong to the Host, which starts a link if no node has used it
    yet."""

    def __init__(self, shared: PartContext) -> None:
        super().__init__(shared)
        self._next_ref = 0
        self._waiting: dict[int, tuple[Verb, Promise[LinkStatus]]] = {}
        self._cut_s = self._told_s = -RESTORED_S
        """When a link here was last known to be cut, and when the other hosts were last notified."""

    # -- reading ---------------------------------------------------------------------------------------------

    def matrix(self) -> Matrix:
        """All links, or only cut ones if there are too many to read."""
        nodes = self._directory.nodes
        if len(nodes) <= FULL_MATRIX_NODES:
            return {spec.address: self._row(spec.name) for spec in nodes.values()}
        matrix: Matrix = {}
        for source, target in self._directory.cuts:
            matrix.setdefault(nodes[source].address, {})[nodes[target].address] = 0
        return matrix

    @handles(DescribeConnections)
    def describe(self, question: DescribeConnections) -> Matrix | dict[str, int]:
        """All links, or those from one node."""
        return self.matrix() if question.node is None else self._row(resolve(self._directory, question.node))

    @handles(DescribeLinkRequest)
    def describe_link(self, question: DescribeLinkRequest) -> Promise[LinkShown]:
        """A link with its faults and statistics."""
        return self._tell(self._named_pair(question.source, question.target), "describe").then(self._shown)

    @handles(DescribeLinks)
    def describe_links(self, request: DescribeLinks) -> Promise[LinksShown]:
        pairs = self._pairs()
        page = pairs[request.offset : request.offset + request.limit]
        described = all_of([self._tell(pair, "describe") for pair in page])
        return described.then(lambda statuses: LinksShown(count=len(pairs), links=tuple(map(self._shown, statuses))))

    def _pairs(self) -> list[Pair]:
        """The links in `matrix`, in order."""
        nodes = self._directory.nodes
        if len(nodes) > FULL_MATRIX_NODES:
            return list(self._directory.cuts)
        return [(source, target) for source in nodes for target in nodes if source != target]

    def _shown(self, status: LinkStatus) -> LinkShown:
        source, target = self._directory.address_of(status.source), self._directory.address_of(status.target)
        return LinkShown(source=source, target=target, status=status)

    def _row(self, node: str) -> dict[str, int]:
        return {
            spec.address: 0 if (node, spec.name) in self._directory.cuts else 1
            for spec in self._directory.nodes.values()
            if spec.name != node
        }

    # -- changing --------------------------------------------------------------------------------------------

    @handles(SetConnections)
    def change(self, request: SetConnections) -> Promise[Connections]:
        """Cut and restore links, all or none: all names are validated before the first change."""
        self._directory.hosts.check_controls(self._door.id)
        row_of = None if request.row_of is None else resolve(self._directory, request.row_of)
        changes = self._read(request.matrix)
        told = all_of([self._tell(pair, "restore" if up else "cut") for pair, up in changes.items()])

        def describe_connections(_: object) -> Any:
            """The original's route for one node answers with that node's row of the matrix."""
            return self.matrix() if row_of is None else self._row(row_of)

        return told.then(describe_connections)

    @handles(SetLinkPolicyRequest)
    def set_policy(self, request: SetLinkPolicyRequest) -> Promise[LinkShown]:
        if unknown := [name for name in request.only or () if name not in LinkPolicy.__struct_fields__]:
            raise InvalidRequest(f"a LinkPolicy has no field {unknown[0]!r}", path="$.only")
        self._directory.hosts.check_controls(self._door.id)
        pair = self._named_pair(request.source, request.target)
        return self._tell(pair, "set-policy", request.policy, request.only).then(self._shown)

    @handles(LinkStatus)
    def answered(self, status: LinkStatus) -> None:
        """Hand a link's answer to whoever has asked."""
        asked = self._waiting.pop(status.ref, None)
        if asked is None:
            return  # It was asked by the front door before this one restarted, which has configured the link again.
        verb, promise = asked
        # A link that has just restarted describes itself as connected, but it will be configured again.
        if verb != "describe":
            self._note(verb, status)
        promise.keep(status)

    def _note(self, verb: Verb, status: LinkStatus) -> None:
        """Store what has to outlive the link and the front door."""
        pair = (status.source, status.target)
        is_here, was_cut = self._directory.is_here(status.source), pair in self._directory.cuts
        if status.cut:
            self._directory.cuts[pair] = True
        else:
            self._directory.cuts.pop(pair, None)
        if is_here:
            if verb == "set-policy":
                self._directory.link_policies[pair] = status.policy
            self._door.context.watch(link_actor(self._door.id, *pair))
            if status.cut != was_cut:
                self._tell_cuts()

    # -- links of other hosts: each is where it begins -------------------------------------------------------

    @handles(TellLink)
    def asked(self, message: TellLink) -> None:
        """Carry out a request from another host's front door for a link that begins here."""

        def answer(status: LinkStatus) -> None:
            if message.reply_to is not None:
                self._door.context.send(message.reply_to, replace(status, ref=message.ref))

        if self._directory.is_here(message.source):
            self._tell((message.source, message.target), message.verb, message.policy, message.only).then(answer)

    def viewed(self, view: LeaderView) -> None:
        self._tell_cuts()

    def _tell_cuts(self) -> None:
        """Tell the other hosts which links are cut here. The message is repeated, because it may be lost."""
        hosts, now_s = self._directory.hosts, self._door.context.now()
        cuts = tuple([pair for pair in self._directory.cuts if self._directory.is_here(pair[0])])
        if cuts:
            self._cut_s = now_s
        if now_s < self._cut_s + RESTORED_S or now_s >= self._told_s + RESTORED_S:
            self._told_s = now_s
            self._tell_other_hosts(LinksCut(host=hosts.me, cuts=cuts))

    @handles(LinksCut)
    def told(self, message: LinksCut) -> None:
        """Record which of its links another host reports as cut."""
        nodes, hosts, cuts = self._directory.nodes, self._directory.hosts, self._directory.cuts
        there = {name for name, spec in nodes.items() if hosts.host_of(spec) == message.host}
        for pair in [pair for pair in cuts if pair[0] in there]:
            del cuts[pair]
        cuts.update({pair: True for pair in message.cuts if pair[0] in there and pair[1] in nodes})

    # -- a restarted link is connected and has no faults, so it is configured again ----------------------------

    def configure_all(self) -> None:
        """Configure the links again that were configured before the front door restarted."""
        for pair in self._configured():
            self.configure(ConfigureLink(source=pair[0], target=pair[1]))

    def terminated(self, message: Terminated) -> None:
        """A configured link that has crashed restarts, and has to be configured again."""
        if message.reason != "crashed":
            return
        for source, target in self._configured():
            if link_actor(self._door.id, source, target) == message.name:
                self._door.context.after(CONFIGURE_S, ConfigureLink(source=source, target=target))

    @handles(ConfigureLink)
    def configure(self, message: ConfigureLink) -> None:
        """Reapply the cut and the policy that a link had before. The link should have restarted by now."""
        pair = (message.source, message.target)
        if pair in self._directory.cuts:
            self._tell(pair, "cut")
        policy = self._directory.link_policies.get(pair)
        if policy is not None:
            self._tell(pair, "set-policy", policy)

    def _configured(self) -> list[Pair]:
        """The links that start on this host and differ from new ones."""
        pairs = dict.fromkeys((*self._directory.cuts, *self._directory.link_policies))
        return [pair for pair in pairs if self._directory.is_here(pair[0])]

    def node_left(self, node: str) -> None:
        """Forget the links of a node that has left."""
        for pair in [pair for pair in self._directory.cuts if node in pair]:
            del self._directory.cuts[pair]
        for pair in [pair for pair in self._directory.link_policies if node in pair]:
            del self._directory.link_policies[pair]

    # -- a single link ---------------------------------------------------------------------------------------

    def _tell(
        self,
        pair: Pair,
        verb: Verb,
        policy: LinkPolicy = LinkPolicy(),  # noqa: B008 (frozen)
        only: tuple[str, ...] | None = None,
    ) -> Promise[LinkStatus]:
        """Send a request to a link, and return a promise of its answer."""
        promise: Promise[LinkStatus] = self._door.context.promise()
        self._next_ref += 1
        self._waiting[self._next_ref] = verb, promise
        message = TellLink(
            cluster=self._door.id,
            source=pair[0],
            target=pair[1],
            verb=verb,
            policy=policy,
            only=only,
            ref=self._next_ref,
            reply_to=self._door.context.name,
        )
        nodes, hosts = self._directory.nodes, self._directory.hosts
        if self._directory.is_here(pair[0]):
            self._door.context.send(HOST, message)
        else:
            self._door.context.send(f"{self._door.context.name}@{hosts.host_of(nodes[pair[0]])}", message)
        return promise

    def _named_pair(self, source: str, target: str) -> Pair:
        """Find two nodes by name or address. Raises UnknownNode if there is no link between them."""
        pair = resolve(self._directory, source), resolve(self._directory, target)
        if pair[0] == pair[1]:
            raise UnknownNode(f"{source} has no link to itself", hint="specify two different nodes")
        return pair

    # -- patterns --------------------------------------------------------------------------------------------

    def _read(self, matrix: Matrix) -> dict[Pair, int]:
        """Convert a matrix to a value for each link. "*" means every other node, and links that are named explicitly
        take precedence."""
        named: dict[Pair, int] = {}
        patterns: list[tuple[str, str, int]] = []
        for source_text, row in matrix.items():
            source = self._resolve(source_text, f"$.{source_text}")
            for target_text, up in row.items():
                path = f"$.{source_text}.{target_text}"
                target = self._resolve(target_text, path)
                if source == target != ANY:
                    raise InvalidRequest(
                        f"{target_text} has no link to itself", path=path, hint="use one of the other nodes"
                    )
                if up not in (0, 1) or isinstance(up, bool):
                    raise InvalidRequest(f"{up!r} is neither 0 nor 1", path=path, hint="0 cuts, 1 restores")
                if ANY in (source, target):
                    patterns.append((source, target, up))
                else:
                    named[(source, target)] = up
        return self._all_of(patterns) | named

    def _all_of(self, patterns: list[tuple[str, str, int]]) -> dict[Pair, int]:
        """Expand the patterns to a value for each matching link. A pattern that names a node takes precedence over `*
        to *`."""
        nodes = self._directory.nodes
        changes: dict[Pair, int] = {}
        for source, target, up in sorted(patterns, key=lambda pattern: pattern[:2] != (ANY, ANY)):
            sources, targets = (nodes if end == ANY else (end,) for end in (source, target))
            if up and len(nodes) > FULL_MATRIX_NODES:  # There may be millions of others, which are connected.
                pairs = [pair for pair in self._directory.cuts if pair[0] in sources and pair[1] in targets]
            elif len(sources) * len(targets) > MOST_AT_ONCE:
                raise InvalidRequest(
                    f"this would cut {len(sources) * len(targets):,} links",
                    path=f"$.{source}.{target}",
                    hint=f"cut at most {MOST_AT_ONCE:,} at once, for example the links of one node",
                )
            else:
                pairs = [(source, target) for source in sources for target in targets if source != target]
            changes |= dict.fromkeys(pairs, up)
        return changes

    def _resolve(self, text: str, path: str) -> str:
        try:
            return text if text == ANY else resolve(self._directory, text)
        except UnknownNode as error:
            raise InvalidRequest(str(error), path=path, hint=error.hint) from None
