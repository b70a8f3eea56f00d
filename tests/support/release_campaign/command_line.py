"""Runs the parts of the command line that decide which requests to send. They call REST without a socket."""

import inspect
import io
from contextlib import redirect_stdout
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch
from urllib.parse import urlsplit

from falcon.testing import simulate_request

from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.sources import Sources
from raftyard.api import Client
from raftyard.api.app import create_app
from raftyard.api.calling.exchange import HttpRequest
from raftyard.cli.stacks import deployment, lifecycle
from raftyard.cli.stacks.deployment_request import Deployment
from raftyard.cli.stacks.forced_restarts import force_restarts
from raftyard.cli.stacks.selection import Selection
from raftyard.projects import service_choice
from raftyard.projects.server_facts import index_services
from raftyard.projects.service_choice import ServiceChoice
from raftyard.server.rest_to_actors import ActorClusters

from .roles import STACK
from .world import ShopWorld


class _WsgiResponse(io.BytesIO):
    status = 200


class ShopCommandLine(Client):
    """A client of the world's present cluster, for one command."""

    def __init__(self, world: ShopWorld) -> None:
        super().__init__(cluster=world.cluster)
        system: Any = SimpleNamespace(ask=lambda actor, message, timeout_s: world.ask(message, actor))
        self._app = create_app(ActorClusters(system), page="off")
        self._changed: list[dict[str, Any]] = []

    def _sent(self, request: HttpRequest, timeout_s: float | None) -> Any:
        url = urlsplit(request.url)
        parts = {"query_string": url.query, "headers": request.headers, "body": request.data}
        result = simulate_request(self._app, request.method, url.path, host="localhost", **parts)
        response = _WsgiResponse(result.content)
        response.status = result.status_code
        if request.method == "POST" and result.status_code < 300:
            self._changed.append(result.json)
        return response

    def run_command(self, verb: str, name: str) -> list[dict[str, Any]]:
        """Run `start` or `restart` for a service or the stack, and return the services that it has changed."""
        command = inspect.unwrap(getattr(lifecycle, verb).callback)
        with redirect_stdout(io.StringIO()):
            command(self, Selection((name,), project=""), is_waiting=False, timeout_s=0)
        return self._changed

    def recreate(self, choice: ServiceChoice, document: dict[str, Any], before: Any, deployed: Any) -> Any:
        """Do what `up --force-recreate` does after its deployment, and return the stack."""
        options = Deployment(sources=Sources(), name=STACK, is_up=True, choice=choice, force_recreate=True)
        return force_restarts(self, options, document, before, deployed)


def choose_services(document: dict[str, Any], choice: ServiceChoice, deployed: list[Any]) -> dict[str, Any]:
    """Return what `up SERVICE` sends of a file. `deployed` has the services that exist."""
    with patch.object(service_choice, "load", return_value=Loaded(document=document)):
        chosen = service_choice.load_chosen(Sources(), STACK, choice).document
    service_choice.keep_orphans(chosen, choice, index_services(STACK, deployed))
    return chosen


def select_awaited(deployed: Any, document: dict[str, Any]) -> Any:
    """Return the stack with only the services for which `up SERVICE` waits."""
    return deployment._select_chosen_services(deployed, document)
