"""The leader's controllers for nodes: their status, their reports, and which of them vote."""
