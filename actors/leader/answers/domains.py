"""The leader's answers about domains. The list of certificates contains private keys."""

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


RUNNING = QuestionKind("running", _count_running_replicas)
CERTIFICATES = QuestionKind("certificates", _list_certificates)
