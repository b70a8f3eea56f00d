"""Answers that predict the effect of a change on a copy of the state."""
