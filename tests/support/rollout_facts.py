"""The facts about a changed service, as a current leader gathers them for a verdict."""

from typing import Any

FAILURE = {"version": 2, "state": "FAILED", "exit_code": 3, "reason": "no database", "age_s": 60.0}


def service_view(**fields: Any) -> dict[str, Any]:
    """Version 2 of `shop_web`, which should have three replicas."""
    counts = {"replicas": 3, "placed": 0, "running": 0, "completed": 0, "given_up": 0}
    return {"name": "shop_web", "version": 2, "mode": "replicated"} | counts | fields


def rollout_facts(service: dict[str, Any], *states: str, **facts: Any) -> dict[str, Any]:
    """The service has a replica in each of these states. By default, they have run for a minute."""
    delays = {"service": service.get("reason", ""), "update": service.get("update", {}).get("waiting", "")}
    return {
        "service": service | {"placed": len(states), "running": states.count("RUNNING")},
        "fate": "current",
        "began_update": False,
        "age_s": 0.0,
        "pulling": states.count("PREPARING"),
        "stable_s": 60.0,
        "has_crashed": bool(service.get("history")),
        "member_ages_s": [],
        "delays": delays,
    } | facts
