"""Recognizes URLs that are credentials themselves: whoever knows the address of a webhook can post to it."""

import re
from collections.abc import Iterator

_URL = re.compile(r"""(?<![a-z0-9+])(?P<scheme>[a-z0-9+]+)://(?P<rest>[^\s\0,'"]+)""", re.IGNORECASE)
_HOST = re.compile(r"[^/?#]*[/?#]?")
_NOTIFIERS = frozenset(
    {
        *("apprise", "bark", "dingtalk", "discord", "gchat", "generic", "googlechat", "gotify", "hassio", "ifttt"),
        *("join", "lark", "mailgun", "matrix", "mattermost", "mmost", "msteams", "ntfy", "opsgenie", "pagerduty"),
        *("pbul", "pover", "pushbullet", "pushover", "rocket", "rocketchat", "sendgrid", "slack", "teams"),
        *("telegram", "tgram", "twilio", "workflows", "zulip"),
    }
)
"""Schemes of Apprise and Shoutrrr, in which even the host can be a token."""
_KNOWN_ADDRESS = re.compile(
    r"^(?:hooks?\.|hc-ping\.com/|ntfy\.|nosnch\.in/|cronitor\.link/|heartbeat\.|api\.telegram\.org/bot"
    r"|chat\.googleapis\.com/|maker\.ifttt\.com/)|webhook\.(?:office\.com|site)/|[?&](?:sig|signature|x-amz-signature)="
    r"|/(?:(?:web)?hooks?|ping|api/push|heartbeat)/[\w/-]{12}",
    re.IGNORECASE,
)
_TELLING_NAME = re.compile("hook|notif|slack|discord|heartbeat|(?<![a-z])(?:ping|push)", re.IGNORECASE)
_NAME_BEFORE = re.compile(r"""(?<![\w.-])[\w.-]+[=:\s\0'"]{1,4}\Z""")
_MAX_NAME = 64


def find_secret_addresses(text: str, name: str = "") -> Iterator[tuple[int, int]]:
    """Yield the start and end of the secret part of each such URL. `name` is the variable that contains the text."""
    if "://" not in text:
        return
    for url in _URL.finditer(text):
        scheme = url["scheme"].lower().partition("+")[0]
        start, end = url.span("rest")
        if scheme in _NOTIFIERS or scheme.removesuffix("s") in _NOTIFIERS:
            yield start, end
        elif scheme in ("http", "https") and (host := _HOST.match(text, start, end)) and host.end() < end:
            option = _NAME_BEFORE.search(text[max(0, url.start() - _MAX_NAME) : url.start()])
            if _KNOWN_ADDRESS.search(url["rest"]) or _TELLING_NAME.search(f"{name} {option[0] if option else ''}"):
                yield host.end(), end
