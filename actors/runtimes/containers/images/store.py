"""Images: pulled if they are missing, pinned by their content, and removed when they are unused."""

import tarfile
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from ....state.specs.containers import EngineOptions, Healthcheck
from ....state.specs.service import ServiceSpec
from ....state.values.registry_logins import RegistryLogin
from ....storage.disk_space import Disk
from ...interface import (
    DesiredReplica,
    EngineRefused,
    ImageHere,
    ImageSurvey,
    ImageUpload,
    PullProgress,
    WantedImage,
)
from ..client.api import EngineApi, EngineFailure, refusing
from ..client.inspection import read_words
from ..volumes.anonymous import anonymous_mounts
from .archives import ImageReader, ImageWriter, saved_image
from .downloads import Downloads
from .engine_calls import remove_image
from .healthcheck import image_healthcheck
from .holds import ImageHolds, without_holds
from .layers import count_shared, layers_of, most_shared
from .names import (
    build_mark,
    content_of,
    digests_of,
    has_other_names,
    is_built_by_compose,
    is_for,
    is_named,
    pinned_name,
    split,
    tags_of,
    with_tag,
)
from .origins import is_made_here, read_last_tag_s, read_tag_time_ms
from .records import ImageRecords
from .registry_access import check_login
from .upload_archives import Descriptor, UploadArchive, find_stored_layers

_COMPARED = 100
"""How many of the newest images are searched for layers that a copy can leave out."""


class Images:
    """Implements `RuntimeImages`. `file` stores which images this installation has pulled. Others are never removed.
    `list_disks` returns the engine's disks, and `list_kept_paths` the volumes that a replica keeps from an earlier
    image."""

    def __init__(
        self,
        api: EngineApi,
        file: Path,
        list_disks: Callable[[], Iterable[Disk]] = tuple,
        list_kept_paths: Callable[[DesiredReplica], Iterable[str]] = lambda _: (),
    ) -> None:
        self._list_kept_paths = list_kept_paths
        self._api = api
        self._list_disks = list_disks
        self._records = ImageRecords(file)
        self._holds = ImageHolds(api, self._records)
        self._downloads = Downloads(api)
        self._checks: dict[str, Healthcheck | None] = {}
        self._volumes: dict[str, tuple[str, ...]] = {}
        self._layers: dict[str, tuple[str, ...]] = {}
        """Remembered, because inspecting a hundred images takes seconds."""
        self.logins: Mapping[str, RegistryLogin] = {}
        """The cluster's logins, by registry."""

    @property
    def platform(self) -> str:
        return self._api.platform

    def use_logins(self, logins: Mapping[str, RegistryLogin]) -> bool:
        before, self.logins = self.logins, logins
        return logins != before

    def check_login(self, login: RegistryLogin) -> None:
        with refusing(self._api) as client:
            check_login(client, login)

    def list_volumes(self, wanted: DesiredReplica, image: str) -> tuple[str, ...]:
        mounts = anonymous_mounts(wanted, [*self.volumes(image), *self._list_kept_paths(wanted)])
        return tuple([mount.target for mount in mounts if mount not in wanted.spec.volumes])

    def read_command(self, image: str) -> tuple[str, ...]:
        config = self.config(image)
        return read_words(config.get("Entrypoint") or ()) + read_words(config.get("Cmd") or ())

    def pin(self, spec: ServiceSpec, progress: Callable[[PullProgress], None], name: str = "", pinned: str = "") -> str:
        """Pull the image if necessary, and return a name with which every machine gets the same image: `name@sha256:…`.

        An image that was never in a registry has no such name. In this case, its ID is returned, which only this engine
        knows. If the service's image is already pinned, `name` is the image name in its spec.
        """
        reference = with_tag(spec.image)
        image = self._locate(reference)
        if image is None and spec.pull_policy == "never":
            raise EngineRefused(f"image {spec.image} is not on this machine, and its pull_policy is `never`")
        if image is None and reference.startswith("sha256:"):
            why = f"image {spec.image} is not on this machine, and no registry has it"
            raise EngineRefused(f"{why}; deploy again from where it was built")
        platform = spec.engine_options.platform
        is_here = image is not None and (
            spec.pull_policy == "never"
            or (is_for(image, platform) and (spec.pull_policy == "missing" or "@" in reference))
        )
        if image is None or not is_here or (spec.pull_policy == "missing" and self._is_due(spec, reference, image)):
            found = self._pulled(reference, image, progress, spec.engine_options)
            result = pinned_name(reference, found)
        else:
            found = image
            result = self._name_to_pin(reference, image, is_marked=spec.force_update == build_mark(image))
            self._record_build(with_tag(name or spec.image), spec, image)
        if pinned and (found is not image or spec.image != pinned):
            self._note_meaning(with_tag(name), pinned, found)
        self._holds.hold(str(found["Id"]), pinned or result)
        return result

    def _is_due(self, spec: ServiceSpec, reference: str, image: dict[str, Any] | None) -> bool:
        """Check whether the pull interval has passed for an image that has come from a registry."""
        interval_s = spec.engine_options.pull_interval_s
        if not interval_s or image is None or "sha256:" in reference:
            return False
        pulled_s = self._find_pull_time_s(reference, image)
        is_recent = 0 <= time.time() - pulled_s < interval_s
        return not is_recent and "@" in self._name_to_pin(reference, image)

    def _find_pull_time_s(self, reference: str, image: dict[str, Any]) -> float:
        """Return when an image was last pulled, or 0. Until we have pulled it, the time of its tag counts, as in
        Compose. That time is recorded, because each hold would renew it."""
        pulled_s = self._records.pulled_s(reference)
        if not pulled_s and (pulled_s := read_last_tag_s(image)):
            self._records.set_pulled(reference, pulled_s)
        return pulled_s

    def _name_to_pin(self, reference: str, image: dict[str, Any], *, is_marked: bool = False) -> str:
        """Return the digest of an image that is here, or its ID if no registry has that digest."""
        name = pinned_name(reference, image)
        if "@" in reference or "@" not in name or name in self._records.pulled():
            return name
        return str(image["Id"]) if is_made_here(self._api, reference, image, is_marked=is_marked) else name

    def hold_images_of(self, containers: Iterable[Mapping[str, Any]]) -> None:
        """Hold the images of replicas that exist already, because an earlier release may have created them."""
        if self._api.has_containerd_store:
            for id in sorted({container["ImageID"] for container in containers}.difference(self._records.holds())):
                self._holds.hold(id, id)

    def _record_build(self, tag: str, spec: ServiceSpec, image: dict[str, Any]) -> None:
        """Record a built image, so that it can be removed later. Its tag only counts as ours if the service's own
        `build` created it."""
        is_ours = spec.force_update == build_mark(image)
        if is_ours or is_built_by_compose(image):
            # Podman forgets the digest once the tag has moved, although a rollback still needs the image.
            self._records.add(f"{image['Id']} {spec.image if 'sha256:' in spec.image else pinned_name(tag, image)}")
        if is_ours and tags_of(image) and "sha256:" not in tag:
            self._records.set_build(tag, str(image["Id"]))

    def _locate(self, reference: str) -> dict[str, Any] | None:
        """Inspect an image, also if the engine only finds it by its ID: because its tag has moved since it was pinned
        as `name@sha256:…`, or because it has another ID on the machine from which it was copied."""
        image = self._inspect(reference)
        if image is not None or "sha256:" not in reference:
            return image
        ids = self._ids_of({reference})
        if "@" in reference and self._api.has_containerd_store:
            ids.append(reference.rpartition("@")[2])
        return next(filter(None, map(self._inspect, ids)), None)

    def name_here(self, pinned: str) -> str:
        """Return the name under which this engine finds a pinned image now."""
        if "sha256:" not in pinned or self._inspect(pinned) is not None:
            return pinned
        image = self._locate(pinned)
        return pinned if image is None else str(image["Id"])

    def _ids_of(self, pinned: Collection[str]) -> list[str]:
        """List the IDs that were recorded here for images with these pinned names."""
        entries = [entry.partition(" ") for entry in sorted(self._records.pulled()) if entry.startswith("sha256:")]
        return [id for id, _, name in entries if name in pinned]

    def _note_meaning(self, name: str, pinned: str, image: dict[str, Any]) -> None:
        """Record what the service's image name refers to on this machine, after its pinned image has arrived from
        elsewhere or another image has taken its place."""
        named = self._inspect(name)
        meant = "" if named is None else content_of(named)
        is_same = meant == content_of(image) and pinned_name(name, image) == pinned
        self._records.set_meaning(name, pinned, None if is_same else meant)

    def newest(self, spec: ServiceSpec, progress: Callable[[PullProgress], None], pinned: str) -> str:
        """Return the image that the name in the spec refers to now. This is `pinned`, the image that the service runs,
        unless the registry has a different image (`pull_policy: always`, or an interval that has passed), or the name
        was reassigned on this machine."""
        reference = with_tag(spec.image)
        image = self._inspect(reference)
        before = self._records.other_meaning(reference, pinned)
        is_removed = image is None and before is None and spec.pull_policy == "missing"
        if spec.pull_policy == "always" or is_removed or self._is_due(spec, reference, image):
            try:
                image = self._pulled(reference, image, progress, spec.engine_options)
                before = None
            except EngineRefused:
                is_local = image is not None and "@" not in self._name_to_pin(reference, image)
                if not is_local and not self._is_other(reference, image, pinned, before):
                    raise
        if image is None or not self._is_other(reference, image, pinned, before):
            return pinned
        return self._name_to_pin(reference, image)

    def _is_other(self, reference: str, image: dict[str, Any] | None, pinned: str, before: str | None) -> bool:
        """Check whether the name has been reassigned to another image since the service's image was pinned."""
        if image is None or content_of(image) == before or pinned_name(reference, image) == pinned:
            return False
        known = self._locate(pinned)
        return known is None or content_of(known) != content_of(image)

    def _pulled(
        self,
        reference: str,
        before: dict[str, Any] | None,
        progress: Callable[[PullProgress], None],
        options: EngineOptions,
    ) -> dict[str, Any]:
        known = self._records.pulled()
        is_ours = before is None or f"{reference} {before['Id']}" in known
        if before is None:
            # Recorded before the pull, so that a crash leaves no image that is never removed.
            self._records.add(reference)
        self._downloads.pull(reference, options.platform, self.logins, progress)
        if options.pull_interval_s:
            self._records.set_pulled(reference, time.time())
        image = self._inspect(reference)
        if image is None:
            raise EngineRefused(f"image {reference} was pulled, but the engine does not have it")
        if before is None or before["Id"] != image["Id"]:
            # The tag may be assigned to another image later.
            id = str(image["Id"])
            self._records.add(
                pinned_name(reference, image),
                *([f"{reference} {id}"] if is_ours and "@" not in reference else ()),
                *([f"{id} {pinned_name(reference, image)}"] if not has_other_names(reference, image) else ()),
            )
            self._records.remove(*([reference] if "@" not in reference else ()))
        return image

    def find(self, image: str, platform: str) -> ImageHere | None:
        """See `RuntimeImages.find`."""
        reference = with_tag(image)
        found = self._locate(reference)
        if found is None or not is_for(found, platform):
            return None
        return ImageHere(
            id=str(found["Id"]),
            created=str(found.get("Created") or ""),
            size=found.get("Size") or 0,
            layers=layers_of(found),
            may_be_local="@" in reference and not self._is_from_registry(reference, found),
            mark=build_mark(found),
            tagged_ms=read_tag_time_ms(self._api, found),
        )

    def _is_from_registry(self, pinned: str, image: dict[str, Any]) -> bool:
        """Check whether an image is known to come from a registry. A digest only proves that in Docker's classic image
        store, because other stores also have digests for images that were built or loaded."""
        if self._api.is_podman or self._api.has_containerd_store:
            name = pinned_name(pinned, image)
            return "@" in name and name in self._records.pulled()
        return bool(image.get("RepoDigests"))

    def shared_layers(self, layers: tuple[str, ...]) -> int:
        """See `RuntimeImages.shared_layers`."""
        with refusing(self._api):
            # This store also keeps each layer as it arrived, so a copy needs all of them.
            if self._api.has_containerd_store:
                return 0
        return most_shared(layers, self._list_layers().values())

    def _list_layers(self) -> dict[str, tuple[str, ...]]:
        """Return the layers of the newest images by their IDs, smallest image first."""
        with refusing(self._api) as client:
            newest = sorted(client.images(), key=lambda image: -image["Created"])[:_COMPARED]
        ids = [image["Id"] for image in sorted(newest, key=lambda image: image.get("Size") or 0)]
        self._layers = {id: self._layers.get(id) or layers_of(self._inspect(id) or {}) for id in ids}
        return self._layers

    def survey(self, id: str, layers: tuple[str, ...], tag: str, mark: int) -> ImageSurvey:
        """See `RuntimeImages.survey`."""
        with refusing(self._api):
            platform = self._api.platform
        named = self._inspect(with_tag(tag)) if tag else None
        if named is not None and build_mark(named) == mark:
            return ImageSurvey(platform=platform, is_named=True)
        if id and self._locate(id) is not None:
            return ImageSurvey(platform=platform, is_present=True)
        known = self._list_layers() if layers else {}
        counts = [(other, count_shared(layers, its_layers)) for other, its_layers in known.items()]
        base, shared = max(counts, key=lambda count: count[1], default=("", 0))  # The smallest is read fastest.
        disk = min(self._list_disks(), key=lambda disk: disk.free_mib, default=None)
        return ImageSurvey(platform=platform, shared_layers=shared, base=base if shared else "", disk=disk)

    def receive_upload(self, upload: ImageUpload, base: str) -> ImageWriter:
        """See `RuntimeImages.receive_upload`."""
        if upload.unsent_layers and (not base or self._inspect(base) is None):
            raise EngineRefused("the engine lacks the other layers", is_gone=True)
        stored = self._find_stored_layers(base, upload.unsent_layers) if self._api.has_containerd_store else None
        archive = UploadArchive(upload, stored)
        # Recorded before the load, so that a crash leaves no image that is never removed.
        self._records.add(f"{archive.id} {upload.id}")

        def hold(_: str) -> None:
            if self._inspect(archive.id) is None:
                raise EngineRefused("the image was uploaded, but the engine does not have it")
            self._holds.hold(archive.id, upload.id)

        return ImageWriter(self._api, hold, archive.convert_parts)

    def _find_stored_layers(self, base: str, layers: tuple[str, ...]) -> list[Descriptor]:
        """Find out how the `base` image's layers are stored. This reads its archive, the only place where the engine
        reveals the manifest."""
        if not layers:
            return []
        try:
            with self._api.client() as client, saved_image(client, base) as answer:
                return find_stored_layers(answer.raw, layers)
        except (EngineFailure, tarfile.TarError) as error:
            raise EngineRefused(f"image {base} cannot be read: {error}", is_gone=True) from error

    def send(self, id: str, shared_layers: int = 0) -> ImageReader:
        """See `RuntimeImages.send`."""
        return ImageReader(self._api, id, shared_layers)

    def receive(self, id: str, wanted: WantedImage) -> ImageWriter:
        """See `RuntimeImages.receive`."""
        # Recorded before the copy, so that a crash leaves no image that is never removed.
        self._records.add(f"{id} {wanted.pinned or id}")
        return ImageWriter(self._api, partial(self.received, id, wanted))

    def received(self, id: str, wanted: WantedImage, loaded: str) -> None:
        """Record an image that was copied from another machine, where its ID is `id`. Here, its ID may be `loaded`
        instead, because Docker's containerd image store uses different IDs than the classic store and Podman."""
        image = self._inspect(id) or (self._inspect(loaded) if loaded else None)
        if image is None:
            raise EngineRefused("it was copied, but the engine does not have it")
        pinned = wanted.pinned or id
        self._records.add(f"{image['Id']} {pinned}")
        self._holds.hold(str(image["Id"]), pinned)
        self._note_meaning(with_tag(wanted.name), pinned, image)

    def volumes(self, reference: str) -> tuple[str, ...]:
        """The directories that the image declares as volumes. Raises EngineRefused with `is_gone` if it is missing."""
        return self._known(
            self._volumes, reference, lambda image: tuple(sorted((image.get("Config") or {}).get("Volumes") or ()))
        )

    def config(self, reference: str) -> dict[str, Any]:
        """The configuration of the image. Raises EngineRefused with `is_gone` if it is not here."""
        return self._known({}, reference, lambda image: dict(image.get("Config") or {}))

    def healthcheck(self, reference: str) -> Healthcheck | None:
        """The health check of the image. Raises EngineRefused with `is_gone` if the image is not here."""

        def read(image: dict[str, Any]) -> Healthcheck | None:
            config = self._podman_config(reference) if self._api.is_podman else image.get("Config")
            return image_healthcheck(config or {})

        return self._known(self._checks, reference, read)

    def _known[Fact](self, known: dict[str, Fact], reference: str, read: Callable[[dict[str, Any]], Fact]) -> Fact:
        """Return the result of `read` for an image. It is cached in `known`, unless the name may later refer to another
        image."""
        if reference in known:
            return known[reference]
        image = self._locate(reference)
        if image is None:
            raise EngineRefused(f"image {reference} is not on this machine", is_gone=True)
        fact = read(image)
        if "sha256:" in reference:
            known[reference] = fact
        return fact

    def _podman_config(self, reference: str) -> dict[str, Any]:
        """Fetch an image's configuration through Podman's own API, the only one that includes the health check."""
        with self._api.client() as client:
            answer = client.get(f"{client.base_url}/v4.0.0/libpod/images/{reference}/json", timeout=client.timeout)
            found: dict[str, Any] = answer.json()
            return found

    def _inspect(self, reference: str) -> dict[str, Any] | None:
        try:
            with self._api.client() as client:
                return without_holds(client.inspect_image(reference))
        except EngineFailure as failure:
            if failure.status == 404:
                return None
            raise EngineRefused(f"image {reference}: {failure}") from failure

    def prune(self, needed: frozenset[str]) -> None:
        """Remove the images that this installation has pulled, unless they are `needed`, or a container uses them."""
        keep = {with_tag(image) for image in needed}
        digests = {image.rpartition("@")[2] for image in keep}
        # Holds go first, so that the engine still refuses to remove the user's name of an image in use.
        digests |= self._holds.release_others({*keep, *digests, *self._ids_of(keep)})
        self._untag_old_builds(digests)
        # IDs come last, because they are for images whose names have gone.
        for entry in sorted(self._records.pulled(), key=lambda entry: (entry.startswith("sha256:"), entry)):
            reference, _, other = entry.partition(" ")
            if not keep.isdisjoint((reference, other)):
                continue
            image = self._inspect(reference)
            if image is not None and (reference.startswith("sha256:") or other in ("", image["Id"])):
                if not digests.isdisjoint(digests_of(image)):
                    continue
                if reference.startswith("sha256:") and is_named(image):
                    continue  # By its ID, it would be removed with all names, which may be the user's.
                # Podman removes an image by its digest even if it has a tag.
                if not ("@" in reference and tags_of(image)) and not remove_image(self._api, reference):
                    continue
                self._records.forget_meanings(digests_of(image))
            self._records.remove(entry)

    def _untag_old_builds(self, needed_digests: set[str]) -> None:
        """Remove tags such as `app:41` once `app:42` is deployed, just as a new `app:latest` replaces the last one."""
        builds = self._records.builds()
        latest = {split(tag)[0]: tag for tag in builds}
        for tag in [tag for tag in builds if tag not in latest.values()]:
            image = self._inspect(tag)
            if (
                image is None
                or image["Id"] != builds[tag]
                or (needed_digests.isdisjoint(digests_of(image)) and remove_image(self._api, tag))
            ):
                self._records.set_build(tag, None)
