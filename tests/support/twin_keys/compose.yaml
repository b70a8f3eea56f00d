# The keys that every supported Docker can run. ${DISK} is a block device of the host.
version: "3"
name: shop
x-raftyard: {docker_networks: true}
include:
  - {path: included.yaml, env_file: settings.env, project_directory: .}

x-idle: &idle {image: "busybox:1", command: sleep 1d, stop_signal: SIGKILL}

services:
  program:
    extends: {file: included.yaml, service: included}
    entrypoint: [env]
    command: sleep 2d
    user: "1000:1000"
    group_add: ["1001"]
    working_dir: /tmp
    hostname: counter
    domainname: shop.test
    container_name: shop-program
    environment: {COLOUR: blue}
    env_file: [{path: settings.env, format: raw, required: true}]
    labels: {team: shop}
    label_file: settings.env
    init: true
    cpus: 0.5
    tty: true
    stdin_open: true
    read_only: true
    attach: false
    isolation: default
    platform: linux
    runtime: runc
    pull_policy: weekly
    pull_refresh_after: 12h
    restart: unless-stopped
    stop_grace_period: 3s
    logging: {driver: json-file, options: {max-size: 5m, max-file: "2", tag: shop}}
    healthcheck:
      {test: "true", interval: 1s, timeout: 20s, retries: 5, start_period: 30s, disable: false}
    secrets: [{source: password, target: key, uid: "1000", gid: "1000", mode: 0400}]
    develop:
      watch:
        - path: .
          action: sync+exec
          target: /app
          ignore: [data]
          include: ["*.py"]
          initial_sync: true
          exec: {command: "true", user: root, privileged: false, working_dir: /, environment: {MODE: test}}

  limited:
    <<: *idle
    scale: 2
    volumes: ["data:/data"]
    cpuset: "0"
    cpu_shares: 512
    cpu_period: 50000
    cpu_quota: 25000
    cpu_count: 1
    cpu_percent: 50
    mem_limit: 64m
    memswap_limit: 96m
    mem_reservation: 32m
    mem_swappiness: 10
    oom_kill_disable: true
    oom_score_adj: 500
    pids_limit: 100
    shm_size: 8m
    ulimits: {nofile: {soft: 512, hard: 1024}}
    blkio_config:
      device_read_bps: [{path: "${DISK}", rate: 120mb}]
      device_write_bps: [{path: "${DISK}", rate: 110mb}]
      device_read_iops: [{path: "${DISK}", rate: 12000}]
      device_write_iops: [{path: "${DISK}", rate: 11000}]

  scheduled:
    <<: *idle
    depends_on: {program: {condition: service_healthy, restart: true, required: true}}
    links: ["program:till"]
    volumes_from: [limited]
    ipc: shareable
    annotations: {com.example.team: shop}
    deploy:
      mode: replicated
      replicas: 1
      endpoint_mode: vip
      labels: {tier: back}
      resources:
        limits: {cpus: "0.5", memory: 64M, pids: 50}
        reservations: {memory: 16M}
      restart_policy: {condition: on-failure, delay: 1s, max_attempts: 3, window: 10s}
      placement: {constraints: [node.platform.os != windows], preferences: [{spread: node.id}], max_replicas_per_node: 2}
      update_config: &update
        {parallelism: 1, delay: 0s, failure_action: pause, monitor: 0s, max_failure_ratio: 0, order: stop-first}
      rollback_config: *update

  powerful:
    <<: *idle
    cap_add: [NET_ADMIN]
    cap_drop: [NET_RAW]
    security_opt: [no-new-privileges=true]
    cgroup: private
    cgroup_parent: raftyard-twin.slice
    pid: host
    uts: host
    userns_mode: host
    network_mode: none
    devices: [{source: /dev/null, target: /dev/nothing, permissions: rw}]
    device_cgroup_rules: ["c 1:3 mr"]
    post_start: [&hook {command: "sh -c 'echo $$MODE $$PWD >/etc/hook'", user: root, privileged: false, working_dir: /tmp, environment: {MODE: live}}]
    pre_stop: [*hook]

  connected:
    <<: *idle
    command: httpd -f
    expose: [3000]
    ports:
      - {name: web, mode: ingress, host_ip: 127.0.0.1, target: 80, published: "${WEB_PORT}", protocol: tcp, app_protocol: http}
    dns: [192.0.2.53]
    dns_opt: [ndots:2]
    dns_search: [shop.test]
    extra_hosts: ["printer=192.0.2.9"]
    sysctls: {net.core.somaxconn: 1024}
    networks:
      back: {aliases: [site], driver_opts: {com.example.speed: fast}}
      front:
        priority: 10
        ipv4_address: 10.214.8.10
        ipv6_address: "fd00:29:8::10"
        link_local_ips: [169.254.8.8]
      outside: {}

  stored:
    <<: *idle
    tmpfs: ["/spool:size=8m"]
    configs:
      - {source: motto, target: /etc/motto, uid: "1000", gid: "1001", mode: 0440}
      - colour
      - settings
    secrets: [colour]
    volumes:
      - {type: volume, source: data, target: /data, consistency: consistent}
      - {type: volume, source: empty, target: /usr, volume: {nocopy: true}}
      - {type: volume, source: outside, target: /outside, read_only: true}
      - {type: volume, target: /cache, volume: {labels: {kind: cache}}}
      - {type: bind, source: ./public, target: /public, bind: {propagation: rprivate, create_host_path: true, selinux: z}}
      - {type: bind, source: ./public, target: /flat, bind: {recursive: disabled, create_host_path: false}}
      - {type: tmpfs, target: /scratch, read_only: true, tmpfs: {size: 4m, mode: 0750}}

  debugger:
    <<: *idle
    profiles: [tools]

networks:
  front:
    name: shop-front
    driver: bridge
    driver_opts: {com.docker.network.driver.mtu: "1400"}
    enable_ipv4: true
    enable_ipv6: true
    attachable: true
    labels: {zone: front}
    ipam:  # outside the ranges from which Docker picks the addresses of other networks
      driver: default
      config:
        - {subnet: 10.214.8.0/24, ip_range: 10.214.8.128/25, gateway: 10.214.8.1, aux_addresses: {router: 10.214.8.2}}
        - {subnet: "fd00:29:8::/64", gateway: "fd00:29:8::1"}
  back:
    internal: true
    ipam: {options: {com.example.pool: back}}
  outside: {external: {name: shop-outside}}

volumes:
  data: {name: shop-data, driver: local, labels: {keep: "true"}}
  empty:
    driver_opts: {type: tmpfs, device: tmpfs}
  outside: {external: {name: shop-outside}}

secrets:
  password: {name: shop-password, file: settings.env, labels: {team: shop}}
  colour: {environment: COLOUR}

configs:
  motto: {name: shop-motto, content: hello, labels: {team: shop}}
  colour: {environment: COLOUR}
  settings: {file: settings.env}
