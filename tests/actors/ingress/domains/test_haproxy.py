"""HAProxy as browsers see it, on loopback and free ports."""

import errno
import os
import shutil
import signal
import socket
import ssl
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from http.client import HTTPResponse
from itertools import count
from pathlib import Path
from threading import Thread

import msgspec
import pytest
from https_browser import Browser
from made_certificates import Made, rsa_key
from replica import client
from waiting import until
from yard_process import free_base

from raftyard.actors.ingress.domains import haproxy, haproxy_config
from raftyard.actors.ingress.domains.authority import issue, new_authority
from raftyard.actors.ingress.domains.haproxy import HAProxy
from raftyard.actors.ingress.domains.haproxy_config import WebAddresses
from raftyard.actors.ingress.domains.web_server import Route, WebServerAway
from raftyard.actors.runtimes import supervision, updated_code
from raftyard.actors.runtimes.process_table import activity_of
from raftyard.actors.state.specs.service import Domain
from raftyard.actors.state.values.certificates import without_key

pytestmark = pytest.mark.skipif(
    shutil.which("haproxy", path="/usr/sbin:" + os.environ["PATH"]) is None, reason="apt-get install haproxy"
)
AUTHORITY = new_authority(time.time())
A, B = (issue(AUTHORITY, domain, time.time()) for domain in ("a.test", "b.test"))


class Upstream:
    """A published port: answers each request on a connection with its name and the request."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            Thread(target=self._answer, args=(self._listener.accept()[0],), daemon=True).start()

    def _answer(self, connection: socket.socket) -> None:
        with suppress(ConnectionResetError):
            while asked := connection.recv(65_536):
                body = self._name.encode() + b"\n" + asked
                connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    def at(self, domain: str, path: str = "") -> Route:
        return Route(domain=domain, path=path, host="127.0.0.1", port=self.port)


class Server:
    """HAProxy on free ports, which ends with the test."""

    def __init__(self, folder: Path) -> None:
        self.http_port = free_base()
        self.https_port = self.http_port + 1
        self.folder = folder
        self.program = self.restarted()

    def restarted(self, **addresses: object) -> HAProxy:
        """As after a restart of the program."""
        ports = {"http_port": self.http_port, "https_port": self.https_port} | addresses
        return HAProxy(self.folder, WebAddresses(**ports))

    def browser(self, domain: str, port: int = 0) -> Browser:
        return Browser(port or self.https_port, domain, without_key(AUTHORITY))

    def has_certificate(self, domain: str) -> bool:
        try:
            return bool(self.browser(domain).serial())
        except ssl.SSLError:
            return False


class Killed(BaseException):
    """Ends a call as the death of the program would."""


def killing_after(commands: int) -> Callable[[], None]:
    sent = count(1)

    def kill_when_due() -> None:
        if next(sent) >= commands:
            raise Killed

    return kill_when_due


def after_each_command(program: HAProxy, action: Callable[[], None]) -> HAProxy:
    ask = program._ask

    def ask_and_act(*arguments: str) -> str:
        answer = ask(*arguments)
        action()
        return answer

    program._ask = ask_and_act
    return program


def require_ipv6() -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")


def with_new_setting(route: Route, number: int) -> tuple[Route, ...]:
    """Add a route that needs another configuration, and so another process."""
    redirect = Domain(name="b.test", redirect=f"{number}.test")
    return route, msgspec.structs.replace(route, domain="b.test", settings=redirect)


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    made = Server(tmp_path)
    yield made
    made.program.end()
    made.program.close()


def test_a_request_goes_to_the_service_with_the_longest_path_and_says_who_asks(server: Server) -> None:
    web, api = Upstream("web"), Upstream("api")
    server.program.serve((web.at("a.test"), api.at("a.test", "/api")), {"a.test": A})
    browser = server.browser("a.test")
    paths = {path: browser.get(path)[1].partition("\n")[0] for path in ("/", "/api", "/api/x", "/apis")}
    assert paths == {"/": "web", "/api": "api", "/api/x": "api", "/apis": "web"}
    _, seen = browser.get("/", "X-Forwarded-For: 1.2.3.4", "X-Real-IP: 1.2.3.4")
    assert "x-forwarded-for: 127.0.0.1\r\n" in seen.lower()
    assert "x-forwarded-proto: https\r\n" in seen.lower()
    assert "1.2.3.4" not in seen, "visitors cannot choose their address"


@pytest.mark.parametrize("hosts", [("0.0.0.0", "::"), ("::", "0.0.0.0"), ("127.0.0.1", "::1")])
def test_a_domain_answers_over_both_address_families(server: Server, hosts: tuple[str, str]) -> None:
    require_ipv6()
    server.program = server.restarted(hosts=hosts)
    server.program.serve((Upstream("web").at("a.test"),), {"a.test": A})
    assert server.browser("a.test").get("/")[0] == 200
    for address in ("127.0.0.1", "::1"):
        with socket.create_connection((address, server.http_port), 20) as connection:
            connection.sendall(b"GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
            assert connection.recv(12) == b"HTTP/1.1 308"


@pytest.mark.slow
def test_http_leads_to_https_and_other_domains_to_nothing(server: Server) -> None:
    server.program.serve((Upstream("web").at("a.test"),), {"a.test": A})
    answers = []
    for domain in ("a.test", "b.test"):
        with client(server.http_port) as connection:
            connection.sendall(f"GET /x?y=1 HTTP/1.1\r\nHost: {domain}:80\r\n\r\n".encode())
            response = HTTPResponse(connection)
            response.begin()
            answers.append((response.status, response.getheader("Location")))
    assert answers == [(308, f"https://a.test:{server.https_port}/x?y=1"), (404, None)]
    with pytest.raises(ssl.SSLError):
        server.browser("b.test")


@pytest.mark.slow
def test_open_connections_survive_new_domains_and_certificates(server: Server) -> None:
    web, other = Upstream("web"), Upstream("other")
    server.program.serve((web.at("a.test"),), {"a.test": A})
    browser = server.browser("a.test")
    assert browser.get("/")[0] == 200
    program = server.restarted()
    assert program.served() == (web.at("a.test"),)
    renewed = issue(AUTHORITY, "a.test", time.time())
    program.serve((other.at("a.test"), web.at("b.test")), {"a.test": renewed, "b.test": B})
    assert browser.get("/")[1].startswith("other")
    assert server.browser("b.test").get("/")[1].startswith("web")
    assert server.browser("a.test").serial() != browser.serial()
    program.serve((web.at("b.test"),), {"b.test": B})
    assert browser.get("/")[0] == 404
    with pytest.raises(ssl.SSLError):
        server.browser("a.test")


@pytest.mark.slow
@pytest.mark.parametrize("wanted", [{"b.test": B}, {"a.test": A, "b.test": B}], ids=["same", "removed-one-returns"])
def test_the_program_can_be_killed_at_each_step_of_a_change_of_certificates(server: Server, wanted: dict) -> None:
    def assert_no_gap() -> None:
        assert all(server.has_certificate(domain) for domain in answering), commands

    routes = (Upstream("web").at("a.test"), Upstream("web").at("b.test"))
    for commands in count(1):
        server.program.serve(routes, {"a.test": A})
        with suppress(Killed):
            after_each_command(server.restarted(), killing_after(commands)).serve(routes, {"b.test": B})
            break
        answering = [domain for domain in wanted if server.has_certificate(domain)]

        assert not after_each_command(server.restarted(), assert_no_gap).serve(routes, wanted)

        assert [domain for domain in ("a.test", "b.test") if server.has_certificate(domain)] == [*wanted]
        files = sorted(file.name for file in (server.folder / ".domains").glob("*.pem"))
        listed = (server.folder / ".domains/certificates").read_text().splitlines()
        assert sorted(listed) == [f"{file} {domain}" for file, domain in zip(files, wanted, strict=True)]
    assert commands > 8


@pytest.mark.slow
@pytest.mark.parametrize("start", ["first", "reload", "not-begun"])
def test_the_program_can_be_killed_while_a_process_starts(server: Server, start: str) -> None:
    folder, route = server.folder / ".domains", Upstream("web").at("a.test")
    config, next_config = folder / "haproxy.cfg", folder / "next.cfg"
    routes = with_new_setting(route, 1)
    server.program.serve(routes, {"a.test": A})
    first_config = config.read_text()
    if start == "not-begun":
        next_config.write_text(first_config.replace("unix@control-", "unix@control-0"))
    elif start == "reload":
        routes = with_new_setting(route, 2)
        server.program.serve(routes, {"a.test": A})
        config.rename(next_config)
        config.write_text(first_config)
    else:
        config.rename(next_config)
    (folder / ".a.test-0.pem.xyz.new").write_text(A)

    program = server.restarted()
    pid = program.pid()
    assert pid and [served.domain for served in program.served()] == ["a.test", "b.test"]
    program.serve(routes, {"a.test": A, "b.test": B})

    assert server.has_certificate("b.test") and server.restarted().pid() == pid
    assert not next_config.exists() and not [*folder.glob(".*")]


@pytest.mark.slow
@pytest.mark.parametrize("is_running", [False, True])
def test_certificates_that_it_refuses_fail_alone(server: Server, is_running: bool) -> None:
    web = Upstream("web")
    if is_running:
        server.program.serve((web.at("a.test"),), {"a.test": A, "old.test": Made("old.test").pem})
    wrong = {
        "old.test": Made("old.test", key=rsa_key(1024)).pem,
        "weak.test": Made("weak.test", key=rsa_key(1024)).pem,
        "mixed.test": Made("mixed.test").certificate + Made().key,
    }
    refused = server.program.serve((web.at("a.test"), web.at("b.test")), {"a.test": A, **wrong, "b.test": B})
    assert refused.keys() == wrong.keys()
    assert refused["weak.test"].startswith("unable to load SSL certificate into SSL Context")
    assert [server.browser(domain).get("/")[0] for domain in ("a.test", "b.test")] == [200, 200]
    assert not server.program.serve((web.at("weak.test"),), {"weak.test": issue(AUTHORITY, "weak.test", time.time())})
    assert server.browser("weak.test").get("/")[0] == 200


@pytest.mark.slow
@pytest.mark.parametrize("is_running", [False, True])
def test_each_domain_gets_its_certificate_also_wildcards_and_long_names(server: Server, is_running: bool) -> None:
    routes, long = (Upstream("web").at("a.test"),), ".".join(["x" * 62] * 4) + ".x"
    if is_running:
        server.program.serve(routes, {"a.test": A})
    wild = Made("a.test", "*.a.test", "*.b.test")
    marked = f"Authority: https://10.0.0.9/directory\n{A}"
    given = {"*.a.test": wild.pem, "x.b.test": wild.pem, "a.test": marked, long: issue(AUTHORITY, long, time.time())}
    assert not server.program.serve(routes, given)
    assert server.browser("a.test").serial() != server.browser(long).serial()
    for domain in ("any.a.test", "x.b.test"):
        assert Browser(server.https_port, domain, wild.certificate).serial()


@pytest.mark.slow
def test_another_port_takes_over_without_closing_connections(server: Server) -> None:
    web = Upstream("web")
    server.program.serve((web.at("a.test"),), {"a.test": A})
    browser = server.browser("a.test")
    assert browser.get("/")[0] == 200
    moved = server.restarted(https_port=server.https_port + 1)
    moved.serve((web.at("a.test"),), {"a.test": A})
    assert browser.get("/")[0] == 200
    assert server.browser("a.test", server.https_port + 1).get("/")[0] == 200
    moved.close()


@pytest.mark.slow
def test_more_routes_than_fit_into_one_command(server: Server) -> None:
    web = Upstream("web")
    server.program.serve((web.at("a.test"),), {"a.test": A})
    many = [web.at("a.test", f"/{'x' * 50}-{number}") for number in range(500)]
    server.program.serve(tuple(many), {"a.test": A})
    assert [server.browser("a.test").get(one.path)[0] for one in (many[0], many[-1])] == [200, 200]
    assert server.browser("a.test").get("/")[0] == 404


@pytest.mark.slow
@pytest.mark.parametrize("has_restarted", [False, True])
def test_without_a_disk_routes_move_and_a_new_guard_closes_its_domain(server: Server, has_restarted: bool) -> None:
    def refuse(*_: object) -> None:
        raise OSError(errno.EROFS, "Read-only file system")

    old, new, certificates = Upstream("old"), Upstream("new"), {"a.test": A, "b.test": B}
    before = old.at("a.test"), old.at("b.test")
    guard = Domain(name="b.test", allow=("10.0.0.0/8",))
    guarded = new.at("a.test"), msgspec.structs.replace(new.at("b.test"), settings=guard, is_strict=True)
    server.program.serve(before, certificates)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(haproxy, "replace_file", refuse)
        for routes in ((new.at("a.test"), new.at("b.test")), guarded):
            with pytest.raises(OSError, match="Read-only"):
                server.program.serve(routes, certificates)
        assert server.browser("a.test").get("/")[1].startswith("new")
        assert server.browser("b.test").get("/")[0] == 503
        assert server.program.served() == (new.at("a.test"),)

        (server.restarted() if has_restarted else server.program).serve(before, certificates)
        assert server.browser("b.test").get("/")[1].startswith("old")
    server.program.serve(guarded, certificates)
    assert server.browser("b.test").get("/")[0] == 403


def test_a_port_that_is_in_use_is_named(server: Server) -> None:
    with socket.create_server(("127.0.0.1", server.https_port)), pytest.raises(WebServerAway) as away:
        server.program.serve((Upstream("web").at("a.test"),), {"a.test": A})
    told = f"port {server.https_port} is in use; stop the program that listens there, or set WEB_PORTS"
    assert str(away.value) == told


def test_without_the_program_users_learn_what_to_install(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", "/nowhere")
    monkeypatch.setattr(haproxy, "_PLACES", ())
    with pytest.raises(WebServerAway) as away:
        server.program.serve((Upstream("web").at("a.test"),), {"a.test": A})
    assert away.value.lacks == "haproxy"


@pytest.mark.slow
def test_it_ends_with_its_folder(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(haproxy, "_KEEPER", haproxy._KEEPER.replace("sleep 5", "sleep 0.1"))
    server.program.serve((Upstream("web").at("a.test"),), {"a.test": A})
    shutil.rmtree(server.folder / haproxy.FOLDER)

    def is_gone() -> bool:
        try:
            client(server.https_port).close()
        except OSError:
            return True
        return False

    assert until(is_gone)


@pytest.mark.slow
def test_all_addresses_stay_open_when_settings_change(server: Server) -> None:
    require_ipv6()
    server.program, faults = server.restarted(hosts=("127.0.0.1", "::1")), []
    server.program.report_fault, route = faults.append, Upstream("web").at("a.test")
    for number in range(4):
        server.program.serve(with_new_setting(route, number), {"a.test": A})
        assert server.browser("a.test").get("/")[0] == 200
    assert not faults


@pytest.mark.slow
def test_an_address_that_a_change_has_closed_is_named_and_opened(
    server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without `v6only`, HAProxy 2.6 loses the sockets for IPv4 when it takes over."""
    require_ipv6()
    bind = haproxy_config._bind
    monkeypatch.setattr(haproxy_config, "_bind", lambda host, port: bind(host, port).removesuffix(" v6only"))
    server.program, route = server.restarted(hosts=("127.0.0.1", "::1")), Upstream("web").at("a.test")
    server.program.serve((route,), {"a.test": A})
    try:
        server.program.serve(with_new_setting(route, 1), {"a.test": A})
    except WebServerAway as error:
        assert str(error) == f"HAProxy does not listen on 127.0.0.1 port {server.http_port}"  # noqa: PT017
        server.program.serve(with_new_setting(route, 1), {"a.test": A})
    assert server.browser("a.test").get("/")[0] == 200


@pytest.mark.slow
def test_a_process_that_has_stopped_listening_is_replaced(server: Server) -> None:
    routes, faults = (Upstream("web").at("a.test"),), []
    server.program.report_fault = faults.append
    server.program.serve(routes, {"a.test": A})
    server.program._ask("disable frontend web")
    server.program.serve(routes, {"a.test": A})
    assert faults == [f"HAProxy does not listen on 127.0.0.1 port {server.http_port}"]
    assert server.browser("a.test").get("/")[0] == 200


@pytest.mark.slow
@pytest.mark.parametrize("has_restarted", [False, True])
def test_a_frozen_process_is_replaced(server: Server, has_restarted: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(supervision, "MAX_IDLE_S", 1.0)
    routes, faults = (Upstream("web").at("a.test"),), []
    server.program.serve(routes, {"a.test": A})
    frozen = server.program.pid()
    os.kill(frozen, signal.SIGSTOP)
    # Its other threads continue until the first one has handled the signal.
    assert until(lambda: all(") T " in file.read_text() for file in Path(f"/proc/{frozen}/task").glob("*/stat")))
    if has_restarted:
        server.program.close()
        server.program = server.restarted()
    server.program.report_fault = faults.append
    server.program.serve(routes, {"a.test": A})
    assert faults == ["HAProxy did not answer for 1 s and is being replaced"]
    assert not activity_of(frozen).is_alive and server.program.is_running()
    assert server.browser("a.test").get("/")[0] == 200


@pytest.mark.slow
def test_only_the_newest_of_the_replaced_processes_remain(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(haproxy, "MAX_OLD_PROCESSES", 2)
    route, pids, browsers = Upstream("web").at("a.test"), [], []
    for number in range(5):
        server.program.serve(with_new_setting(route, number), {"a.test": A})
        pids.append(server.program.pid())
        browsers.append(server.browser("a.test"))
        assert browsers[-1].get("/")[0] == 200
    assert [activity_of(pid).is_alive for pid in pids] == [False, False, True, True, True]
    assert [browser.get("/")[0] for browser in browsers[2:]] == [200] * 3


@pytest.mark.slow
def test_the_replica_learns_that_the_visitor_of_a_quiet_stream_has_left(server: Server) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(20)
        route = Route(domain="a.test", path="", host="127.0.0.1", port=listener.getsockname()[1])
        server.program.serve((route,), {"a.test": A})
        trusted = ssl.create_default_context(cadata=without_key(AUTHORITY))
        with trusted.wrap_socket(client(server.https_port), server_hostname="a.test") as visitor:
            visitor.sendall(b"GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
            replica, _ = listener.accept()
            replica.settimeout(20)
            assert replica.recv(65_536).startswith(b"GET / ")
            replica.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n")
            response = HTTPResponse(visitor)
            response.begin()
            assert response.read(2) == b"hi"
            response.close()
    with replica, suppress(ConnectionResetError):
        assert replica.recv(1) == b""


@pytest.mark.slow
def test_an_updated_program_takes_over_once_it_works(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    def update(source: str) -> None:
        Path(shutil.copy(source, server.folder / "new")).replace(server.folder / "haproxy")

    program = shutil.which("haproxy", path="/usr/sbin:" + os.environ["PATH"])
    update(program)
    monkeypatch.setenv("PATH", f"{server.folder}:{os.environ['PATH']}")
    monkeypatch.setattr(updated_code, "CHECK_S", 0.0)
    routes = (Upstream("web").at("a.test"),)
    server.program.serve(routes, {"a.test": A})
    before, browser = server.program.pid(), server.browser("a.test")
    if not os.access(f"/proc/{before}/exe", os.R_OK):
        pytest.skip("this user may not examine HAProxy's process")

    update(shutil.which("false"))
    server.program.serve(routes, {"a.test": A})
    assert (server.program.pid(), browser.get("/")[0]) == (before, 200)

    update(program)
    server.program.serve(routes, {"a.test": A})
    after = server.program.pid()
    assert after not in (0, before) and browser.get("/")[0] == 200
    until(lambda: not activity_of(before).is_alive)
    server.program.serve((Upstream("next").at("a.test"),), {"a.test": A})
    assert server.program.pid() == after and server.browser("a.test").get("/")[1].startswith("next")
