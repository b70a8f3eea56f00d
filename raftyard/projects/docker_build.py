"""Builds images with `docker build` where Docker Compose cannot use BuildKit.

Compose 5 needs Buildx 0.17. Debian 12 has no Buildx and Debian 13 an older one, but their `docker build` has BuildKit,
which Dockerfiles with `RUN --mount` or `COPY --chmod` need. Without BuildKit, Compose also ignores the platform.
"""

import base64
import graphlib
import os
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.projects.docker_compose import DOCKER_WITHOUT_BUILDKIT, DockerCompose, ask_version

_COMPOSE_WITHOUT_BUILDKIT = (5,)
_OLDEST_BUILDX = (0, 17)
_BUILDX = ("docker", "buildx", "version")
_OPTIONS = {
    "args": "--build-arg",
    "cache_from": "--cache-from",
    "cache_to": "--cache-to",
    "entitlements": "--allow",
    "isolation": "--isolation",
    "labels": "--label",
    "network": "--network",
    "no_cache": "--no-cache",
    "no_cache_filter": "--no-cache-filter",
    "provenance": "--provenance",
    "pull": "--pull",
    "sbom": "--sbom",
    "shm_size": "--shm-size",
    "tags": "--tag",
    "target": "--target",
}
"""The keys of `build` whose values `docker build` takes unchanged."""


def needs_docker_build(compose: DockerCompose, environment: Mapping[str, str]) -> bool:
    """Check whether `docker build` can use BuildKit here, while Docker Compose cannot."""
    if compose.version < _COMPOSE_WITHOUT_BUILDKIT or environment.get("DOCKER_BUILDKIT") in ("0", "false"):
        return False
    if buildx := ask_version(_BUILDX, environment):
        return buildx < _OLDEST_BUILDX
    return () < ask_version(("docker", "--version"), environment) < DOCKER_WITHOUT_BUILDKIT


def uses_classic_builder(compose: DockerCompose, environment: Mapping[str, str]) -> bool:
    """Check whether Docker Compose would build without BuildKit, and therefore ignore the platform."""
    if environment.get("DOCKER_BUILDKIT") in ("0", "false"):
        return True
    return compose.version >= _COMPOSE_WITHOUT_BUILDKIT and not ask_version(_BUILDX, environment)


def build_with_docker(
    document: Mapping[str, Any],
    names: Sequence[str],
    environment: Mapping[str, str],
    variables: Mapping[str, str],
    *,
    with_buildkit: bool = True,
) -> bool:
    """Build these services of a document from `docker compose config`, and return whether all builds succeeded.
    `variables` include the values of `.env`, for secrets. Raises InvalidRequest."""
    environment = {**environment, "DOCKER_BUILDKIT": "1" if with_buildkit else "0"}
    for name in build_order(document["services"], names):
        with TemporaryDirectory(prefix="raftyard-") as folder:
            command = ["docker", "build", *build_arguments(document, name, variables, Path(folder))]
            if subprocess.run(command, env=environment, stdout=2, check=False).returncode:
                return False
    return True


def build_order(services: Mapping[str, Any], names: Sequence[str]) -> list[str]:
    """Sort services so that each comes after the services whose images it may be based on. Raises InvalidRequest."""
    bases = {}
    for name in names:
        contexts = services[name]["build"].get("additional_contexts", {}).values()
        bases[name] = [*services[name].get("depends_on", ()), *(text.removeprefix("service:") for text in contexts)]
    try:
        return [name for name in graphlib.TopologicalSorter(bases).static_order() if name in bases]
    except graphlib.CycleError as error:
        raise InvalidRequest(f"these builds depend on each other: {', '.join(error.args[1][1:])}") from None


def build_arguments(
    document: Mapping[str, Any], name: str, variables: Mapping[str, str], folder: Path
) -> Iterator[str]:
    """Convert the `build` of a service to arguments. Inline Dockerfiles and secrets are written to `folder`."""
    service = document["services"][name]
    build = service["build"]
    yield f"--tag={service['image']}"
    yield f"--file={_dockerfile_path(build, folder)}"
    for key, option in _OPTIONS.items():
        yield from (f"{option}={value}" for value in _option_values(build.get(key)))
    if platform := service.get("platform") or ",".join(build.get("platforms", ())):
        yield f"--platform={platform}"
    if build.get("privileged"):
        yield "--allow=security.insecure"
    yield from (f"--add-host={host.replace('=', ':', 1)}" for host in build.get("extra_hosts", ()))
    yield from (f"--ssh={key.replace(': ', '=', 1)}" for key in _option_values(build.get("ssh")))
    for kind, limit in build.get("ulimits", {}).items():
        yield f"--ulimit={kind}=" + (f"{limit['soft']}:{limit['hard']}" if isinstance(limit, dict) else str(limit))
    for alias, context in build.get("additional_contexts", {}).items():
        base = document["services"].get(context.removeprefix("service:"))
        yield f"--build-context={alias}=" + (f"docker-image://{base['image']}" if base else context)
    for number, secret in enumerate(build.get("secrets", ())):
        file = _secret_path(document["secrets"][secret["source"]], variables, folder / str(number))
        yield f"--secret=id={secret.get('target') or secret['source']},src={file}"
    yield from ("--", build["context"])


def _option_values(value: object) -> Sequence[str]:
    if isinstance(value, dict):
        return [f"{name}={text}" for name, text in value.items() if text is not None]
    if isinstance(value, list):
        return value
    return [str(value)] if value else []


def _dockerfile_path(build: Mapping[str, str], folder: Path) -> str:
    if "dockerfile_inline" in build:
        (folder / "Dockerfile").write_text(build["dockerfile_inline"], encoding="utf-8")
        return str(folder / "Dockerfile")
    if os.path.isabs(build["context"]):
        return os.path.join(build["context"], build["dockerfile"])
    return build["dockerfile"]  # In a Git repository, Docker resolves the path itself.


def _secret_path(secret: Mapping[str, Any], variables: Mapping[str, str], copy: Path) -> Path:
    """Return the file of a secret, or write it to `copy`. Secrets that containers use, too, already have `content`."""
    if "file" in secret:
        return Path(secret["file"])
    content = secret["content"] if "content" in secret else variables.get(secret.get("environment", ""), "")
    copy.write_bytes(base64.b64decode(content) if secret.get("x-raftyard", {}).get("is_base64") else content.encode())
    return copy
