"""Determines which databases have their start watched (`evidence.py`). No log entry depends on this."""

from __future__ import annotations

from ...specs.databases.files import is_database_server
from ...tables.cluster_tables import ClusterTables
from ...tables.services import Service
from ...values.records import DatabasePort
from .evidence import is_real

AWAITED_MS = 120_000
"""How long a deployment waits for a running database to listen. It may have no port at all."""


def is_new_database(service: Service) -> bool:
    """Check whether a service is a database that has never listened."""
    return service.is_first_start and is_database_server(service.spec)


def need_for_port(service: Service) -> DatabasePort:
    """Say whether the current version is a database that has yet to show an open port."""
    if service.last_listened == service.template or not is_database_server(service.spec):
        return ""
    # With another network mode, its clients may use 127.0.0.1 or a Unix socket.
    has_own_address = service.spec.network_mode in ("", "bridge")
    return "required" if has_own_address and 0 < service.last_listened < service.template else "watched"


def is_database_starting(tables: ClusterTables, service: Service, now_ms: int) -> bool:
    """Check whether a new database runs, but may still be importing its data."""
    if not is_new_database(service):
        return False
    running = tables.replicas_of(service).of_version(service.template).running()
    return bool(running) and now_ms - running.first_change_ms() < AWAITED_MS and is_real(tables, service)
