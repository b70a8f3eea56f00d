"""The leader's answers about domains. Certificates and DNS zones contain secrets."""

from __future__ import annotations

import msgspec

from ...messages import Question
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


RUNNING = QuestionKind("running", _count_running_replicas)
CERTIFICATES = QuestionKind("certificates", _list_certificates)
DNS_ZONE = QuestionKind("dns-zone", _find_dns_zone)
