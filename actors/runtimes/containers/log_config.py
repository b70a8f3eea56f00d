"""Chooses the log driver of a container, and its options. Pure."""

from collections.abc import Mapping
from typing import Any

from ...state.specs.containers import JSON_FILE, ROTATION, Logging
from ..interface import DesiredReplica


def choose_log_config(wanted: DesiredReplica, usual_driver: str, *, lacks_rotation: bool) -> dict[str, Any]:
    """Return Docker's `LogConfig`. Only stacks like Compose's follow the daemon's settings.

    usual_driver: the daemon's default. lacks_rotation: its settings are known to leave `json-file` unlimited.
    """
    logging, likeness = wanted.spec.logging, wanted.like_compose
    if likeness is not None and likeness.logging is not None and logging.only_rotates:
        logging = likeness.logging
    has_sizes = logging.without_driver() != Logging() or not logging.options.keys().isdisjoint(ROTATION)
    driver = logging.driver or usual_driver
    if not logging.driver and (likeness is None or (has_sizes and driver != "local")):
        driver = JSON_FILE
    config = {"Type": driver, "Config": dict(logging.options)}
    if has_sizes and driver in (JSON_FILE, "local") and logging.options.keys().isdisjoint(ROTATION):
        return with_rotation(config, logging)
    if is_unlimited(config) and (likeness is None or lacks_rotation):
        return with_rotation(config, logging)
    return config


def is_unlimited(config: Mapping[str, Any]) -> bool:
    """Check whether logs with this `LogConfig` would fill the disk. Other drivers have limits of their own."""
    return config["Type"] == JSON_FILE and "max-size" not in (config.get("Config") or {})


def with_rotation(config: Mapping[str, Any], logging: Logging) -> dict[str, Any]:
    """Add the size and number of files to a `LogConfig`, unless it has them."""
    rotation = {"max-size": f"{logging.max_size_mib}m", "max-file": str(logging.max_files)}
    return {"Type": config["Type"], "Config": rotation | (config.get("Config") or {})}
