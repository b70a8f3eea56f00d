"""Collects the crashes of actors for the pytest plugin, which cannot know the systems that a test creates.

This is part of every pytest run where Raftyard is installed, so it imports nothing.
"""

collectors: list[dict[int, tuple[str, BaseException]]] = []
"""One dictionary for each pytest session. It maps the `id()` of an error to the actor's name and the error."""


def record_crash(name: str, error: BaseException) -> None:
    """Record a failure of an actor that was not injected on purpose. An empty name means that a blocking wait was
    refused."""
    for crashes in collectors:
        crashes[id(error)] = name, error


def forget_crash(error: BaseException | None) -> None:
    """Forget an error that is being raised to the program, which can handle it or fail."""
    for crashes in collectors:
        crashes.pop(id(error), None)
