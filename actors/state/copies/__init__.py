"""The pools of stacks with copies."""
