"""The parts of a cluster's front door, one task per file. The Cluster actor that runs them is passed to each.

# General layout:
#   part.py         the base class of these parts, and what they need of the actor
#   directory.py    the nodes of the cluster, their locations, and the cut links
#   addresses.py    finds nodes by address, and addresses for new ones
#   claims.py       who claims to lead
#   leadership_transfers.py   transfers leadership on request
#   command_sender.py   sends commands to the log, and repeats them until they are applied
#   passed_on.py    requests that only become the command of the same name
#   questions.py    questions to nodes, and the answers that arrive in time
#   refusals.py     commands that the state rejected, as errors with a hint
#
# What users see and change:
#   overview.py     the cluster as a whole, and single nodes as they see themselves
#   health.py       whether all is well
#   metrics.py      what this host knows, for monitoring
#   node_lists.py   all voters with their logs, and the load of all nodes
#   services.py     services, tasks and nodes as resources: read from the leader, changed by commands
#   past_usage.py   what services used over the last day
#   service_calls.py   service calls: accepts, forwards and awaits them
#   stacks.py       services that are deployed together
#   certificates.py   in cluster 0: certificates of domains
#   notifications.py  in cluster 0: who is told of problems
#   registry_logins.py  in cluster 0: with which logins all hosts pull images
#   tokens.py       in cluster 0: who may do what
#   deployers.py    what tokens for single stacks may do
#   volumes.py      volumes: where their data is, and which copy replicas use
#   removal_checks.py   whether nodes or hosts would leave with the newest data of a volume
#   domains.py      where browsers reach services, and why they do not
#   deployment_notes.py   what a deployment is told: refusals, and where ports answer
#   replica_details.py   output and health of replicas, from the engines
#   channels.py     commands and ports of replicas, for clients
#   waiting_services.py   reports services that start or stop waiting for room
#   plan_previews.py   predicts the effects of changes
#   rebalancing.py  plans that even out the load, and adds their moves to the log
#   link_table.py   the state and quality of all links
#   backup_copies.py   copies of the whole state, for backups
#
# Several hosts and clusters:
#   admission.py    in cluster 0: hosts join, move and leave
#   first_nodes.py  the first node of a further cluster on each host
#   nested_clusters.py   for the Orchestrator: starts and ends the clusters that are services of others
#   nested_first_nodes.py   the first nodes of these, on which all hosts have to agree
#   nested_nodes.py   in a nested cluster: which nodes it should have, and where they run
#   failed_cluster.py   takes the place of a cluster that cannot start
"""

from ..host.home import Home
from .claims import Claims

__all__ = ["Claims", "Home"]
