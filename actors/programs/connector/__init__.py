"""The program in the connector. It outlives Raftyard, and connects networks without it.

It joins each network of this host to the networks with the same number on other hosts, through VXLAN, answers DNS
requests for the replicas in them, and forwards the addresses of services to replicas. It uses only the standard
library, because it runs with the Python of the machine. It avoids large modules such as `pathlib`, `shutil` and
`logging`, because every host runs it.

    replicas ── the engine's bridge ── [port ── bridge ── VXLAN ── WireGuard] ── other hosts      [ ]: this container

`wanted.json` contains what Raftyard knows: the other hosts, the networks here, and the replicas in them. The connectors
tell each other about these replicas, in a network of their own.

# General layout:
#   __main__               follows wanted.json, and reports problems
#   links.py               the VXLANs, and the bridges that join them to the engine's networks
#   wireguard.py           the encrypted connection to the other hosts
#   ipv6_relay.py          carries its packets over IPv6
#   others.py              what the connectors of other hosts report
#   probes.py              which replicas on this host answer
#   replicas.py            which replicas get traffic
#   ranks.py               remembers which replica here is a primary, and whose data was replaced
#   service_addresses.py   which address each service has
#   balancer.py            the rules that forward these addresses to replicas
#   flows.py               the connections that the kernel forwards
#   handover.py            carries them over to the next connector
#   resets.py              ends the connections to replicas that are gone
#   waiting_clients.py     connects the clients that wait for a primary as soon as there is one
#   names.py               the addresses that names resolve to
#   dns.py                 requests and responses of DNS
#   resolvers.py           whether the resolvers for all other names answer
#   forwarding.py          whether the machine forwards the packets of containers
#   pulse.py               whether the connector itself works
#   commands.py            runs the network tools of the machine
#   folder_changes.py      wakes it when wanted.json changes
#   json_files.py          stores addresses and ranks for the next connector
#   workers.py             the threads that answer DNS requests
#   netlink.py             asks the kernel directly
"""
