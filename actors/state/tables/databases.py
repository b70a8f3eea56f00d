"""The databases with standbys."""

from __future__ import annotations

from ..values.standbys import Database


class DatabaseTable(dict[str, Database]):
    """Databases by the name of their service. Their volumes are also on the engines of their standbys."""

    def with_volume(self, volume: str) -> Database | None:
        """Find the database whose data is in this volume."""
        return next((database for database in self.values() if database.volume == volume), None)
