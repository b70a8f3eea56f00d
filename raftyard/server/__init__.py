"""Assembles a server from its settings: the actors, the runtimes and the web server."""
