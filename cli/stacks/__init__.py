"""Deploys Compose projects as stacks, with the commands that users of Docker Compose know."""
