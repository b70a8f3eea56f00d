"""The REST interface: a web server for the port of the server and for the ports of all nodes.

It knows the actors' messages, but no actor. interface.py declares what it needs from them. Any implementation can be
served:

    server = create_server(clusters, host="127.0.0.1")   # clusters implements Clusters
    server.start()
    server.open(8000)
    server.open(8001, NodePort("0", "localhost:8001"))
"""

# These are lazy, because Falcon takes 0.1 s to import, and most commands do not serve.
lazy from .app import create_app as create_app, create_server as create_server
lazy from .calling.following import Following as Following
lazy from .calling.output import (
    ClusterEvent as ClusterEvent,
    CommandOutput as CommandOutput,
    CommandResult as CommandResult,
    LogLine as LogLine,
)
lazy from .calling.specs import Spec as Spec
lazy from .client import Client as Client
lazy from .errors import PortInUse as PortInUse, Problem as Problem
lazy from .interface import Clusters as Clusters, NodePort as NodePort
lazy from .request_line import RequestLine as RequestLine
lazy from .security import Guard as Guard, UnsafeAddress as UnsafeAddress
lazy from .server import Server as Server

__all__ = [name for name in dir() if name[0].isalpha()]
