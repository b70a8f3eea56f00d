"""Carries messages between the actors of several processes, encrypted, through ZeroMQ.

    Link, Group ── a name without a local actor ──> Transport.send ── DEALER ──> ROUTER ── thread ──> System.send

# General layout. Upper rows use lower ones.
#
# secret_transport.py  The connections between processes that share a secret, each of which is called by its address
# client_transport.py  The connections of a process that uses a group without being a member
# connecting.py        Creates the transport of a replicated state machine
# zeromq.py            Messages between processes through ZeroMQ: each process listens on one port, and connects to
#                      each of the others
# shared_socket.py     ZeroMQ sockets on which any thread sends, while one thread waits for messages
# frames.py            Which messages a group sends to other processes, and how messages are encoded
# hello.py             What processes say about themselves when they connect, so that different versions of Raftyard
#                      can work together
# interface.py         What the rest of the program needs from a transport, and how to create one
# keys.py              Access to the transport: each process has a CURVE key pair, which everyone with the shared
#                      secret can derive from its address
"""

from .connecting import connect
from .interface import Transport, split

__all__ = ["Transport", "connect", "split"]
