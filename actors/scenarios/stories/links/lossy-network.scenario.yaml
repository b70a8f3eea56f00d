scenario: a fifth of all messages is lost
version: 1
about: >
  Messages are lost, delayed, duplicated and reordered. Everything that is lost is sent again: the leader
  repeats what a follower has not acknowledged, and service calls are repeated until they are in the log.
  Each call is executed once, no matter how often it was sent.
cluster: {nodes: 5, capacity: 100}
always: [raft, at-most-one-leader-per-term, committed-never-lost,
  no-replica-lost, no-replica-twice, capacity-never-exceeded, task-states-only-forward, calls-executed-once, converges, linearizable]
steps:
  - delay: {by: 10ms, jitter: 20ms}
  - loss: 20%
  - duplicate: 10%
  - reorder: 30%
  - eventually: leader is not None
    within: 20s
  - write: {a: 1, b: 2}
  - write: {a: 3}
  - write: {b: 4}
  - write: {a: 5, b: 6}
  - read: a
  - read: {key: b, via: follower}
  - sometimes: happened('node-down') > 0
    name: so many heartbeats are lost that a node is declared down
  - wait: 20s
