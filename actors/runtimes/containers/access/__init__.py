"""What containers may access on their host."""
