"""Writes the dashboard with a recorded run as a single HTML file that opens without a server or a network."""

import html
import json
import posixpath
import re
from base64 import b64encode
from collections.abc import Iterable

import msgspec

from ..interface import Event
from .assets import assets

# Whatever the file contains, it cannot load anything from elsewhere.
POLICY = "default-src 'none'; script-src 'unsafe-inline' data:; style-src 'unsafe-inline'; img-src data:"
Message = tuple[int, int, str, str, str]
"""A recorded message: the times at which it was sent and received (ns), the sending node, the receiving node, and its
kind."""


def recorded_page(
    events: Iterable[Event],
    messages: Iterable[Message] = (),
    *,
    title: str,
    told: str = "",
    cluster: str = "0",
) -> str:
    """The page with its styles, scripts and data. `told` is the report of the run, and `cluster` is displayed first."""
    texts = {name: file.read_text(encoding="utf-8") for name, file in assets().items()}
    # A module in a data: URL cannot import others by relative paths, but by names from the import map.
    modules = {
        f"page/{name}": _data_url("text/javascript", _with_mapped_imports(name, text))
        for name, text in texts.items()
        if name.endswith(".js")
    }
    recording = {
        "title": title,
        "told": told,
        "cluster": cluster,
        "events": [msgspec.Raw(event.line()) for event in events],
        "messages": list(messages),
    }
    style, icon = texts["style.css"], texts["icon.svg"]
    return f"""<!doctype html>
<html lang="en" data-mode="recorded" data-token="">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="{POLICY}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>{html.escape(title)}</title>
<link rel="icon" href="{_data_url("image/svg+xml", icon)}">
<style>{style}</style>
<script type="application/json" id="recording">{_in_script(msgspec.json.encode(recording).decode())}</script>
<script type="importmap">{_in_script(json.dumps({"imports": modules}))}</script>
<script type="module">import 'page/app.js';</script>
<body id="page"></body>
</html>
"""


def _with_mapped_imports(name: str, script: str) -> str:
    folder = posixpath.dirname(f"page/{name}")
    return re.sub(r"(?<=from ')\.[^']+", lambda path: posixpath.normpath(f"{folder}/{path[0]}"), script)


def _data_url(content_type: str, text: str) -> str:
    return f"data:{content_type};base64,{b64encode(text.encode()).decode()}"


def _in_script(text: str) -> str:
    """Escape JSON for use in a script element. Only the end tag is special there, so escaping `<` is enough."""
    return text.replace("<", "\\u003c")
