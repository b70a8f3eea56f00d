"""Converts text to the numbers and booleans that fields of a spec need, because variables only yield text."""

import re
from collections.abc import Mapping
from functools import cache
from typing import Any

from msgspec import inspect

from ...state.specs.service import ServiceSpec
from .values import BOOLEANS

_INTEGER = re.compile(r"[-+]?(0|[1-9]\d{0,17})", re.ASCII)
"""Matches an integer without a leading zero. A leading zero may mean an octal number, as in a file mode, so such text
is not converted."""
_DECIMAL = re.compile(r"[-+]?\d{0,18}\.\d{1,18}", re.ASCII)


def with_field_types(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Convert the texts in these fields of a spec. Invalid values stay as they are, and are refused later."""
    return dict(_convert_value(fields, _spec_type()))


@cache
def _spec_type() -> inspect.Type:
    return inspect.type_info(ServiceSpec)


def _convert_value(value: Any, wanted: inspect.Type | None) -> Any:
    match wanted, value:
        case inspect.Metadata(type=inner), _:
            return _convert_value(value, inner)
        case inspect.UnionType(types=choices), _:
            if not (isinstance(value, str) and any(isinstance(choice, inspect.StrType) for choice in choices)):
                for choice in choices:
                    value = _convert_value(value, choice)
        case inspect.StructType(fields=fields), Mapping():
            types = {field.encode_name: field.type for field in fields}
            return {key: _convert_value(item, types.get(key)) for key, item in value.items()}
        case inspect.DictType(value_type=inner), Mapping():
            return {key: _convert_value(item, inner) for key, item in value.items()}
        case inspect.CollectionType(item_type=inner), list():
            return [_convert_value(item, inner) for item in value]
        case inspect.BoolType(), str():
            return BOOLEANS.get(value.lower(), value)
        case inspect.IntType() | inspect.FloatType(), str() if _INTEGER.fullmatch(value):
            return int(value)
        case inspect.FloatType(), str() if _DECIMAL.fullmatch(value):
            return float(value)
    return value
