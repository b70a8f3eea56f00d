"""Rules that only concern simulated services."""
