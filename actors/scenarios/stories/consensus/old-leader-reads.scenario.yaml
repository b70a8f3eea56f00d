scenario: a deposed leader does not answer reads
version: 1
about: >
  The leader is isolated from all other nodes, but not from one client. This client reads a number from it,
  while another client writes a new number through the new leader. Without precautions, the old leader would
  return the old number. Here, a leader first confirms with a majority that it still leads. The read through
  the old leader therefore gets no response, while reads through other nodes return the new number. A single
  order explains the complete history of reads and writes.
cluster: {nodes: 5, capacity: 100}
always: [raft, at-most-one-leader-per-term, committed-never-lost,
  no-replica-lost, no-replica-twice, capacity-never-exceeded, task-states-only-forward, calls-executed-once, converges, linearizable]
steps:
  - eventually: leader is not None
  - write: {x: 1}
    within: 5s
  - read: {key: x, via: node_0}
    within: 2s
  - isolate: leader
    for: 10s
  - sometimes: count(n.role == 'leader' for n in nodes) == 2
  - write: {x: 2}
    within: 5s
  - read: {key: x, via: node_0}
  - read: {key: x, via: node_1}
  - read: {key: x, via: node_2}
  - read: {key: x, via: node_3}
  - read: {key: x, via: node_4}
  - wait: 10s
  - read: {key: x, via: node_0}
    within: 2s
