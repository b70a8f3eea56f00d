"""Compares a container of Docker Compose with the replica that would replace it.

Variables and commands may contain secrets anywhere, so no sentence has their values.
"""

import os
import posixpath
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from raftyard.actors.runtimes.containers.compose_containers import is_anonymous_name
from raftyard.actors.runtimes.containers.network_names import original_name
from raftyard.actors.state.specs.containers import Mount, Network, name_in_stack
from raftyard.actors.state.specs.directories import is_data
from raftyard.actors.state.specs.service import ServiceSpec

Inspected = Mapping[str, Any]
"""What the engine says about a container, a mount or an image."""
_FROM_PODMAN = frozenset("container home hostname path term http_proxy https_proxy ftp_proxy no_proxy".split())
_ALL_ADDRESSES = ("", "0.0.0.0", "::")


class Difference(NamedTuple):
    """One difference between a container and its replica. `text` describes it, and is printed after the name of the
    service. If a text value of the spec differs, `field` names it, such as `env.MODE`, and `before` is its old value,
    which must not be shown."""

    text: str
    is_loss: bool = False
    field: str = ""
    before: str = ""


class Comparison(NamedTuple):
    """Compares one container with the spec that would replace it. `image` is the container's image, and `next_image` is
    the replica's. Each is empty if the engine does not have it."""

    stack: str
    spec: ServiceSpec
    slot: int
    container: Inspected
    image: Inspected
    next_image: Inspected
    is_built: bool = False
    is_podman: bool = False

    def list_differences(self) -> list[Difference]:
        return [
            *self._compare_mounts(),
            *self._compare_variables(),
            *self._compare_program(),
            *self._compare_ports(),
            *self._compare_networks(),
        ]

    def _compare_mounts(self) -> Iterator[Difference]:
        mounts = {
            posixpath.normpath(mount["Destination"]): mount
            for mount in self.container.get("Mounts") or ()
            if mount.get("Type") in ("bind", "volume")
        }
        declared = ((self.next_image or self.image).get("Config") or {}).get("Volumes") or ()
        if not (self.next_image or self.image):
            declared = [path for path, mount in mounts.items() if is_anonymous_name(mount.get("Name") or "")]
        wanted = {posixpath.normpath(path): Mount(target=path) for path in declared}
        wanted |= {posixpath.normpath(mount.target): mount for mount in self.spec.volumes}
        files = [posixpath.normpath(file.target) for file in (*self.spec.configs, *self.spec.secrets)]
        for path, mount in mounts.items():
            is_sent = mount["Type"] == "bind" and any(f"{file}/".startswith(f"{path}/") for file in files)
            if not (is_sent and (path not in wanted or wanted[path].type == "tmpfs")):
                yield from self._compare_mount(path, mount, wanted.get(path))
        for mount in self.spec.volumes:
            if mount.source and posixpath.normpath(mount.target) not in mounts:
                yield Difference(f"{mount.target} would be {self._describe_mount(mount)}, which is not mounted now")

    def _compare_mount(self, path: str, mount: Inspected, wanted: Mount | None) -> Iterator[Difference]:
        source = f"the volume {mount['Name']}" if mount["Type"] == "volume" else mount["Source"]
        if wanted is None or not self._is_same_source(mount, wanted):
            after = "would not be mounted" if wanted is None else f"would be {self._describe_mount(wanted)}"
            yield Difference(f"{path} is {source}, but {after}", _loses_files(mount, wanted))
        elif wanted.denies_writes == bool(mount.get("RW")):
            yield Difference(f"{path} would become {'read-only' if wanted.denies_writes else 'writable'}")
        elif not wanted.source and self.slot > self.spec.replicas > 0 and _has_content(mount["Source"]):
            yield Difference(f"replica {self.slot} has data in {path}, but would not be started", is_loss=True)

    def _is_same_source(self, mount: Inspected, wanted: Mount) -> bool:
        if wanted.type == "bind":  # A volume with the option `bind` becomes a mount of its directory.
            return bool(os.path.realpath(mount.get("Device") or mount["Source"]) == os.path.realpath(wanted.source))
        if wanted.type != "volume" or mount["Type"] != "volume":
            return False
        if not wanted.source:
            return is_anonymous_name(mount["Name"])
        return bool(mount["Name"] == name_in_stack(wanted, wanted.source, self.stack))

    def _describe_mount(self, mount: Mount) -> str:
        if mount.type != "volume":
            return mount.source or "a tmpfs"
        return f"the volume {name_in_stack(mount, mount.source, self.stack)}" if mount.source else "a new volume"

    def _compare_variables(self) -> Iterator[Difference]:
        """Find the variables that would change. Variables that only come from the image are expected to change with it,
        and are no loss."""
        now, inherited = _variables_of(self.container), _variables_of(self.image or self.next_image)
        given = dict.fromkeys(self.spec.engine_options.unset_env, "") | self.spec.env
        for name in now | given:
            before, after = now.get(name, ""), given.get(name, inherited.get(name, ""))
            is_implicit = not self.image or (self.is_podman and name.lower() in _FROM_PODMAN)
            if before == after or (is_implicit and name not in given):
                continue
            if before and not given.get(name):
                yield Difference(f"the variable {name} would lose its value", before != inherited.get(name))
            else:
                what = "have another value" if before else "be set"
                yield Difference(f"the variable {name} would {what}", field=f"env.{name}", before=before)

    def _compare_program(self) -> Iterator[Difference]:
        spec, config, defaults = self.spec, self.container["Config"], self.image.get("Config") or {}
        if not self.is_built and self.next_image.get("Id") != self.container["Image"]:
            if config["Image"] != spec.image:
                yield Difference(f"the image {config['Image']} would be {spec.image}", False, "image", config["Image"])
            else:
                yield Difference(f"the image {spec.image} has changed since the container was created")
        entrypoint = _words(defaults.get("Entrypoint") if spec.entrypoint is None else spec.entrypoint)
        # An image's command only goes with its own entrypoint.
        command = _words(spec.command or (None if spec.entrypoint and entrypoint else defaults.get("Cmd")))
        for field, before, after, is_given in (
            ("entrypoint", _words(config.get("Entrypoint")), entrypoint, spec.entrypoint is not None),
            ("command", _words(config.get("Cmd")), command, bool(spec.command)),
            ("user", _words(config.get("User")), _words(spec.user or defaults.get("User")), bool(spec.user)),
        ):
            if before != after and (self.image or is_given):
                yield Difference(f"the {field} would change", field=field, before=" ".join(before))

    def _compare_networks(self) -> Iterator[Difference]:
        """Find the networks that were connected by hand."""
        if self.spec.network_mode not in ("", "bridge"):
            return
        networks = {} if self.spec.network_mode else self.spec.networks or {"default": Network()}
        wanted = {name_in_stack(network, name, self.stack) for name, network in networks.items()}
        if self.container["HostConfig"].get("NetworkMode") in ("bridge", "default"):
            wanted |= {"bridge", "podman"}  # The server says so if it ignores `network_mode`.
        for name in (self.container.get("NetworkSettings") or {}).get("Networks") or ():
            if original_name(name) not in wanted:
                yield Difference(f"it would leave the network {name}; to stay, add that to the files as `external`")

    def _compare_ports(self) -> Iterator[Difference]:
        if self.spec.network_mode not in ("", "bridge"):
            return
        after = [
            _describe_port(port.host_ip, port.published, f"{port.target or port.published}/{port.protocol}")
            for port in self.spec.ports
            if port.published
        ]
        # Podman records which free port it has selected.
        at_any_port = [f"{port.target}/{port.protocol}" for port in self.spec.ports if not port.published]
        before = []
        for inside, bindings in (self.container["HostConfig"].get("PortBindings") or {}).items():
            for binding in [binding for binding in bindings or () if binding["HostPort"] not in ("", "0")]:
                first, _, last = binding["HostPort"].partition("-")
                numbers = range(int(first), int(last or first) + 1)
                choices = [_describe_port(binding.get("HostIp") or "", number, inside) for number in numbers]
                before += [port for port in choices if port in after] or ([] if inside in at_any_port else choices[:1])
        yield from (Difference(f"the port {port} would be closed") for port in before if port not in after)
        yield from (Difference(f"the port {port} would be opened") for port in after if port not in before)


def _loses_files(mount: Inspected, wanted: Mount | None) -> bool:
    """Check whether replacing a mount with `wanted` would leave written data behind, or replace files that the service
    reads with an empty directory."""
    if mount["Type"] == "volume" and not is_anonymous_name(mount["Name"]):
        has_files = True  # Its driver may keep them anywhere.
    else:
        has_files = _has_content(mount["Source"])
    is_of_system = mount["Type"] == "bind" and not is_data(Mount(type="bind", source=mount["Source"], target=""))
    if mount.get("RW") and not is_of_system:
        return has_files
    return has_files and wanted is not None and wanted.type == "bind" and not _has_content(wanted.source)


def _has_content(path: str) -> bool:
    """Check whether a file or directory has any content. If it cannot be read, assume that it does."""
    try:
        if os.path.isdir(path):
            with os.scandir(path) as entries:
                return any(entries)
        return os.stat(path).st_size > 0 or not os.path.isfile(path)
    except FileNotFoundError:
        return False
    except OSError:
        return True


def _variables_of(inspected: Inspected) -> dict[str, str]:
    parts = [text.partition("=") for text in (inspected.get("Config") or {}).get("Env") or ()]
    return {name: value for name, equals, value in parts if equals}


def _words(given: Any) -> list[str]:
    """Normalize a command, entrypoint or user to a list of words. Engines write "nothing" in several ways, which all
    become an empty list."""
    words = [given] if isinstance(given, str) else list(given or ())
    return [] if words == [""] else words


def _describe_port(address: str, published: int, inside: str) -> str:
    ports = f"{published}:{inside.removesuffix('/tcp')}"
    if address in _ALL_ADDRESSES:
        return ports
    return f"[{address}]:{ports}" if ":" in address else f"{address}:{ports}"
