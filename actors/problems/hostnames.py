"""Names machines in sentences as people know them: `db1 (node_2)`, `db1 (10.0.0.3)`."""

import re
from collections import Counter
from collections.abc import Collection, Mapping

lazy from ..responses import ProblemView

_WORD = re.compile(r"(?<![\w:.-])[\w:.-]*\w(?:::)?|\[[0-9a-f:]+\]")
_GENERATED_NAME = re.compile(r"node_\d+")
_BEFORE_MACHINE = (" on ", " of ", " from ", " and ", ", ")


def distinct(hostnames: Mapping[str, str]) -> dict[str, str]:
    """The hostnames that tell hosts apart, by host. A single host needs none."""
    counts = Counter([name.lower() for name in hostnames.values()])
    found = {host: name for host, name in hostnames.items() if name and counts[name.lower()] == 1}
    return found if len(hostnames) > 1 else {}


def labelled(name: str, hostname: str) -> str:
    """The name of a node or an address, after the hostname if there is one."""
    return f"{hostname} ({name})" if hostname and hostname != name else name


class Hostnames:
    """The hostnames of nodes, and of the IP addresses of hosts."""

    def __init__(self, nodes: Mapping[str, str], addresses: Mapping[str, str]) -> None:
        self._nodes, self._addresses = nodes, addresses

    def of_node(self, node: str) -> str:
        """Name a node with its host: `db1 (node_2)`."""
        return labelled(node, self._nodes.get(node, ""))

    def in_problem(self, problem: ProblemView) -> ProblemView:
        """Put the names of hosts into a problem's sentence. Its reason stays as it is, because it may quote commands or
        a replica's output."""
        return problem | {"sentence": self.in_sentence(problem["sentence"], problem.get("nodes", ()))}

    def in_sentence(self, text: str, nodes: Collection[str] = ()) -> str:
        """Add hostnames to the node names and addresses in a sentence. A node name that a user has chosen could be any
        word, so it is only recognized if it is in `nodes`."""

        def named(found: re.Match[str]) -> str:
            word = found[0]
            if word in nodes or _GENERATED_NAME.fullmatch(word):
                is_labelled = text.endswith(f"{self._nodes.get(word)} (", 0, found.start())
                return word if is_labelled else self.of_node(word)
            is_machine = text.endswith(_BEFORE_MACHINE, 0, found.start())
            return labelled(word, self._addresses.get(word.strip("[]"), "")) if is_machine else word

        return _WORD.sub(named, text) if self._nodes else text
