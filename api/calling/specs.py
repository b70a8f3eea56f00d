"""The dictionaries that `Client.update` and `Client.settings` take. Written by docs/generate.py.

Only type checkers use them. None resets a field, and docs/services.md explains each.
"""

from collections.abc import Mapping, Sequence
from typing import Literal, Required, TypedDict


class Spec(TypedDict, total=False):
    mode: Literal["replicated", "global", "replicated-job", "global-job", "cron"] | None
    replicas: int | None
    max_concurrent: int | None
    time_limit_s: float | None
    description: str | None
    image: str | None
    command: list[str] | tuple[str, ...] | None
    env: Mapping[str, str | None] | None
    labels: Mapping[str, str | None] | None
    reservations: Reservations | None
    limits: Limits | None
    ports: Sequence[HostPort] | None
    domains: Sequence[Domain | str] | None
    placement: Placement | None
    restart: RestartPolicy | None
    replace_after_s: float | None
    depends_on: Mapping[str, Literal["started", "healthy", "completed"] | None] | None
    restarts_with: list[str] | tuple[str, ...] | None
    simulate: Simulated | None
    update: UpdatePolicy | None
    rollback: UpdatePolicy | None
    priority: int | None
    force_update: int | None
    autoscale: Autoscale | None
    schedule: str | None
    time_zone: str | None
    overlap: Literal["forbid", "allow", "replace"] | None
    window_s: float | None
    runtime: Literal["", "simulated", "container", "process"] | None
    entrypoint: list[str] | tuple[str, ...] | None
    user: str | None
    working_dir: str | None
    hostname: str | None
    container_labels: Mapping[str, str | None] | None
    volumes: Sequence[Mount] | None
    secrets: Sequence[MountedFile] | None
    configs: Sequence[MountedFile] | None
    networks: Mapping[str, Network | None] | None
    network_mode: str | None
    pid: Literal["", "host"] | None
    ipc: Literal["", "host", "shareable", "private"] | None
    extra_hosts: list[str] | tuple[str, ...] | None
    dns: list[str] | tuple[str, ...] | None
    healthcheck: Healthcheck | None
    stop_signal: str | None
    stop_grace_period_s: float | None
    init: bool | None
    read_only: bool | None
    tty: bool | None
    stdin_open: bool | None
    privileged: bool | None
    cap_add: list[str] | tuple[str, ...] | None
    cap_drop: list[str] | tuple[str, ...] | None
    devices: list[str] | tuple[str, ...] | None
    group_add: list[str] | tuple[str, ...] | None
    security_opt: list[str] | tuple[str, ...] | None
    sysctls: Mapping[str, str | None] | None
    ulimits: Mapping[str, Ulimit | None] | None
    shm_size_mib: int | None
    pull_policy: Literal["missing", "always", "never"] | None
    logging: Logging | None
    engine_options: EngineOptions | None
    container_name: str | None
    expose: list[str] | tuple[str, ...] | None
    backups: Sequence[VolumeBackup] | None
    standbys: int | None
    cluster: NestedCluster | None
    copies: int | None
    direct_ports: bool | None
    pre_start_of: str | None
    reruns: int | None
    check_pages: Sequence[Page] | None


class Reservations(TypedDict, total=False):
    slots: int | None
    cpu_milli: int | None
    memory_mib: int | None
    gpus: int | None
    custom: Mapping[str, int | None] | None
    gpu_milli: int | None
    gpu_models: list[str] | tuple[str, ...] | None


class Limits(TypedDict, total=False):
    cpu_milli: int | None
    memory_mib: int | None
    pids: int | None
    memory_swap_mib: int | None


class HostPort(TypedDict, total=False):
    published: Required[int]
    target: int
    protocol: Literal["tcp", "udp"]
    mode: Literal["host", "ingress"]
    host_ip: str
    proxy_protocol: bool


class Domain(TypedDict, total=False):
    name: Required[str]
    path: str
    target: int
    match: Literal["below", "exact", "prefix"]
    password: list[str] | tuple[str, ...]
    allow: list[str] | tuple[str, ...]
    redirect: str
    temporary: bool
    strip_prefix: bool
    protocol: Literal["http", "https", "grpc"]
    sticky: bool
    compress: bool
    headers: list[str] | tuple[str, ...]
    unavailable_page: str


class Placement(TypedDict, total=False):
    constraints: list[str] | tuple[str, ...] | None
    preferences: list[str] | tuple[str, ...] | None
    max_replicas_per_node: int | None
    platforms: Sequence[Platform] | None
    profile: Literal["", "spread", "binpack", "cosine", "mixed", "usage"] | None
    affinities: Sequence[Affinity] | None
    tied_to: list[str] | tuple[str, ...] | None
    taken_over: TakenOver | None
    guarded: GuardedPorts | None


class Platform(TypedDict, total=False):
    os: str
    arch: str


class Affinity(TypedDict, total=False):
    constraint: str
    service: str
    weight: int


class TakenOver(TypedDict, total=False):
    nodes: list[str] | tuple[str, ...] | None
    ports: bool | None
    networks: bool | None


class GuardedPorts(TypedDict, total=False):
    nodes: list[str] | tuple[str, ...] | None
    ports: list[str] | tuple[str, ...] | None


class RestartPolicy(TypedDict, total=False):
    condition: Literal["any", "on-failure", "none"] | None
    delay_s: float | None
    max_delay_s: float | None
    max_attempts: int | None
    window_s: float | None
    reset_s: float | None
    unless_stopped: bool | None


class Simulated(TypedDict, total=False):
    start_s: float | None
    fails_to_start: bool | None
    run_s: float | None
    exit_code: int | None
    usage: Mapping[str, float | None] | None
    demand: Mapping[str, float | Sequence[DemandStep] | None] | None


class DemandStep(TypedDict, total=False):
    total: Required[float]
    after_s: float


class UpdatePolicy(TypedDict, total=False):
    parallelism: int | None
    delay_s: float | None
    monitor_s: float | None
    max_failure_ratio: float | None
    failure_action: Literal["", "pause", "continue", "rollback"] | None
    order: Literal["", "stop-first", "start-first"] | None


class Autoscale(TypedDict, total=False):
    max: int | None
    target: float | None
    metric: str | None
    min: int | None
    tolerance: float | None
    stabilisation_s: Stabilisation | None
    every_s: float | None


class Stabilisation(TypedDict, total=False):
    up: float | None
    down: float | None


class Mount(TypedDict, total=False):
    target: Required[str]
    type: Literal["volume", "bind", "tmpfs"]
    source: str
    read_only: bool
    external: bool
    exact_name: bool
    driver: str
    driver_opts: Mapping[str, str]
    size_mib: int
    options: str
    anywhere: bool
    shared: bool
    owner: VolumeOwner | None
    nocopy: bool
    subpath: str
    recursive: Literal["", "disabled", "writable", "readonly"]
    labels: Mapping[str, str]


class VolumeOwner(TypedDict, total=False):
    uid: int
    gid: int
    mode: int


class MountedFile(TypedDict, total=False):
    target: Required[str]
    content: str
    is_base64: bool
    uid: int
    gid: int
    mode: int
    is_redacted: bool


class Network(TypedDict, total=False):
    aliases: list[str] | tuple[str, ...] | None
    external: bool | None
    exact_name: bool | None
    internal: bool | None
    ipv4_address: str | None
    ipv6_address: str | None
    driver: str | None
    driver_opts: Mapping[str, str | None] | None
    subnets: Sequence[Subnet] | None
    enable_ipv6: bool | None
    ipam_driver: str | None
    ipam_options: Mapping[str, str | None] | None
    labels: Mapping[str, str | None] | None
    mac_address: str | None
    link_local_ips: list[str] | tuple[str, ...] | None
    interface_name: str | None
    priority: int | None
    gw_priority: int | None
    endpoint_opts: Mapping[str, str | None] | None


class Subnet(TypedDict, total=False):
    subnet: Required[str]
    gateway: str
    ip_range: str
    aux_addresses: Mapping[str, str]


class Healthcheck(TypedDict, total=False):
    http: str | None
    tcp: int | None
    test: list[str] | tuple[str, ...] | None
    disable: bool | None
    interval_s: float | None
    timeout_s: float | None
    retries: int | None
    start_period_s: float | None
    start_interval_s: float | None


class Ulimit(TypedDict, total=False):
    soft: int | None
    hard: int | None


class Logging(TypedDict, total=False):
    max_size_mib: int | None
    max_files: int | None
    driver: str | None
    options: Mapping[str, str | None] | None


class EngineOptions(TypedDict, total=False):
    platform: str | None
    runtime: str | None
    cpuset: str | None
    domainname: str | None
    dns_search: list[str] | tuple[str, ...] | None
    dns_opt: list[str] | tuple[str, ...] | None
    cgroup: Literal["", "host", "private"] | None
    userns_mode: Literal["", "host"] | None
    uts: Literal["", "host"] | None
    device_cgroup_rules: list[str] | tuple[str, ...] | None
    unset_env: list[str] | tuple[str, ...] | None
    post_start: Sequence[StartCommand] | None
    endpoint_mode: Literal["vip", "dnsrr"] | None
    pre_stop: Sequence[StartCommand] | None
    ipc_of: str | None
    pid_of: str | None
    volume_image: str | None
    annotations: Mapping[str, str | None] | None
    blkio_config: BlockIo | None
    cgroup_parent: str | None
    cpu_period: int | None
    cpu_quota: int | None
    cpu_rt_period: int | None
    cpu_rt_runtime: int | None
    cpu_shares: int | None
    mac_address: str | None
    mem_swappiness: int | None
    oom_kill_disable: bool | None
    oom_score_adj: int | None
    storage_opt: Mapping[str, str | None] | None
    device_requests: Sequence[DeviceRequest] | None
    check_times: CheckTimes | None
    pull_interval_s: float | None


class StartCommand(TypedDict, total=False):
    command: Required[list[str] | tuple[str, ...]]
    user: str
    working_dir: str
    privileged: bool
    env: Mapping[str, str]


class BlockIo(TypedDict, total=False):
    weight: int | None
    weight_device: Sequence[DiskWeight] | None
    device_read_bps: Sequence[DiskRate] | None
    device_read_iops: Sequence[DiskRate] | None
    device_write_bps: Sequence[DiskRate] | None
    device_write_iops: Sequence[DiskRate] | None


class DiskWeight(TypedDict, total=False):
    path: Required[str]
    weight: Required[int]


class DiskRate(TypedDict, total=False):
    path: Required[str]
    rate: Required[int]


class DeviceRequest(TypedDict, total=False):
    driver: str
    count: int
    device_ids: list[str] | tuple[str, ...]
    capabilities: list[str] | tuple[str, ...]
    options: Mapping[str, str]


class CheckTimes(TypedDict, total=False):
    interval_s: float | None
    timeout_s: float | None
    retries: int | None
    start_period_s: float | None
    start_interval_s: float | None


class VolumeBackup(TypedDict, total=False):
    volume: Required[str]
    to: Required[str]
    password: str
    schedule: str
    time_zone: str
    keep: Keep
    before: list[str] | tuple[str, ...]
    pause: bool
    env: Mapping[str, str]
    restore_after_s: float | None
    before_timeout_s: float
    before_release: bool
    project_path: str
    never_pause: bool
    required_for_release: bool


class Keep(TypedDict, total=False):
    last: int
    hourly: int
    daily: int
    weekly: int
    monthly: int
    yearly: int


class NestedCluster(TypedDict, total=False):
    capacity: int | None


class Page(TypedDict, total=False):
    path: Required[str]
    domain: str
    status: int


class SettingsChanges(TypedDict, total=False):
    preemption: bool | None
    replace_after_s: float | None
