"""The REST interface: a web server for the port of the server and for the ports of all nodes.

It knows the actors' messages, but no actor. interface.py declares what it needs from them. Any implementation can be
served:

    server = create_server(clusters, host="127.0.0.1")   # clusters implements Clusters
    server.start()
    server.open(8000)
    server.open(8001, NodePort("0", "localhost:8001"))
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .app import create_app as create_app, create_server as create_server
    from .calling.following import Following as Following
    from .calling.output import (
        ClusterEvent as ClusterEvent,
        CommandOutput as CommandOutput,
        CommandResult as CommandResult,
        LogLine as LogLine,
    )
    from .calling.specs import Spec as Spec
    from .client import Client as Client
    from .errors import PortInUse as PortInUse, Problem as Problem
    from .interface import Clusters as Clusters, NodePort as NodePort
    from .request_line import RequestLine as RequestLine
    from .security import Guard as Guard, UnsafeAddress as UnsafeAddress
    from .server import Server as Server

_HOMES = {
    "Client": "client",
    "ClusterEvent": "calling.output",
    "Clusters": "interface",
    "CommandOutput": "calling.output",
    "CommandResult": "calling.output",
    "Following": "calling.following",
    "Guard": "security",
    "LogLine": "calling.output",
    "NodePort": "interface",
    "PortInUse": "errors",
    "Problem": "errors",
    "RequestLine": "request_line",
    "Server": "server",
    "Spec": "calling.specs",
    "UnsafeAddress": "security",
    "create_app": "app",
    "create_server": "app",
}
__all__ = list(_HOMES)

if not TYPE_CHECKING:  # Otherwise, a type checker would accept every name, including misspelt ones.

    def __getattr__(name):
        # Imported on first use, because falcon takes 0.1 s and most commands do not serve.
        if name not in _HOMES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f".{_HOMES[name]}", __name__), name)
