"""What Docker's API is asked to create: pure, so it needs no engine. `tests/engines` shows that engines obey."""

import hashlib
import io
import tarfile
from pathlib import Path
from typing import Any

import msgspec
import pytest
from wanted_replicas import wanted

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.runtimes.containers.access.policy import Policy, permitted
from raftyard.actors.runtimes.containers.client.address import usual_engine
from raftyard.actors.runtimes.containers.container_files import archive_of, file_volumes
from raftyard.actors.runtimes.containers.endpoints import endpoints
from raftyard.actors.runtimes.containers.images.healthcheck import image_healthcheck
from raftyard.actors.runtimes.containers.images.names import is_for, pinned_name, split, with_tag
from raftyard.actors.runtimes.containers.observation import progress_since_created
from raftyard.actors.runtimes.containers.request_body import EngineFacts, build_request, container_name
from raftyard.actors.runtimes.interface import DesiredReplica, EngineRefused
from raftyard.actors.state.specs.containers import (
    EngineOptions,
    Healthcheck,
    Logging,
    Mount,
    MountedFile,
    Network,
)
from raftyard.actors.state.specs.service import HostPort, Limits, Reservations, ServiceSpec

ALIASES = ["web", "shop_web", "tasks.web", "tasks.shop_web", "web-2", "shop_web-2", "shop-web-2"]


def container_body(replica: DesiredReplica, **facts: Any) -> dict[str, Any]:
    return build_request(replica, EngineFacts(**facts)).body


def host(**spec: Any) -> dict[str, Any]:
    config: dict[str, Any] = container_body(wanted(**spec))["HostConfig"]
    return config


def test_a_one_off_command_only_gets_its_host_name_where_clients_cannot_find_it():
    replica = wanted(hostname="office", stop_signal="SIGINT", container_labels={"raftyard.temporary": "shop_web"})
    request = build_request(replica, EngineFacts(hides_hostnames=True))
    assert (request.private_hostname, request.body["Env"]) == ("office", ["HOSTNAME=office"])
    assert "Hostname" not in request.body and request.body["StopSignal"] == "SIGKILL"
    assert container_body(replica)["Hostname"] == "office"
    assert container_body(wanted(hostname="office"), hides_hostnames=True)["Hostname"] == "office"


def test_a_spec_that_says_nothing_leaves_the_rest_to_the_image():
    body = container_body(wanted())
    assert body.pop("Labels").keys() >= {"raftyard.home", "raftyard.task", "raftyard.digest"}
    assert body == {
        "Image": "web@sha256:1",
        "Healthcheck": {"Test": ["NONE"]},
        "HostConfig": {
            "RestartPolicy": {"Name": "no"},
            "LogConfig": {"Type": "json-file", "Config": {"max-size": "10m", "max-file": "3"}},
            "NetworkMode": "shop_default",
        },
        "NetworkingConfig": {"EndpointsConfig": {"shop_default": {"Aliases": ALIASES}}},
    }


@pytest.mark.parametrize(("entrypoint", "expected"), [(None, None), ((), [""]), (("sh", "-c"), ["sh", "-c"])])
def test_an_empty_entrypoint_clears_the_images(entrypoint: Any, expected: Any):
    assert container_body(wanted(entrypoint=entrypoint)).get("Entrypoint") == expected


def test_memory_includes_swap_and_a_reservation_is_never_above_the_limit():
    config = host(limits=Limits(memory_mib=64), reservations=Reservations(memory_mib=128))
    assert {config[name] for name in ("Memory", "MemorySwap", "MemoryReservation")} == {64 * 1024 * 1024}


def test_a_variable_without_a_value_is_removed_from_the_image():
    body = container_body(wanted(env={"A": ""}, engine_options=EngineOptions(unset_env=("HTTP_PROXY",))))
    assert body["Env"] == ["A=", "HTTP_PROXY"]


def test_rare_options_reach_the_engine_under_its_own_names():
    options = EngineOptions(runtime="nvidia", dns_search=("lan",), cgroup="private", cpuset="0-1")
    config = host(engine_options=options, limits=Limits(pids=9))
    found = {name: config[name] for name in ("Runtime", "DnsSearch", "CgroupnsMode", "CpusetCpus", "PidsLimit")}
    assert list(found.values()) == ["nvidia", ["lan"], "private", "0-1", 9]


@pytest.mark.parametrize(
    ("line", "field", "expected"),
    [
        ("cpuset: 0-1", "CpusetCpus", "0-1"),
        ("dns_search: lan", "DnsSearch", ["lan"]),
        ("pids_limit: ${PIDS:-9}", "PidsLimit", 9),
        ("shm_size: 64m", "ShmSize", 64 << 20),
    ],
)
def test_a_key_of_a_compose_file_reaches_docker(line: str, field: str, expected: object):
    file = f"services:\n  web:\n    image: nginx\n    {line}\n"
    [(_, spec)] = read_stack("shop", file).services
    replica = msgspec.structs.replace(wanted(), spec=spec)
    assert container_body(replica)["HostConfig"][field] == expected


def test_a_directory_of_the_host_is_mounted_with_its_options():
    volumes = (
        Mount(type="bind", source="/", target="/host", read_only=True, options="rslave"),
        Mount(type="bind", source="/a", target="/a"),
    )
    assert host(volumes=volumes)["Binds"] == ["/:/host:ro,rslave", "/a:/a"]


def test_output_is_always_limited():
    assert host(logging=Logging(max_size_mib=1, max_files=2))["LogConfig"]["Config"] == {
        "max-size": "1m",
        "max-file": "2",
    }


def test_volumes_and_networks_belong_to_their_stack_and_cluster():
    volumes = (Mount(source="db", target="/a"), Mount(source="db", target="/b", external=True))
    networks = {"front": Network(aliases=("api",)), "proxy": Network(external=True)}

    def names(cluster: str, stack: str) -> tuple[list[str], str]:
        config = container_body(wanted(cluster, stack, volumes=volumes, networks=networks))["HostConfig"]
        return [mount["Source"] for mount in config["Mounts"]], config["NetworkMode"]

    assert names("0", "shop") == (["shop_db", "db"], "shop_front")
    assert names("0:5", "shop") == (["shop_db", "db"], "shop_front")
    assert names("1:5", "shop") == (["shop_db_1", "db"], "shop_front_1")
    assert names("0", "") == (["db", "db"], "front")


def test_ingress_ports_are_the_proxys_unless_addresses_are_out_of_reach():
    ports = (HostPort(published=80, target=8080, mode="ingress"), HostPort(published=53, protocol="udp"))
    dns = {"53/udp": [{"HostIp": "", "HostPort": "53"}]}
    assert host(ports=ports)["PortBindings"] == dns
    body = container_body(wanted(ports=ports), publish_at="127.0.0.1")
    assert body["HostConfig"]["PortBindings"] == {
        "8080/tcp": [{"HostIp": "127.0.0.1", "HostPort": ""}],
        **dns,
    }
    assert body["ExposedPorts"].keys() == {"8080/tcp", "53/udp"}


def test_a_port_of_the_node_listens_at_the_given_address_unless_it_names_another():
    ports = (HostPort(published=53, protocol="udp"), HostPort(published=80, host_ip="10.0.0.5"))
    assert container_body(wanted(ports=ports), host_ip="127.0.0.1")["HostConfig"]["PortBindings"] == {
        "53/udp": [{"HostIp": "127.0.0.1", "HostPort": "53"}],
        "80/tcp": [{"HostIp": "10.0.0.5", "HostPort": "80"}],
    }


def test_names_tell_clusters_and_installations_apart():
    assert container_name(wanted("0.db:9")) == "shop_web.2.home1234-0.db-9-7"


def test_a_read_only_tmpfs_with_files_is_a_volume_that_has_nothing_else():
    spec = ServiceSpec(
        configs=(MountedFile(target="/site/img/logo"),),
        volumes=(Mount(type="tmpfs", target="/site", read_only=True),),
        read_only=True,
    )

    assert file_volumes(spec) == ()
    assert [place for place, _ in archive_of(spec)] == ["/site"]


def test_files_go_into_the_container_or_where_that_is_impossible_into_a_volume():
    config = MountedFile(target="/etc/app/x.conf", content="a=1", uid=5, mode=0o640)
    spec = ServiceSpec(configs=(config,))
    assert file_volumes(spec) == ()
    [(place, archive)] = archive_of(spec)
    with tarfile.open(fileobj=io.BytesIO(archive)) as files:
        [entry] = files.getmembers()
    assert (place, entry.name, entry.uid, entry.mode, entry.size) == ("/", "etc/app/x.conf", 5, 0o640, 3)

    read_only = ServiceSpec(configs=(config,), read_only=True)
    assert file_volumes(read_only) == ("/etc/app",)
    assert archive_of(read_only)[0][0] == "/etc/app"
    in_memory = ServiceSpec(configs=(config,), volumes=(Mount(type="tmpfs", target="/etc"),))
    assert file_volumes(in_memory) == ("/etc/app",)
    with pytest.raises(EngineRefused, match=r"cannot have /x\.conf"):
        file_volumes(ServiceSpec(configs=(MountedFile(target="/x.conf"),), read_only=True))


def test_an_images_check_has_dockers_defaults_where_it_says_nothing():
    assert image_healthcheck({"Healthcheck": {"Test": ["NONE"]}}) is None
    assert image_healthcheck({}) is None
    told = {"Test": ["CMD", "true"], "Interval": 5_000_000_000, "StartInterval": 1_000_000_000}
    expected = Healthcheck(test=("CMD", "true"), interval_s=5, start_interval_s=1)
    assert image_healthcheck({"Healthcheck": told}) == expected


@pytest.mark.parametrize(
    ("image", "tagged", "parts"),
    [
        ("redis", "redis:latest", ("redis", "latest")),
        ("host:5000/redis", "host:5000/redis:latest", ("host:5000/redis", "latest")),
        ("host:5000/redis:7", "host:5000/redis:7", ("host:5000/redis", "7")),
        ("redis:7@sha256:ab", "redis:7@sha256:ab", ("redis", "sha256:ab")),
    ],
)
def test_an_images_name_is_read_as_docker_reads_it(image: str, tagged: str, parts: tuple[str, str]):
    assert (with_tag(image), split(with_tag(image))) == (tagged, parts)


def test_an_image_of_another_platform_is_pulled_anew():
    image = {"Os": "linux", "Architecture": "amd64"}
    assert [is_for(image, platform) for platform in ("", "linux", "linux/x86_64", "linux/arm64/v8")] == [
        True,
        True,
        True,
        False,
    ]
    assert is_for({}, "linux/arm64")


def test_an_image_is_pinned_by_the_digest_of_its_own_registry():
    image = {
        "Id": "sha256:1",
        "RepoDigests": ["mirror.example/redis@sha256:2", "docker.io/library/redis@sha256:3"],
    }
    assert pinned_name("redis:7", image) == "docker.io/library/redis@sha256:3"
    assert pinned_name("index.docker.io/library/redis:7", image) == "docker.io/library/redis@sha256:3"
    assert pinned_name("index.docker.io/redis", image) == "docker.io/library/redis@sha256:3"
    assert pinned_name("mirror.example/redis:7", image) == "mirror.example/redis@sha256:2"
    assert pinned_name("own:1", image) == "sha256:1"


OF_THE_MACHINE = {"engine_options": EngineOptions(userns_mode="host")}


def refused(spec: ServiceSpec, policy: Policy, socket: str = "") -> str:
    with pytest.raises(EngineRefused) as error:
        permitted(spec, policy, socket)
    return str(error.value)


def binds(*sources: object, **options: Any) -> ServiceSpec:
    return ServiceSpec(
        volumes=tuple(
            Mount(type="bind", source=str(source), target=f"/x{number}", **options)
            for number, source in enumerate(sources)
        )
    )


def test_a_directory_is_allowed_wherever_its_links_lead(tmp_path: Path):
    (tmp_path / "www").mkdir()
    (tmp_path / "secret").mkdir()
    (tmp_path / "www" / "link").symlink_to(tmp_path / "secret")
    policy = Policy(mounts=(str(tmp_path / "www"),))

    assert permitted(binds(f"{tmp_path}/www/new/../a"), policy).volumes[0].source == f"{tmp_path}/www/a"
    for source in (f"{tmp_path}/www/link", f"{tmp_path}/www/../secret", f"{tmp_path}/wwwx", "/etc"):
        assert f"ALLOW_MOUNTS={tmp_path}/www:" in refused(binds(source), policy)


def test_a_refusal_names_all_paths_and_the_complete_setting():
    spec = binds("/srv/app/data", "/srv/app/my files", "/etc/ntfy")

    assert refused(spec, Policy(mounts=("/srv/www",))) == (
        "mounting /srv/app/data, /srv/app/my files and /etc/ntfy is not allowed. "
        "Restart the server with ALLOW_MOUNTS='/srv/www:/srv/app/data:/srv/app/my files:/etc/ntfy' to allow this. "
        "With several hosts, do so on the one that has the files: "
        "replicas stay with the directories that they write to."
    )


def test_the_engines_socket_has_to_be_named_itself(tmp_path: Path):
    socket = f"{tmp_path}/engine.sock"
    both = binds("/pds", socket)

    assert f"ALLOW_MOUNTS=/:{socket} " in refused(both, Policy(mounts=("/",)), socket)
    assert permitted(both, Policy(mounts=("/", socket)), socket) == both
    assert permitted(binds(socket), Policy(engine_socket=True), socket) == binds(socket)
    # A directory above the socket gives it away as well.
    for source in (tmp_path, "/"):
        assert "ALLOW_PRIVILEGED=1" in refused(binds(source), Policy(mounts=("/", socket)), socket)
        assert permitted(binds(source), Policy(mounts=("/",), engine_socket=True), socket) == binds(source)


def test_one_setting_allows_a_privileged_container_with_its_mounts():
    for spec in ({"privileged": True}, {"cap_add": ("CAP_SYS_ADMIN",)}, {"devices": ("/dev/sda",)}, OF_THE_MACHINE):
        wanted = msgspec.structs.replace(binds("/run/udev", "/run/docker.sock"), **spec)
        text = refused(wanted, Policy(mounts=("/srv",)))
        assert "/run/udev" in text
        assert text.endswith("Restart the server with ALLOW_PRIVILEGED=1 to allow this.")
        assert permitted(wanted, Policy(privileged=True)).privileged == wanted.privileged


def test_the_time_zone_of_the_machine_can_always_be_read():
    permitted(binds("/etc/localtime", "/etc/timezone", read_only=True), Policy())
    assert "ALLOW_MOUNTS=/etc/localtime " in refused(binds("/etc/localtime"), Policy())
    assert "ALLOW_MOUNTS=/etc/shadow " in refused(binds("/etc/shadow", read_only=True), Policy())


def test_the_engine_is_the_one_that_the_docker_command_uses(tmp_path: Path):
    environ = {"HOME": str(tmp_path), "XDG_RUNTIME_DIR": f"{tmp_path}/run"}
    docker = tmp_path / ".docker"
    meta = docker / "contexts" / "meta" / hashlib.sha256(b"rootless").hexdigest()
    meta.mkdir(parents=True)
    (meta / "meta.json").write_text('{"Endpoints": {"docker": {"Host": "unix:///x/docker.sock"}}}')
    (docker / "config.json").write_text('{"currentContext": "rootless"}')
    assert usual_engine(environ).url == "unix:///x/docker.sock"
    assert usual_engine({**environ, "DOCKER_HOST": "unix:///y"}).url == "unix:///y"


NEVER, THEN = "0001-01-01T00:00:00Z", "2026-01-02T03:04:05Z"


@pytest.mark.parametrize(
    ("running", "started", "code", "error", "became"),
    [
        (False, NEVER, 0, "", ("created", None, False)),
        (True, THEN, 0, "", ("running", None, True)),
        (False, THEN, 0, "", ("ended", 0, True)),
        (False, NEVER, 127, "no such command", ("ended", 127, True)),
        (False, NEVER, 128, "context canceled", ("created", None, False)),
        (False, NEVER, 0, "no such network", ("ended", 127, True)),
    ],
)
def test_a_created_container_is_started_only_if_it_never_was(
    running: bool, started: str, code: int, error: str, became: tuple[str, int | None, bool]
):
    told = {"Running": running, "StartedAt": started, "ExitCode": code, "Error": error}
    assert progress_since_created(told, could_start=True) == became


def test_in_a_shared_network_the_own_stack_comes_first():
    networks = {"default": Network(), "proxy": Network(external=True)}
    one = msgspec.structs.replace(wanted(networks=networks), siblings=("shop_web", "shop_db"))
    links = [endpoint["Links"] for endpoint in endpoints(one).values()]
    assert links == [["shop_web:web", "shop_db:db"]] * 2
    assert "Links" not in endpoints(wanted(networks=networks))["proxy"]


def test_docker_itself_refuses_a_required_path_unless_it_needs_a_label():
    volumes = (
        Mount(type="bind", source="/a", target="/a", options="rslave,nocreate"),
        Mount(type="bind", source="/b", target="/b", options="volume,ro"),
        Mount(type="bind", source="/c", target="/c", options="z,nocreate", read_only=True),
    )

    config = host(volumes=volumes)

    assert config["Mounts"] == [
        {"Type": "bind", "Source": "/a", "Target": "/a", "ReadOnly": False, "BindOptions": {"Propagation": "rslave"}},
        {"Type": "bind", "Source": "/b", "Target": "/b", "ReadOnly": True},
    ]
    assert config["Binds"] == ["/c:/c:ro,z"]
