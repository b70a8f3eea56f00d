"""What shows that a replica has started, and what follows if it has not."""
