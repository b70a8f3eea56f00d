"""The commands of `raftyard service` that also work without that word, as in Docker."""

from .services import service

scale = service.commands["scale"]
