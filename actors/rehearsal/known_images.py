"""Infers what a service is from its name and its image's name, without asking an engine or a registry."""

import re
from collections.abc import Sequence
from itertools import pairwise

from ..state.specs.databases.images import DECLARED_VOLUMES, REDIS, find_database, name_image

_POSTGRES = frozenset({"postgres", "postgis", "pgvector"})
"""The images for which standbys are advised."""
_STORE_VOLUMES = DECLARED_VOLUMES | {"minio": "/data", "rabbitmq": "/var/lib/rabbitmq"}
_STORES = frozenset({*_STORE_VOLUMES, "valkey"})
_VOLUMES = _STORE_VOLUMES | dict.fromkeys(("wordpress", "nextcloud"), "/var/www/html")
_PROXIES = frozenset({"haproxy", "httpd", "nginx"})
_INFRASTRUCTURE = frozenset({*_STORES, *_PROXIES, "caddy", "elasticsearch", "memcached", "traefik"})
_OF_STORES = re.compile(
    r"^(?:[a-z]*(?:db|sql)|(?:postgres|mongo|elastic|sqlite|redis)[a-z]*|database|store|storage|queue|broker|[a-z]*mq"
    r"|valkey|kafka|zookeeper|etcd|consul|vault|nats|mosquitto|cassandra|scylla|cockroach|couchbase|neo4j|oracle|solr"
    r"|opensearch|meilisearch|typesense|qdrant|weaviate|milvus|chroma|clickhouse|minio|registry|loki|[a-z]*ldap)"
)
_WITH_STATE = frozenset(
    "alertmanager cache caddy ghost gitea grafana jaeger jenkins kuma mailhog mailpit memcached nextcloud pgadmin "
    "pihole portainer postfix prosody pushgateway smtp traefik vaultwarden wordpress".split()
)
"""Programs that keep sessions, certificates or small databases of their own."""
_ONE_OFF = frozenset(
    "bootstrap collectstatic configurator create createbuckets import init install migrate migration migrations "
    "migrator pull seed setup".split()
)
_RESIDENT = frozenset(
    "agent api app beat bot consumer cron daemon queue scheduler server service sidekiq web worker".split()
)
_ALONE = _ONE_OFF | frozenset(
    "acme backup beat celerybeat certbot cleanup clock consumer cron ofelia replacer scheduler watchdog "
    "watchtower".split()
)
"""Words in the names of services whose work must not be done twice."""
_STORE_PORTS = frozenset({1433, 1521, 2379, 3306, 5432, 5672, 6379, 9042, 9092, 9200, 26257, 27017})


def find_declared_volume(image: str) -> str:
    """Return the path at which an image declares a volume for its data, or nothing."""
    path = _VOLUMES.get(name_image(image), "")
    if path != DECLARED_VOLUMES["postgres"]:
        return path
    tag = image.partition("@")[0].rpartition("/")[2].partition(":")[2]
    major = re.search(r"pg(\d\d)", tag) or re.match(r"(\d\d?)", tag)
    return path if major and int(major[1]) < 18 else "/var/lib/postgresql"


def stays_empty(image: str, path: str) -> bool:
    """Check for a volume that an image declares, and usually never writes to."""
    return (name_image(image), path) == ("mongo", "/data/configdb")


def is_postgres(image: str) -> bool:
    return name_image(image) in _POSTGRES


def is_cache(image: str) -> bool:
    return find_database(image) is REDIS


def saves_nothing(command: Sequence[str]) -> bool:
    """Check whether the command of a cache turns its snapshots off, and does not turn its log on."""
    words = [word.strip("'\"") for argument in command for word in argument.split() or [""]]
    options = [*pairwise(words)]
    return ("--save", "") in options and ("--appendonly", "yes") not in options and not any(".conf" in w for w in words)


def is_proxy(image: str) -> bool:
    """Check for a web server that keeps no data."""
    return name_image(image) in _PROXIES


def is_store(image: str) -> bool:
    """Check for a database, a cache or a queue."""
    return name_image(image) in _STORES


def is_infrastructure(image: str) -> bool:
    """Check for a store or a proxy, which releases of an application usually leave alone."""
    return name_image(image) in _INFRASTRUCTURE


def looks_like_store(service: str, image: str, ports: list[int]) -> bool:
    """Guess whether a service is a database or a queue, also if its image is not known."""
    words = _list_words(service, name_image(image))
    is_client = not {"admin", "exporter", "ui", "web", "dashboards", "express"}.isdisjoint(words)
    return not _STORE_PORTS.isdisjoint(ports) or (not is_client and any(map(_OF_STORES.fullmatch, words)))


def looks_single(service: str, image: str) -> bool:
    """Guess whether two replicas would each have their own state, or repeat each other's work."""
    return looks_stateful(service, image) or not _ALONE.isdisjoint(_list_words(service, name_image(image)))


def looks_stateful(service: str, image: str) -> bool:
    """Guess whether a program keeps state of its own, although it is no database."""
    return not _WITH_STATE.isdisjoint(_list_words(service, name_image(image)))


def looks_one_off(service: str) -> bool:
    """Guess whether a service prepares something, and then exits."""
    *others, last = _list_words(service) or [""]
    return last in _ONE_OFF or (not _ONE_OFF.isdisjoint(others) and not looks_resident(last))


def looks_resident(service: str) -> bool:
    """Guess whether a service keeps running."""
    return not _RESIDENT.isdisjoint(_list_words(service))


def _list_words(*names: str) -> list[str]:
    return [word for name in names for word in re.findall("[a-z]+(?:4j)?", name[:200].lower())]
