"""The names under which Compose looks for the files of a project, in its order."""

NAMES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
OVERRIDE_NAMES = tuple([f"{name}.override.{end}" for name in ("compose", "docker-compose") for end in ("yml", "yaml")])
