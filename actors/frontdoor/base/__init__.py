"""What all parts of a front door share: which node is the leader, and how commands and questions reach it."""
