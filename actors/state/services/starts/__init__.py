"""What shows that a replica has started or is a one-off task, and what follows if it fails."""
