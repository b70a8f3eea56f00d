"""Carries messages between the actors of several processes, encrypted, through ZeroMQ.

    Link, Group ── a name without a local actor ──> Transport.send ── DEALER ──> ROUTER ── thread ──> System.send

# General layout. Upper rows use lower ones.
#
# host_transport.py    The connections of a host to the other hosts of its cluster, as listed in the log
# joining.py           How a process joins a cluster
# secret_transport.py  The connections between processes that share a secret, each of which is called by its address
# connecting.py        Creates the transport of a replicated state machine
# zeromq.py            Messages between processes through ZeroMQ: each process listens on one port, and connects to
#                      each of the others
# shared_socket.py     ZeroMQ sockets on which any thread sends, while one thread waits for messages
# codec.py             Which messages can be sent to another process, and how they are encoded: `CLASS NUL to NUL
#                      msgpack`
# hello.py             What processes say about themselves when they connect, so that different versions of Raftyard
#                      can work together
# host_table.py        The hosts of a cluster, and which of them runs each node
# routes.py            At which IP address this host reaches each other one, if that is not the address in the log
# interface.py         What the rest of the program needs from a transport, and how to create one
# keys.py              Access to the transport: each process has a CURVE key pair, which everyone with the shared
#                      secret can derive from its address
# worker_limits.py     What hosts that only run replicas may send to the others: what they need for that, and
#                      questions
"""

from .connecting import connect
from .interface import Transport, split

__all__ = ["Transport", "connect", "split"]
