"""A copy of what conditions see just before a fault. A program's later checks are not known yet at that moment, so they
are evaluated on this copy afterwards."""

from itertools import permutations
from types import SimpleNamespace
from typing import Any

from ..inside import Inside
from ..operator_view import OperatorView, Status
from ..stage import Stage
from ..views import LinkView, NodeView, ServiceView

_UNKNOWN = "?"
"""A name that no node or service can have."""


class ViewBeforeFault:
    """The stage's current cluster, with the vocabulary of an `OperatorView`."""

    def __init__(self, stage: Stage, status: Status) -> None:
        view = stage.view
        self.status = status
        self.now = view.now
        self.leader = view.leader
        self.nodes = [_copy_fields(node, NodeView) for node in view.nodes]
        self.services = [_copy_fields(service, ServiceView) for service in view.services]
        self._missing_node = _copy_fields(view.node(_UNKNOWN), NodeView)
        self._missing_service = _copy_fields(view.service(_UNKNOWN), ServiceView)
        self._kinds = dict(stage.environment.recorder.kinds)
        if isinstance(view, Inside):
            self._cuts = view.list_cuts()
        else:
            self._cuts = {(link.source, link.target) for link in view.links if link.cut}
        self._served: dict[str, bool] = {}
        self._losses: dict[str, float] = {}
        if stage.hosts is not None:
            operator = OperatorView(stage, lambda: status, {})
            names = [*operator.list_known("domain"), *[service.name for service in self.services]]
            self._served = {name: operator.served(name) for name in names}
            self._losses = operator.measure_losses()

    @property
    def links(self) -> list[LinkView]:
        pairs = permutations([node.name for node in self.nodes], 2)
        return [LinkView(a, b, self.is_cut(a, b)) for a, b in pairs]

    def node(self, name: str) -> Any:
        return next((node for node in self.nodes if node.name == name), self._missing_node)

    def service(self, name: str) -> Any:
        return next((service for service in self.services if service.name == name), self._missing_service)

    def happened(self, kind: str) -> int:
        return self._kinds.get(kind, 0)

    def is_cut(self, source: str, target: str) -> bool:
        return (source, target) in self._cuts

    def served(self, name: str, by: str | None = None) -> bool:
        """Whether `name` was served. The answer is for all hosts, even if `by` names one, because asking each host
        before every fault would be slow."""
        return self._served.get(name, False)

    def lost(self, name: str | None = None) -> float:
        return self._losses.get(name or "", 0.0)


def _copy_fields(subject: object, protocol: type) -> Any:
    return SimpleNamespace(**{name: getattr(subject, name) for name in protocol.__annotations__})
