scenario: the network is partitioned, and recovers
version: 1
about: >
  The network is partitioned, with the leader on the smaller side. For up to a second, two nodes believe
  that they lead, but their terms differ, and only the larger side can commit anything. Calls made in the
  meantime are executed once. After the partition ends, there is one leader and one log, and no replica is
  missing or duplicated.
cluster: {nodes: 5, capacity: 100}
always: [raft, at-most-one-leader-per-term, committed-never-lost,
  no-replica-lost, no-replica-twice, capacity-never-exceeded, task-states-only-forward, calls-executed-once, converges]
steps:
  - eventually: leader is not None
  - submit: {container: {name: web, replicas: 10}}
    within: 5s
  - partition: majority
    for: 8s
  - sometimes: count(n.role == 'leader' for n in nodes) == 2
  - submit: {container: {name: web, replicas: 20}}
  - eventually: happened('leader-elected') == 2
    within: 2s
  - eventually: {replicas: {web: 20}}
    within: 5s
  - wait: 8s
  - eventually: {leaders: 1, replicas: {web: 20}}
    within: 5s
