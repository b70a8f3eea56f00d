"""Shows how a service is replaced, and which data it has."""

from ...responses import DataView, ReplacementView
from ...state.specs.replacements import Replacement
from ...state.specs.service_data import describe_data
from ...state.values.records import ServiceRecord


def view_replacement(replacement: Replacement) -> ReplacementView:
    view: ReplacementView = {"order": replacement.order, "on_failure": replacement.on_failure}
    if replacement.why_stops_first:
        view["why_stops_first"] = replacement.why_stops_first
    if replacement.why_not_rolled_back:
        view["why_not_rolled_back"] = replacement.why_not_rolled_back
    if replacement.runs_once:
        view["runs_once"] = True
    return view


def view_data(record: ServiceRecord) -> list[DataView]:
    """List the volumes and directories to which the replicas of a service write."""
    data = describe_data(record.spec, record.owner, record.volume_paths)
    written = [place for place in data.places if place.is_written]
    return [{"kind": place.kind, "source": place.source, "target": place.target} for place in written]
