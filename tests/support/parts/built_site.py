"""A replica of a site whose script has the name of its build. Like real web servers, it keeps connections alive."""

from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

from replica import WITHIN_S

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.programs.proxy.agreed import DOMAIN_SOURCE


class BuiltSite(ThreadingHTTPServer):
    """Each answer has the `build` as its body. A single-page application answers unknown paths with its page."""

    def __init__(self, build: int, *, is_single_page: bool = False, failing: tuple[str, ...] = ()) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.build, self.is_single_page = build, is_single_page
        self.failing = failing
        """The paths that get status 500."""
        self.backend = Backend(host="127.0.0.1", port=self.server_address[1])
        self.paths: list[str] = []
        Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.socket.close()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    server: BuiltSite

    def do_GET(self) -> None:
        self.server.paths.append(self.path)
        is_script = self.path.startswith(f"/{self.server.build}.js")
        status = 200 if is_script or self.path == "/" or self.server.is_single_page else 404
        self.send_response(500 if self.path in self.server.failing else status)
        self.send_header("Content-Type", "text/javascript" if is_script else "text/html")
        self.send_header("Content-Length", "1")
        self.end_headers()
        self.wfile.write(b"%d" % self.server.build)

    do_POST = do_GET

    def log_message(self, *_: object) -> None:
        pass


class Visitor(HTTPConnection):
    """One connection to a published port, by default from the address of HAProxy."""

    def __init__(self, port: int, source: str = DOMAIN_SOURCE) -> None:
        super().__init__("127.0.0.1", port, WITHIN_S, (source, 0))

    def __enter__(self) -> Visitor:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def visit(self, path: str, method: str = "GET") -> int:
        """Return the build that has answered."""
        self.request(method, path)
        return int(self.getresponse().read())
