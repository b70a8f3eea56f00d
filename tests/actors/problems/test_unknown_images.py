"""A mistyped image: the problem says to check its name, and the registry's answer follows."""

import pytest
from problem_examples import NO_IMAGE, on_five_nodes, service

from raftyard.actors.causes.stored import decode_any
from raftyard.actors.problems.images import without_answer
from raftyard.actors.state.tables.exit_history import Exit

DENIED = NO_IMAGE.partition("pulled: ")[2]


def test_the_answer_of_the_registry_follows_the_advice():
    start = service(is_rejected=True, exit=Exit(task=7, slot=1, reason=NO_IMAGE))
    update = service(update="paused", running=3, update_message=f"node_1 cannot get the new image: {NO_IMAGE}; paused")

    assert start["reason"] == f"P{DENIED[1:]}."
    assert update["reason"].endswith(
        " cannot get the new image: image traefik/whoamii cannot be pulled: check its name. "
        f"The previous version is still running. P{DENIED[1:]}."
    )


def test_an_image_that_was_given_as_a_command_is_explained():
    """`raftyard service create web nginx` runs the command nginx, on servers with containers only."""
    found = service(pending=3, obstacle=on_five_nodes("runtime", "process"))
    assert found["reason"] == "No processes enabled on 5 nodes. For a container, specify its image: --image NAME"


@pytest.mark.parametrize(
    "answer",
    [
        DENIED,
        "manifest for app:9 not found: manifest unknown: manifest unknown",
        'failed to resolve reference "docker.io/library/app:9": docker.io/library/app:9: not found',
        'Head "https://ghcr.io/v2/app/manifests/9": denied',
        "initializing source docker://app:9: reading manifest 9 in docker.io/library/app: requested access to the "
        "resource is denied",
        "Error reading manifest 9 in docker.io/library/app: errors:\ndenied: requested access to the resource is "
        "denied\nunauthorized: authentication required\n",
        "reading manifest 9 in quay.io/app: unauthorized: access to the requested resource is not authorized",
    ],
)
def test_docker_and_podman_say_in_many_ways_that_there_is_no_such_image(answer):
    assert without_answer(decode_any(f"image app:9 cannot be pulled: {answer}")) == (
        "image app:9 cannot be pulled: check its name",
        answer.strip(),
    )


@pytest.mark.parametrize(
    "answer",
    [
        "the registry does not answer",
        'Get "https://registry-1.docker.io/v2/": dial tcp: lookup registry-1.docker.io: no such host',
        "dial unix /run/docker.sock: connect: permission denied",
        "toomanyrequests: You have reached your pull rate limit",
        "unauthorized: incorrect username or password",
    ],
)
def test_the_name_is_not_blamed_for_other_failures(answer):
    reason = f"image app:9 cannot be pulled: {answer}"

    assert without_answer(decode_any(reason)) == (reason, "")


@pytest.mark.parametrize(
    ("answer", "is_denied", "command"),
    [
        ("manifest for ghcr.io/a:9 not found: manifest unknown", False, "raftyard service inspect"),
        ('Head "https://ghcr.io/v2/a/manifests/9": denied', True, "raftyard service inspect"),
        ('Head "https://ghcr.io/v2/a/manifests/9": unauthorized', True, "raftyard registry login ghcr.io"),
        ("toomanyrequests: You have reached your unauthenticated pull rate limit.", True, "raftyard registry login"),
        (
            "toomanyrequests: You have reached your pull rate limit. You may increase the limit by authenticating and "
            "upgrading: https://www.docker.com/increase-rate-limit",
            True,
            "raftyard registry login",
        ),
        ("toomanyrequests: You have reached your pull rate limit as 'ann'", False, "raftyard service inspect"),
    ],
)
def test_a_login_is_only_suggested_where_it_may_help(answer, is_denied, command):
    found = service(is_rejected=True, exit=Exit(task=7, slot=1, reason=f"image ghcr.io/a:9 cannot be pulled: {answer}"))

    assert ("denied_image" in found, found["command"].startswith(command)) == (is_denied, True)
