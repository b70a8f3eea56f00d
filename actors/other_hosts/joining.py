"""How a process joins a cluster. Its token authenticates the host that it contacts, and authorizes the request.

    RY1-KEY-SECRET      the public key of the host that created it, and the secret, both in base 32

A key pair is derived from the secret, which is therefore never sent. A connection with this key pair can only be used
to ask for admission. The messages are JSON, and their format does not depend on the version of the program, so that
an incompatible version gets a clear error.
"""

import hashlib
import re
from base64 import b32decode, b32encode
from collections.abc import Callable
from time import monotonic
from typing import Literal, NamedTuple

import msgspec
import zmq
from zmq.utils import z85
from zmq.utils.monitor import recv_monitor_message

from ..errors import InvalidRequest, RaftyardError
from ..state.nodes.hosts import HostRecord, Hosts
from ..transport.hello import Hello
from ..transport.zeromq import Guests, split

VERSION = "RY1"
ASK_AGAIN_MS = 250
KEY_BYTES = 32
ID = re.compile("[0-9a-f]{8}")
REFUSED = zmq.EVENT_HANDSHAKE_FAILED_AUTH | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
SILENCE_S = 5.0
"""A host that does not respond for this long is reported as unreachable."""


class CannotJoin(RaftyardError):
    """Why a process could not join, and what to do."""


class Token(NamedTuple):
    """What a process needs in order to join, apart from the address."""

    key: bytes
    """The public key of the host that created the token, in ZeroMQ's text format."""
    secret: str

    def __str__(self) -> str:
        return "-".join((VERSION, _text(z85.decode(self.key)), _text(bytes.fromhex(self.secret))))

    @staticmethod
    def read(text: str) -> Token:
        """Parse a token. Raises InvalidRequest."""
        hint = "copy the whole command that the other host printed"
        try:
            version, key, secret = text.strip().split("-")
            if version != VERSION:
                raise InvalidRequest(f"the token begins with {version[:10]!r}, not {VERSION}", hint=hint)
            return Token(z85.encode(_bytes(key, KEY_BYTES)), _bytes(secret, 16).hex())
        except ValueError:
            raise InvalidRequest("this is not a complete token", hint=hint) from None


class JoinRequest(msgspec.Struct, frozen=True, kw_only=True):
    """The request of a process that wants to join, with the text of its `Hello`."""

    hello: str
    host: HostRecord


class JoinAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """The response. `wait`: ask again, because the cluster has not decided yet."""

    status: Literal["wait", "admitted", "refused", "incompatible"]
    reason: str = ""
    hosts: Hosts = Hosts()


def new_key() -> str:
    """Generate a private key, in ZeroMQ's text format."""
    return str(zmq.curve_keypair()[1].decode())


def public_key(private: str) -> str:
    return str(zmq.curve_public(private.encode()).decode())


def guests(secret: str, version: str, answer: Callable[[HostRecord], JoinAnswer]) -> Guests:
    """Accept requests to join from processes that know the secret."""

    def answer_frame(frame: bytes) -> JoinAnswer:
        try:
            request = msgspec.json.decode(frame, type=JoinRequest)
        except msgspec.DecodeError as error:
            return JoinAnswer(status="incompatible", reason=f"it runs Raftyard {version} ({error})")
        if Hello(version).problem(Hello.read(request.hello)):
            return JoinAnswer(status="incompatible", reason=f"it runs Raftyard {version}")
        try:
            split(request.host.address)
            if ID.fullmatch(request.host.id) is None:
                raise ValueError("an id has 8 hexadecimal digits")
            if len(z85.decode(request.host.key.encode())) != KEY_BYTES:
                raise ValueError("a key of another length")
        except (ValueError, InvalidRequest) as error:
            return JoinAnswer(status="refused", reason=f"its id, address or key is not valid: {error}")
        return answer(request.host)

    return Guests(zmq.curve_public(_private(secret)), lambda frame: msgspec.json.encode(answer_frame(frame)))


def ask_to_join(address: str, token: Token, host: HostRecord, within_s: float) -> Hosts:
    """Ask until the cluster has admitted this process, and return all hosts. Raises CannotJoin, InvalidRequest."""
    split(address)
    context = zmq.Context()
    try:
        dealer = context.socket(zmq.DEALER)
        dealer.linger = 0
        dealer.immediate = True
        dealer.maxmsgsize = 1 << 20
        dealer.reconnect_ivl = 100
        private = _private(token.secret)
        dealer.curve_secretkey, dealer.curve_publickey = private, zmq.curve_public(private)
        dealer.curve_serverkey = token.key
        monitor = dealer.get_monitor_socket()
        dealer.ipv6 = address.startswith("[")
        dealer.connect(f"tcp://{address}")
        request = JoinRequest(hello=str(Hello(host.version)), host=host)
        return _ask(dealer, monitor, address, request, within_s)
    finally:
        context.destroy(0)


def _ask(
    dealer: zmq.Socket[bytes], monitor: zmq.Socket[bytes], address: str, request: JoinRequest, within_s: float
) -> Hosts:
    frame = msgspec.json.encode(request)
    began = heard = monotonic()
    said = ""
    while True:
        try:
            dealer.send(frame, zmq.NOBLOCK)
        except zmq.Again:
            pass  # Not connected yet.
        _check(monitor, address)
        if dealer.poll(ASK_AGAIN_MS):
            heard = monotonic()
            answer = _read(dealer.recv())
            if answer.status == "admitted":
                return answer.hosts
            if answer.status == "incompatible":
                hint = "install the version of the other hosts here"
                raise CannotJoin(
                    f"incompatible version: {answer.reason}, and this host {request.host.version}", hint=hint
                )
            said = answer.reason
            if answer.status == "refused":
                raise CannotJoin(f"{address} refuses this host: {said}")
        if monotonic() - heard > SILENCE_S:
            hint = "check the address and the firewall, and that Raftyard runs there"
            raise CannotJoin(f"{address} is unreachable: no answer within {SILENCE_S:g} s", hint=hint)
        if monotonic() - began > within_s:
            hint = "most of its hosts must be running; then run this command again"
            raise CannotJoin(f"the cluster did not decide within {within_s:g} s{said and f': {said}'}", hint=hint)


def _check(monitor: zmq.Socket[bytes], address: str) -> None:
    """Raise CannotJoin if the host rejected the keys, because trying again would not help."""
    while monitor.poll(0):
        if recv_monitor_message(monitor)["event"] & REFUSED:
            hint = "use the address and the token of the same host; a token that was replaced is no longer valid"
            raise CannotJoin(f"wrong token: {address} does not accept it", hint=hint)


def _read(frame: bytes) -> JoinAnswer:
    try:
        return msgspec.json.decode(frame, type=JoinAnswer)
    except msgspec.DecodeError as error:
        raise CannotJoin(f"incompatible version: its answer cannot be read ({error})") from None


def _private(secret: str) -> bytes:
    digest = hashlib.blake2b(bytes.fromhex(secret), digest_size=32, person=b"raftyard join 1").digest()
    private: bytes = z85.encode(digest)
    return private


def _text(data: bytes) -> str:
    return b32encode(data).decode().rstrip("=").lower()


def _bytes(text: str, size: int) -> bytes:
    """Decode a text in base 32 to this many bytes. Raises ValueError."""
    data = b32decode(text.upper() + "=" * (-len(text) % 8))
    if len(data) != size:
        raise ValueError(f"{len(data)} bytes, not {size}")
    return data
