"""Names the services of one-off commands."""

from ...system import Context

MAX_SOURCE_LENGTH = 180
"""How much of a service's name the name of its temporary service keeps. Names have at most 200 characters."""


def name_temporary_service(source: str, context: Context) -> str:
    return f"{source[:MAX_SOURCE_LENGTH]}-run-{context.random.getrandbits(32):08x}"
