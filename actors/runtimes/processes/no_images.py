"""Processes have no images."""

from collections.abc import Callable, Mapping

from ...state.specs.service import ServiceSpec
from ...state.values.registry_logins import RegistryLogin
from ..interface import (
    CopyProgram,
    DesiredReplica,
    EngineRefused,
    ImageHere,
    ImageSurvey,
    ImageUpload,
    PullProgress,
    WantedImage,
)


class NoImages:
    """Implements `RuntimeImages` for a runtime that needs none."""

    platform = ""

    def use_logins(self, logins: Mapping[str, RegistryLogin]) -> bool:
        return False

    def pin(self, spec: ServiceSpec, progress: Callable[[PullProgress], None], name: str = "", pinned: str = "") -> str:
        return ""

    def newest(self, spec: ServiceSpec, progress: Callable[[PullProgress], None], pinned: str) -> str:
        return pinned

    def check_login(self, login: RegistryLogin) -> None:
        """Accept any login, because no registry is ever asked."""

    def find(self, image: str, platform: str) -> ImageHere | None:
        return None

    def shared_layers(self, layers: tuple[str, ...]) -> int:
        return 0

    def send(self, id: str, shared_layers: int = 0) -> CopyProgram:
        raise EngineRefused("processes have no images")

    def receive(self, id: str, wanted: WantedImage) -> CopyProgram:
        raise EngineRefused("processes have no images")

    def survey(self, id: str, layers: tuple[str, ...], tag: str, mark: int) -> ImageSurvey:
        return ImageSurvey(platform="")

    def receive_upload(self, upload: ImageUpload, base: str) -> CopyProgram:
        raise EngineRefused("processes have no images")

    def list_volumes(self, wanted: DesiredReplica, image: str) -> tuple[str, ...]:
        return ()

    def read_command(self, image: str) -> tuple[str, ...]:
        return ()
