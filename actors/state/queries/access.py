"""Questions about tokens, logins of registries, and what belongs to whom."""

from ..access import owners
from ..access.holdings import Holding
from ..tables.cluster_tables import ClusterTables
from ..values.records import (
    TokenRecord,
)
from ..values.registry_logins import RegistryLogin


class AccessQueries:
    """Available as `state.access`."""

    def __init__(self, tables: ClusterTables) -> None:
        self._tables = tables

    def tokens(self) -> tuple[TokenRecord, ...]:
        """All tokens, sorted by name."""
        return self._tables.tokens

    def logins(self) -> tuple[RegistryLogin, ...]:
        """The logins of registries, with passwords."""
        return self._tables.logins

    def held(self, stack: str | None) -> list[Holding]:
        """What a stack uses or owns, or with None, the whole cluster."""
        return owners.held(self._tables, stack)
