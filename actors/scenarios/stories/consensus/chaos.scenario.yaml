scenario: many random faults at once, followed by recovery
version: 1
about: >
  For half a minute, several random faults occur at the same time: cut links, partitions, crashes, pauses,
  failing disks and lost messages. Three clients write and read through any node. Then all faults end. A
  single order of reads and writes must explain every response, and the cluster must recover: one leader,
  equal states, and every replica in its place. Each seed produces different faults.
cluster: {nodes: 5, capacity: 1000, disks: {jitter: 2ms}, raft: {snapshot_entries: 60, keep_entries: 10}}
always: [raft, at-most-one-leader-per-term, committed-never-lost,
  no-replica-lost, no-replica-twice, capacity-never-exceeded, task-states-only-forward, calls-executed-once, converges,
  linearizable, durable-stays-durable]
steps:
  - eventually: leader is not None
  - sometimes: happened('leader-elected') > 1
  - sometimes: any(n.role == 'down' for n in nodes) and any(link.cut for link in links)
    name: a node is down while a link is cut
  - sometimes: max(n.last for n in nodes) - min(n.last for n in nodes if n.role != 'down') > 10
    name: a running node falls far behind
chaos:
  for: 20s
  clients: 3
  faults: {cut: 3, isolate: 2, partition: 2, crash: 2, pause: 2, loss: 1, delay: 1, duplicate: 1, reorder: 1, disk: 2}
