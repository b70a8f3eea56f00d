"""The `check_pages` of a service: their short forms, and whether requests for them would reach it."""

import re
from collections.abc import Iterator, Mapping
from string import punctuation
from urllib.parse import quote

from ..state.specs.domains import with_ports
from ..state.specs.pages import route_page
from ..state.specs.service import Page, ServiceSpec
from .domains import can_be_served
from .errors import InvalidCall

MAX_PAGES = 10
_PATH = re.compile(r"/[!-\"$-~]{0,999}")
_EXAMPLE = "write for example [/, /login: 200]"


def spell_out_pages(pages: object) -> object:
    """Expand the short forms `/login`, `shop.example.com/login` and `/login: 200`, in a list or by themselves."""
    if not isinstance(pages, list | tuple | str | Mapping):
        return pages
    spelled_out: list[object] = []
    for page in pages if isinstance(pages, list | tuple) else [pages]:
        if isinstance(page, str):
            spelled_out.append(_split_url(page))
        elif isinstance(page, Mapping) and "path" not in page:
            spelled_out += [_split_url(str(url)) | {"status": _read_status(status)} for url, status in page.items()]
        else:
            spelled_out.append(page)
    return spelled_out


def _split_url(url: str) -> dict[str, object]:
    domain, slash, path = url.removeprefix("https://").removeprefix("http://").partition("/")
    if not slash and "." not in domain:
        return {"path": url}  # It lacks its slash, which the error will say.
    return {"domain": domain.lower(), "path": quote(f"/{path}", safe=f"{punctuation} ", errors="replace")}


def _read_status(status: object) -> object:
    """Accept digits, because the value of a variable is always a string."""
    return int(status) if isinstance(status, str) and re.fullmatch("[0-9]{3}", status) else status or 0


def page_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    pages = spec.check_pages or ()
    if len(pages) > MAX_PAGES:
        yield InvalidCall("$.check_pages", f"{len(pages)} pages", f"list at most {MAX_PAGES}")
    if pages and spec.is_job:
        yield InvalidCall("$.check_pages", "a job has no pages", "omit them")
    for i, page in enumerate(pages):
        if fault := _find_fault(page, with_ports(spec)):
            yield InvalidCall(f"$.check_pages[{i}]", *fault)


def _find_fault(page: Page, spec: ServiceSpec) -> tuple[str, str] | None:
    """Return what is wrong with a page, and what to do."""
    if not _PATH.fullmatch(page.path):
        return f"{page.path[:100]!r} is not the path of a page", _EXAMPLE
    if re.search("/:[2-5][0-9][0-9]$|[a-z]:[2-5]0[0-9]$", page.path):
        return f"{page.path[:100]!r} seems to end with a status", f"add a space after the colon; {_EXAMPLE}"
    if page.domain and ("*" in page.domain or not can_be_served(page.domain, "")):
        return f"{page.domain[:100]!r} is not a domain name", f"{_EXAMPLE}, or shop.example.com/login"
    if 0 < page.status < 200:
        return f"{page.status} is not the status of a page", "use 200 to 599"
    if route_page(spec, page) is not None:
        return None
    if spec.domains:
        hint = "list a page below one of its domains that is no redirect, and has the protocol http"
        return f"no HTTP request for {page.domain}{page.path[:100]} would reach this service", hint
    hint = "list the pages in the site that depends on it, or give it a domain or a port"
    return "this service has neither a domain nor a published TCP port", hint
