"""The stored texts that the core writes, which must not load the causes of the platform. See `stored.py`."""

STORAGE_FULL = "{error}; free some space{more}"
_NOT_REPLACEABLE = " cannot be replaced now: "


def write_storage_full(error: str, more: str = "") -> str:
    """Return the text of a `StorageFull`."""
    return STORAGE_FULL.format(error=error, more=more)


def write_member_needed(member: str, why: str) -> str:
    """Return the refusal to replace a member without which a group would lose its majority."""
    return member + _NOT_REPLACEABLE + why


def read_member_needed(refusal: str) -> str:
    """Return why a member is needed. Empty if the refusal has another reason."""
    return refusal.partition(_NOT_REPLACEABLE)[2]


def split_last_advice(text: str) -> tuple[str, str]:
    """Split a text into problem and advice at the last semicolon, for problems that may contain semicolons
    themselves."""
    what, _, advice = text.rpartition("; ")
    return (what, advice) if what else (advice, "")
