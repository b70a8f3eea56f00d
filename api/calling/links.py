"""Reads the notation for links that `Client.cut` and `Client.restore` share with scenarios."""

ALL = "*"
"""In the matrix of `PUT connections`, this stands for every node."""


def needs_node_names(link: str) -> bool:
    """Check whether a link can only be read with the names of the nodes, which may contain hyphens too."""
    return "-" in link and "->" not in link


def list_directions(link: str, nodes: list[str]) -> list[tuple[str, str]]:
    """List the source and the target of each direction of a link."""
    if link == "all":
        return [(ALL, ALL)]
    is_one_way = "->" in link
    ends = _split_link(link, nodes, "->" if is_one_way else "-")
    source, target = (ALL if end == "all" else end for end in ends)
    return [(source, target)] if is_one_way else [(source, target), (target, source)]


def _split_link(link: str, nodes: list[str], separator: str) -> tuple[str, str]:
    """Return the two ends of a link. The name of a single node stands for its links to all others."""
    parts = link.split(separator)
    if link in nodes or len(parts) == 1:
        return link, "all"
    splits = [(separator.join(parts[:at]).strip(), separator.join(parts[at:]).strip()) for at in range(1, len(parts))]
    for source, target in splits:
        if source in nodes and target in nodes:
            return source, target
    return splits[0]  # The server will say which node it does not know.
