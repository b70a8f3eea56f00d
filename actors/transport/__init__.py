"""Carries messages between the actors of several processes, encrypted, through ZeroMQ.

    Link, Group ── a name without a local actor ──> Transport.send ── DEALER ──> ROUTER ── thread ──> System.send

# General layout:
#   interface.py         what the rest of the program needs from a transport, and how to create one
#   codec.py             which messages can be sent, and how they are encoded
#   zeromq.py            the connections
#   host_transport.py    between the hosts of a cluster, whose keys are in the log
#   secret_transport.py  between the processes of a replicated state machine, which share a secret
#   keys.py              the keys that they derive from it
#   hello.py             what processes say about their version when they connect
#   joining.py           how a host joins a cluster
#   host_table.py        the hosts of a cluster, and which of them runs each node
#   worker_limits.py     what hosts that only run replicas may not send

pyzmq is optional (`pip install 'raftyard[hosts]'`), so only `connect` imports it.
"""

from .interface import Transport, connect, split

__all__ = ["Transport", "connect", "split"]
