"""A Falcon app on waitress that returns a constant: what any GET costs with these two. Started with a port."""

import sys

import falcon
import waitress  # type: ignore[import-untyped]
from falcon import Request, Response


class Constant:
    """/"""

    def on_get(self, req: Request, resp: Response) -> None:
        """Always the same."""
        resp.media = {"status": "ok"}


if __name__ == "__main__":
    app: falcon.App[Request, Response] = falcon.App()
    app.add_route("/", Constant())
    server = waitress.create_server(app, host="127.0.0.1", port=int(sys.argv[1]), threads=8)
    print("ready", flush=True)
    server.run()
