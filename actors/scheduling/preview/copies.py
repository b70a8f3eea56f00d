"""Lets copies take over in the preview of a loss."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ...state.values.commands import DecidePool
from ...state.values.copies import PoolStep
from .forecast import Forecast

Heirs = Mapping[str, Sequence[str]]
"""By stack, the engines that would take over by themselves, the best first."""
TAKEOVER = "continues with a copy of its volumes, without the last seconds of writes"


def take_over_pools(forecast: Forecast, heirs: Heirs, term: int) -> list[str]:
    """Give each pool whose source is down to an heir that is not, and return the services that follow."""
    is_reachable, services = forecast.state.node_table().is_reachable, list[str]()
    for pool in list(forecast.state.volume_table().pools.values()):
        heir = next(filter(is_reachable, heirs.get(pool.stack, ())), None)
        if heir is not None and pool.source is not None and not is_reachable(pool.source):
            step = PoolStep("take-over", heir)
            forecast.do(DecidePool(stack=pool.stack, revision=pool.revision, term=term, step=step))
            services += pool.services
    return services
