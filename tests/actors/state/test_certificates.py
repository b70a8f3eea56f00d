"""Certificates in the log: which one a domain uses, and what two hosts cannot do at the same time."""

from state_rules import new_state

from raftyard.actors.state import ClusterState
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.certificates import CertificateRecord, Source, best_for, is_for


def certificate(
    *names: str, source: Source = "acme", digest: str = "", expires_ms: int = 1_000_000
) -> CertificateRecord:
    return CertificateRecord(
        name=names[0],
        names=names,
        source=source,
        pem="",
        digest=digest or f"{source} {names[0]}",
        expires_ms=expires_ms,
    )


def test_a_wildcard_is_for_one_label() -> None:
    wildcard = certificate("*.shop.test")
    assert is_for(wildcard, "a.shop.test")
    assert not is_for(wildcard, "shop.test")
    assert not is_for(wildcard, "a.b.shop.test")


def test_a_domain_uses_the_certificate_of_the_user_until_it_expires() -> None:
    own, other = certificate("*.test", source="own", expires_ms=5), certificate("a.test")
    assert best_for("a.test", (other, own), now_ms=4) == own
    assert best_for("a.test", (other, own), now_ms=5) == other
    assert best_for("b.other", (other, own), now_ms=4) is None


def test_a_new_certificate_of_the_user_is_used_at_once_for_all_of_its_domains() -> None:
    old = certificate("*.test", source="own", expires_ms=5)
    new = certificate("test", "*.test", source="own", expires_ms=9)
    assert best_for("a.test", (old, new), now_ms=1) == new


def test_of_two_hosts_that_obtain_a_certificate_at_the_same_time_one_is_refused() -> None:
    state = new_state()
    first, second, renewed = (certificate("a.test", digest=digest) for digest in ("1", "2", "3"))
    assert state.apply(1, 1, c.StoreCertificate(certificate=first, replaces="")).ok
    refused = state.apply(2, 1, c.StoreCertificate(certificate=second, replaces=""))
    assert (refused.ok, refused.code) == (False, "exists")
    assert state.apply(3, 1, c.StoreCertificate(certificate=renewed, replaces="1")).ok
    assert state.domains.certificates() == (renewed,)

    restored = ClusterState()
    restored.restore(state.snapshot())
    assert restored.domains.certificates() == (renewed,)
    assert restored.apply(4, 1, c.RemoveCertificates(digests=("3",))).ok
    assert restored.domains.certificates() == ()
