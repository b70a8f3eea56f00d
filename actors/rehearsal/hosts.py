"""The hosts of a rehearsal, and which of them satisfy the constraints of a service."""

from collections import Counter
from collections.abc import Iterable, Sequence

import msgspec

from ..state.specs.constraints import Machine, parse, value_of


class RehearsedNode(msgspec.Struct, frozen=True, kw_only=True):
    """What constraints can refer to."""

    name: str
    labels: dict[str, str] = {}
    machine: Machine = Machine(os="linux", arch="x86_64")
    role: str = "manager"
    ip: str = ""
    gpu_model: str = ""

    def satisfies(self, rule: str) -> bool:
        constraint = parse(rule)
        facts = self.name, self.labels, "", "", self.gpu_model, self.role, self.ip, self.machine
        return constraint.is_met(value_of(constraint.attribute, *facts))


class RehearsedHost(msgspec.Struct, frozen=True, kw_only=True):
    """A host with its nodes, which fail together. `resources` is what other stacks leave free."""

    nodes: tuple[RehearsedNode, ...]
    resources: dict[str, int] = {}
    is_drained: bool = False

    @property
    def name(self) -> str:
        return self.nodes[0].name


def make_hosts(count: int) -> tuple[RehearsedHost, ...]:
    """Describe identical hosts that have room for everything."""
    return tuple([RehearsedHost(nodes=(RehearsedNode(name=name_node(number)),)) for number in range(count)])


def name_node(number: int) -> str:
    """Name the simulated node that stands for the host with this number."""
    return f"node_{number}"


def write_constraint(numbers: Iterable[int]) -> str:
    """Write the constraint that selects these simulated hosts, or no host."""
    return f"node.name in ({', '.join(map(name_node, numbers)) or 'none'})"


class ConstraintSolver:
    """Finds the hosts that satisfy constraints. With `may_assume`, if no host is known to satisfy a constraint, one
    host is assumed to."""

    def __init__(self, hosts: Sequence[RehearsedHost], *, may_assume: bool) -> None:
        self._hosts = hosts
        self._may_assume = may_assume
        self._values: Counter[str] = Counter()
        """The number of assumptions about each attribute. Different values go to different hosts."""
        self.assumed: dict[str, int] = {}
        """For each constraint that no host is known to satisfy, the number of the host that is assumed to."""

    def select_hosts(self, rules: Sequence[str]) -> list[int]:
        """Return the numbers of the hosts that satisfy all of these constraints."""
        allowed = [self._find_hosts(rule) for rule in rules]
        return [number for number in range(len(self._hosts)) if all(number in numbers for numbers in allowed)]

    def _find_hosts(self, rule: str) -> list[int]:
        found = [number for number, host in enumerate(self._hosts) if any(node.satisfies(rule) for node in host.nodes)]
        if found or not self._may_assume:
            return found
        if rule not in self.assumed:
            attribute = parse(rule).attribute
            self.assumed[rule] = self._values[attribute] % len(self._hosts)
            self._values[attribute] += 1
        return [self.assumed[rule]]
