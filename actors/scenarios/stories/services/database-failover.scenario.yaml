scenario: a database survives the loss of each host
version: 1
about: >
  A PostgreSQL database has two standbys, and clients write to it all the time. Its three hosts lose power,
  one after the other. Whenever the primary is gone, the standby with the most data is elected, and no write
  that was acknowledged is missing.
cluster: {nodes: 3, engine: {per_node: true}}
always: [raft, no-write-lost]
steps:
  - eventually: leader is not None
  - wait: 2s
  - update:
      db:
        image: 'postgres:17'
        standbys: 2
        volumes: [{source: data, target: /var/lib/postgresql/data}]
        networks: {backend: {}}
    within: 20s
  - wait: 3s
  - crash: node_0
    for: 4s
  - wait: 8s
  - crash: node_1
    for: 4s
  - wait: 8s
  - crash: node_2
    for: 4s
  - wait: 8s
  - expect: happened('primary-elected') > 1 and service('db').placed == 3
