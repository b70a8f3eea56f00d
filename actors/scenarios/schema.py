"""The JSON Schema of scenario files, with which editors complete and check them."""

from typing import Any

import msgspec

from .checkers.registry import CHECKERS
from .format import EFFECTS, FOR_ALL, MODIFIERS, RANDOM_FAULTS, VERBS, Chaos, ClusterShape

_TEMPLATE = "#/$defs/{name}"


def json_schema() -> dict[str, Any]:
    """JSON Schema 2020-12. A step has one verb, with the modifiers that it supports."""
    kinds = [ClusterShape, Chaos, *MODIFIERS.values(), *(verb.argument for verb in VERBS.values())]
    schemas, components = msgspec.json.schema_components(kinds, ref_template=_TEMPLATE)
    _add_rules(components)
    cluster, chaos, *rest = schemas
    modifiers = dict(zip(MODIFIERS, rest, strict=False))
    arguments = dict(zip(VERBS, rest[len(MODIFIERS) :], strict=True))
    steps = [_step(name, argument, modifiers) for name, argument in arguments.items()]
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "A Raftyard scenario",
        "type": "object",
        "required": ["scenario", "version"],
        "anyOf": [{"required": ["chaos"]}, {"required": ["steps"], "properties": {"steps": {"minItems": 1}}}],
        "additionalProperties": False,
        "properties": {
            "scenario": {"type": "string", "description": "The title: what happens, and what must hold."},
            "version": {"const": 1},
            "about": {"type": "string", "description": "What happens, and why."},
            "seed": {"type": ["integer", "null"]},
            "clock": {"enum": ["virtual", "live"]},
            "cluster": cluster,
            "always": {
                "type": "array",
                "description": "Properties that are checked after every event, by name, or conditions.",
                "items": {"anyOf": [{"enum": list(CHECKERS)}, {"type": "string", "pattern": "[^\\w-]"}]},
            },
            "steps": {"type": "array", "items": {"oneOf": steps}},
            "chaos": chaos,
        },
        "$defs": components,
    }


def _add_rules(components: dict[str, Any]) -> None:
    """Add the parser's additional rules to the schema, as far as a schema can express them."""
    for name, fields in EFFECTS.items():
        components[name]["anyOf"] = [
            {"required": [field], "properties": {field: {"not": {"type": "null"}}}} for field in fields
        ]
    components["Chaos"]["properties"]["faults"]["propertyNames"] = {"enum": list(RANDOM_FAULTS)}


def _step(name: str, argument: dict[str, Any], modifiers: dict[str, dict[str, Any]]) -> dict[str, Any]:
    verb = VERBS[name]
    allowed = (*FOR_ALL, *verb.modifiers)
    return {
        "type": "object",
        "required": [name],
        "additionalProperties": False,
        "properties": {name: argument | {"description": verb.summary}} | {word: modifiers[word] for word in allowed},
    }
