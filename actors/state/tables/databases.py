"""The databases with standbys, and their major upgrades."""

from ..values.major_upgrades import Upgrade
from ..values.standbys import Database


class DatabaseTable(dict[str, Database]):
    """Databases by the name of their service. Their volumes are also on the engines of their standbys."""

    def with_volume(self, volume: str) -> Database | None:
        """Find the database whose data is in this volume."""
        return next((database for database in self.values() if database.volume == volume), None)


class UpgradeTable(dict[str, Upgrade]):
    """The last upgrade of each service. It outlasts the service, because an outdated file could bring the service
    back."""

    def active(self) -> list[Upgrade]:
        return [upgrade for upgrade in self.values() if upgrade.is_active]
