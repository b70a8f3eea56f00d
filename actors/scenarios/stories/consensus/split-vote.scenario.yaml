scenario: several candidates split the votes
version: 1
about: >
  The election timeouts of all nodes are within 20 ms, while a message takes 15 to 30 ms. Several nodes
  therefore start an election before they learn of each other, and none receives a majority. Some terms pass
  without a leader, until one node's new random timeout is sufficiently shorter than the others. With the
  default timeouts, which are spread more widely, this is rare.
cluster: {nodes: 4, links: {delay: 15ms, jitter: 15ms}, raft: {election_min: 150ms, election_max: 170ms, pre_vote: false}}
always: [raft, at-most-one-leader-per-term, committed-never-lost]
steps:
  - sometimes: max(n.term for n in nodes) > happened('leader-elected') + 1
    name: a term ends without a leader
  - eventually: leader is not None
    within: 30s
  - crash: all
    for: 500ms
    repeat: {times: 5, every: 20s}
  - wait: 1s
  - eventually: leader is not None
    within: 30s
  - wait: 5s
