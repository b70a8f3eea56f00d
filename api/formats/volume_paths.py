"""Routes requests for volumes that are directories. Such a volume is named by its path, with the slashes encoded by the
client: `/volumes/%2Fsrv%2Fdb/move`.

WSGI decodes a path before it is routed, so the name is taken from the original one.
"""

import re
from typing import Any
from urllib.parse import unquote

from falcon import Request, Response

_DIRECTORY = re.compile(r"/volumes/(%2[Ff][^/?]*)([^?]*)")


class VolumePaths:
    """Falcon middleware that keeps a volume's name in one path segment. A name may also be encoded twice, so that it
    survives proxies that decode slashes."""

    def process_request(self, req: Request, resp: Response) -> None:
        if "/volumes/" in req.path:
            parts = _DIRECTORY.search(req.env.get("REQUEST_URI") or req.env.get("RAW_URI") or "")
            if parts is not None:
                req.path = f"{req.path.partition('/volumes/')[0]}/volumes/{parts[1]}{unquote(parts[2]).rstrip('/')}"

    def process_resource(self, req: Request, resp: Response, resource: object, params: dict[str, Any]) -> None:
        if "volume" in params:
            params["volume"] = unquote(params["volume"])
