"""The supported DNS providers and their settings. Errors never contain the value of a setting."""

import re
from collections.abc import Mapping
from typing import NamedTuple

from ..parsing.errors import InvalidCall
from ..state.values.dns import DnsZone

OCTODNS = "octodns==1.23.0"
MAX_VALUE = 2_000
_LABEL = re.compile(r"[a-z0-9-]{1,63}", re.ASCII)


class Provider(NamedTuple):
    """A provider of octoDNS. Settings are the arguments of its class, in capitals."""

    requirement: str
    class_path: str
    required: tuple[str, ...]
    optional: tuple[str, ...] = ()
    defaults: Mapping[str, object] = {}


PROVIDERS = {
    "bind": Provider(
        "octodns-bind>=1.1.0,<2",
        "octodns_bind.Rfc2136Provider",
        ("HOST", "KEY_NAME", "KEY_SECRET"),
        ("PORT", "KEY_ALGORITHM"),
        {"key_algorithm": "hmac-sha256", "timeout": 5},
    ),
    "cloudflare": Provider(
        "octodns-cloudflare>=1.2.0,<2",
        "octodns_cloudflare.CloudflareProvider",
        ("TOKEN",),
        ("ACCOUNT_ID",),
        # By default, it raises TTLs to 120, needs access to page rules, and sleeps for five minutes after an error.
        {"min_ttl": 30, "pagerules": False, "retry_count": 0},
    ),
    "hetzner": Provider(
        "octodns-hetzner>=2.0.0,<3",
        "octodns_hetzner.HetznerProvider",
        ("TOKEN",),
        # The default is the older API, with which an update first deletes all addresses.
        defaults={"backend": "hcloud"},
    ),
    "powerdns": Provider(
        "octodns-powerdns>=1.2.0,<2", "octodns_powerdns.PowerDnsProvider", ("HOST", "API_KEY"), ("PORT", "SCHEME")
    ),
    "route53": Provider(
        "octodns-route53>=1.3.1,<2",
        "octodns_route53.Route53Provider",
        ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY"),
        # Otherwise, it fails if any public zone of the account has a private twin.
        defaults={"private": False},
    ),
}


def read_zone_name(text: str) -> str:
    """Return the name in lowercase, and without a final dot. Raises InvalidCall."""
    name = text.lower().removesuffix(".")
    if len(name) > 253 or not all(map(_LABEL.fullmatch, name.split("."))):
        hint = "use a name such as example.com, and the xn-- form of international names"
        raise InvalidCall("$.zone", f"{text[:100]!r} is not a DNS zone", hint)
    return name


def read_zone(name: str, provider: str, settings: Mapping[str, str], *, is_private: bool) -> DnsZone:
    """Check what a user has entered. Raises InvalidCall."""
    if provider not in PROVIDERS:
        raise InvalidCall("$.provider", f"{provider[:100]!r} is not a DNS provider", f"use {', '.join(PROVIDERS)}")
    required, optional = PROVIDERS[provider].required, PROVIDERS[provider].optional
    hint = f"{provider} needs {', '.join(required)}" + (f", and accepts {', '.join(optional)}" if optional else "")
    given = {key.upper(): value.strip() for key, value in sorted(settings.items()) if value.strip()}
    if missing := [key for key in required if key not in given]:
        raise InvalidCall("$.settings", f"the setting {missing[0]} is missing", hint)
    for key, value in given.items():
        if key not in (*required, *optional):
            raise InvalidCall("$.settings", f"the setting {key[:20]!r} is unknown", hint)
        if len(value) > MAX_VALUE or not (value.isascii() and value.isprintable()):
            raise InvalidCall("$.settings", f"{key} is not valid", f"use up to {MAX_VALUE:,} ASCII characters")
    if not given.get("PORT", "0").isdigit() or "/" in given.get("HOST", "") or given.get("HOST", "").count(":") == 1:
        raise InvalidCall("$.settings", "HOST must be a name or an IP address, and PORT a number", hint)
    return DnsZone(name=read_zone_name(name), provider=provider, settings=given, is_private=is_private)


def provider_arguments(zone: DnsZone) -> dict[str, object]:
    return {**PROVIDERS[zone.provider].defaults, **{key.lower(): value for key, value in zone.settings.items()}}


def hide_credentials(text: str, zone: DnsZone) -> str:
    for key, value in zone.settings.items():
        if key in ("TOKEN", "API_KEY") or "SECRET" in key:
            text = text.replace(value, "***")
    return text
