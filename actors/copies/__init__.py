"""Stacks with copies: the orders of their hosts, the decisions of the leader, and the fence. Pure."""
