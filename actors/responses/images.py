"""Uploads of images, and logins to registries."""

from typing import Literal, TypedDict

from .common import Metadata


class UploadPlan(TypedDict):
    """What the host that would receive an image has of it."""

    platform: str
    """What its engine runs, such as `linux/amd64`. Empty if it runs no containers."""
    is_named: bool
    """Whether it has this build under its name, so that it needs no upload."""
    is_present: bool
    """Whether it has the image with this ID."""
    shared_layers: int
    """How many of the lowest layers it has."""


class UploadBegun(TypedDict):
    """An upload that waits for its parts."""

    id: str
    image: str
    """The ID of the image, which services use as their `image`."""


class UploadView(TypedDict):
    """How far an upload is."""

    parts: int
    """How many parts have arrived, which is the number of the next one."""
    state: Literal["receiving", "loading", "loaded", "needs-all-layers"]


class RegistryLoginView(TypedDict):
    """A registry from which all hosts pull images with the same login."""

    name: str
    """Its host, as in the names of images."""
    username: str


class RegistryLoginList(TypedDict):
    """All registries with such a login."""

    metadata: Metadata
    results: list[RegistryLoginView]
