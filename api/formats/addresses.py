"""The canonical form of a node's address: `127.0.0.1:8002` and `localhost:8002` are the same node.

The original program compared addresses as text, so cutting `localhost:8003` had no effect on a node known as
`0.0.0.0:8003`.
"""

lazy import ipaddress

# Common names for the local machine.
LOCAL_HOSTS = frozenset({"localhost", "127.0.0.1", "0.0.0.0", "::1", "[::1]", "::", "[::]"})


def canonical_host(host: str) -> str:
    """`localhost` for every name of this machine, otherwise the host in lower case."""
    host = host.strip().lower()
    return "localhost" if host in LOCAL_HOSTS else host


def in_url(host: str) -> str:
    """Write a host for a URL. An IPv6 address needs brackets in front of a port."""
    return f"[{host}]" if ":" in host and not host.startswith("[") else host


def canonical_address(text: str) -> str:
    """`localhost:8002` for `127.0.0.1:8002`. IDs of nodes, which have no port, are returned unchanged."""
    host, colon, port = text.rpartition(":")
    if not colon or not port.isascii() or not port.isdigit():
        return text
    return f"{canonical_host(host)}:{int(port)}" if len(port) <= 5 else text


def address(host: str, port: int) -> str:
    """The canonical address for a host and a port."""
    return f"{canonical_host(host)}:{port}"


def is_ip_address(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True
