"""Numbers, sizes and times in sentences."""

from collections.abc import Mapping, Sequence

_SIZE_UNITS = ("B", "KiB", "MiB", "GiB")


def counted(count: int, noun: str) -> str:
    """Count things: `1 node`, `2,000 nodes`."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def are(count: int, noun: str) -> str:
    """Count things, with a verb: `1 node is`, `2 nodes are`."""
    return f"{counted(count, noun)} {'is' if count == 1 else 'are'}"


def has(count: int, total: int, service: str) -> str:
    """Begin a sentence about replicas: `web has`, or `2 of 3 replicas of web have`."""
    if count >= total:
        return f"{service} has"
    return f"{count:,} of {counted(total, 'replica')} of {service} {'has' if count == 1 else 'have'}"


def span(seconds: float) -> str:
    """Write a duration: `40 seconds`, `2 hours`."""
    for size, noun, most in ((1, "second", 120), (60, "minute", 120), (3_600, "hour", 48)):
        if seconds < size * most:
            return counted(max(1, round(seconds / size)), noun)
    return counted(round(seconds / 86_400), "day")


def short_span(seconds: float) -> str:
    """Write a duration for a table: `40 s`, `3 min`, `2 h`, `5 days`."""
    for size, unit, most in ((1, "s", 60), (60, "min", 60), (3_600, "h", 48)):
        if seconds < size * most:
            return f"{int(seconds // size)} {unit}"
    return counted(int(seconds // 86_400), "day")


def some(names: Sequence[str], noun: str = "node") -> str:
    """Name a few things, or count many: `node_1`, `node_1 and node_2`, `12 nodes`."""
    if len(names) > 3:
        return counted(len(names), noun)
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))


def describe_addresses(addresses: Mapping[str, Sequence[str]]) -> str:
    """Say where services answer: `web is published at localhost:80 and localhost:443, db is published at
    localhost:5432`."""
    return ", ".join([f"{service} is published at {' and '.join(places)}" for service, places in addresses.items()])


def sentence(text: str) -> str:
    """The text with a capital letter and a full stop. Empty if it is. Names such as `node_1` stay as they are."""
    text = text.strip()
    is_name = "_" in text.split(" ", 1)[0]
    first = text[:1] if is_name else text[:1].upper()
    return text and f"{first}{text[1:]}{'' if text.endswith('.') else '.'}"


def format_size(amount: float, unit: str) -> str:
    """Write a size in the largest unit that it fills, but in none that is smaller than its own: `800 MiB`, `1.5 GiB`.
    `unit` is `B`, `KiB` or `MiB`."""
    text = f"{amount:.0f} {unit}"
    for larger_unit in _SIZE_UNITS[_SIZE_UNITS.index(unit) + 1 :]:
        if round(amount) < 1_024:
            break
        amount /= 1_024
        text = f"{amount:,.1f} {larger_unit}"
    return text
