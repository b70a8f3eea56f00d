"""A permission allows one thing for one stack, wherever links lead later."""

from pathlib import Path
from typing import Any

import pytest

from raftyard.actors.runtimes.containers.runtime import DockerRuntime
from raftyard.actors.runtimes.permissions import FILE, Permission, write_permissions
from raftyard.actors.state.specs.containers import Mount
from raftyard.actors.state.specs.service import ServiceSpec

STORED = """{"format": 1, "permissions": [
{"cluster": "0", "stack": "shop", "kind": "privilege", "name": "cap_add=SYS_ADMIN"},
{"cluster": "0", "stack": "shop", "kind": "mount", "name": "/srv/www", "path": "/srv/www", "read_only": true,
 "written": "www"}]}"""


def refusal(folder: Path, cluster: str = "0", stack: str = "shop", **spec: Any) -> str:
    runtime = DockerRuntime(f"unix://{folder}/engine.sock", "home", folder)
    return dict(runtime.refusals((("web", ServiceSpec(**spec)),), cluster, stack)).get("web", "")


def bind(source: object, *, read_only: bool = True) -> tuple[Mount]:
    return (Mount(type="bind", source=str(source), target="/data", read_only=read_only),)


def grant(folder: Path, source: Path) -> None:
    mount = {"name": str(source), "path": str(source.resolve()), "read_only": True}
    write_permissions(folder, [Permission(cluster="0", stack="shop", kind="mount", **mount)])


@pytest.mark.parametrize(
    "more",
    [
        {"stack": "shop_2"},
        {"stack": ""},
        {"cluster": "1"},
        {"cap_add": ("SYS_ADMIN", "SYS_MODULE")},
        {"devices": ("/dev/null",)},
        {"volumes": bind("/srv/www", read_only=False)},
        {"volumes": bind("/srv/www/inner")},
    ],
)
def test_stored_permissions_allow_their_items_and_nothing_more(tmp_path: Path, more: dict[str, Any]) -> None:
    (tmp_path / FILE).write_text(STORED)
    allowed = {"cap_add": ("cap_sys_admin",), "volumes": bind("/srv/www")}

    assert not refusal(tmp_path, **allowed)
    assert "not allowed" in refusal(tmp_path, **allowed | more)


def test_a_granted_link_may_only_move_to_the_next_version(tmp_path: Path) -> None:
    link = tmp_path / "cert.pem"
    link.symlink_to("cert9.pem")
    grant(tmp_path, link)

    for target, is_refused in (("cert10.pem", False), ("key9.pem", True), ("other/cert9.pem", True)):
        link.unlink()
        link.symlink_to(target)
        assert ("now leads to" in refusal(tmp_path, volumes=bind(link))) == is_refused


def test_a_placeholder_stands_for_one_name(tmp_path: Path) -> None:
    grant(tmp_path, tmp_path / "data/{{.Task.Slot}}")

    assert [name for name in ("2", "..", "2/x") if not refusal(tmp_path, volumes=bind(tmp_path / "data" / name))] == [
        "2"
    ]


def test_a_damaged_file_only_stops_the_services_that_need_it(tmp_path: Path) -> None:
    (tmp_path / FILE).write_text(STORED[:50])

    assert "permissions.json cannot be read" in refusal(tmp_path, volumes=bind("/srv/www"))
    assert not refusal(tmp_path, image="web:1")
