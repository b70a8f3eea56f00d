"""The parts that the answers of all subjects share."""

from typing import Annotated, Any, TypedDict

import msgspec

Spec = Annotated[dict[str, Any], msgspec.Meta(extra_json_schema={"$ref": "#/components/schemas/ServiceSpec"})]
"""A ServiceSpec as JSON, without default values."""


class Metadata(TypedDict):
    """The total number of items."""

    count: int
