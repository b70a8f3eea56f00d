"""Which certificates are reported before they expire, and when."""

from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from raftyard.actors.problems.domains import certificate_problems, expiring
from raftyard.actors.state.values.certificates import CertificateRecord, Source

NOW_MS = 1_800_000_000_000
DAY_MS = 86_400_000


def certificate(source: Source, days: float, name: str = "shop.test") -> CertificateRecord:
    return CertificateRecord(
        name=name, names=(name,), source=source, pem="", digest=source, expires_ms=int(NOW_MS + days * DAY_MS)
    )


def told(known: Sequence[CertificateRecord], problem: str = "") -> list[str]:
    found = expiring("shop.test", known, NOW_MS, problem)
    return [one["sentence"] for one in certificate_problems([found] if found else [])]


EXPIRES, HAS_EXPIRED = "The certificate of shop.test expires in 9 days.", "The certificate of shop.test has expired."


@pytest.mark.parametrize(
    ("known", "expected"),
    [
        ([certificate("own", 15)], []),
        ([certificate("own", 9)], [EXPIRES]),
        ([certificate("own", 9), certificate("own", 60, "*.test")], []),
        ([certificate("own", -1)], [HAS_EXPIRED]),
        ([certificate("own", -1), certificate("local", 90)], [HAS_EXPIRED]),
        ([certificate("own", -1), certificate("acme", 90)], []),
        ([certificate("local", 9)], []),
        ([certificate("acme", 9)], []),
        ([], []),
    ],
)
def test_certificates_that_only_the_user_can_replace_are_reported_in_time(
    known: list[CertificateRecord], expected: list[str]
) -> None:
    assert told(known) == expected


def test_a_renewal_that_fails_is_reported_while_the_certificate_is_valid() -> None:
    (sentence,) = told([certificate("acme", 20)], "port 80 is closed; open it")
    assert sentence == "The certificate of shop.test cannot be renewed, and expires in 20 days."
    assert told([certificate("acme", -1)], "port 80 is closed; open it") == [], "the domain is reported instead"


def test_one_certificate_of_several_domains_is_one_problem() -> None:
    wildcard = certificate("own", -1, "*.test")
    found = [expiring(name, [wildcard], NOW_MS, "") for name in ("shop.test", "blog.test")]
    (one,) = certificate_problems([each for each in found if each is not None])
    assert one["sentence"] == "The certificate of *.test has expired."
    assert one["reason"].endswith("browsers warn visitors of shop.test and blog.test.")


@pytest.mark.parametrize(("days_left", "is_reported"), [(5, False), (1.5, False), (0.5, True)])
def test_a_certificate_for_six_days_is_only_reported_when_its_renewal_is_late(days_left, is_reported):
    short = certificate("own", days_left)
    assert bool(told([replace(short, renew_ms=short.expires_ms - 2 * DAY_MS)])) == is_reported
