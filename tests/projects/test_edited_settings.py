"""Which mounts count as settings, and what has changed in them."""

import math
import os
from pathlib import Path

import pytest

from raftyard.actors.projects.binds import Bind
from raftyard.actors.projects.sources import Sources
from raftyard.projects.edited_settings import MAX_BYTES, inspect_any_mount, inspect_mount, select_settings


def write(folder: Path, *names: str, text: str = "text") -> None:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.mark.parametrize(
    ("source", "target", "files", "are_settings"),
    [
        ("Caddyfile", "/Caddyfile", ["Caddyfile"], True),
        ("sites", "/etc/nginx/sites-enabled", ["sites/default"], True),
        ("config", "/srv/options", ["config/app.json"], True),
        ("rules", "/rules", ["rules/a.yml", "rules/more/b.yml", "rules/README"], True),
        ("src", "/app", ["src/app.py", "src/app.yaml"], False),
        ("html", "/usr/share/nginx/html", ["html/index.html"], False),
        ("state", "/etc/app", ["state/app.conf", "state/app.db"], False),
        ("users.sqlite", "/users.sqlite", ["users.sqlite"], False),
        ("many", "/etc/app", [f"many/{number}.conf" for number in range(101)], False),
        ("missing.conf", "/etc/app.conf", [], False),
    ],
)
def test_code_and_data_are_no_settings(
    tmp_path: Path, source: str, target: str, files: list[str], are_settings: bool
) -> None:
    write(tmp_path, *files)
    state = inspect_mount(Bind("web", str(tmp_path / source), target, True), started_s=0)
    assert (state and state.newer) == (sorted([tmp_path / file for file in files]) if are_settings else None)


def test_neither_is_a_large_file(tmp_path: Path) -> None:
    write(tmp_path, "places.conf", text="x" * (MAX_BYTES + 1))
    assert inspect_mount(Bind("web", str(tmp_path / "places.conf"), "/etc/places.conf", True), started_s=0) is None


def test_the_digest_only_changes_with_the_contents_or_the_start(tmp_path: Path) -> None:
    def digest(started_s: float = 0) -> str:
        return inspect_mount(bind, started_s).digest

    bind = Bind("web", str(tmp_path), "/etc/nginx/conf.d", True)
    write(tmp_path, "a.conf", "b.conf")
    first = digest()
    assert not inspect_mount(bind, started_s=math.inf).newer
    write(tmp_path, "a.conf", ".a.conf.swp", "a.conf~")
    assert digest() == first != digest(started_s=1)
    write(tmp_path, "a.conf", text="edited")
    edited = digest()
    (tmp_path / "b.conf").unlink()
    assert len({first, edited, digest()}) == 3


@pytest.mark.skipif(not hasattr(os, "mkfifo"), reason="Windows has no such pipes")
def test_pipes_and_odd_links_are_skipped(tmp_path: Path) -> None:
    write(tmp_path, "a.conf")
    os.mkfifo(tmp_path / "pipe.conf")
    (tmp_path / "b.conf").symlink_to("/only/in/the/container")
    (tmp_path / "c.conf").symlink_to("c.conf")
    assert inspect_mount(Bind("web", str(tmp_path), "/etc/app", True), started_s=0).newer == [tmp_path / "a.conf"]


def test_the_root_and_what_services_write_are_left_out(tmp_path: Path) -> None:
    settings = Bind("nginx", str(tmp_path / "nginx.conf"), "/etc/nginx/nginx.conf", True)
    others = [
        Bind("app", str(tmp_path), "/app", False),
        Bind("worker", str(tmp_path), "/etc/app", True),
        Bind("certbot", str(tmp_path / "certs"), "/etc/letsencrypt", False),
        Bind("nginx", str(tmp_path / "certs"), "/etc/letsencrypt", True),
        Bind("db", str(tmp_path / "init.sql"), "/docker-entrypoint-initdb.d/init.sql", True),
    ]
    assert select_settings([settings, *others], tmp_path) == [settings]


@pytest.mark.parametrize(
    ("source", "is_read_only", "file", "counts"),
    [
        ("nginx.conf", False, "nginx.conf", True),
        (".", False, ".env", True),
        (".", False, "config/backends.json", True),
        ("src", True, "src/settings.py", True),
        (".", False, "compose.yaml", False),
        (".", False, "views.py", False),
        ("/proc/version", True, "unused", False),
        ("pgdata", False, "pgdata/postgresql.conf", False),
    ],
)
def test_before_a_removal_settings_are_also_found_among_code(
    tmp_path: Path, source: str, is_read_only: bool, file: str, counts: bool
) -> None:
    write(tmp_path, file, "src/app.py", "pgdata/postmaster.pid")
    sources, bind = Sources(project_directory=str(tmp_path)), Bind("web", str(tmp_path / source), "/app", is_read_only)
    state = inspect_any_mount(sources, bind, started_s=0)
    assert (state.newer if state else []) == ([tmp_path / file] if counts else [])
    assert not counts or not inspect_any_mount(sources, bind, started_s=math.inf).newer
