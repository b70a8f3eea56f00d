"""The images of simulated engines, and the registry that they come from."""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager

from ...causes.kinds import ImageNotPulled
from ...causes.stored import encode
from ...state.specs.service import ServiceSpec
from ...state.values.registry_logins import RegistryLogin
from ...storage.disk_space import Disk
from ..containers.images.layers import count_shared
from ..image_uploads import LayerStream
from ..interface import DesiredReplica, EngineRefused, ImageHere, ImageSurvey, ImageUpload, WantedImage
from .copies import SimulatedImageReader, SimulatedImageWriter, SimulatedProgram
from .steps import Step, Steps
from .volumes import DECLARED_PATH

DECLARES_VOLUME = "declares-volume"
"""An image declares a volume if its name contains this text."""


class SimulatedRegistry:
    """The registry from which simulated engines pull. `publish` points a name at a newer image."""

    def __init__(self) -> None:
        self.is_away = False
        self.needs_login = False
        self._published: dict[str, int] = {}

    def publish(self, name: str) -> str:
        """Give a name to a newer image, and return the pinned name."""
        self._published[name] = self._published.get(name, 0) + 1
        return self.newest(name)

    def newest(self, name: str) -> str:
        number = self._published.get(name, 0)
        return f"{name}@sha256:{len(name):04x}" + (f"{number:04x}" if number else "")


class SimulatedUploadWriter(SimulatedProgram):
    """The program that verifies an upload, and then calls `add`."""

    def __init__(self, upload: ImageUpload, add: Callable[[ImageUpload], None]) -> None:
        self._upload = upload
        self._add = add
        self._stream = LayerStream(upload)

    def write(self, data: bytes) -> None:
        for _ in self._stream.split_part(data):
            pass

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        self._stream.check_complete()
        self._add(self._upload)
        return b".", b""


class SimulatedImages:
    """The counterpart of `RuntimeImages`. `lock` is the engine's lock, and `check_responds` raises EngineAway."""

    platform = ""

    def __init__(self, lock: AbstractContextManager[object], check_responds: Callable[[], None]) -> None:
        self._lock = lock
        self._check_responds = check_responds
        self.logins: Mapping[str, RegistryLogin] = {}
        self.present: dict[str, None] = {}
        self.with_volumes: tuple[str, ...] = (DECLARES_VOLUME,)
        """Parts of the names of images that declare volumes."""
        self.volume_path = DECLARED_PATH
        self.commands: dict[str, tuple[str, ...]] = {}
        """What images run by default, by a part of their names."""
        self.registry = SimulatedRegistry()
        """Several engines can share a registry."""
        self.names: dict[str, str] = {}
        """Maps image names on this machine to pinned names. Users can reassign these names."""
        self.disk: Disk | None = None
        self._marks: dict[str, int] = {}
        self._undeployed: set[str] = set()
        """The IDs of the builds that no cleanup has found in use yet."""
        self._layers: dict[str, tuple[str, ...]] = {}
        """The layers of each image. Only uploaded images have any."""
        self._meanings: dict[tuple[str, str], str] = {}
        """What the name of a service's image meant when the pinned image was pulled."""

    def use_logins(self, logins: Mapping[str, RegistryLogin]) -> Steps[bool]:
        yield from ()
        before = self.logins
        self.logins = logins
        return logins != before

    def pin(self, spec: ServiceSpec, control: object, name: str = "", pinned: str = "") -> Steps[str]:
        is_here = spec.image in self.present
        found: str = yield Step(kind="pull", image=spec.image, asks_registry=spec.pull_policy == "always")
        if pinned and not is_here and name in self.names:
            self._meanings[name, pinned] = self.names[name]
        return found

    def newest(self, spec: ServiceSpec, control: object, pinned: str) -> Steps[str]:
        if spec.pull_policy == "always":
            pulled: str = yield Step(kind="pull", image=spec.image, asks_registry=True)
            return pulled
        yield Step(kind="list")
        found = self.names.get(spec.image, pinned)
        return pinned if found == self._meanings.get((spec.image, pinned)) else found

    def check_login(self, login: RegistryLogin) -> Steps[None]:
        """Check a login. The simulated registry accepts every password except `wrong`."""
        yield Step(kind="list")
        if login.password == "wrong":
            raise EngineRefused("unauthorized")

    def list_volumes(self, wanted: DesiredReplica, image: str) -> Steps[tuple[str, ...]]:
        yield from ()
        return (self.volume_path,) if any(name in image for name in self.with_volumes) else ()

    def read_command(self, image: str) -> Steps[tuple[str, ...]]:
        yield from ()
        return self.find_command(image)

    def find_command(self, image: str) -> tuple[str, ...]:
        return next((command for name, command in self.commands.items() if name in image), ())

    def pull(self, image: str, *, asks_registry: bool) -> str:
        """Pull an image. Every image has a digest, unless it was built or its name contains `missing`; such images are
        in no registry."""
        if ("missing" in image or image.startswith("sha256:")) and image not in (*self.names, *self.present):
            raise EngineRefused(f"no such image: {image}", is_gone=True)
        if image.startswith("sha256:"):
            return image
        is_pulled = image not in self.present if "@" in image else asks_registry or image not in self.names
        if is_pulled and self.registry.is_away:
            raise EngineRefused(encode(ImageNotPulled(image=image, answer="the registry does not answer")))
        if is_pulled and self.registry.needs_login and not self.logins:
            raise EngineRefused(encode(ImageNotPulled(image=image, answer="no basic auth credentials")))
        if is_pulled and "@" not in image:
            self.names[image] = self.registry.newest(image)
        pinned = self.names.get(image, image)
        self.present |= {image: None, pinned: None}
        return pinned

    def build(self, name: str, id: str, mark: int = 0) -> None:
        """Create an image that no registry has. The name should contain `missing`. With `NAME@sha256:…` as its
        ID, it has a digest, as in Podman."""
        with self._lock:
            self.names[name] = id
            self.present[id] = None
            self._marks[id] = mark
            self._undeployed.add(id)

    def find(self, image: str, platform: str) -> ImageHere | None:
        """See `RuntimeImages.find`. Newer images have higher IDs, and all images are for the platform of their
        engine."""
        if platform and self.platform not in ("", platform):
            return None
        with self._lock:
            id = self.names.get(image, image)
            may_be_local = "@" in image and "missing" in image
            found = ImageHere(id=id, created=id, size=len(id), may_be_local=may_be_local, mark=self._marks.get(id, 0))
            return found if id in self.present else None

    def shared_layers(self, layers: tuple[str, ...]) -> int:
        return 0

    def send(self, id: str, shared_layers: int = 0) -> SimulatedImageReader:
        self._check_responds()
        return SimulatedImageReader(id)

    def receive(self, id: str, wanted: WantedImage) -> SimulatedImageWriter:
        self._check_responds()
        return SimulatedImageWriter(self.present)

    def survey(self, id: str, layers: tuple[str, ...], tag: str, mark: int) -> Steps[ImageSurvey]:
        yield Step(kind="list")
        named = self.find(tag, "")
        counts = [(count_shared(layers, known), base) for base, known in self._layers.items() if base in self.present]
        shared, base = max(counts, default=(0, ""))
        return ImageSurvey(
            platform=self.platform or "linux/amd64",
            is_named=named is not None and named.mark == mark,
            is_present=id in self.present,
            shared_layers=shared,
            base=base if shared else "",
            disk=self.disk,
        )

    def receive_upload(self, upload: ImageUpload, base: str) -> SimulatedUploadWriter:
        self._check_responds()
        if upload.unsent_layers and base not in self.present:
            raise EngineRefused("the engine lacks the other layers", is_gone=True)
        return SimulatedUploadWriter(upload, self._add_upload)

    def _add_upload(self, upload: ImageUpload) -> None:
        with self._lock:
            self.present[upload.id] = None
            self._layers[upload.id] = upload.layers

    def prune(self, needed: frozenset[str]) -> None:
        """Remove the images that are not `needed`. As on a real engine, a build that awaits its deployment stays."""
        with self._lock:
            self._undeployed = self._undeployed.intersection(self.names.values()) - needed
            kept = needed | self._undeployed
            self.present = {image: None for image in self.present if image in kept}
            self.names = {name: pinned for name, pinned in self.names.items() if pinned in kept}
