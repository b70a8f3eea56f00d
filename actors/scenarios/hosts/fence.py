"""What `programs/fence` does on a simulated host, with or without its server."""

from ...programs.fence.guard import GRACE_S
from ...units import NS_PER_MS, NS_PER_S
from .machine import SimulatedHost


def run_fence(host: SimulatedHost, now_ns: int) -> None:
    """Probe for overdue leases, and stop the replicas whose leases have expired."""
    pools, now_ms = host.engine.pools, now_ns // NS_PER_MS
    for lease in pools.guard.list_overdue(now_ms):
        if host.table.knock(lease.heir) != "silent":
            pools.guard.record_answer(lease, now_ms)
    services = pools.guard.list_fenced(now_ms)
    replicas = host.engine.seen() if services else ()
    running = [replica.id for replica in replicas if replica.service in services and replica.state == "running"]
    pools.signalled_ns = {id: pools.signalled_ns.get(id, now_ns) for id in running}
    for id, since_ns in pools.signalled_ns.items():
        pools.fenced[id] = None
        host.engine.signal_replica(now_ns, id, is_kill=now_ns - since_ns >= GRACE_S * NS_PER_S)
