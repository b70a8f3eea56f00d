"""Serves /docs: Swagger UI with the OpenAPI document of the server. Nothing is loaded from elsewhere."""

from importlib.util import find_spec
from pathlib import Path

import falcon
from falcon import Request, Response

from ..page.assets import assets
from ..page.serving import PageFiles, PageMode, page_files

SWAGGER_UI = ("swagger_bundle.js", "swagger_style.css")
POLICY = "; ".join(
    [
        "default-src 'none'",
        "script-src 'self'",
        "style-src 'self'",
        "img-src 'self' data:",
        "connect-src 'self'",
        "base-uri 'none'",
        "form-action 'none'",
        "frame-ancestors 'none'",
    ]
)


def add_docs(app: falcon.App[Request, Response], mode: PageMode) -> None:
    """Add `/docs` and the files that it loads."""
    # Reading the file does not import the package, which would load everything in it.
    package = find_spec("offapi")
    if mode == "off" or package is None or package.origin is None:
        return
    swagger_ui = {name: Path(package.origin).with_name(name) for name in SWAGGER_UI}
    contents = page_files(assets(Path(__file__).parent) | swagger_ui, mode, POLICY)
    app.add_route("/docs", PageFiles(contents))
    app.add_route("/docs/{name}", PageFiles(contents))
