"""Relative paths of Compose files that the server may not mount become configs or volumes, or are refused at once."""

import base64
import shutil
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import pytest
import yaml
from falcon.testing import TestClient

from raftyard.actors.orchestrator import OrchestratorSettings, start_orchestrator
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.projects import loader
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.path_decisions import PathOptions, RelativePath, importer_of
from raftyard.actors.projects.relative_paths import Replaced, replace_relative_paths
from raftyard.actors.projects.sources import Sources
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.system import Virtual
from raftyard.api.app import create_app
from raftyard.api.calling.http_client import _rejection
from raftyard.cli.client.volume_import import _importer_spec
from raftyard.projects.server_facts import ask_about_mounts, deployed_services
from raftyard.server.rest_to_actors import ActorClusters

pytestmark = pytest.mark.slow

REFERENCE_LOADER = loader.reference_loader
DISK = "node.labels.disk == ssd"


class Shop:
    """A checkout in `folder`, and a client of a server in virtual time whose engine refuses mounts."""

    def __init__(self, system: Virtual, folder: Path) -> None:
        self._system, self.folder, self.engine = system, folder, SimulatedEngine(Random(1))
        self.engine.refuses_mounts = "mounting is not allowed"
        start_orchestrator(system, OrchestratorSettings(nodes=1, engines={"container": self.engine}, home="home"))
        system.run(2.0)
        self._client = TestClient(create_app(ActorClusters(system)))
        folder.mkdir()

    def ask(self, method: str, path: str, body: Any = None) -> Any:
        answer = self._client.simulate_request(method, f"/clusters/0/{path}", json=body, host="localhost")
        if answer.status_code >= 400:
            raise _rejection(answer.status_code, answer.content)
        if method != "GET":
            self._system.run(3.0)
        return answer.json

    def service(self, name: str) -> Any:
        return self.ask("GET", f"services/{name}")

    def write(self, files: dict[str, bytes]) -> None:
        for name, content in files.items():
            (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / name).write_bytes(content)

    def deploy(self, import_command: str = "IMPORT", **services: list[str] | dict[str, Any]) -> Replaced:
        """Each service is its list of volumes, or its keys."""
        keys = {name: one if isinstance(one, dict) else {"volumes": one} for name, one in services.items()}
        document = {"services": {name: {"image": "app:1", "restart": "always"} | one for name, one in keys.items()}}
        (self.folder / "compose.yaml").write_text(yaml.safe_dump(document))
        loaded = loader.load(Sources(files=(str(self.folder / "compose.yaml"),)), "shop")
        options = PathOptions(self.folder, import_data=not import_command, command=import_command)
        deployed = deployed_services(self, "shop")
        ask_server = partial(ask_about_mounts, self, "shop")
        replaced = replace_relative_paths(ask_server, loaded.document, loaded.relative, "shop", deployed, options)
        if not replaced.imports:
            self.ask("PUT", "stacks/shop", loaded.document)
        return replaced

    def mounts(self, service: str) -> dict[str, tuple[str, str]]:
        volumes = self.service(f"shop_{service}")["spec"].get("volumes", ())
        return {one["target"]: (one.get("type", "volume"), one.get("source", "")) for one in volumes}

    def files(self, service: str, kind: str = "configs") -> dict[str, dict[str, Any]]:
        return {one["target"]: one for one in self.service(f"shop_{service}")["spec"].get(kind, ())}

    def check_out_again(self) -> None:
        self.folder = self.folder.with_name("fresh")
        self.folder.mkdir()


@pytest.fixture
def shop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Shop]:
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    with Virtual(seed=1) as system:
        yield Shop(system, tmp_path / "shop")


@pytest.mark.parametrize("has_compose", [False, True])
def test_only_paths_that_are_written_as_relative_ones_are_replaced(
    shop: Shop, monkeypatch: pytest.MonkeyPatch, has_compose: bool
) -> None:
    if has_compose:
        monkeypatch.setattr(loader, "reference_loader", REFERENCE_LOADER)
    shop.write({"nginx.conf": b"listen $port $$;\n"})
    absolute = f"{shop.folder}/absolute"

    replaced = shop.deploy(web=["./nginx.conf:/etc/nginx.conf:ro", "./data/:/data", "../up:/up", f"{absolute}:/a"])

    up = RelativePath("../up", "", ()).volume
    assert shop.mounts("web") == {"/data": ("volume", "dir-data"), "/up": ("volume", up), "/a": ("bind", absolute)}
    assert shop.files("web")["/etc/nginx.conf"]["content"] == "listen $port $$;\n"
    assert replaced.note == (
        f"./nginx.conf is sent as a config; ./data is the volume shop_dir-data; ../up is the volume shop_{up}"
    )


def test_a_missing_path_that_must_exist_does_not_become_a_new_volume(shop: Shop) -> None:
    mount = {"type": "bind", "source": "./disk/db", "target": "/data", "bind": {"create_host_path": False}}

    with pytest.raises(WrongFile, match="disk/db does not exist, and create_host_path is false"):
        shop.deploy(db={"volumes": [mount]})


def test_the_names_of_volumes_never_change_and_differ_for_different_paths() -> None:
    paths = ("data", "data/db", "data.db", "data-db", "../data", ".")

    assert [RelativePath(path, "", ()).volume for path in paths] == [
        "dir-data",
        "dir-data.db",
        "dir-data.db-d4f34e25",
        "dir-data-db",
        "dir-data-2af35ddd",
        "dir--cdb4ee2a",
    ]


def test_a_small_directory_is_sent_with_binary_nested_and_executable_files(shop: Shop) -> None:
    shop.write({"site/img/logo.png": b"\x89PNG\xff", "site/run": b"#!/bin/sh", "site/tls.key": b"k", "site/.keep": b""})
    (shop.folder / "site/run").chmod(0o700)

    shop.deploy(web=["./site:/site:ro"])

    files = shop.files("web")
    assert shop.mounts("web") == {"/site": ("tmpfs", "")}
    assert sorted(files) == ["/site/img/logo.png", "/site/run"]
    assert base64.b64decode(files["/site/img/logo.png"]["content"]) == b"\x89PNG\xff"
    assert files["/site/run"]["mode"] == 0o700
    assert list(shop.files("web", "secrets")) == ["/site/tls.key"]


@pytest.mark.parametrize("mount", ["./conf/a.conf:/app/a.conf", "./conf:/etc/nginx/conf.d"])
def test_the_deployment_says_that_changes_to_a_writable_config_are_lost(shop: Shop, mount: str) -> None:
    shop.write({"conf/a.conf": b"a"})

    assert shop.deploy(web=[mount]).note.endswith("and what replicas write to it is not kept")


def test_services_that_share_a_directory_share_its_volume(shop: Shop) -> None:
    shop.write({"uploads/.gitkeep": b"", "app.conf": b"a"})

    shop.deploy(
        app=["./uploads:/uploads", "./app.conf:/app.conf:ro"],
        web=["./x/../uploads:/www:ro"],
        copy={"volumes_from": ["app"]},
    )

    assert shop.mounts("app")["/uploads"] == shop.mounts("web")["/www"] == ("volume", "dir-uploads")
    assert shop.mounts("copy") == shop.mounts("app")
    assert shop.files("copy") == shop.files("app")


@pytest.mark.parametrize("change", ["data appears", "fresh checkout", "mounts are allowed", "stack was removed"])
def test_a_volume_stays_one(shop: Shop, change: str) -> None:
    shop.deploy(db=["./data:/data"])
    if change == "fresh checkout":
        shop.check_out_again()
    else:
        shop.write({"data/table": b"local"})
    if change == "mounts are allowed":
        shop.engine.refuses_mounts = ""
    if change == "stack was removed":
        shop.ask("DELETE", "stacks/shop")

    replaced = shop.deploy(db=["./data:/data"])

    assert shop.mounts("db") == {"/data": ("volume", "dir-data")}
    assert replaced.note.endswith("are not used") == (change != "fresh checkout")


@pytest.mark.parametrize("change", ["none", "fresh checkout", "the setting is gone"])
def test_a_stack_keeps_the_mounts_that_were_allowed(shop: Shop, change: str) -> None:
    shop.engine.refuses_mounts, source = "", f"{shop.folder}/data"
    assert shop.deploy(db=["./data:/data"]) == Replaced()
    if change != "none":
        shop.engine.refuses_mounts = "mounting is not allowed"
    if change == "fresh checkout":
        shop.check_out_again()

    shop.deploy(db=["./data:/data"])

    assert shop.mounts("db") == {"/data": ("bind", source)}


@pytest.mark.parametrize(
    ("files", "mounts", "reason"),
    [
        ({"data/PG_VERSION": b"17"}, ["./data:/data"], "(?s)./data contains data.*run: IMPORT"),
        ({"c/acme.json": b"{}"}, ["./c:/etc/traefik"], "(?s)./c contains data.*run: IMPORT"),
        ({f"w/{n}": b"x" for n in range(101)}, ["./w:/w:ro"], "(?s)more than 100 files.*run: IMPORT"),
        ({f"w/{n}": b"x" * 300_000 for n in "ab"}, ["./w:/w:ro"], "(?s)more than 500,000 bytes.*run: IMPORT"),
        ({"big": b"x" * 500_001}, ["./big:/big:ro"], "./big has more than 500,000 bytes"),
        ({n: n.encode() * 400_000 for n in "abc"}, [f"./{n}:/{n}:ro" for n in "abc"], "more than 1,048,576 bytes"),
        ({"app": b"SQLite format 3\0"}, ["./app:/app"], "looks like a file that programs write"),
        ({"state": b""}, ["./state:/state"], "looks like a file that programs write"),
        ({"users.json": b"{}\n"}, ["./users.json:/app/users.json"], "looks like a file that programs write"),
        ({"users.json": b"[ ]"}, ["./users.json:/app/users.json"], "looks like a file that programs write"),
        ({}, ["./nginx.conf:/etc/nginx.conf"], "./nginx.conf does not exist"),
        ({}, ["./data:/data", "./data/db:/db"], "./data/db is inside ./data"),
        ({"data/0@home": b""}, ["./data:/data"], "is the data directory of a Raftyard server"),
    ],
)
def test_nothing_is_deployed_with_less_than_the_user_has(
    shop: Shop, files: dict[str, bytes], mounts: list[str], reason: str
) -> None:
    shop.write(files)

    with pytest.raises(WrongFile, match=reason):
        shop.deploy(db=mounts)


def test_the_directories_of_several_slots_do_not_become_one_volume(shop: Shop) -> None:
    shop.deploy(db=["./data/{{.Task.Slot}}:/data"])

    assert shop.mounts("db")["/data"][0] == "bind"


def test_a_link_does_not_send_a_file_from_elsewhere(shop: Shop) -> None:
    shop.write({"site/index": b"a", "private": b"b"})
    (shop.folder / "site/link").symlink_to("../private")

    with pytest.raises(WrongFile, match="contains the link link"):
        shop.deploy(web=["./site:/site:ro"])


def test_configs_are_not_replaced_by_nothing_in_a_checkout_that_lacks_them(shop: Shop) -> None:
    shop.write({"conf/a.conf": b"a"})
    shop.deploy(web=["./conf:/etc/nginx/conf.d"])
    shutil.rmtree(shop.folder / "conf")

    with pytest.raises(WrongFile, match="is missing, but the stack has files from it"):
        shop.deploy(web=["./conf:/etc/nginx/conf.d"])


def test_the_volume_of_an_interrupted_import_is_not_taken_for_the_data(shop: Shop) -> None:
    shop.write({"data/table": b"rows"})
    importer = {"image": "busybox:1", "volumes": [{"source": "shop_dir-data", "target": "/import"}]}
    shop.ask("PUT", f"services/{importer_of('shop_dir-data')}", importer)

    with pytest.raises(WrongFile, match="run: IMPORT"):
        shop.deploy(db=["./data:/data"])
    assert shop.deploy("", db=["./data:/data"]).imports == {"shop_dir-data": f"{shop.folder}/data"}
    shop.check_out_again()
    with pytest.raises(WrongFile, match="has not finished"):
        shop.deploy(db=["./data:/data"])


def test_an_import_never_replaces_a_volume(shop: Shop) -> None:
    shop.deploy(db=["./data:/data"])
    shop.write({"data/table": b"rows"})

    with pytest.raises(WrongFile, match="has a volume already"):
        shop.deploy("", db=["./data:/data"])


def test_data_is_imported_where_the_services_that_need_it_can_run() -> None:
    services = {
        "app": {"volumes": ["new:/new", "shared:/shared"]},
        "db": {"volumes": ["shared:/shared", "rows:/rows"], "deploy": {"placement": {"constraints": [DISK]}}},
        "other": {"volumes": ["apart:/apart"]},
    }
    document = {"services": {name: {"image": "app:1"} | keys for name, keys in services.items()}}
    specs = [spec for _, spec in read_stack("shop", document).services]

    importer = _importer_spec("shop_new", "busybox:1", "shop", specs, existing={"shop_rows", "shop_apart"})

    assert [mount["source"] for mount in importer["volumes"]] == ["shop_new", "shop_rows"]
    assert importer["placement"] == {"constraints": [DISK]}
