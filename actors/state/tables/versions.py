"""Converts the parallel tuples of a `Service` into values: its numbered specs, with their images, dates and authors.

Every change to a service gets a new number, even a restart. `--to-version` refers to these numbers.
"""

from ..rules import Rules
from ..specs.service import ServiceSpec, is_same_template
from ..values.records import ServiceRecord
from ..values.releases import Origin, Version
from .services import Service


def earlier_specs(service: Service | ServiceRecord) -> dict[int, ServiceSpec]:
    """Return the specs before the current one by their numbers, oldest first."""
    return dict(service.earlier)


def find_origin(service: Service | ServiceRecord, number: int) -> Origin:
    """Say when a spec was set, and by whom."""
    return Origin(at_ms=dict(service.dates).get(number, 0), author=dict(service.authors).get(number, ""))


def pinned_image(service: Service, template: int | None = None) -> str:
    """Return the exact image of a template, by default of the next replicas. Empty until a host has resolved it."""
    return dict(service.images).get(service.next_template if template is None else template, "")


def pinned_images(service: Service) -> dict[int, str]:
    """Return the exact images of the templates that are still needed."""
    return dict(service.images)


def older_templates(service: Service) -> dict[int, ServiceSpec]:
    """Return the replaced templates that replicas may still have, by their numbers."""
    return dict(service.templates)


def is_like_current(service: Service, template: int, spec: ServiceSpec) -> bool:
    """Check whether an older template has the same settings and image as the current one, as after a restart."""
    return is_same_template(spec, service.spec) and pinned_image(service, template) == pinned_image(service)


def only_restarts(service: Service, admitted: int) -> bool:
    """Check whether the wanted version has the same settings and image as the admitted one."""
    spec = older_templates(service).get(admitted)
    if spec is None or not is_same_template(spec, service.spec):
        return False
    return pinned_image(service, admitted) == service.next_image


def previous_template(service: Service) -> int:
    """Return the template to which a failed update returns, or else the current one."""
    return service.template if service.previous is None else service.previous[0]


def is_unproven(service: Service, template: int | None = None) -> bool:
    """Check whether a template, by default the current one, has not served yet."""
    return (service.template if template is None else template) in service.unproven


def earlier_image(service: Service, number: int) -> str:
    """Return the exact image that an earlier spec had. Empty if it is unknown."""
    if image := dict(service.earlier_images).get(number):
        return image
    # Older rules only kept the image of the previous template.
    if service.previous is not None and service.previous[0] <= number < service.template:
        template, spec = service.previous
        if earlier_specs(service).get(number) == spec:
            return pinned_image(service, template)
    return ""


def list_earlier_images(service: Service) -> list[tuple[str, ServiceSpec]]:
    """List the known images of the earlier specs, each with its spec, oldest first."""
    images = dict(service.earlier_images)
    return [(images[number], spec) for number, spec in service.earlier if number in images]


def remember_image(service: Service, rules: int) -> None:
    """Record the image of the current spec. Must be called before the next one is set."""
    if rules >= Rules.VERSIONS_KEEP_IMAGES and (image := pinned_image(service)):
        earlier = earlier_specs(service)
        kept = [known for known in service.earlier_images if known[0] in earlier]
        service.earlier_images = (*kept, (service.version, image))


def set_image(service: Service, image: str) -> None:
    """Pin the image of the next replicas, whose template has none yet."""
    service.images = (*service.images, (service.next_template, image))


def capture_version(service: Service, release: int) -> Version:
    """Capture the current state of a service as a version that is not yet known to work."""
    return Version(
        id=0,
        release=release,
        spec=service.spec,
        image=service.next_image,
        service_number=service.number,
        number=service.version,
        template=service.next_template,
        has_volumes=service.has_volumes,
        token_guards=service.token_guards,
        like_compose=service.like_compose,
    )
