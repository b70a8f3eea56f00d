scenario: service calls wait for a leader, and are executed once
version: 1
about: >
  All links are cut, so there is no leader. Service calls are still accepted: they wait in a queue, each
  with an ID. As soon as there is a leader again, every call is executed exactly once, and the newest call
  for a service takes effect last.
cluster: {nodes: 5, capacity: 100}
always: [raft, at-most-one-leader-per-term, committed-never-lost,
  no-replica-lost, no-replica-twice, capacity-never-exceeded, task-states-only-forward, calls-executed-once, converges]
steps:
  - eventually: leader is not None
  - isolate: all
    for: 5s
  - wait: 2s
  - submit: {container: {name: web, replicas: 3}}
  - submit: {containers: [{name: web, replicas: 6}, {name: db, replicas: 2}]}
  - submit: {container: {name: web, replicas: 9}}
  - wait: 1s
  - expect: {replicas: {web: 0}}
  - wait: 2s
  - eventually: {replicas: {web: 9, db: 2}}
    within: 5s
