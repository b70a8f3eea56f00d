"""Tells a PortPublisher which replicas serve a port."""

from raftyard.actors.ingress.ports.publisher import Backend, PublishedPort, ServePorts
from raftyard.actors.state.specs.service import HostPort

HTTP = HostPort(published=8080, target=80, mode="ingress")
ONE, TWO = Backend(host="172.17.0.2", port=80), Backend(host="172.17.0.3", port=80)


def serve(ref: int, *backends: Backend) -> ServePorts:
    port = PublishedPort(cluster="0", service="web", port=HTTP, backends=backends)
    return ServePorts(reply_to="engine", ref=ref, ports=(port,))
