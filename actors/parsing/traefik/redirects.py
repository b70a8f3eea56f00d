"""Recognizes the usual forms of `redirectregex`. The expression is never run, because it could take arbitrarily
long."""

import re

from ..domains import can_be_served, is_redirect

_LONGEST = 1_000
_REGEX = re.compile(
    r"\^?(?P<scheme>https?\??)://(?P<www>\(\?:www\.\)\?)?(?P<start>[a-z0-9.-]*+/?)(?P<rest>\(\.[*+]\)|\.\*)?\$?"
)
_ANYTHING = re.compile(r"\^?\(?\.[*+]\)?\$?")
_REPLACEMENT = re.compile(r"https://(?P<start>[a-z0-9.-]*+/?)\$(\{1\}|1)")


def redirect_of(regex: str, replacement: str, domain: str) -> str | None:
    """Return where all visitors of a domain are sent, in the form that a spec has. The result is empty if they are not
    redirected, and None if that cannot be determined."""
    if len(regex) > _LONGEST:
        return None
    is_fixed = "$" not in replacement and replacement.count("/") >= 2 and is_redirect(replacement)
    fixed = replacement + "/" * (replacement.count("/") == 2) if is_fixed else None
    if _ANYTHING.fullmatch(regex):
        return fixed
    found = _REGEX.fullmatch(regex.replace("[.]", ".").replace("\\.", ".").replace("\\/", "/").replace("/?(", "/("))
    if found is None or domain.startswith("*") or (not found["rest"] and regex.endswith("$")):
        return None
    url = f"{domain.removeprefix('www.') if found['www'] else domain}/"
    if found["scheme"] == "http" or not url.startswith(found["start"]):
        return ""
    if not found["rest"]:
        # Traefik only replaces what matches, so the path stays.
        replacement += "${1}"
    elif fixed is not None:
        return fixed
    new = _REPLACEMENT.fullmatch(replacement)
    name, slash, path = ("" if new is None else new["start"] + url.removeprefix(found["start"])).partition("/")
    if path or not slash or not can_be_served(name, ""):
        return None
    return "" if name == domain else name
