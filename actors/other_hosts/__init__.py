"""What a host knows about the other hosts of its cluster, and how it reaches them through `transport/`."""
