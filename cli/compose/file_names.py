"""The names under which Compose looks for the file of a project."""

NAMES = tuple([f"{name}.{end}" for name in ("compose", "docker-compose") for end in ("yaml", "yml")])
