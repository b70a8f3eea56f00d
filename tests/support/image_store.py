"""The images of a container engine in memory, beside a registry: what `Images` asks an engine, with the rules of
Docker's classic image store, of its containerd image store, or of Podman. `engines/test_image_stores.py` compares it
with the real ones."""

from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from types import SimpleNamespace
from typing import Any

from raftyard.actors.runtimes.containers.client.api import EngineFailure

KINDS = ("classic", "containerd", "podman")


def digest(text: str) -> str:
    return f"sha256:{sha256(text.encode()).hexdigest()}"


class Registry:
    """`images`: the content by name. Without `is_there`, it does not answer."""

    def __init__(self) -> None:
        self.images: dict[str, str] = {}
        self.is_there = True


class ImageStore:
    """An image is a content: any text. `names` has that of each name, which is a tag or `name@digest`."""

    base_url, timeout = "http://engine", 60

    def __init__(self, kind: str, registry: Registry) -> None:
        self.kind, self.registry = kind, registry
        self.is_podman, self.has_containerd_store = kind == "podman", kind == "containerd"
        self.newest_api = "1.51"
        """From 1.53, the containerd store says where an image is from."""
        self.names: dict[str, str] = {}
        self.dangling: dict[str, None] = {}
        self.in_use: set[str] = set()
        self.labels: dict[str, dict[str, str]] = {}
        self.pushed: dict[str, str] = {}
        """The repositories of the contents that came from a registry."""
        self.built: dict[str, bool] = {}
        """For the contents that were built here: whether they have an attestation."""

    @contextmanager
    def client(self) -> Iterator[ImageStore]:
        yield self

    def contents(self) -> set[str]:
        return {*self.names.values(), *self.dangling}

    def build(self, name: str, content: str, labels: dict | None = None, *, is_attested: bool = True) -> None:
        """In the containerd store, BuildKit overwrites the name, and keeps no record of its previous image."""
        before = self.names.get(name)
        self.built[content], self.labels[content] = is_attested, labels
        self.give_name(name, content)
        if self.has_containerd_store:
            self.dangling.pop(before, None)

    def tag(self, image: str, repository: str, tag: str) -> None:
        self.give_name(f"{repository}:{tag}", self.content_of(image))

    def give_name(self, name: str, content: str) -> None:
        """What `docker tag` and `docker pull` do."""
        before = self.names.get(name)
        self.names[name] = content
        self.dangling.pop(content, None)
        if before is not None and before not in self.names.values():
            self.dangling[before] = None

    def _id(self, content: str) -> str:
        """In the containerd store, it is the digest in the registry; in others, that of the configuration."""
        return digest(content) if self.kind == "containerd" else digest(f"configuration of {content}")

    def _repo_digests(self, content: str) -> list[str]:
        if self.kind == "classic" and content not in self.pushed:
            return []
        repositories = {_repository(name): None for name, other in self.names.items() if other == content}
        return [f"{name}@{digest(content)}" for name in repositories]

    def _find(self, reference: str) -> str | None:
        if reference.startswith("sha256:"):
            return next((one for one in sorted(self.contents()) if self._id(one) == reference), None)
        if "@" in reference:
            return next((one for one in sorted(self.contents()) if reference in self._repo_digests(one)), None)
        return self.names.get(reference)

    def content_of(self, reference: str) -> str:
        content = self._find(reference)
        if content is None:
            raise EngineFailure(404, f"No such image: {reference}")
        return content

    def inspect_image(self, reference: str) -> dict[str, Any]:
        content = self.content_of(reference)
        annotations = {"config.digest": "sha256:0"} if self.built.get(content) is False else None
        names = [name for name, other in self.names.items() if other == content]
        return {
            "Id": self._id(content),
            "RepoTags": [name for name in names if self.kind == "containerd" or "@" not in name],
            "RepoDigests": self._repo_digests(content),
            "Config": {"Labels": self.labels.get(content)},
            "RootFS": {"Layers": [digest(content.partition(", build ")[0])]},
        } | ({"Descriptor": {"annotations": annotations}} if self.has_containerd_store else {})

    def get(self, url: str, **_: Any) -> Any:
        """Inspect an image in the containerd store with its manifests. Those from a registry have two platforms."""
        content = self.content_of(url.split("/")[-2])
        kinds = ["image", *["image"] * (content in self.pushed), *["attestation"] * self.built.get(content, True)]
        details = {"Manifests": [{"Kind": kind, "Descriptor": {}} for kind in kinds]}
        if url.startswith(f"{self.base_url}/v1.53/"):
            pulls = [{"Repository": self.pushed[content]}] if content in self.pushed else None
            details["Identity"] = {"Build": [{"Ref": "0"}] if content in self.built else None, "Pull": pulls}
        return SimpleNamespace(ok=True, json=lambda: details)

    def pull(self, name: str, tag: str, **_: Any) -> Iterator[dict[str, Any]]:
        reference = f"{name}@{tag}" if tag.startswith("sha256:") else f"{name}:{tag}"
        if not self.registry.is_there:
            raise EngineFailure(500, "dial tcp: connection refused")
        known = self.registry.images
        content = known.get(reference) or next((one for one in sorted(known.values()) if digest(one) == tag), None)
        if content is None:
            yield {"errorDetail": {"message": "manifest unknown"}}
            return
        self.pushed[content] = name
        self.give_name(reference, content)
        if self.kind == "classic":  # The digest stays with the image when the tag moves.
            self.give_name(f"{name}@{digest(content)}", content)
        yield {"status": "Download complete", "id": "0a"}

    def follow_pull(self, name: str, tag: str, **options: Any) -> Iterator[dict[str, Any]]:
        yield from self.pull(name, tag, **options)

    def remove_image(self, reference: str) -> None:
        content = self.content_of(reference)
        is_tag = "@" not in reference and not reference.startswith("sha256:")
        names = [name for name, other in self.names.items() if other == content]
        own = [name for name in names if name == reference or name.startswith(f"{_repository(reference)}@")]
        if is_tag and any("@" not in name or self.has_containerd_store for name in names if name not in own):
            names = [reference]
        elif content in self.in_use:
            raise EngineFailure(409, "image is in use by a container")
        for name in names:
            del self.names[name]
        self.dangling.pop(content, None)


def _repository(name: str) -> str:
    name = name.partition("@")[0]
    return name.rpartition(":")[0] if ":" in name.rpartition("/")[2] else name
