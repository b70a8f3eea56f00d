"""Services that were deployed without a Compose file get one, and deploying it changes nothing."""

import pytest

from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.writer import MOST_SERVICES, compose_file
from raftyard.actors.parsing.specs import read_spec
from raftyard.actors.state.specs.redaction import redacted

SHOP = """\
# Written by Raftyard from the settings of the services.
services:
  web:
    image: shop:1
    command: sh -c 'exec serve --port $$PORT'
    environment:
      MODE: fast
    ports:
    - 8080:80
    volumes:
    - data:/data:ro
    depends_on:
      db:
        condition: service_healthy
    restart: on-failure
    deploy:
      replicas: 3
      update_config:
        delay: 90s
        order: start-first
  db:
    image: postgres:17
    restart: always
volumes:
  data: {}
"""


def test_a_file_is_written_with_the_keys_that_people_write():
    assert compose_file("shop", dict(read_stack("shop", SHOP).services)) == SHOP


@pytest.mark.parametrize(
    "spec",
    [
        {"mode": "cron", "schedule": "0 3 * * *", "command": ["backup", "line 1\nline 2"]},
        {"mode": "global", "ports": [{"published": 9100, "mode": "host"}], "network_mode": "host"},
        {"mode": "replicated-job", "replicas": 7, "max_concurrent": 2, "time_limit_s": 60},
        {"image": "a", "entrypoint": [], "healthcheck": {"http": ":80/healthz", "interval_s": 0.25}},
        {"image": "a", "secrets": [{"target": "/run/secrets/key", "content": "geheim"}]},
        {"image": "a", "env": {"PASSWORD": "geheim", "EMPTY": "", "YES": "yes", "PRICE": "${5}"}},
        {"image": "a", "restart": {"condition": "any", "delay_s": 3, "window_s": 9}, "update": {"delay_s": 5e-06}},
        {"image": "a", "placement": {"affinities": [{"service": "db", "weight": 5}], "max_replicas_per_node": 1}},
        {"image": "a", "volumes": [{"target": "/a"}, {"target": "/b", "type": "tmpfs", "size_mib": 5}]},
        {"image": "a", "networks": {"front": {"aliases": ["www"]}, "default": {}}, "container_name": "web"},
        {"replicas": 2, "autoscale": {"max": 9, "target": 5, "metric": "load"}, "depends_on": {"elsewhere": "started"}},
        {"image": "a", "limits": {"cpu_milli": 1, "memory_mib": 3}, "reservations": {"slots": 2, "gpus": 1}},
    ],
)
def test_deploying_the_file_changes_nothing_whatever_the_spec_contains(spec):
    shown = {"shop_web": redacted(read_spec(spec, name="shop_web"))}

    text = compose_file("shop", shown)

    assert "geheim" not in text
    assert dict(read_stack("shop", text).services) == shown


def test_very_many_services_have_no_file():
    spec = read_spec({"image": "a"})
    assert compose_file("shop", {f"shop_{i}": spec for i in range(MOST_SERVICES + 1)}) == ""


USUAL = """
services:
  migrate: {image: shop, secrets: [{source: key, target: /etc/key, mode: "0400"}]}
  web:
    image: shop
    depends_on: {migrate: {condition: service_completed_successfully}}
    volumes: ["uploads:/uploads", "nas:/nas:ro", "/srv/www:/www:z"]
    tmpfs: ["/run:size=8m"]
    networks: {proxy: {aliases: [shop]}, back: {}}
    secrets: [key]
    configs: [site]
    stop_grace_period: 1m
    pre_start: [{command: warm-up}, {image: tools, user: root}]
    logging: {driver: local, options: {max-size: 5m}}
volumes: {uploads: {name: files}, nas: {external: true}}
networks: {proxy: {external: true}, back: {internal: true, ipam: {config: [{subnet: 10.9.0.0/24}]}}}
secrets: {key: {content: geheim}}
configs: {site: {content: "listen 80;"}}
"""


def test_a_usual_project_needs_none_of_our_fields():
    shown = {name: redacted(spec) for name, spec in read_stack("shop", USUAL).services}

    text = compose_file("shop", shown)

    assert "x-raftyard" not in text and "geheim" not in text
    assert dict(read_stack("shop", text).services) == shown
