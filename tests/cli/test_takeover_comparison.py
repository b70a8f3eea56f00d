"""Before a takeover, Compose's containers are compared with the files, and `~` means what it has meant for them."""

import os
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftyard.actors.projects import home, loader
from raftyard.actors.projects.binds import binds_in
from raftyard.actors.projects.sources import Sources
from raftyard.cli.errors import Failed
from raftyard.cli.stacks.comparison import compare_with_compose
from raftyard.projects.project_home import load_with_project_home
from raftyard.projects.service_choice import ALL_SERVICES

ANONYMOUS = "a" * 64
CONFIG = {"Env": ["PATH=/bin"], "Entrypoint": ["enter"], "Cmd": ["serve"], "Volumes": {"/data": {}}}
IMAGE = {"Id": "7", "Config": CONFIG}
SERVICE = {
    "image": "redis:7",
    "command": "serve --requirepass s3cret",
    "environment": "{URL: 'db://ann:s3cret@db'}",
    "ports": "['127.0.0.1:6000-6009:6379']",
    "volumes": "[./files:/files, 'named:/named']",
}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    for name in ("files", "anonymous"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "order").touch()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    monkeypatch.delenv("PASSWORD", raising=False)


def write(**keys: str) -> None:
    lines = "".join(f"    {key}: {value}\n" for key, value in (SERVICE | keys).items())
    Path("compose.yaml").write_text(f"services:\n  db:\n{lines}volumes: {{named: , other: }}\n")


def compare(number: int = 1, options: dict[str, str] | None = None, **keys: str) -> list[str]:
    """Compare the container that Compose has made of SERVICE with a file that has these keys instead.
    `options` are the driver options of its volumes."""
    write(**keys)
    config = CONFIG | {"Image": "redis:7", "Cmd": ["serve", "--requirepass", "s3cret"]}
    details = {
        "Image": "7",
        "Config": config | {"Env": ["URL=db://ann:s3cret@db", "PATH=/bin"]},
        "HostConfig": {"PortBindings": {"6379/tcp": [{"HostIp": "127.0.0.1", "HostPort": "6000-6009"}]}},
        "Mounts": [
            {"Type": "bind", "Source": os.path.abspath("files"), "Destination": "/files", "RW": True},
            {"Type": "volume", "Name": "shop_named", "Source": "/elsewhere", "Destination": "/named", "RW": True},
            {"Type": "volume", "Name": ANONYMOUS, "Source": "anonymous", "Destination": "/data", "RW": True},
        ],
    }
    docker = SimpleNamespace(inspect_container=lambda _: details, inspect_volume=lambda _: {"Options": options})
    images = {"7": IMAGE, "redis:7": IMAGE, "busybox": {"Id": "1", "Config": {}}}
    engine = SimpleNamespace(
        docker=lambda: nullcontext(docker), find_image=lambda name: images.get(name, {}), is_podman=lambda: False
    )
    container = SimpleNamespace(id="1", name="shop-db-1", service="db", number=number)
    return compare_with_compose(engine, Sources(), "shop", loader.load(Sources(), "shop").document, [container])


@pytest.mark.parametrize(
    ("keys", "differences"),
    [
        ({}, []),
        ({"ports": "['6379']"}, []),
        ({"command": "serve --requirepass ${PASSWORD:-s3cret}", "entrypoint": "enter"}, []),
        ({"command": "serve --fast --requirepass ${PASSWORD:-s3cret}"}, ["the command would change"]),
        ({"image": "redis:8"}, ["the image redis:7 would be redis:8"]),
        ({"environment": "[URL=other]"}, ["the variable URL would have another value"]),
        ({"volumes": "[./files/:/files/, 'named:/named:ro']"}, ["/named would become read-only"]),
        ({"ports": "['81:80']"}, ["the port 127.0.0.1:6000:6379 would be closed", "the port 81:80 would be opened"]),
    ],
)
def test_edits_are_listed(keys: dict[str, str], differences: list[str]) -> None:
    assert compare(**keys) == [f"db: {text}" for text in differences]


def test_a_volume_with_the_option_ro_counts_as_read_only() -> None:
    options = {"type": "none", "o": "bind,ro", "device": os.path.abspath("files")}

    differences = compare(options=options, volumes="[./files:/files, './files:/named']")

    assert "db: /named would become writable" in differences


@pytest.mark.parametrize(
    ("keys", "reason"),
    [
        ({"command": 'serve --requirepass "${PASSWORD}"'}, "the command would change, because PASSWORD has no value"),
        ({"command": "serve --fast --requirepass $PASSWORD"}, "because PASSWORD has no value"),
        ({"command": "serve --requirepass ${PASSWORD:-example}"}, "because PASSWORD has no value"),
        ({"environment": "['URL=db://ann:${PASSWORD}@db']"}, "URL would have another value, because PASSWORD"),
        ({"environment": "[URL]"}, "the variable URL would lose its value"),
        ({"environment": "{}"}, "the variable URL would lose its value"),
        ({"image": "redis:${REDIS_TAG:-latest}"}, "would be redis:latest, because REDIS_TAG"),
        ({"image": "busybox"}, f"/data is the volume {ANONYMOUS}, but would not be mounted"),
        ({"volumes": "[/srv/none:/files, 'named:/named']"}, "/files, but would be /srv/none"),
        ({"volumes": "[./files:/files, 'other:/named']"}, "shop_named, but would be the volume shop_other"),
        ({"volumes": "[./files:/files, 'named:/named', 'other:/data']"}, "/data is the volume a"),
        ({"number": 2}, "replica 2 has data in /data"),
    ],
)
def test_a_loss_is_refused_without_showing_secrets(keys: dict[str, str], reason: str) -> None:
    with pytest.raises(Failed, match=reason) as refusal:
        compare(**keys)
    assert "s3cret" not in refusal.value.message


def test_an_empty_directory_is_no_loss() -> None:
    Path("files/order").unlink()
    assert compare(volumes="['named:/named']") == [f"db: /files is {Path.cwd()}/files, but would not be mounted"]


@pytest.mark.parametrize(
    ("written", "deployed", "mounted"),
    [
        ("~/db", None, "/home/ann/db"),
        ("${HOME}/db", "/home/ann/db", "/home/ann/db"),
        ("~/db", "/root/db", "/root/db"),
        ("${HOME}/db", "/home/bob/db", "/home/bob/db"),
        ("/home/ann/db", "/root/db", "/home/ann/db"),
        ("~/db", "/srv/db", "/home/ann/db"),
    ],
)
def test_under_sudo_home_is_the_users_unless_the_stack_has_another(monkeypatch, written, deployed, mounted) -> None:
    monkeypatch.setenv("HOME", "/root")
    monkeypatch.setenv("SUDO_USER", "ann")
    monkeypatch.delenv("DOCKER_CONFIG", raising=False)
    monkeypatch.setattr(home, "user_id", lambda: 0)
    monkeypatch.setattr(home, "getpwnam", lambda name: SimpleNamespace(pw_dir=f"/home/{name}"))
    write(volumes=f"['{written}:/data']")
    spec = {"volumes": [{"type": "bind", "source": deployed, "target": "/data"}] if deployed else []}
    services, notes = {"db": {"spec": spec}}, []

    sources, loaded = load_with_project_home(None, Sources(), "shop", services, ALL_SERVICES, notes.append)

    assert [bind.source for bind in binds_in(loaded.document)] == [mounted]
    assert bool(notes) == (mounted != "/home/ann/db")
    assert sources.environment()["DOCKER_CONFIG"] == "/root/.docker"
