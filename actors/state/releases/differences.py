"""Names what differs between two versions of a service. Names are never secret, unlike values.

Log entries depend on this file, so changing its results needs new rules. To improve the choice of a rollback, filter or
extend the result in `plans.py` or `choice.py`.
"""

from ..specs.service import ServiceSpec, in_notation_of, in_order_of, prepared_like

MAX_VARIABLES = 20
"""If more environment variables than this differ, they count as a single change, `env`."""
_OTHER_FIELDS = [
    name for name in ServiceSpec.__struct_fields__ if name not in ("replicas", "image", "force_update", "env")
]


def list_differences(before: ServiceSpec, after: ServiceSpec, images: tuple[str, str] = ("", "")) -> tuple[str, ...]:
    """List the fields that differ, apart from the number of replicas. `images` are the exact ones, if known."""
    has_other_image = all(images) and images[0] != images[1]
    if before == after:
        return ("image",) if has_other_image else ()
    after = in_notation_of(in_order_of(after, before), before)
    after = prepared_like(after, before.volumes)
    fields = []
    if has_other_image or before.image != after.image:
        fields.append("image")
    elif before.force_update != after.force_update and not all(images):
        fields.append("image" if after.image else "force_update")  # It marks a build.
    variables = [name for name in sorted(before.env | after.env) if before.env.get(name) != after.env.get(name)]
    fields += ["env"] if len(variables) > MAX_VARIABLES else [f"env.{name}" for name in variables]
    fields += [name for name in _OTHER_FIELDS if getattr(before, name) != getattr(after, name)]
    return tuple(fields)
