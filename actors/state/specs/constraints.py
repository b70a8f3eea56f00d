"""Constraints for nodes: `node.labels.zone == a`, `node.labels.rack in (r1, r2)`, `node.labels.disks > 3`.

The operators are `==` and `!=`, as in Swarm; `<`, `<=`, `>`, `>=`, `is set` and `is not set`, as in Nomad; and `in`
and `not in`. Comparisons ignore case. A missing label is an empty text, which is not set, and neither smaller nor
larger than anything. `node.ip` is compared with an address or a subnet.
"""

import re
import string
from collections.abc import Callable, Mapping
from ipaddress import ip_address, ip_network
from operator import ge, gt, le, lt

import msgspec

ATTRIBUTES = (
    "node.name",
    "node.id",
    "node.hostname",
    "node.ip",
    "node.platform.os",
    "node.platform.arch",
    "node.gpu_model",
    "node.role",
)
LABELS = "node.labels."
_WITH_ALIASES = ("node.hostname", "node.platform.arch")
_OR = " or "
"""Separates alternative names in the values of the attributes in `_WITH_ALIASES`."""
_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64", "armv7l": "arm", "i686": "386"}
"""Swarm uses the kernel's names for architectures, and images use Go's."""
_SPELLING = re.compile(r"\s*(?:(?P<labels>(?:node|engine)\.labels\.)|node\.[\w.]+)", re.ASCII | re.IGNORECASE)
HINT = (
    'for example "node.labels.zone == a"; the operators are ==, !=, <, <=, >, >=, in (a, b), not in (a, b), is set and '
    "is not set"
)
_RULE = re.compile(
    r"([\w.\-/]+)\s*(==|!=|<=|>=|<|>|\bnot\s+in\b|\bin\b|\bis\s+not\s+set\b|\bis\s+set\b)\s*(.*)",
    re.ASCII | re.DOTALL,
)
"""Matches a constraint. Strip the text first, because skipping trailing whitespace in the pattern would take quadratic
time."""
LONGEST = 2_000
_ORDERS: dict[str, Callable[[float, float], bool]] = {"<": lt, "<=": le, ">": gt, ">=": ge}
_LISTS = ("in", "not in")
_WITHOUT_VALUE = ("is set", "is not set")


class Machine(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """Where the containers and processes of a node run, as `uname` names it. Unknown fields are empty."""

    hostname: str = ""
    os: str = ""
    arch: str = ""


class Constraint(msgspec.Struct, frozen=True):
    """A constraint. `values` contains one value, those in the brackets, or none, depending on the operator."""

    attribute: str
    operator: str
    values: tuple[str, ...]

    def is_met(self, value: str) -> bool:
        """Whether a node with this value of the attribute satisfies the constraint."""
        match self.operator:
            case "==" | "in":
                return self._matches(value)
            case "!=" | "not in":
                return not self._matches(value)
            case "is set":
                return value != ""
            case "is not set":
                return value == ""
            case _:
                return _is_ordered(value, self.operator, self.values[0])

    def _matches(self, value: str) -> bool:
        if self.attribute == "node.ip":
            return any(_is_in_subnet(value, subnet) for subnet in self.values)
        names = value.split(_OR) if self.attribute in _WITH_ALIASES else [value]
        return any(name.casefold() in self.values for name in names)


def respelled(rule: str) -> str:
    """Give the attribute in a constraint or preference its usual spelling. Swarm ignores case, except in the names of
    labels. An engine's labels count as its node's labels."""
    found = _SPELLING.match(rule)
    return rule if found is None else (LABELS if found["labels"] else found[0].lower()) + rule[found.end() :]


def read(rule: str) -> Constraint:
    """Parse a constraint from a user. Raises ValueError with a description of the error."""
    if len(rule) > LONGEST:
        raise ValueError(f"{rule[:80]!r}... has {len(rule)} characters; a constraint has at most {LONGEST}")
    parsed = parse(rule)
    if parsed.attribute == "node.ip":
        for subnet in parsed.values:
            ip_network(subnet, strict=False)
    if parsed.operator in _LISTS:
        found = _taken_apart(rule)
        assert found is not None, "a rule was parsed that is none"
        text = found[3][1:-1] if found[3][:1] == "(" and found[3][-1:] == ")" else found[3]
        if "(" in text or ")" in text:
            raise ValueError(f"the brackets of {rule[:80]!r} do not match")
    return parsed


def parse(rule: str) -> Constraint:
    """Parse a constraint from the log, where older ones may lack a bracket. Raises ValueError with a description of
    the error."""
    found = _taken_apart(rule)
    if found is None:
        raise ValueError(f"{rule[:80]!r} is not a constraint")
    attribute, operator, text = found[1], " ".join(found[2].split()), found[3]
    fault = fault_of_attribute(attribute)
    if fault:
        raise ValueError(fault)
    if operator in _WITHOUT_VALUE:
        if text:
            raise ValueError(f"{text[:40]!r} is not allowed after {operator}")
        return Constraint(attribute, operator, ())
    values = text.strip("()").split(",") if operator in _LISTS else [text]
    values = [value.strip().casefold() for value in values]
    if not all(values):
        raise ValueError(f"{rule[:80]!r} has no value")
    if operator in _ORDERS and _number(values[0]) is None:
        raise ValueError(f"{values[0][:40]!r} is not a number, which {operator} compares")
    return Constraint(attribute, operator, tuple(values))


def _taken_apart(rule: str) -> re.Match[str] | None:
    """Match a rule. The groups are the attribute, the operator and the values."""
    return _RULE.fullmatch(rule.strip(string.whitespace))


def fault_of_attribute(attribute: str) -> str:
    """Why nodes have no such attribute. Empty if they may have it."""
    if attribute in ATTRIBUTES or (attribute.startswith(LABELS) and attribute != LABELS):
        return ""
    return f"{attribute[:80]!r} is not a node attribute; use {', '.join(ATTRIBUTES)} and {LABELS}NAME"


def value_of(
    attribute: str,
    name: str,
    labels: Mapping[str, str],
    os: str,
    arch: str,
    gpu_model: str = "",
    role: str = "",
    ip: str = "",
    machine: Machine | None = None,
) -> str:
    """The value of a node's attribute, or empty if it is not set. A declared platform wins over the machine's own."""
    machine = machine or Machine()
    if attribute.startswith(LABELS):
        return labels.get(attribute[len(LABELS) :], "")
    match attribute:
        case "node.hostname":
            return _OR.join(filter(None, (name, machine.hostname)))
        case "node.ip":
            return ip.strip("[]")
        case "node.platform.os":
            return os or machine.os
        case "node.platform.arch":
            return arch or _OR.join(filter(None, (machine.arch, _ARCHITECTURES.get(machine.arch))))
        case "node.gpu_model":
            return gpu_model
        case "node.role":
            return role
        case _:
            return name


def _is_in_subnet(address: str, subnet: str) -> bool:
    try:
        return ip_address("127.0.0.1" if address == "localhost" else address) in ip_network(subnet, strict=False)
    except ValueError:
        return False


def _is_ordered(value: str, operator: str, bound: str) -> bool:
    number, limit = _number(value), _number(bound)
    if number is None or limit is None:
        return False
    return _ORDERS[operator](number, limit)


def _number(text: str) -> float | None:
    try:
        number = float(text)
    except ValueError:
        return None
    return None if number != number else number
