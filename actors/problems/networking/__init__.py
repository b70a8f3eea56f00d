"""Who can reach a service: its published ports, what widens access to it, and what its file leaves unsaid."""
