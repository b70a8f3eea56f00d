"""Adjusts the OpenAPI document to how client generators read it."""

import json
from collections.abc import Iterator
from typing import Any

_OPEN = ("ComposeFile", "ComposeDocument", "CallContainer")
"""Objects that are meant to accept additional keys. In other objects, a generated client can report unknown keys as
misspelt."""
_TAGS = {
    "clusters": ("stats", "state", "settings", "transfer", "voters", "copy", "leftovers"),
    "services": ("rollout", "usage"),
    "service-calls": ("service",),
    "placement": ("plan", "rebalance", "load", "loadLookupTable"),
    "nodes": ("", "majority", "drains"),
    "hosts": ("machines",),
    "links": ("connections",),
    "domains": ("certificates", "dns"),
    "access": ("tokens", "whoami", "registries"),
    "monitoring": ("health", "healthz", "readyz", "metrics", "events", "receivers"),
    "server": ("clock", "openapi.json"),
}


def tag_of(path: str) -> str:
    """Return the tag that groups a path's operations. Unless `_TAGS` lists another, this is the path's first word
    within its cluster."""
    word = (path.removeprefix("/clusters/{cluster}") or "/clusters").split("/")[1]
    return next((tag for tag, words in _TAGS.items() if word in words), word)


def adjust_for_generators(document: dict[str, Any]) -> None:
    """Change schemas in ways that mean the same to validators.

    Generators take an object without `additionalProperties` for one without further keys. They also demand the fields
    of a request that have a `default`, or send them unasked.
    """
    components = document["components"]["schemas"]
    operations = [item for path in document["paths"].values() for key, item in path.items() if key != "parameters"]
    requests = [operation["requestBody"] for operation in operations if "requestBody" in operation]
    responses = [response for operation in operations for response in operation["responses"].values()]
    for schema in _schemas_in([*requests, *responses], components):
        if schema.get("type") == "object" and ("properties" not in schema or schema.get("title") in _OPEN):
            schema.setdefault("additionalProperties", True)
    for schema in _schemas_in(requests, components):
        if "default" in schema:
            default = schema["x-default"] = schema.pop("default")
            if default is not None:
                schema["description"] = f"{schema.get('description', '')} Default: `{json.dumps(default)}`.".strip()


def _schemas_in(bodies: list[dict[str, Any]], components: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the schemas of these bodies, and all that they contain or refer to."""
    waiting = [content["schema"] for body in bodies for content in body["content"].values()]
    unvisited = dict(components)
    while waiting:
        if isinstance(schema := waiting.pop(), dict):
            yield schema
            waiting += [*schema.get("properties", {}).values(), *schema.get("anyOf", ())]
            waiting += [*schema.get("prefixItems", ()), schema.get("items"), schema.get("additionalProperties")]
            waiting.append(unvisited.pop(schema.get("$ref", "").rpartition("/")[2], None))
