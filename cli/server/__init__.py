"""`raftyard serve`: what concerns the whole process of a server, such as its signals, limits and output."""
