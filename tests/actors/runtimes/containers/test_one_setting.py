"""What public Compose files need from the machine: the one setting that the refusal names allows all of it."""

import shlex

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.problems.deployments import notes_on
from raftyard.actors.runtimes.containers.access.policy import Policy, permitted
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.server.settings import load

SOCKET = "/var/run/docker.sock:/var/run/docker.sock"
FILES = {
    "photos beside the file": {"web": {"volumes": ["/home/me/app/data:/data"]}},
    "two directories of the machine": {"web": {"volumes": ["/var/cache/ntfy:/cache", "/etc/ntfy:/etc/ntfy"]}},
    "the time zone, to write": {"web": {"volumes": ["/home/me/app/a:/a", "/etc/localtime:/etc/localtime"]}},
    "directories of several services": {
        "db": {"volumes": ["/var/lib/postgresql/data:/data"]},
        "web": {"volumes": ["/data:/data"]},
    },
    "a proxy that reads the engine": {"proxy": {"volumes": [SOCKET]}},
    "a server that updates its containers": {
        "pds": {"volumes": ["/pds:/pds"]},
        "watchtower": {"volumes": [SOCKET]},
    },
    "hard disks": {
        "collector": {"volumes": ["/run/udev:/run/udev:ro"], "cap_add": ["SYS_RAWIO"], "devices": ["/dev/sda"]},
        "web": {"volumes": ["/home/me/app/config:/config"]},
    },
    "privileged workers": {
        "worker": {"privileged": True, "volumes": [SOCKET]},
        "web": {"volumes": ["/home/me/app/Caddyfile:/etc/caddy/Caddyfile"]},
    },
    "a browser without its sandbox": {"web": {"cap_add": ["SYS_ADMIN"], "volumes": ["/home/me/app/storage:/storage"]}},
    "the whole machine": {"monitor": {"volumes": ["/:/rootfs:ro", "/var/run:/var/run:ro"]}},
    "commands after the start": {
        "storage": {"post_start": [{"command": "mc mb a"}], "volumes": ["/home/me/app/minio:/data"]}
    },
}


def refusals(services, policy):
    for name, spec in services:
        try:
            permitted(spec, policy)
        except EngineRefused as error:
            yield name, str(error)


def policy_of(settings):
    return Policy(
        mounts=settings.allow_mounts,
        privileged=settings.allow_privileged,
        engine_socket=settings.allow_engine_socket,
    )


@pytest.mark.parametrize("content", FILES)
def test_a_compose_file_needs_at_most_one_setting_which_the_refusal_names(content, tmp_path):
    services = {name: {"image": "a", **service} for name, service in FILES[content].items()}
    specs = read_stack("app", {"services": services}).services

    notes = notes_on(specs, ["container"], "127.0.0.1", refusals(specs, Policy()))

    (advice,) = {note["reason"] for note in notes}
    (setting,) = [word for word in shlex.split(advice) if "=" in word]
    name, _, value = setting.partition("=")
    allowed = policy_of(load(tmp_path / ".env", {name: value}))
    assert list(refusals(specs, allowed)) == []
