"""Recognizes functions whose code does not run when they are called."""

from inspect import isasyncgenfunction, iscoroutinefunction, isgeneratorfunction


def why_not_run(function: object) -> str:
    """What prevents a call from running the function. Empty for ordinary functions."""
    if iscoroutinefunction(function) or isasyncgenfunction(function):
        return "is `async def`, and nobody would await it"
    if isgeneratorfunction(function):
        return "contains `yield`, and nobody would iterate over it"
    return ""
