# The keys that need Docker 28.1. The volume has a directory `uploads`.
name: shop
x-raftyard: {docker_networks: true}

services:
  recent:
    image: busybox:1
    command: sleep 1d
    stop_signal: SIGKILL
    healthcheck: {test: "true", interval: 5s, start_period: 30s, start_interval: 1s}
    mac_address: "02:00:00:00:00:02"
    networks:
      back: {interface_name: lan0}
      front: {gw_priority: 10, mac_address: "02:00:00:00:00:03"}
    volumes:
      - {type: volume, source: outside, target: /uploads, volume: {subpath: uploads}}
      - {type: bind, source: ./public, target: /public, read_only: true, bind: {recursive: readonly}}

networks: {back: {}, front: {}}
volumes:
  outside: {external: true, name: shop-outside}
