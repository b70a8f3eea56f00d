"""Removes from answers the values that are not public (`state/specs/public_fields.py`), for tokens that may not change
the service, and for plans that are printed. The answers themselves stay unchanged."""

from typing import Any, cast

from ..state.specs.public_fields import hide_changed_value, hide_values
from .plans import PlannedServiceView, PlanView, SpecChange
from .services import ServiceSummary
from .stacks import StackDetail


def service_without_values[Service: ServiceSummary](service: Service) -> Service:
    """Hide the values in the spec of a service, and in its earlier specs."""
    shown: dict[str, Any] = {**service, "spec": hide_values(service["spec"])}
    if "earlier" in shown:
        shown["earlier"] = [version | {"spec": hide_values(version["spec"])} for version in shown["earlier"]]
    return cast(Service, shown)


def stack_without_values(stack: StackDetail) -> StackDetail:
    """Hide the values in the services of a stack."""
    shown = stack | {"services": [service_without_values(service) for service in stack["services"]]}
    if temporary := stack.get("temporary_services"):
        shown["temporary_services"] = [service_without_values(service) for service in temporary]
    shown.pop("shown_notes", None)  # These digests would confirm a guess of a note, or of a mounted file.
    shown.pop("directory", None)
    return shown


def plan_without_values(plan: PlanView) -> PlanView:
    """Hide the old and the new values in a plan."""
    shown = plan.copy()
    if "services" in plan:
        shown["services"] = [_hide_planned_service(service) for service in plan["services"]]
    if "services" in (missing := plan.get("missing_settings", {})):
        services = {name: _hide_settings(keys) for name, keys in missing["services"].items()}
        shown["missing_settings"] = missing | {"services": services}
    return shown


def _hide_planned_service(service: PlannedServiceView) -> PlannedServiceView:
    shown = service.copy()
    shown["changes"] = [_hide_change(change) for change in service["changes"]]
    if "spec" in service:
        shown["spec"] = hide_values(service["spec"])
    return shown


def _hide_change(change: SpecChange) -> SpecChange:
    before = hide_changed_value(change["before"], change["field"])
    after = hide_changed_value(change["after"], change["field"])
    return {**change, "before": before, "after": after}


def _hide_settings(keys: dict[str, Any]) -> dict[str, Any]:
    """Hide the values in a service of an override file, whose only key contains fields of a spec."""
    return {key: hide_values(settings) for key, settings in keys.items()}
