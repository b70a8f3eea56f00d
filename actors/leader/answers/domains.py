"""The leader's answers about domains. Certificates and DNS zones contain secrets."""

from collections.abc import Iterable

import msgspec

from ...messages import Question
from ...problems.networking.broken_paths import BrokenPathReport, PathOrigin
from .kinds import QuestionKind, Source, Value


def _list_certificates(source: Source, _: Question) -> list[Value]:
    return [msgspec.to_builtins(certificate) for certificate in source.state.domains.certificates()]


def _count_running_replicas(source: Source, question: Question) -> dict[str, int]:
    """Count the replicas of each of these services that run on nodes that respond."""
    counts = source.state.replica_counts()
    return {name: counts[name][1] if name in counts else 0 for name in question.names}


def _find_dns_zone(source: Source, question: Question) -> Value | None:
    zone: Value | None = msgspec.to_builtins(source.state.domains.dns().find_zone(question.name or ""))
    return zone


def encode_broken_paths(paths: Iterable[BrokenPathReport]) -> tuple[str, ...]:
    """Return the `names` of the question about these paths."""
    return tuple([f"{path['working_template']} {path['failing_template']} {path['service']}" for path in paths])


def _find_path_origins(source: Source, question: Question) -> dict[str, PathOrigin]:
    """Find the releases that have broken these paths. Services whose requests may fail are left out."""
    origins: dict[str, PathOrigin] = {}
    for text in question.names:
        working, failing, name = text.split(" ", 2)
        service = source.state.service(name)
        if service is None or not service.spec.update.judges_requests:
            continue
        release = source.state.release_of(name, int(failing))
        is_new = int(working) and int(failing) and release != source.state.release_of(name, int(working))
        origins[name] = {"release": release if is_new else 0, "has_domain": bool(service.spec.domains)}
    return origins


RUNNING = QuestionKind("running", _count_running_replicas)
CERTIFICATES = QuestionKind("certificates", _list_certificates)
PATH_ORIGINS = QuestionKind("path-origins", _find_path_origins)
DNS_ZONE = QuestionKind("dns-zone", _find_dns_zone)
