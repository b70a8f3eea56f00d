"""The log has one login for each registry."""

from state_rules import new_state

from raftyard.actors.state import ClusterState
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.registry_logins import RegistryLogin


def test_a_new_login_replaces_the_previous_one_of_the_same_registry() -> None:
    state = new_state()
    for index, (registry, password) in enumerate((("ghcr.io", "old"), ("docker.io", "pw"), ("ghcr.io", "new")), 1):
        login = RegistryLogin(registry=registry, username="ann", password=password)
        assert state.apply(index, 1, c.StoreLogin(login=login)).ok
    restored = ClusterState()
    restored.restore(state.snapshot())
    assert [(one.registry, one.password, one.index) for one in restored.access.logins()] == [
        ("docker.io", "pw", 2),
        ("ghcr.io", "new", 3),
    ]
    assert restored.apply(4, 1, c.RemoveLogin(registry="ghcr.io")).ok
    assert restored.apply(5, 1, c.RemoveLogin(registry="ghcr.io")).code == "unknown-registry"
