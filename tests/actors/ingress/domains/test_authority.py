"""Certificates of the cluster's own authority."""

import time

from raftyard.actors.ingress.domains.issuer import LocalIssuer

NOW_S = time.time()


def test_the_authority_comes_first_and_each_domain_gets_one_certificate_until_it_is_due() -> None:
    issuer = LocalIssuer()
    ((authority, _),) = issuer.obtain(["a.test", "b.test"], (), NOW_S).certificates
    made = issuer.obtain(["a.test", "b.test"], (authority,), NOW_S).certificates
    assert [(one.names, before) for one, before in made] == [(("a.test",), ""), (("b.test",), "")]
    known = (authority, *[one for one, _ in made])
    assert not issuer.obtain(["a.test", "b.test"], known, NOW_S).certificates
    later_s = made[0][0].renew_ms / 1000
    assert 59 < (later_s - NOW_S) / 86_400 < 61
    ((renewed, before),) = issuer.obtain(["a.test"], known, later_s).certificates
    assert (renewed.name, before) == ("a.test", made[0][0].digest)
