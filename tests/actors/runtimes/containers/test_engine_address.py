"""Addresses of container engines, in the notation of the `docker` command. Nothing here connects."""

import hashlib
from pathlib import Path

import pytest

from raftyard.actors.runtimes.containers.client.address import EngineAddress, named_engine, usual_engine
from raftyard.actors.runtimes.interface import EngineRefused


@pytest.mark.parametrize(
    ("name", "url", "machine"),
    [
        ("unix:///run/docker.sock", "unix:///run/docker.sock", ""),
        ("ssh://deploy@gpu.example:2222", "ssh://deploy@gpu.example:2222", "gpu.example"),
        ("ssh://gpu/", "ssh://gpu", "gpu"),
        ("tcp://localhost:2375", "tcp://localhost:2375", ""),
        ("tcp://127.0.0.1:2375", "tcp://127.0.0.1:2375", ""),
        ("tcp://127.0.0.1", "tcp://127.0.0.1:2375", ""),
    ],
)
def test_an_engine_is_named_by_its_url(name: str, url: str, machine: str) -> None:
    found = named_engine(name, {})
    assert (found, found.machine) == (EngineAddress(url=url), machine)


def test_certificates_are_where_the_docker_command_looks_for_them(tmp_path: Path) -> None:
    context = hashlib.sha256(b"gpu").hexdigest()
    meta, tls = tmp_path / "contexts/meta" / context, tmp_path / "contexts/tls" / context / "docker"
    places = {"own": tmp_path / "own", "path": tmp_path / "path", "usual": tmp_path, "context": tls}
    for folder in (meta, *places.values()):
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "ca.pem").touch()
    (meta / "meta.json").write_text('{"Endpoints": {"docker": {"Host": "tcp://192.0.2.1"}}}')
    environ = {"DOCKER_CONFIG": str(tmp_path), "DOCKER_TLS_VERIFY": "1"}
    with_path = environ | {"DOCKER_CERT_PATH": str(places["path"])}
    found = {
        "own": named_engine(f"tcp://192.0.2.1?certs={places['own']}", with_path),
        "path": named_engine("tcp://192.0.2.1", with_path),
        "usual": named_engine("tcp://192.0.2.1", environ),
        "context": named_engine("gpu", environ),
    }
    assert found == {
        name: EngineAddress(url="tcp://192.0.2.1:2375", certs=str(folder)) for name, folder in places.items()
    }


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("tcp://192.0.2.1:2375", "has no TLS.*DOCKER_CERT_PATH, use ssh://, or set ALLOW_INSECURE_ENGINES=1"),
        ("tcp://192.0.2.1?certs=/nowhere", "/nowhere has no certificates for tcp://192.0.2.1"),
        ("tcp://:2376", "not an address of the form tcp://host:2376"),
        ("tcp://192.0.2.1:port", "not an address of the form tcp://host:2376"),
        ("ssh://-oProxyCommand=true", "not an address of the form ssh://"),
        ("ssh://-l@host", "not an address of the form ssh://"),
        ("ssh://host/run/docker.sock", "not an address of the form ssh://"),
        ("gpu", "gpu is no Docker context"),
    ],
)
def test_an_unsafe_engine_address_is_refused_with_the_reason(name: str, reason: str) -> None:
    with pytest.raises(EngineRefused, match=reason):
        named_engine(name, {"DOCKER_CONFIG": "/nowhere"})


def test_an_engine_without_tls_can_be_allowed() -> None:
    found = named_engine("tcp://192.0.2.1:2375", {}, allow_insecure=True)
    assert (found.url, found.certs, found.machine) == ("tcp://192.0.2.1:2375", "", "192.0.2.1")


def test_a_context_that_does_not_exist_is_refused_instead_of_using_another_engine(tmp_path: Path) -> None:
    environ = {"HOME": str(tmp_path)}
    with pytest.raises(EngineRefused, match="production is no Docker context"):
        usual_engine(environ | {"DOCKER_CONTEXT": "production"})
    config = tmp_path / ".docker/config.json"
    config.parent.mkdir()
    config.write_text('{"currentContext": "deleted"}')
    with pytest.raises(EngineRefused, match="deleted is no Docker context"):
        usual_engine(environ)
    local = usual_engine(environ | {"DOCKER_CONTEXT": "default"})
    assert local.url.startswith("unix://")
    assert named_engine("default", environ) == local
