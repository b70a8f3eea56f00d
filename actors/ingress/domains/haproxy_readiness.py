"""The health URL in HAProxy: its part of the configuration, and the map with its answer, such as `now ready|40123`."""

from .readiness import BROKEN, READY_PATH, SERVING, Readiness

READINESS, KEY = "readiness", "now"
ASKS_READY = f"path {READY_PATH}"
_ANSWER, _PULSE = (f"str({KEY}),map({READINESS}),field({number},|)" for number in (1, 2))
_HEADERS = "content-type text/plain hdr Cache-Control no-store"
_BODY = f'{_HEADERS} lf-string "%[{_ANSWER}]\\n"'
_ERRORS = "\n".join(f'  http-error status {status} {_HEADERS} string "{BROKEN}\\n"' for status in (502, 503, 504))
BACKEND = f"""\
backend {READINESS}
  http-request set-log-level silent
  http-request return status 503 {_BODY} unless {{ {_ANSWER} -m str {" ".join(SERVING)} }}
  http-request return status 200 {_BODY} if {{ {_PULSE} -m str 0 }}
  http-request set-dst str(127.0.0.1)
  http-request set-dst-port {_PULSE}
  http-response return status 200 {_BODY}
{_ERRORS}
  retries 0
  timeout server 2s
  server pulse 0.0.0.0 maxconn 16
"""


def encode_readiness(readiness: Readiness) -> str:
    return f"{KEY} {readiness.answer}|{readiness.pulse}\n"


def decode_readiness(text: str) -> Readiness:
    answer, _, pulse = text.removeprefix(KEY).strip().partition("|")
    return Readiness(answer, int(pulse)) if pulse.isdecimal() else Readiness()
