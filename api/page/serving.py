"""Serves the dashboard: the files in this folder, on the port of the server."""

from collections.abc import Mapping
from functools import cached_property
from hashlib import sha256
from pathlib import Path
from typing import Literal
lazy from wsgiref.types import WSGIEnvironment

import falcon
from falcon import Request, Response

from ..errors import NotFound
from ..formats.json_responses import answer
from .assets import TYPES, assets

PageMode = Literal["full", "secure", "read-only", "off"]
"""`full`: clicks change the cluster, as far as the token allows. `read-only`: they only fill in the curl command.
`secure`: `full` over HTTPS and on localhost, otherwise `read-only`. `off`: there is no page."""

FOLDER = "/page/"
DOCS = "/docs"
_SETTINGS = b'data-mode="full" data-token=""'
# Only our own files can be loaded, no other page can embed this one, and scripts cannot convert text to markup.
POLICY = "; ".join(
    [
        "default-src 'none'",
        *(f"{kind}-src 'self'" for kind in ("script", "style", "img", "connect")),
        "base-uri 'none'",
        "form-action 'none'",
        "frame-ancestors 'none'",
        "require-trusted-types-for 'script'",
    ]
)
INDEX = {
    "clusters": "/clusters",
    "docs": "/docs",
    "openapi": "/openapi.json",
    "events": "/events",
    "health": "/healthz",
    "ready": "/readyz",
}


def is_page(environ: WSGIEnvironment) -> bool:
    """Whether a request to the server is for a page or its files, which contain no secrets."""
    path = environ.get("PATH_INFO", "")
    return environ["REQUEST_METHOD"] in ("GET", "HEAD") and (
        path in ("", "/", DOCS) or path.startswith((FOLDER, f"{DOCS}/"))
    )


def add_page(app: falcon.App[Request, Response], mode: PageMode, *, needs_token: bool = False) -> None:
    """Add `/` and the files that it loads. With the mode `off`, `/` still returns the index for programs."""
    contents = {} if mode == "off" else page_files(assets(), mode, POLICY, needs_token=needs_token)
    index = _Index(contents.pop("index.html", None))
    app.add_route("/", index)
    if contents:
        app.add_route(f"{FOLDER}{{name:path}}", PageFiles(contents))


def page_files(
    files: Mapping[str, Path], mode: PageMode, policy: str, *, needs_token: bool = False
) -> dict[str, PageFile]:
    """Prepare these files for browsers, by name."""
    settings = f'data-mode="{mode}" data-token="{"required" if needs_token else ""}"'.encode()
    return {name: PageFile(file, settings, policy) for name, file in files.items()}


class PageFile:
    """A file of the dashboard, with the content security policy to send with it. The file is read when it is first
    requested."""

    def __init__(self, file: Path, settings: bytes, policy: str) -> None:
        self._file = file
        self._settings = settings
        self._policy = policy
        self._type = TYPES[file.suffix]

    @cached_property
    def _data(self) -> bytes:
        return self._file.read_bytes().replace(_SETTINGS, self._settings)

    @cached_property
    def _etag(self) -> str:
        return f'"{sha256(self._data).hexdigest()[:32]}"'

    def send(self, req: Request, resp: Response) -> None:
        """The file, or 304 if the browser has it."""
        resp.set_header("ETag", self._etag)
        resp.set_header("Cache-Control", "no-cache")  # Stored, but checked for changes each time.
        resp.set_header("Content-Security-Policy", self._policy)
        if self._etag in (req.get_header("If-None-Match") or ""):
            resp.status = falcon.HTTP_304
            return
        resp.content_type = self._type
        resp.data = self._data


class _Index:
    """/"""

    def __init__(self, page: PageFile | None) -> None:
        self._page = page

    def on_get(self, req: Request, resp: Response) -> None:
        """The page for browsers; for curl and programs, the most important paths."""
        resp.set_header("Vary", "Accept")
        if self._page is not None and "text/html" in (req.accept or ""):
            self._page.send(req, resp)
        else:
            answer(resp, INDEX)

    on_head = on_get


class PageFiles:
    """/page/{name} and /docs/{name}"""

    def __init__(self, contents: dict[str, PageFile]) -> None:
        self._files = contents

    def on_get(self, req: Request, resp: Response, name: str = "index.html") -> None:
        """Serve one file."""
        if name not in self._files:
            raise NotFound(f"the page has no file {name}", "open / in a browser")
        self._files[name].send(req, resp)

    on_head = on_get
