"""The settings that `Yard` takes as further arguments. Written by docs/generate.py, for type checkers."""

from typing import Literal, TypedDict


class YardSettings(TypedDict, total=False):
    peer_port: int | str | None
    node_port: int | str | None
    default_host: str | None
    peer_host: str | None
    public_host: str | None
    server_names: object
    dashboard_domain: str | None
    publish_host: str | None
    web_host: str | None
    web_ports: object
    trusted_proxies: object
    request_log: bool | str | None
    certificates: str | None
    certificates_root: object
    capacity: int | str | None
    token: str | None
    plain_http: bool | str | None
    threads: int | str | None
    key_file: object
    output_days: int | str | None
    output_mib: int | str | None
    replica_output_mib: int | str | None
    engines: object
    allow_insecure_engines: bool | str | None
    allow_mounts: object
    allow_privileged: bool | str | None
    allow_engine_socket: bool | str | None
    stack_network: Literal["local", "encrypted", "unencrypted"] | None
    stack_addresses: str | None
    page: Literal["full", "read-only", "off"] | None
