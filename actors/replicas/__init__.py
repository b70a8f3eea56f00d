"""The replicas of this host's nodes: simulated ones, containers, processes, and nodes of nested clusters.

# General layout:
#   agent.py            the Agent actor, one per node: runs what the leader assigned, and reports its state
#   nested_nodes.py     replicas that are the nodes of a nested cluster
#   engine_replicas.py  all others, as the agent sees them: what it requests, and what the engines report
#   desired_replicas.py what should run on engines, from the leader's assignments
#
#   engine.py           the Engine actor, one per container engine: compares what should run with what runs
#   engine_messages.py  the messages between agents, engines and their workers
#   engine_switch.py    represents several engines
#   reconcile.py        the comparison, which determines the next calls
#   predecessors.py     has a replica with data wait until the previous one has ended
#   engine_worker.py    the blocking calls, on threads of their own; worker_jobs.py   their order
#   image_keeper.py     pulls, pins and removes images; newest_images.py   which image a name means now
#   image_sources.py    where they come from: a registry, or another host
#   pull_pauses.py      when a refused pull is repeated
#   health.py           when health checks are due, and who is healthy; probes.py   checks by HTTP and TCP
#   slow_starts.py      gives replicas more time if earlier ones were too slow
#   engine_storage.py   disks and volumes: full_disks.py   what uses them; unused_volumes.py   volumes without a slot
#   volume_jobs.py      what the leader wants done with the data of volumes; restic.py   how backups are made
#   channels/           connections between clients and replicas
#   copying/            copies of volumes and images to other engines; simulated_copies.py   those of simulated engines
#   engine_questions.py answers questions about replicas; engine_answers.py, usage.py   parts of these answers
#   last_output.py      the output of removed replicas in memory; output_store.py   on the disk
#   reasons.py          why replicas have ended
#
#   runtime.py          the interface of everything that replicas can run on, implemented by containers/ and processes/
#   resource_names.py   names of volumes and networks, the same for all of these
#   simulated.py        an engine in memory, for tests and scenarios; simulated_volumes.py   what is in its volumes
#   ports/              published ports: which replicas serve them, and the process that forwards clients
#   domains/            domains: the web server in front of these ports, and its certificates
"""

from .nested_nodes import NestedRuntime

__all__ = ["NestedRuntime"]
