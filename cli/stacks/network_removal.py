"""Waits until the networks of a removed stack are gone."""

from contextlib import suppress

from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.runtimes.containers.compose_containers import project_filter
from raftyard.api.calling.polling import poll, wait_until
from raftyard.projects.local_engine import LocalEngine

from ..errors import Failed
from ..wrapping import echo_wrapped

USUAL_WAIT_S, MAX_WAIT_S = 1.0, 60.0


def wait_for_networks(engine: LocalEngine, stack: str) -> None:
    """Wait until the server has removed the unused networks of a stack. Raises Failed if it does not. A network that
    Docker has miscounted only gets a warning, or else every `down` would fail until Docker restarts."""
    if wait_until(lambda: not _list_unused_networks(engine, stack), USUAL_WAIT_S):
        return
    for networks in poll(lambda: _list_unused_networks(engine, stack), MAX_WAIT_S):
        if not networks:
            return
        if all(_is_miscounted(engine, network) for network in networks):
            echo_wrapped(
                f"raftyard: warning: Docker refuses to remove these empty networks: {', '.join(networks)}\n"
                "  it has miscounted their containers. The next `raftyard up` can use them, and a restart of Docker "
                "lets the server remove them",
                err=True,
            )
            return
    raise Failed(
        f"the container engine has not removed these networks: {', '.join(networks)}\n"
        "  the server keeps trying, and its log says why"
    )


def _is_miscounted(engine: LocalEngine, network: str) -> bool:
    """Check whether waiting is useless. Docker can lose a decrement of a network's count of endpoints when many
    containers end at once, and only corrects it when it starts (libnetwork's `endpoint_cnt.go`)."""
    try:
        with engine.docker() as docker:
            if not docker.inspect_network(network).get("Containers"):
                docker.remove_network(network)
    except ProjectError as refusal:
        return "has active endpoints" in str(refusal)
    return False


def _list_unused_networks(engine: LocalEngine, stack: str) -> list[str]:
    """List the networks that the server still has to remove. It keeps a network that other containers have joined."""
    networks = engine.select_own(engine.list_networks({"label": [f"raftyard.stack={stack}"]}))
    rows = [row for row in engine.list_containers({}) if "raftyard.connector" not in (row["Labels"] or {})]
    joined = {name for row in rows for name in (row.get("NetworkSettings") or {}).get("Networks") or ()}
    return [network["Name"] for network in networks if network["Name"] not in joined]


def remove_compose_networks(engine: LocalEngine, project: str) -> None:
    """Remove the networks that Compose has created, unless any container needs them. The server only removes ours."""
    for network in engine.list_networks(project_filter(project)):
        if not engine.list_containers({"network": [network["Name"]]}):
            with suppress(ProjectError), engine.docker() as docker:
                docker.remove_network(network["Id"])
