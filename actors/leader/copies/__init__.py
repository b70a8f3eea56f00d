"""The leader's part in stacks with copies."""
