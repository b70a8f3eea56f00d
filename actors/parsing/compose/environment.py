"""Gives the `environment` of services the values that it has under Docker Compose."""

from collections.abc import Mapping
from typing import Any

from .merging import as_mapping
from .pre_start import list_steps


def resolve_environments(document: dict[str, Any], variables: Mapping[str, str]) -> None:
    """Pass variables on to the services that list them without a value, and write numbers as Compose does."""
    services = document["services"].values()
    steps = [step for service in services for step in list_steps(service)]
    for service in (*services, *steps):
        if isinstance(service, dict) and isinstance(given := as_mapping(service.get("environment")), dict):
            service["environment"] = {
                name: variables.get(name) if value is None else _as_go_writes(value) for name, value in given.items()
            }


def _as_go_writes(value: Any) -> Any:
    """Write a number as Compose passes it to a container: 1.0 becomes `1`."""
    if not isinstance(value, float) or "e" not in f"{value:e}":
        return value
    mantissa, exponent = f"{value:e}".split("e")
    if -4 <= int(exponent) < 6:
        return repr(value).removesuffix(".0")
    digits = repr(value).split("e")[0].replace(".", "").strip("-0")
    mantissa = f"{'-' if value < 0 else ''}{digits[0]}{'.' if digits[1:] else ''}{digits[1:]}"
    return f"{mantissa}e{int(exponent):+03d}"
