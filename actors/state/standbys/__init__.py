"""Rules for databases with standbys: their members, elections and major upgrades."""
