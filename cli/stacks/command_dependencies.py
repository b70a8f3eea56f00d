"""Starts the services that a one-off command depends on, as Docker Compose does."""

import sys
from collections.abc import Mapping
from contextlib import redirect_stdout
from typing import Any

import click

from raftyard.api.client import Client
lazy from raftyard.projects.service_choice import ServiceChoice

from ..client.lookups import current_project, find_service
from ..client.stated_project import stated_project, stated_sources
from .starting import list_awaited_jobs, start_services, wait_until_running
lazy from .deployment import UP_MONITOR_S, deploy_stack
lazy from .deployment_request import Deployment


def start_dependencies(client: Client, stack: str, spec: Mapping[str, Any], timeout_s: float) -> None:
    """Start the stopped dependencies of a spec, and deploy the missing ones if the project's files are at hand. Raises
    Exit if they do not run in time."""
    found = {name: find_service(client, name) for name in spec["depends_on"]}
    deployed = [service for service in found.values() if service is not None]
    missing = [name for name, service in found.items() if service is None]
    with redirect_stdout(sys.stderr):  # The standard output is the command's.
        started = start_services(client, deployed, timeout_s, jobs=list_awaited_jobs([spec]))
        if missing and stack and stack == (stated_project() or current_project()):
            _deploy(client, stack, missing, timeout_s)
        if code := wait_until_running(client, started, timeout_s):
            raise click.exceptions.Exit(code)


def _deploy(client: Client, stack: str, names: list[str], timeout_s: float) -> None:
    choice = ServiceChoice(tuple([name.removeprefix(f"{stack}_") for name in names]))
    deployment = Deployment(
        sources=stated_sources(),
        name=stack,
        is_up=True,
        choice=choice,
        is_waiting=True,
        timeout_s=timeout_s,
        max_monitor_s=UP_MONITOR_S,
    )
    deploy_stack(client, deployment)
