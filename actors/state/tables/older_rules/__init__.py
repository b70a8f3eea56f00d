"""What only the log entries of older rules need from the tables."""
