"""Makes text from users safe for terminals."""


def printable(line: str) -> str:
    """Escape control characters, which could change colours on a terminal, or the text above."""
    return line if line.isprintable() else "".join(c if c.isprintable() else ascii(c)[1:-1] for c in line)
